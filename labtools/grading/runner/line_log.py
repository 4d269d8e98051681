"""The trace of the programs of a check, as sandbox/tracer.py logs it."""

import ast
import bisect
import contextlib
import json
import operator
import re
from collections.abc import Callable
from typing import IO, Any

from labtools.grading.runner.source import Sources
from labtools.slicing.statements import Statement
from labtools.slicing.trace import Frame, Step, Trace
from labtools.slicing.usage import Access, Place, Sort, Usage

_MAX_LOG = 128 << 20  # bytes
_TIME = operator.attrgetter("time")
_TALKS = re.compile(r"send.*|recv.*|input")
_WRAPPER = 10  # lines that a decorator may run before it calls the handler
_HasTargets = ast.For | ast.AsyncFor | ast.With | ast.AsyncWith


class LineLog(Trace):
    """The steps of all programs, at times of `time.perf_counter`. `rpcs` names their RPCs."""

    def __init__(self, file: IO[bytes], sources: Sources, rpcs: set[str]) -> None:
        super().__init__()
        self.rpcs = rpcs
        self.roots: list[Frame] = []
        self.polls: set[Frame] = set()  # the roots that have only answered a poll of the check
        self._sources = sources
        self._file = file
        self._frames: dict[str, Frame] = {}
        self._usages: dict[tuple[str, Statement], Usage] = {}  # the last of each, by process
        self._forgotten: dict[str, int] = {}  # by frame: its steps up to its last skipped one
        self._talking: set[str] = set()  # the processes that have begun to send or receive

    def read(self) -> bool:
        """Take in the new rows; tell whether the log was short enough to read them all."""
        takers: dict[str, Callable[..., None]] = {
            "step": self._take_step,
            "end": self._take_end,
            "returned": self._take_result,
            "skipped": self._forget_rounds,
        }
        for row in self._file.read(_MAX_LOG - self._file.tell()).splitlines():
            # A program can write anything into the log.
            with contextlib.suppress(ValueError, TypeError, KeyError):
                kind, *fields = row.decode().split("\t")
                takers[kind](*fields)
        return self._file.tell() < _MAX_LOG

    def _take_step(
        self,
        time: str,
        line: str,
        file: str,
        lane: str,
        name: str,
        caller: str,
        start: str,
        usage: str,
    ) -> None:
        statement = self._sources.at(file, int(line))
        if not statement:
            return
        process, _, _ = name.partition(".")
        if usage:
            self._usages[process, statement] = _usage_of(*json.loads(usage))
        frame = self._frames.get(name) or self._new_frame(lane, caller, start)
        is_start = self._is_start(statement, process)
        step = Step(statement, frame, float(time), self._usages[process, statement], is_start)
        step.is_unfinished = True  # until a later row tells its end
        if frame.is_root and not frame.steps:
            self.roots.append(frame)
        self._frames[name] = frame
        self.add(step)

    def _take_end(self, name: str, next_line: str, values: str) -> None:
        step = self._frames[name].steps[-1]
        statement = step.statement
        following = self._sources.at(statement.function.file, int(next_line))
        if following:
            step.go_on_with(following)
        is_inside = following and statement.contains(following)
        if isinstance(statement.node, _HasTargets) and not is_inside:
            return  # Its loop or its block is over, so it has stored nothing this time.
        step.is_unfinished = False
        texts = zip(step.usage.writes, json.loads(values), strict=True)
        step.values = {access: str(text) for access, text in texts if text}

    def _take_result(self, name: str, value: str) -> None:
        step = self._frames[name].result()
        if step.statement.kind is ast.Return and step.statement.gives_result:
            step.is_unfinished = False
            step.returned = str(json.loads(value))

    def _forget_rounds(self, name: str) -> None:
        """Drop the values of a loop's logged rounds, which would pass for those of its last."""
        steps = self._frames[name].steps
        for step in steps[self._forgotten.get(name, 0) :]:
            step.is_unfinished |= bool(step.statement.loop) or step.statement.kind is ast.For
        self._forgotten[name] = len(steps)

    def _is_start(self, statement: Statement, process: str) -> bool:
        """A script may do all its work outside of functions. Its first message ends its start."""
        if process not in self._talking and any(map(_TALKS.fullmatch, statement.calls)):
            self._talking.add(process)
        is_constructor = statement.function.name == "__init__"
        return statement.is_start and (is_constructor or process not in self._talking)

    def _new_frame(self, lane: str, caller: str, start: str) -> Frame:
        code, objects, arguments = json.loads(start) if start else (0, [], "")
        frame = Frame(lane, int(code), arguments=str(arguments))
        if caller in self._frames:
            frame.caller = self._frames[caller].steps[-1]
            frame.is_root = False
        else:
            self.find_caller(frame, objects)
        return frame

    def before(self, lane: str, time: float) -> list[Step]:
        """Return a program's last step of each statement before a time, the latest first.

        What it has run for a poll is left out.
        """
        latest = []
        for steps in self.runs.get(lane, {}).values():
            place = bisect.bisect_left(steps, time, key=_TIME)
            while place and steps[place - 1].outermost.frame in self.polls:
                place -= 1
            if place:
                latest.append(steps[place - 1])
        return sorted(latest, key=_TIME, reverse=True)

    def answers_to(self, step: Step) -> list[Frame]:
        """If a step makes an RPC, then another program's handler is among them."""
        names = step.statement.names & self.rpcs
        for root in self.roots if names else ():
            is_later = step.time < root.steps[0].time
            if is_later and root.lane != step.frame.lane and self.rpc_of(root) in names:
                return [*step.callees, root]
        return step.callees

    def requests(self, lane: str, rpc: str, time: float) -> list[Step]:
        """Return the step in which a lane has last named an RPC before a time, if any."""
        naming = (step for step in self.before(lane, time) if rpc in step.statement.names)
        # A handler that calls the one of its base class sends nothing.
        return [step for step in naming if "super" not in step.statement.calls][:1]

    def rpc_of(self, frame: Frame) -> str:
        """Return the RPC that a frame handles, perhaps as a decorator's wrapper."""
        name = frame.steps[0].statement.function.name
        if name in self.rpcs:
            return name
        for step in frame.steps[:_WRAPPER]:
            callees = [callee for callee in step.callees if not callee.is_root]
            if callees and (rpc := self.rpc_of(callees[0])):
                return rpc
        return ""


def _usage_of(reads: list, writes: list, objects: list, passed: list) -> Usage:
    return Usage(
        [_access_of(*fields) for fields in reads],
        [_access_of(*fields) for fields in writes],
        list(map(int, objects)),
        list(map(int, passed)),
    )


def _access_of(place: list, variable: list | None, sort: int, field: Any, waits: Any) -> Access:
    holder = _place_of(*variable) if variable else None
    return Access(_place_of(*place), holder, Sort(sort), str(field), bool(waits))


def _place_of(owner: int, key: str | int) -> Place:
    return Place(int(owner), key if isinstance(key, int) else str(key))
