"""Hold threads up between two statements, as an operating system may at any time.

A race needs a pause at one certain place. So each run has a few slow statements, at which threads
are paused often, and all others cost nothing.
"""

from collections import defaultdict
from functools import partial
from typing import NamedTuple

from labtools.simulation.world.chance import Faults
from labtools.simulation.world.hooks import Statement
from labtools.simulation.world.process import Process
from labtools.simulation.world.program import Program
from labtools.simulation.world.scheduler import Task

PAUSE = "pause"
UNDER_A_LOCK = 0.1  # A pause with a lock held mostly stops the whole server, and shows nothing.
_POLLING = 10  # visits in a tenth of a second, after which a statement is left alone for a while
_REST = 0.4  # s; without it, a thread that polls would be paused all the time


class Pausing(NamedTuple):
    """How a run pauses its threads."""

    share: float  # of the statements, that are slow
    probability: float  # of a pause there
    longest: float  # s
    is_aimed: bool = False  # Only a thread that is exposed to a race is paused.
    needs_a_cut: bool = False  # Only a process that is cut off from the others is paused.


class Pauses:
    def __init__(self, program: Program, faults: Faults, pausing: Pausing) -> None:
        self._slow = [
            statement
            for statement in program.statements
            if faults.seed.chooses(pausing.share, f"slow {statement.key}")
        ]
        # The variables that change while a program runs.
        self._changing: set[str] = set()
        for statement in program.statements:
            if not statement.function.endswith("__init__"):
                self._changing |= statement.direct_writes
        self._statements = program.statements
        self._ends: dict[str, dict[str, float]] = defaultdict(dict)  # by process and site
        self._faults = faults
        self._pausing = pausing
        self._slow_in: dict[Process, set[Statement]] = {}

    def begin(self, process: Process) -> None:
        """Pause the threads of this process from now on."""
        if process in self._slow_in:
            return
        self._slow_in[process] = set()
        for statement in self._slow:
            self._slow_down(process, statement)

    def _slow_down(self, process: Process, statement: Statement) -> None:
        if not self._faults.are_over:
            self._slow_in[process].add(statement)
            process.watch(statement)

    def draw(self, task: Task, statement: Statement) -> float | None:
        """Return the seconds for which a thread is to pause before a statement, if it is."""
        slow = self._slow_in.get(task.process)
        if not slow or statement not in slow:
            return None
        if self._pausing.is_aimed and not self._is_exposed(task, statement):
            return None
        occasion, count = self._faults.occasion(f"{task.process.name} {statement.key}")
        if count == _POLLING or self._faults.are_over:
            slow.remove(statement)
            task.process.unwatch(statement)
            self._faults.after(_REST, partial(self._slow_down, task.process, statement))
        probability = self._pausing.probability / count**2
        if task.locks:
            probability *= UNDER_A_LOCK
        if not (fault := self._faults.draw(probability, PAUSE, occasion, place=statement.key)):
            return None
        longest = self._faults.stretched(self._pausing.longest)
        seconds = round(fault.chance.between(0.2, 1) * longest, 3)
        paused = "its event loop" if task.loop else "a thread"
        fault.text = (
            f"{task.process.name} pauses {paused} for {seconds * 1000:.0f} ms in"
            f" {statement.function}, before {statement.file}:{statement.line}"
        )
        self._ends[task.process.name][fault.site] = fault.time + seconds
        return seconds

    def last_sites(self, process: str) -> list[str]:
        """Return the sites at which a process was paused, that with the latest end first."""
        ends = self._ends[process]
        return sorted(ends, key=ends.__getitem__, reverse=True)

    def _is_exposed(self, task: Task, statement: Statement) -> bool:
        """Tell whether a thread is between two locks, or uses changing variables without one.

        What the statement before has read may also be out of date after the pause.
        """
        if task.locks:
            return False
        if task.has_locked or self._may_use_state(statement):
            return True
        previous = self._statements[statement.number - 1]
        return not statement.is_first and self._may_use_state(previous)

    def _may_use_state(self, statement: Statement) -> bool:
        """An attribute of a local variable, as in `node.term`, may be state whatever its name."""
        source = statement.source
        if source.aliased_writes or source.aliased_reads - source.calls:
            return True
        return not self._changing.isdisjoint(source.reads | source.writes)
