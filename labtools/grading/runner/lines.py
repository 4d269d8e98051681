"""The second run of a failed check: find the student's lines behind the wrong reply.

Those are the lines that ran for the deciding call. But a read often only shows what an earlier
call has stored, so the lines that last changed what it reads are named too.
"""

import contextlib
import math
import re
from collections.abc import Collection, Iterator
from dataclasses import asdict
from typing import Any, NamedTuple

from labtools.grading.common.files import sources
from labtools.grading.harness.calls import Call
from labtools.grading.harness.scene import Scene
from labtools.grading.harness.steps import Span
from labtools.grading.harness.verdicts import Failed
from labtools.grading.runner.source import Function, Statement, statements
from labtools.grading.sandbox import python

_MAX_LOG = 16 << 20  # bytes
_MOMENT = 0.05  # s; longer than the pause in which the tracer does not log a line again
_ORIGINS = 5  # earlier lines that are named, each of another function


class _Row(NamedTuple):
    """A line that has run; see sandbox/tracer.py."""

    time: float
    rpc: str
    began: float
    statement: Statement


class Tracing:
    """Makes the programs of a scene log their lines. The files in `given` are not the student's."""

    def __init__(self, scene: Scene, given: Collection[str]) -> None:
        # All files are opened now, before a program can put a link in the place of one.
        names = {path: path.relative_to(scene.folder).as_posix() for path in sources(scene.folder)}
        own = (path for path in names if not any(map(path.match, given)))
        self._files = {names[path]: statements(path, names[path]) for path in own}
        log, rpcs = scene.sandbox.home / "lines", [it.name for it in scene.services.methods]
        self._scene, self._log = scene, scene.enter_context(log.open("w+b"))
        scene.sandbox.environment |= python.tracing(log, rpcs)

    def explain(self, failure: Failed, steps: list[str], spans: dict[int, Span]) -> dict[str, Any]:
        """Return `Result.lines` for a failure."""
        if not (last := spans.get(len(steps))):
            return {}
        began = spans[1].began if 1 in spans else 0  # A reused ring's start has no span.
        rows = [row for row in self._rows() if began < row.time < last.ended]
        if call := self._deciding(failure.expected, steps[-1], last):
            # This includes the handlers of the programs to which the call was passed on.
            rpc, end = call.method.name, call.returned or math.inf
            ran = [it for it in rows if it.rpc == rpc and call.began < it.began and it.time < end]
        else:  # The program has acted by itself. What has run before, too, is its routine.
            rpc, routine = "", {row.statement for row in rows if row.time < last.began}
            ran = [row for row in rows if routine and row.statement not in routine]
            # A wrong request can also come from the routine, as a heartbeat does.
            name = self._named_rpc(failure)
            if not _sender(name, ran) and (sender := _sender(name, rows)):
                rpc, ran = name, sender
        if not ran:
            return {}

        def step(row: _Row) -> int:
            """Return 0 for a line that ran in a step which the report leaves out."""
            return next((k for k, it in spans.items() if it.began < row.time < it.ended), 0)

        lead_up = [] if rpc else _lead_up(ran[0], rows)
        own = list(dict.fromkeys(row.statement for row in (*lead_up, *ran)))
        chosen = {*lead_up, *ran}
        origins = _origins(own, [it for it in rows if it.time < ran[-1].time and it not in chosen])
        functions = dict.fromkeys(row.statement.function for row in (*ran, *origins))
        return {
            "rpc": rpc,
            "step": step(ran[0]),
            "ran": [_line(it) for it in own],
            "origins": [_line(row.statement) | {"step": step(row)} for row in origins],
            "functions": [asdict(function) for function in functions],
        }

    def _rows(self) -> list[_Row]:
        rows = []
        for line in self._log.read(_MAX_LOG).splitlines():
            with contextlib.suppress(ValueError, KeyError):
                time, rpc, began, file, number = line.decode().split("\t")
                rows.append(_Row(float(time), rpc, float(began), self._files[file][int(number)]))
        return sorted(rows, key=lambda row: row.time)

    def _named_rpc(self, failure: Failed) -> str:
        """Return the first RPC of this run that a failure speaks of, if any."""
        called = {call.method.name for call in self._scene.history.of(Call)}
        words = re.findall(r"\w+", f"{failure.seen} {failure.expected}")
        return next((word for word in words if word in called), "")

    def _deciding(self, expected: str, step: str, span: Span) -> Call | None:
        """Return the call that a failure is about, given the text and the time of its last step."""
        history = self._scene.history.of(Call)
        servers = {call.receiver for call in history}
        servers |= {it.lane for it in self._scene.programs if it.ports()}  # Some get no call.
        calls = [call for call in history if call.sender not in servers and call.began < span.ended]
        # A step can also be the end of an earlier call, as in "SetVal(x, 1) returns True".
        calls = [it for it in calls if it.began > span.began or step.startswith(it.method.name)]
        named = [it for it in calls if it.method.name in re.findall(r"\w+", expected)]
        return (named or calls)[-1] if calls else None


