"""The second run of a failed check: find the student's lines behind the wrong step.

The search starts at the lines that made the wrong reply or message. Those often only show what an
earlier step has stored, so slices.py follows them back. That finds more lines than a screen has,
so they are ranked: a line is suspect if it computes something, ran lately, and runs seldom.
"""

import functools
import math
import re
import time
from collections.abc import Callable
from dataclasses import asdict, dataclass, field
from typing import Any

from labtools.grading.harness.calls import Call
from labtools.grading.harness.scene import Scene
from labtools.grading.harness.steps import Span
from labtools.grading.harness.verdicts import Failed
from labtools.grading.runner import slices
from labtools.grading.runner.line_log import Frame, LineLog, Row

_MOST = 40  # lines
_SENDS = re.compile(r"send.*|write.*|print")
_WAIT = 0.5  # s; a longer step has waited for something that did not come
_OLD = 6  # steps, from which on all lines are equally old
# What counts against a line. docs/performance.md tells how often these ranks find a bug.
_HOP, _STEP = 0.25, 0.5  # for each dependence on the way to it, and for each step since it ran
_BEFORE = 0.5  # for each line between it and a message
_THIN = 2.0  # in place of the hops and of running often, if the wrong value comes from it
_IDLE = 2.0  # if it only ran while the check waited
_DULL = 2.0  # if it computes nothing, again if it only passes something on, and if it only sets up
_SPREAD = 8.0  # by which it may fall behind the first line


@dataclass
class _Focus:
    """The time of the wrong step, and the lines at which the search starts."""

    began: float
    ended: float
    rpc: str = ""
    results: list[Row] = field(default_factory=list)  # that gave the wrong value
    stuck: list[Row] = field(default_factory=list)  # at which a handler without a reply has ended
    near: dict[Row, float] = field(default_factory=dict)  # that led to them, with their distance


def behind(
    failure: Failed, steps: list[str], spans: dict[int, Span], scene: Scene, log: LineLog
) -> dict[str, Any]:
    """Return `Result.lines` for a failure."""
    if not log.read() or not (last := spans.get(len(steps))):
        return {}
    focus = _Focus(last.began, min(last.ended, time.perf_counter()))
    if scene.history.of(Call):
        _find_calls(focus, failure, steps[-1], scene, log)
    else:
        _find_messages(focus, failure, scene, log)
    if not focus.results or focus.ended > focus.began + _WAIT:
        latest = (row for runs in log.lanes.values() for row in runs.before(focus.ended))
        focus.near = {row: _IDLE for row in latest if row.time > focus.began} | focus.near

    def step(at: float) -> int:
        """Return 0 for a time in a step which the report leaves out."""
        return max((k for k, it in spans.items() if it.began <= at < it.ended), default=0)

    @functools.cache
    def age(row: Row) -> float:
        back = len(steps) - step(row.time) if step(row.time) else _OLD
        return _STEP * min(back, _OLD) if row.time < focus.began else 0

    if not (weights := _ranked(focus, log, age)):
        return {}
    lines = {row: _line(row, weights[row]) for row in sorted(weights, key=lambda row: row.time)}
    earlier = [row for row in lines if row.time < focus.began]
    return {
        "rpc": focus.rpc,
        "step": step(focus.began) if failure.evidence else len(steps),
        "ran": [lines[row] for row in lines if row not in earlier],
        "origins": [lines[row] | {"step": step(row.time)} for row in earlier],
        "functions": list(map(asdict, dict.fromkeys(row.statement.function for row in weights))),
    }


def _ranked(focus: _Focus, log: LineLog, age: Callable[[Row], float]) -> dict[Row, float]:
    """Return the most suspect rows with their weights, one for each statement."""
    seeds, times = focus.near | dict.fromkeys(focus.results, 0.0), functools.cache(log.times_run)
    wide = slices.wide(log, seeds, lambda row: _HOP + age(row) / 2)
    far = {row: wide[row] + age(row) + math.log(times(row.statement)) for row in wide}
    for row in slices.thin(log, focus.results):
        far[row] = min(far.get(row, math.inf), _THIN + age(row))
    for row in far:
        own = row.statement
        passes_on = own.weight < 2 and bool(row.callees or not own.names)
        far[row] += _DULL * (2 - own.weight + passes_on + own.is_start)
    far |= dict.fromkeys(focus.stuck, 0)
    nearest = {row.statement: row for row in sorted(far, key=lambda row: (-far[row], row.time))}
    telling = (row for own, row in nearest.items() if not own.text.startswith("if __name__"))
    rows = sorted(telling, key=far.__getitem__)[:_MOST]
    return {row: -round(far[row], 2) for row in rows if far[row] < far[rows[0]] + _SPREAD}


