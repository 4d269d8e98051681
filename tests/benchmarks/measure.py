"""Measure a Row: its contestants, the lab first, take turns round by round.

A contestant does one round of its work and returns one figure. All contestants of a round run
within the same seconds, so a busy machine slows them all, and the ratio of their figures is steady.
The median of the rounds' ratios counts.

A contestant that fails raises an exception, and the whole round is left out: a peer that waits for
a timeout would flatter us. Unless the contestant is a Peer, the failure is ours, and the row then
meets no goal.
"""

import contextlib
import functools
import os
import statistics
import traceback
from collections.abc import Callable, Iterator
from typing import NamedTuple

Contestant = Callable[[], float]
OPERATORS = {"lower": "<=", "higher": ">="}


class Missing(Exception):
    """A contestant cannot run on this machine; the message says why."""


class PeerFailure(Exception):
    """A Peer has failed; the message says how."""


class SetUpFailure(Exception):
    """A Lazy has failed to start; the message says how."""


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


class FailedTurn(NamedTuple):
    """The failure of one contestant in one round."""

    round_number: int  # from 1
    name: str
    reason: str
    is_ours: bool


class Result(NamedTuple):
    row: Row
    figures: dict[str, list[float]]  # of each contestant that ran, one for each good round
    missing: dict[str, str]  # why the others did not run
    rounds: int  # with those that are left out
    failures: list[FailedTurn]

    @property
    def rounds_left_out(self) -> int:
        return len({failure.round_number for failure in self.failures})

    @property
    def has_enough_rounds(self) -> bool:
        """Tell whether more than half of the rounds are good; fewer may be just the lucky ones."""
        return 2 * self.rounds_left_out < self.rounds

    @property
    def have_we_failed(self) -> bool:
        return any(failure.is_ours for failure in self.failures)

    @property
    def ours(self) -> str:
        return next(iter(self.row.contestants))

    def median(self, name: str) -> float:
        return statistics.median(self.figures[name])

    def ratio(self, name: str) -> float | None:
        """Return the median ratio of the lab's figure to this contestant's, if there is one."""
        if name in self.missing or not self.has_enough_rounds:
            return None
        pairs = zip(self.figures[self.ours], self.figures[name], strict=True)
        return statistics.median(ours / theirs for ours, theirs in pairs)

    def goal(self, name: str) -> Goal | None:
        return next((goal for goal in self.row.goals if goal.beside == name), None)

    def met(self, goal: Goal) -> bool | None:
        """Tell whether a goal is met, or return None if there is no ratio to judge by."""
        if self.have_we_failed:
            return False
        ratio = self.ratio(goal.beside)
        if ratio is None:
            return None
        return ratio <= goal.ratio if self.row.better == "lower" else ratio >= goal.ratio


def measure(row: Row, rounds: int) -> Result:
    """Let the contestants take turns for some rounds, and keep the rounds in which none fails."""
    rounds = row.rounds or rounds
    missing: dict[str, str] = {}
    failures: list[FailedTurn] = []
    good_rounds: list[dict[str, float]] = []
    for round_number in range(1, rounds + 1):
        round_figures = {}
        round_failures = []
        for name, contestant in row.contestants.items():
            if name in missing:
                continue
            try:
                round_figures[name] = contestant()
            except Missing as reason:
                missing[name] = str(reason)
            except PeerFailure as reason:
                round_failures.append(FailedTurn(round_number, name, str(reason), is_ours=False))
            except Exception as error:
                traceback.print_exc()  # The table has room for only one line of it.
                round_failures.append(FailedTurn(round_number, name, describe(error), is_ours=True))
        failures += round_failures
        if not round_failures:
            good_rounds.append(round_figures)
    present = [name for name in row.contestants if name not in missing]
    figures = {name: [good[name] for good in good_rounds] for name in present}
    return Result(row, figures, missing, rounds, failures)


def describe(error: BaseException) -> str:
    """Return an error as one line."""
    message = " ".join(str(error).split())
    return message or type(error).__name__


class Lazy[Started]:
    """Servers that start at the first call, so that a row which is left out starts nothing.

    `start(servers, *arguments, **options)` starts them on that stack, and each call returns its
    result. A contestant makes the call before it starts its clock. A failed start is not retried,
    since it could wait for a timeout in every round of every row that needs these servers.
    """

    def __init__(
        self,
        stack: contextlib.ExitStack,
        start: Callable[..., Started],
        *arguments: object,
        **options: object,
    ) -> None:
        self.servers = stack.enter_context(contextlib.ExitStack())
        self.start_once = functools.cache(lambda: start(self.servers, *arguments, **options))
        self.failure: str | None = None

    def __call__(self) -> Started:
        if self.failure:
            raise SetUpFailure(self.failure)
        try:
            return self.start_once()
        except Exception as error:
            self.failure = f"set-up: {describe(error)}"
            self.servers.close()
            raise SetUpFailure(self.failure) from error


def lazy_contestant(
    stack: contextlib.ExitStack, start: Callable[..., Contestant], *arguments: object
) -> Contestant:
    """Return a contestant of ours that `start` makes before its first round; see Lazy."""
    started = Lazy(stack, start, *arguments)

    def our_round() -> float:
        measure_round = started()
        return measure_round()

    return our_round


class Peer:
    """A contestant whose failures are not ours: a program of other authors, or an old release.

    `start(servers)` starts its processes on that stack, and returns what measures one round. The
    peer starts before its first round, and anew after a failure. Otherwise the damage, such as a
    node that the others have dropped, would slow it in the later rounds too.
    """

    def __init__(
        self,
        stack: contextlib.ExitStack,
        start: Callable[[contextlib.ExitStack], Callable[..., float]],
    ):
        self.servers = stack.enter_context(contextlib.ExitStack())
        self.start = start
        self.measure_round: Callable[..., float] | None = None

    def __call__(self, *arguments) -> float:
        try:
            if self.measure_round is None:
                self.measure_round = self.start(self.servers)
            return self.measure_round(*arguments)
        except Missing:
            raise
        except Exception as error:
            self.measure_round = None
            self.servers.close()
            raise PeerFailure(describe(error)) from error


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
