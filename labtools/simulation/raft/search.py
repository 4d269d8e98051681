"""Play many seeds, and shrink what they find."""

import itertools
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field, replace
from operator import methodcaller

from labtools.simulation import shrinking
from labtools.simulation.chance import Seed
from labtools.simulation.raft.lab import Habits
from labtools.simulation.raft.mix import Mix, mix_of
from labtools.simulation.raft.run import Plan
from labtools.simulation.raft.runner import Result, Runner
from labtools.simulation.workers import Workers

_VARYING = 6.0  # s at most, in which variants of a seed are searched for a simpler finding
_FRUITLESS = 120  # variants in a row after which that ends sooner
_SIMPLE = 4  # faults of a finding that needs no variants
_UPDATE = 0.2  # s between two looks at the time
_SHRINKING = 600_000  # steps of the scheduler: several seconds
_START = 1000  # steps that cost as much as the start of a cluster
_SLACK = 1.0  # virtual s by which a finding may come later with fewer faults


class CannotSimulate(Exception):
    """The text says why."""


@dataclass
class Tally:
    """What a search has done so far."""

    runs: int = 0
    seconds: float = 0.0  # virtual ones
    remarks: set[str] = field(default_factory=set)


class Search:
    def __init__(self, workers: Workers, lab: str) -> None:
        self.tally = Tally()
        self._workers = workers
        self._lab = lab
        habits = workers.do(methodcaller("rehearse"))
        if not isinstance(habits, Habits):
            raise CannotSimulate(habits)
        self._habits = habits

    def plan(self, seed: Seed, allowed: list[str] | None = None) -> Plan:
        return Plan(seed, mix_of(seed, self._lab, self._habits.sizes), self._habits, allowed)

    def plan_without_faults(self) -> Plan:
        """Return the plan of three servers without any fault."""
        return Plan(Seed(0), Mix(), self._habits)

    def find(self, seconds: float, on_progress: Callable[[], None]) -> Result | None:
        """Play the seeds from 1 on, until one has a finding or the time is over."""
        plans = (self.plan(Seed(number)) for number in itertools.count(1))
        for result in self._results(lambda: methodcaller("play", next(plans)), seconds):
            if result:
                self.tally.runs += 1
                self.tally.seconds += result.seconds
                self.tally.remarks.update(result.remarks)
            if result and result.rule:
                return result
            on_progress()
        return None

    def simplify(self, found: Result) -> Result:
        """Return the run with the fewest faults among variants of a finding's seed.

        Shrinking alone cannot get rid of a long prelude: without any one of its faults, all later
        events would come at other times.
        """
        if len(found.faults) <= _SIMPLE:
            return found
        best = found
        numbers: dict[str, Iterator[int]] = defaultdict(lambda: itertools.count(1))  # by parent
        fruitless = 0

        def next_job() -> Callable[[Runner], Result]:
            parent = best.plan.seed
            number = next(numbers[str(parent)])
            plan = self.plan(parent.variant(number))
            return methodcaller("play", plan, best.seconds + _SLACK / 2)

        for result in filter(None, self._results(next_job, _VARYING)):
            fruitless += 1
            if result.rule and _complexity(result) < _complexity(best):
                best = result
                fruitless = 0
            if len(best.faults) <= _SIMPLE or fruitless == _FRUITLESS:
                break
        return best

    def _results(
        self, next_job: Callable[[], Callable[[Runner], Result]], seconds: float
    ) -> Iterator[Result | None]:
        """Keep all workers busy for a time; yield their results, and None while there are none."""
        deadline = time.monotonic() + seconds
        has_result = False
        while time.monotonic() < deadline or not has_result:
            while self._workers.idle:
                self._workers.give(next_job())
            results = self._workers.take(_UPDATE)
            has_result |= bool(results)
            yield from map(_checked, results) if results else [None]

    def play(self, plan: Plan, until: float = float("inf")) -> Result:
        return _checked(self._workers.do(methodcaller("play", plan, until)))

    def shrink(self, found: Result) -> Plan:
        """Return a plan with few faults that breaks the same rule."""

        def attempt(allowed: list[str]) -> shrinking.Attempt:
            result = self.play(replace(found.plan, allowed=allowed), found.seconds + _SLACK)
            is_same = result.rule == found.rule
            return shrinking.Attempt(result.faults if is_same else None, result.steps + _START)

        return replace(found.plan, allowed=shrinking.shrink(found.faults, attempt, _SHRINKING))

    def show(self, plan: Plan, is_repeat: bool = False, is_verbose: bool = False) -> Result:
        return _checked(self._workers.do(methodcaller("show", plan, is_repeat, is_verbose)))


def _checked(result: Result) -> Result:
    if result.refusal:
        raise CannotSimulate(result.refusal)
    return result


def _complexity(result: Result) -> tuple[bool, int]:
    """Rank a stuck cluster last, since that finding says least about its cause."""
    return result.is_standstill, len(result.faults) + result.plan.mix.size
