"""Turn a failing run into one with few faults, within a few seconds.

Taking faults away cannot get rid of a long prelude: without one of its faults, all later timers run
out at other times, and the later faults miss. But it tells which sites of faults matter. Variants
of the seed with only those sites often meet the bug sooner, and are shrunk in their turn.
"""

import itertools
from collections.abc import Callable
from dataclasses import replace
from typing import NamedTuple

from labtools.simulation.cluster.lab import USUAL_SIZE
from labtools.simulation.faults.pauses import PAUSE
from labtools.simulation.judging.run import Plan
from labtools.simulation.search.delta_debugging import Shrinker
from labtools.simulation.search.runner import Result
from labtools.simulation.search.search import Search
from labtools.simulation.search.stopwatch import Stopwatch
from labtools.simulation.world.chance import Seed

GIVEN_UP = "Shrinking has given up: some of this run's faults may have nothing to do with the bug."
SECONDS = 8.0  # at most; the screen takes up to 2 s more
_FOR_A_HANG = 0.6  # the share of that time for a hang, whose long run is slow to show
_VARYING = 0.75  # the share of that time after which no further variant is begun
_SIMPLE = 3  # faults of a finding that needs no variants
_FEW = 6  # faults of one that will do
_FRUITLESS = 2  # rounds of variants without progress, after which such a finding is taken
_MANY = 10  # faults, of which most are likely to be a prelude
_OTHER_FAMILY = 3  # For such a run, every third try is a new seed instead of a variant.
_KEPT_SITES = 0.8  # the share of a long run's sites, other than pauses, that a variant has
_KEPT_PAUSES = 1, 2, 3, 5  # how many of its guilty server's last sites of pauses
_MOST_FAULTS = 40  # of a variant; a longer one would not be worth its time
_VARIANTS = 24  # in a round
_MISSES = 10  # tries in a row that lose the finding, after which variants promise more
_SLACK = 0.5  # virtual s by which a finding may come later with other faults


class Simplified(NamedTuple):
    plan: Plan  # which lists its faults
    has_given_up: bool  # Many are left, or the run was not tried without each of them.


def simplify(
    search: Search,
    found: Result,
    keeps_seed: bool = False,
    seconds: float = SECONDS,
    clock: Callable[[], float] | None = None,
) -> Simplified:
    """Return a simple plan that fails.

    Args:
        keeps_seed: only take faults away, and keep the rule. Otherwise any finding will do, since
            a program with several bugs often shows another one first.
        clock: returns how many of the seconds are used up (default: real time).
    """
    if found.is_hang:
        seconds *= _FOR_A_HANG
    simplifier = _Simplifier(search, found, keeps_seed, seconds, clock or Stopwatch().read)
    hasty = replace(found.plan, is_hasty=found.is_hang)
    best = _Candidate(replace(found, plan=hasty))
    if not keeps_seed:
        best = simplifier.best_variant(best)
    simple = simplifier.finish(best)
    # A cluster that a hasty run has given up on may only be slow.
    return simple if search.play(simple.plan).rule else simplifier.finish(_Candidate(found))


class _Candidate:
    """A seed, and the run with the fewest of its faults that is known to fail."""

    def __init__(self, result: Result) -> None:
        self.result = result
        self.is_minimal = not result.faults
        self._shrinker = Shrinker(result.faults)

    def next_plan(self) -> Plan | None:
        kept = self._shrinker.next_try()
        self.is_minimal = kept is None
        return None if kept is None else replace(self.result.plan, allowed=kept)

    def accept(self, result: Result) -> None:
        self.result = result
        self.is_minimal = not result.faults
        self._shrinker.accept(result.faults)


