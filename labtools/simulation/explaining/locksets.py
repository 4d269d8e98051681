"""After a proven race, find the other lines that may have the same mistake.

As in Eraser (Savage et al., 1997), a variable's lock is the one that most of its users hold. A line
that lacks it is only a suspect: no run has shown that it does harm.
"""

import itertools
from collections import Counter, defaultdict
from collections.abc import Iterator
from typing import Any, NamedTuple

from labtools.simulation.explaining.races import Race, shared_in
from labtools.simulation.explaining.raft_variables import BusyRun
from labtools.simulation.explaining.steps import Step, reader_of
from labtools.simulation.world import hooks
from labtools.simulation.world.process import Process
from labtools.simulation.world.scheduler import Task
from labtools.slicing.statements import Statement
from labtools.slicing.usage import Numbers, Place


class _Use(NamedTuple):
    statement: Statement
    locks: tuple[int, ...]


class _ByClass(Numbers):
    """Makes `self.term` one variable in all servers and runs, and `entry.term` another."""

    def of(self, thing: object) -> int:
        return hash(type(thing).__name__)


class Locksets:
    """Notes which variables each statement uses, and with which locks, in all servers of a run."""

    def __init__(self) -> None:
        self._variables: dict[_Use, set[Place]] = {}

    def see(self, task: Task, statement: Statement) -> None:
        """Take a statement that a thread of a listening server is about to run."""
        use = _Use(statement, tuple(task.locks))
        if use not in self._variables and not statement.is_start:
            usage = reader_of(task.process, _ByClass()).read(statement.node)
            variables = (access.variable for access in shared_in(usage))
            self._variables[use] = set(filter(None, variables))

    def add(self, other: Locksets) -> None:
        """Take what another run of the same program has noted."""
        self._variables |= other._variables

    def advice(self, race: Race, shown: list[Step]) -> str:
        """Return what the locks tell of a race, whose table has these steps."""
        if race.turn.activity.noun != "thread":
            return ""
        if not any(use.locks for use in self._variables):
            return "No line that has run holds a Lock or an RLock. Guard all shared state with one."
        in_table = {_Use(step.statement, step.locks) for step in shown}
        suspects = {place: self._unguarded(place) - in_table for place in self._contested(race)}
        names = dict.fromkeys(f"`{place.key}`" for place, uses in suspects.items() if uses)
        variables = " or ".join(names)
        if not variables:
            return ""
        places = _in_words({use.statement for uses in suspects.values() for use in uses})
        return f"Suspects, which use {variables} without the lock that other lines hold: {places}."

    def _contested(self, race: Race) -> Iterator[Place]:
        for step, accesses in itertools.chain(race.before.items(), race.after.items()):
            used = self._variables.get(_Use(step.statement, step.locks), set())
            for variable in filter(None, (access.variable for access in accesses)):
                yield from (place for place in used if place.key == variable.key)

    def _unguarded(self, variable: Place) -> set[_Use]:
        uses = [use for use, variables in self._variables.items() if variable in variables]
        locks = Counter(lock for use in uses for lock in use.locks)
        if not locks:
            return set()
        ((lock, _),) = locks.most_common(1)
        return {use for use in uses if lock not in use.locks}


def _in_words(statements: set[Statement]) -> str:
    lines = defaultdict(list)
    for statement in sorted(statements, key=lambda each: (each.function.file, each.start)):
        lines[statement.function].append(str(statement.numbers[0]))
    return "; ".join(
        f"{function.file}:{', '.join(dict.fromkeys(numbers))} in {function.name}"
        for function, numbers in lines.items()
    )


class LockSurvey(BusyRun):
    """A run that notes the `locksets`, since a failing run is short, and may reach few lines."""

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self.locksets = Locksets()
        self._listening: set[Process] = set()

    def listens(self, process: Process) -> None:
        super().listens(process)
        self._listening.add(process)
        process.watch_all()

    def statement(self, task: Task, statement: hooks.Statement) -> None:
        if task.process in self._listening:
            self.locksets.see(task, statement.source)
