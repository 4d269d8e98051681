"""The lines that the programs have run, as sandbox/tracer.py logs them."""

import bisect
import contextlib
import itertools
import math
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import IO

from labtools.grading.runner.source import Sources, Statement

_MAX_LOG = 32 << 20  # bytes
_MOMENT = 0.04  # s
_RESULT = "return ", "yield "
_WRAPPER = 20  # lines that decorators may run before a handler begins


class Runs(defaultdict[Statement, list["Row"]]):
    """The rows of each statement, in one frame or in one program."""

    def __init__(self) -> None:
        super().__init__(list)

    def before(self, time: float = math.inf, names: set[str] | None = None) -> list["Row"]:
        """Return the last row of each statement before a time, the latest first.

        Args:
            names: only of the statements that have one of these.
        """
        every = (rows for it, rows in self.items() if names is None or names & it.names)
        places = ((it, bisect.bisect_left(it, time, key=_time)) for it in every)
        return sorted((it[place - 1] for it, place in places if place), key=_time, reverse=True)


@dataclass(eq=False, repr=False)
class Frame:
    """One call of a function. That of a thread, a task or a handler has no caller."""

    lane: str
    caller: "Row | None"
    rows: list["Row"] = field(default_factory=list)
    runs: Runs = field(default_factory=Runs)

    def result(self) -> list["Row"]:
        """Return the row that gave its value, if any. A `with` or a `finally` runs after that."""
        return [it for it in self.runs.before() if it.statement.text.startswith(_RESULT)][:1]

    def tree(self) -> Iterator["Row"]:
        """Yield its rows, and those of all that it has called."""
        for row in self.rows:
            yield from row.tree()


@dataclass(eq=False, repr=False)
class Row:
    """One run of a statement, at a time of `time.perf_counter`."""

    time: float
    statement: Statement
    frame: Frame
    callees: list[Frame] = field(default_factory=list)

    def tree(self) -> Iterator["Row"]:
        yield self
        for frame in self.callees:
            yield from frame.tree()

    @property
    def root(self) -> Frame:
        return self.frame.caller.root if self.frame.caller else self.frame


def _time(row: Row) -> float:
    return row.time


class LineLog:
    """The rows of all programs. `rpcs` has the names of their RPCs."""

    def __init__(self, file: IO[bytes], sources: Sources, rpcs: set[str]) -> None:
        self.sources, self.rpcs, self._file = sources, rpcs, file
        self.lanes = defaultdict[str, Runs](Runs)
        self.roots: list[Frame] = []
        self._frames: dict[str, Frame] = {}

    def read(self) -> bool:
        """Take in the new rows; tell whether the log was short enough to read them all."""
        for line in self._file.read(_MAX_LOG - self._file.tell()).splitlines():
            with contextlib.suppress(ValueError):
                time, number, file, lane, name, caller = line.decode().split("\t")
                if statement := self.sources.at(file, int(number)):
                    self._add(Row(float(time), statement, self._frame(lane, name, caller)))
        return self._file.tell() < _MAX_LOG

    def _add(self, row: Row) -> None:
        frame, statement = row.frame, row.statement
        if not frame.rows or frame.rows[-1].statement is not statement:  # It may have many lines.
            for rows in frame.rows, frame.runs[statement], self.lanes[frame.lane][statement]:
                rows.append(row)

    def _frame(self, lane: str, name: str, caller: str) -> Frame:
        if name not in self._frames:
            row = self._frames[caller].rows[-1] if caller in self._frames else None
            self._frames[name] = Frame(lane, row)
            (row.callees if row else self.roots).append(self._frames[name])
        return self._frames[name]

    def handler_of(self, row: Row) -> Frame | None:
        """Return the frame in another program that has answered the RPC in a row, if it has one."""
        if not (names := row.statement.names & self.rpcs):
            return None
        ended = next((it.time for it in row.frame.rows if it.time > row.time), row.time + _MOMENT)
        during = (it for it in self.roots if row.time < it.rows[0].time < ended)
        return next(
            (it for it in during if it.lane != row.frame.lane and self.rpc_of(it) in names), None
        )

    def sender_of(self, handler: Frame) -> Row | None:
        """Return the row in another program that has called a handler."""
        rpc, began = self.rpc_of(handler), handler.rows[0].time
        others = (lane for lane in self.lanes if lane != handler.lane)
        rows = (row for lane in others for row in self.requests(lane, rpc, began))
        # The grader calls handlers too, so the row must have just run, or still wait for this one.
        rows = (it for it in rows if began < it.time + _MOMENT or self.handler_of(it) is handler)
        return max(rows, key=_time, default=None)

    def requests(self, lane: str, rpc: str, time: float) -> list[Row]:
        """Return the row in which a lane has last named an RPC before a time, if any."""
        return self.lanes.get(lane, Runs()).before(time, {rpc})[:1]

    def times_run(self, statement: Statement) -> int:
        """Return how often a program has run a statement. A short loop counts once."""
        every = (runs.get(statement, ()) for runs in self.lanes.values())
        return max(len({(it.frame, it.time // _MOMENT) for it in rows}) for rows in every)

    def rpc_of(self, root: Frame) -> str:
        """Return the RPC that a frame handles, perhaps as a decorator's wrapper."""
        names = (row.statement.function.name for row in itertools.islice(root.tree(), _WRAPPER))
        return next((name for name in names if name in self.rpcs), "")
