"""Measure a Row: its contestants, the lab first, take turns round by round.

A contestant does one round of its work and returns one figure. All contestants of a round run
within the same seconds, so a busy machine slows them all, and the ratio of their figures is steady.
The median of the rounds' ratios counts.
"""

import contextlib
import os
import statistics
from collections.abc import Callable, Iterator
from typing import NamedTuple

Contestant = Callable[[], float]
OPERATORS = {"lower": "<=", "higher": ">="}


class Missing(Exception):
    """A contestant cannot run on this machine; the message says why."""


class Goal(NamedTuple):
    """The lab's figure divided by another's is at most (if lower is better) or at least `ratio`."""

    beside: str  # the other contestant
    ratio: float


class Row(NamedTuple):
    """One thing to measure, and the contestants that do it."""

    lab: int | str  # its number, or "grader" or "simulate"
    what: str
    unit: str
    better: str  # "lower" or "higher"
    contestants: dict[str, Contestant]  # the first is the lab
    goals: list[Goal] = []
    rounds: int | None = None  # fewer than usual if a round takes minutes, more if it is short

    @property
    def title(self) -> str:
        return f"lab {self.lab}: {self.what}" if isinstance(self.lab, int) else self.what


class Result(NamedTuple):
    row: Row
    figures: dict[str, list[float]]  # of each contestant that ran, one for each round
    missing: dict[str, str]  # why the others did not run

    @property
    def ours(self) -> str:
        return next(iter(self.row.contestants))

    def median(self, name: str) -> float:
        return statistics.median(self.figures[name])

    def ratio(self, name: str) -> float:
        """Return the median ratio of the lab's figure to this contestant's."""
        pairs = zip(self.figures[self.ours], self.figures[name], strict=True)
        return statistics.median(ours / theirs for ours, theirs in pairs)

    def goal(self, name: str) -> Goal | None:
        return next((goal for goal in self.row.goals if goal.beside == name), None)

    def met(self, goal: Goal) -> bool | None:
        """Tell whether a goal is met, or return None if the other contestant is missing."""
        if goal.beside in self.missing:
            return None
        ratio = self.ratio(goal.beside)
        return ratio <= goal.ratio if self.row.better == "lower" else ratio >= goal.ratio


def measure(row: Row, rounds: int) -> Result:
    """Let the contestants take turns for some rounds."""
    figures: dict[str, list[float]] = {name: [] for name in row.contestants}
    missing: dict[str, str] = {}
    for _ in range(row.rounds or rounds):
        for name, contestant in row.contestants.items():
            if name not in missing:
                try:
                    figures[name].append(contestant())
                except Missing as reason:
                    missing[name] = str(reason)
                    del figures[name]
    return Result(row, figures, missing)


def attempt(start: Callable[[], Contestant]) -> Contestant:
    """Return the contestant that `start` sets up, or one that is Missing if `start` raises that."""
    try:
        return start()
    except Missing as reason:
        message = str(reason)

    def absent(*arguments) -> float:
        raise Missing(message)

    return absent


@contextlib.contextmanager
def one_core(choose: Callable[[set[int]], int] = max) -> Iterator[None]:
    """Keep this thread, and the processes and threads it starts meanwhile, on one core.

    Two processes that take turns on one core give steady figures. On two cores, most of the time is
    the wake-up of the other core, which varies.
    """
    if not hasattr(os, "sched_setaffinity"):  # not on this system
        yield
        return
    cores = os.sched_getaffinity(0)
    os.sched_setaffinity(0, {choose(cores)})
    try:
        yield
    finally:
        os.sched_setaffinity(0, cores)