class _Simplifier:
    def __init__(
        self,
        search: Search,
        found: Result,
        keeps_seed: bool,
        seconds: float,
        clock: Callable[[], float],
    ) -> None:
        self._search = search
        self._found = found
        self._keeps_seed = keeps_seed
        self._seconds = seconds
        self._clock = clock
        self._numbers = itertools.count(1)  # of variants

    def finish(self, best: _Candidate) -> Simplified:
        """Shrink a run as far as the time allows."""
        self._shrink(best)
        plan = self._search.plan(best.result.plan.seed, list(best.result.faults))
        return Simplified(plan, has_given_up=not best.is_minimal or len(best.result.faults) > _FEW)

    def best_variant(self, best: _Candidate) -> _Candidate:
        self._shrink_a_little(best)
        fruitless = 0
        while not _is_simple(best.result, fruitless) and self._has_time(_VARYING):
            fruitless += 1
            if variant := self._vary(best.result):
                rival = _Candidate(variant)
                self._shrink_a_little(rival)
                if _complexity(rival.result) < _complexity(best.result):
                    best = rival
                    fruitless = 0
            if fruitless:
                self._shrink(best, _MISSES)
        return best

    def _vary(self, model: Result) -> Result | None:
        """Return the simplest failing run of a round of variants."""
        numbers = itertools.islice(self._numbers, _VARIANTS)
        failed: list[Result] = []

        def next_plan() -> Plan | None:
            has_halved = any(2 * len(result.faults) <= len(model.faults) for result in failed)
            if has_halved or not self._has_time(_VARYING):
                return None
            number = next(numbers, None)
            return self._variant_of(model, number) if number else None

        for result in self._search.play_all(next_plan, _latest_end(model)):
            if self._fails(result):
                failed.append(result)
        return min(failed, key=_complexity, default=None)

    def _variant_of(self, model: Result, number: int) -> Plan:
        seed = model.plan.seed.variant(number)
        sites: set[str] | None = _sites_for(seed, model)
        if len(model.faults) > _MANY and number % _OTHER_FAMILY == 0:
            seed = self._search.seed(self._found.plan.seed.number + number // _OTHER_FAMILY)
            sites = None
        plan = replace(self._search.plan(seed), sites=sites, is_hasty=model.plan.is_hasty)
        return replace(plan, most_faults=_MOST_FAULTS)

    def _shrink_a_little(self, candidate: _Candidate) -> None:
        is_long = len(candidate.result.faults) > _MOST_FAULTS
        self._shrink(candidate, _MISSES / 3 if is_long else _MISSES)

    def _shrink(self, candidate: _Candidate, most_misses: float = float("inf")) -> None:
        misses = 0

        def next_plan() -> Plan | None:
            return candidate.next_plan() if misses < most_misses and self._has_time() else None

        for result in self._search.play_all(next_plan, _latest_end(candidate.result)):
            misses += 1
            if self._fails(result) and _complexity(result) < _complexity(candidate.result):
                candidate.accept(result)
                misses = 0

    def _fails(self, result: Result) -> bool:
        return result.rule == self._found.rule if self._keeps_seed else bool(result.rule)

    def _has_time(self, share: float = 1.0) -> bool:
        return self._clock() < share * self._seconds


def _latest_end(model: Result) -> float:
    return model.seconds + _SLACK * model.plan.seed.stretch


def _sites_for(variant: Seed, model: Result) -> set[str]:
    """Choose among the sites of a run. Of many pauses, the last ones are likeliest to matter."""
    sites = set(model.faults.values())
    if len(model.faults) <= _FEW:
        return sites
    chance = variant.chance
    others = {site for site in sites if not site.startswith(PAUSE)}
    kept = {site for site in others if chance.number(site) < _KEPT_SITES}
    return kept.union(model.last_pauses[: chance.pick(_KEPT_PAUSES, "pauses")])


def _is_simple(result: Result, fruitless: int) -> bool:
    """Tell whether a run will do, after so many rounds of variants without progress."""
    if len(result.faults) <= _SIMPLE:
        return result.plan.mix.size <= USUAL_SIZE or result.is_hang or fruitless > 0
    return len(result.faults) <= _FEW and fruitless >= _FRUITLESS


def _complexity(result: Result) -> tuple[bool, int, int, int]:
    """Rank a stuck cluster last, since that finding says least about its cause."""
    pauses = sum(site.startswith(PAUSE) for site in result.faults.values())
    return result.is_standstill, len(result.faults), pauses, result.plan.mix.size
