"""From the outcomes of a check's scenarios to that of the check."""

from collections import Counter, defaultdict
from dataclasses import replace

from labtools.grading.common.jobs import Outcome
from labtools.grading.common.results import LOST
from labtools.grading.engine.scoring import excuses
from labtools.grading.harness.lab import Check

_GRAVITY = "passed", "unsteady", "unjudged", "excusable", "failed", "unsafe"


class Scenarios:
    """Takes the outcomes as they come, from several threads. The first of the gravest counts.

    So a bug that ends one scenario early does not hide the harm that another scenario shows.

    Args:
        milestone: the last that the submission is to have built; 0 for all.
    """

    def __init__(self, check: Check | None, milestone: int) -> None:
        further = enumerate(check.scenarios if check else [], 1)
        self.numbers = [0, *(n for n, it in further if not 0 < milestone < it.milestone)]
        self.has_failed, self._check = False, check
        self._outcomes: dict[int, Outcome] = {}

    def add(self, number: int, outcome: Outcome) -> None:
        self._outcomes[number] = outcome
        if outcome.status in LOST and not excuses(self._check, outcome):
            self.has_failed = True

    def _gravity(self, outcome: Outcome) -> int:
        is_excusable = outcome.status == "failed" and excuses(self._check, outcome)
        return _GRAVITY.index("excusable" if is_excusable else outcome.status)

    def deciding(self) -> int:
        """Return the number of the scenario that counts, once all have ended."""
        return max(self.numbers, key=lambda number: self._gravity(self._outcomes[number]))

    def joined(self) -> Outcome:
        """Return the outcome of the check, once all have ended."""
        outcomes = [self._outcomes[number] for number in self.numbers]
        counts: dict[str, Counter[str]] = defaultdict(Counter)
        scenarios: Counter[str] = Counter()
        for outcome in outcomes:
            if not outcome.left_out_for:
                scenarios.update(outcome.scenarios or {"all": 1})
            for owner, tried in outcome.counts.items():
                counts[owner].update(tried)
        own = self._outcomes[self.deciding()]
        every = (each for it in outcomes for each in (it, *it.others))
        return replace(
            own,
            others=[it for it in every if it.status in LOST and it is not own],
            remarks=list(dict.fromkeys(text for it in outcomes for text in it.remarks)),
            notes=list(dict.fromkeys(text for it in outcomes for text in it.notes)),
            decided=[rule for it in outcomes for rule in it.decided],
            violations=dict(pair for it in reversed(outcomes) for pair in it.violations.items()),
            counts={owner: dict(tried) for owner, tried in counts.items()},
            scenarios=dict(scenarios),
            left_out_for=[] if scenarios else own.left_out_for,
        )