def _find_calls(focus: _Focus, failure: Failed, step: str, scene: Scene, log: LineLog) -> None:
    """Start at both ends of the calls that show the failure, or else at a request that it names."""
    calls = [it for it in failure.evidence if isinstance(it, Call)][-2:]
    for call in calls or _deciding(scene, failure.expected, step, focus):
        focus.results += log.requests(call.sender, call.method.name, call.began)
        for frame in _handlers(log, call):
            focus.results += frame.result() or frame.rows[-1:]
            focus.stuck += [] if call.replies else list(frame.tree())[-1:]
            focus.near |= dict.fromkeys({it.statement: it for it in frame.tree()}.values(), 0)
        if focus.results:
            focus.rpc, focus.began = call.method.name, call.began
    if not focus.results:
        named = re.findall(r"\w+", f"{failure.seen} {failure.expected} {step}")
        calls = [it for it in scene.history.of(Call) if it.sender in log.lanes]
        for call in [it for it in calls if it.method.name in named and it.began < focus.ended][-1:]:
            focus.results += log.requests(call.sender, call.method.name, call.began)


def _deciding(scene: Scene, expected: str, step: str, focus: _Focus) -> list[Call]:
    """Return the call that a failure is about, if any, given the text of its last step."""
    history = scene.history.of(Call)
    servers = {call.receiver for call in history}
    servers |= {it.lane for it in scene.programs if it.ports()}  # Some get no call.
    calls = [call for call in history if call.sender not in servers and call.began < focus.ended]
    # A step can also be about an earlier call, as in "SetVal(x, 1) returns True".
    calls = [it for it in calls if it.began > focus.began or it.method.name in step]
    named = [it for it in calls if it.method.name in re.findall(r"\w+", expected)]
    return (named or calls)[-1:]


def _handlers(log: LineLog, call: Call) -> list[Frame]:
    """Return the frame that has handled a call, and those to which it was passed on."""
    during = [it for it in log.roots if call.began < it.rows[0].time < (call.answered or math.inf)]
    named = [it for it in during if log.rpc_of(it) == call.method.name]
    # A decorator may answer without calling the handler.
    return named or [it for it in during if it.lane == call.receiver and not log.rpc_of(it)][:1]


def _find_messages(focus: _Focus, failure: Failed, scene: Scene, log: LineLog) -> None:
    """Start at the lines with which the programs last sent, wrote or printed, and those before."""
    events = (event for record in failure.evidence for event in record.events)
    focus.ended = max((scene.trace._begun + it.time for it in events), default=focus.ended)
    in_use = {it.lane for it in scene.programs if not it.stopped} or log.lanes.keys()
    for runs in (runs for lane, runs in log.lanes.items() if lane in in_use):
        latest = runs.before(focus.ended)
        # An earlier message or file can show its effect late, but a printed line cannot.
        latest = [it for it in latest if it.time > focus.began or "print" not in it.statement.names]
        sends = [it for it in latest if any(map(_SENDS.fullmatch, it.statement.names))]
        focus.results += sends[:1]
        for send in sends:  # In `send(answer())`, the lines of `answer` run after that line began.
            sent = math.nextafter(max(it.time for it in send.tree()), math.inf)
            for k, row in enumerate(it for it in runs.before(sent) if it.root is send.root):
                focus.near[row] = min(focus.near.get(row, math.inf), k * _BEFORE)


def _line(row: Row, weight: float) -> dict[str, Any]:
    return {
        "file": row.statement.function.file,
        "function": row.statement.function.name,
        "number": row.statement.number,
        "text": row.statement.text,
        "column": row.statement.column,
        "weight": weight,
    }
