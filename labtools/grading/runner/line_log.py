"""The lines that the programs have run, as sandbox/tracer.py logs them."""

import bisect
import contextlib
import operator
from collections import defaultdict
from dataclasses import dataclass, field
from typing import IO

from labtools.common.statements import Statement
from labtools.grading.runner.source import Sources

_MAX_LOG = 32 << 20  # bytes
_TIME = operator.attrgetter("time")
_MOMENT = 0.04  # s; the runs of a statement within one such interval count as one
_RESULT = "return ", "yield "
_WRAPPER = 10  # lines that a decorator may run before it calls the handler


Runs = dict[Statement, list["Row"]]  # the rows of each statement, in one frame or in one program


@dataclass(eq=False, repr=False)
class Frame:
    """One call of a function. That of a thread, a task or a handler has no caller."""

    lane: str
    caller: "Row | None"
    rows: list["Row"] = field(default_factory=list)
    runs: Runs = field(default_factory=lambda: defaultdict(list))

    def result(self) -> "Row":
        """Return the row of its last `return` or `yield`, or else its last row.

        The two can differ, since the end of a `with` block runs after a `return` in it.
        """
        results = (row for row in reversed(self.rows) if row.statement.text.startswith(_RESULT))
        return next(results, self.rows[-1])


@dataclass(eq=False, repr=False)
class Row:
    """One run of a statement, at a time of `time.perf_counter`."""

    time: float
    statement: Statement
    frame: Frame
    callees: list[Frame] = field(default_factory=list)

    @property
    def root(self) -> Frame:
        return self.frame.caller.root if self.frame.caller else self.frame


def before(runs: Runs, time: float) -> list[Row]:
    """Return the last row of each statement before a time, the latest first."""
    latest = []
    for rows in runs.values():
        place = bisect.bisect_left(rows, time, key=_TIME)
        if place:
            latest.append(rows[place - 1])
    latest.sort(key=_TIME, reverse=True)
    return latest


class LineLog:
    """The rows of all programs. `rpcs` has the names of their RPCs."""

    def __init__(self, file: IO[bytes], sources: Sources, rpcs: set[str]) -> None:
        self.sources = sources
        self.rpcs = rpcs
        self._file = file
        self.lanes = defaultdict[str, Runs](lambda: defaultdict(list))
        self.roots: list[Frame] = []
        self._frames: dict[str, Frame] = {}

    def read(self) -> bool:
        """Take in the new rows; tell whether the log was short enough to read them all."""
        for line in self._file.read(_MAX_LOG - self._file.tell()).splitlines():
            with contextlib.suppress(ValueError):
                time, number, file, lane, name, caller = line.decode().split("\t")
                if statement := self.sources.at(file, int(number)):
                    row = Row(float(time), statement, self._frame(lane, name, caller))
                    self._add(row)
        return self._file.tell() < _MAX_LOG

    def _add(self, row: Row) -> None:
        frame = row.frame
        statement = row.statement
        if not frame.rows or frame.rows[-1].statement is not statement:  # It may have many lines.
            frame.rows.append(row)
            frame.runs[statement].append(row)
            self.lanes[frame.lane][statement].append(row)

    def _frame(self, lane: str, name: str, caller: str) -> Frame:
        if name not in self._frames:
            calling_row = self._frames[caller].rows[-1] if caller in self._frames else None
            frame = Frame(lane, calling_row)
            self._frames[name] = frame
            if calling_row:
                calling_row.callees.append(frame)
            else:
                self.roots.append(frame)
        return self._frames[name]

    def handler_of(self, row: Row) -> list[Frame]:
        """Return the frame in another program that has answered the RPC in a row, if it has one."""
        names = row.statement.names & self.rpcs
        if not names:
            return []
        for root in self.roots:
            is_later = row.time < root.rows[0].time
            if is_later and root.lane != row.frame.lane and self.rpc_of(root) in names:
                return [root]
        return []

    def requests(self, lane: str, rpc: str, time: float) -> list[Row]:
        """Return the row in which a lane has last named an RPC before a time, if any."""
        latest = before(self.lanes.get(lane, {}), time)
        return [row for row in latest if rpc in row.statement.names][:1]

    def times_run(self, statement: Statement) -> int:
        """Return how often a program has run a statement. A short loop counts once."""
        counts = []
        for runs in self.lanes.values():
            moments = {row.time // _MOMENT for row in runs.get(statement, ())}
            counts.append(len(moments))
        return max(counts)

    def rpc_of(self, root: Frame) -> str:
        """Return the RPC that a frame handles, perhaps as a decorator's wrapper."""
        name = root.rows[0].statement.function.name
        if name in self.rpcs:
            return name
        for row in root.rows[:_WRAPPER]:
            rpc = self.rpc_of(row.callees[0]) if row.callees else ""
            if rpc:
                return rpc
        return ""