def _sender(rpc: str, rows: list[_Row]) -> list[_Row]:
    """Return the lines of the function that has last called this RPC of a peer."""
    sends = [it for it in rows if it.rpc != rpc and rpc in it.statement.names]
    own = [it for it in rows if sends and it.statement.function is sends[-1].statement.function]
    return sorted({it.statement: it for it in own}.values(), key=lambda row: row.time)


def _lead_up(first: _Row, rows: list[_Row]) -> list[_Row]:
    """Return the lines above this one that its function has just run, such as its `if`."""
    function, number = first.statement.function, first.statement.number
    near = (it for it in rows if 0 < first.time - it.time < _MOMENT)
    return [it for it in near if it.statement.function is function and it.statement.number < number]


def _origins(ran: list[Statement], earlier: list[_Row]) -> list[_Row]:
    """Return the lines that last changed what these read, then what their functions read."""
    latest = sorted({row.statement: row for row in earlier}.values(), key=lambda row: -row.time)
    latest = [row for row in latest if row.statement.function.name != "__init__"]
    found: dict[Function, _Row] = {}
    weighty = sorted(reversed(ran), key=lambda statement: -statement.weight)
    weighty = [it for it in weighty if it.weight > 1] or weighty
    names = dict.fromkeys(name for statement in weighty for name in statement.reads)

    def changes(name: str) -> list[_Row]:
        writers = [row for row in latest if name in row.statement.writes]
        return [*writers, *_suppliers(writers[0], earlier)] if writers else []

    rows = [row for name in names for row in changes(name)]
    while rows:
        for row in rows:
            found.setdefault(row.statement.function, row)
        beside = (it.statement for it in latest if it.statement.function in found)
        further = dict.fromkeys(name for it in beside for name in it.reads if name not in names)
        names |= further
        # These functions read much. The steps before went right, so suspect the latest changes.
        rows = sorted((row for name in further for row in changes(name)), key=lambda row: -row.time)
    return sorted([*found.values()][:_ORIGINS], key=lambda row: row.time)


def _suppliers(row: _Row, earlier: list[_Row]) -> Iterator[_Row]:
    """Yield where a line's function got its input: from an RPC's handler, and from its caller."""
    function = row.statement.function
    before = [it for it in reversed(earlier) if it.time <= row.time]
    own = {it.statement for it in before if it.statement.function is function}
    used = {name for statement in own for name in statement.names}
    others = [it for it in before if it.statement.function is not function]
    yield from [it for it in others if it.rpc == it.statement.function.name and it.rpc in used][:1]
    if function.has_parameters and function.name != row.rpc:
        yield from [it for it in others if function.name in it.statement.names][:1]


def _line(statement: Statement) -> dict[str, Any]:
    return {
        "file": statement.function.file,
        "function": statement.function.name,
        "number": statement.number,
        "text": statement.text,
        "weight": statement.weight,
    }
