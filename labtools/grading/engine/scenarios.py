"""From the outcomes of a check's scenarios to that of the check."""

import threading
from collections import Counter, defaultdict
from collections.abc import Callable
from dataclasses import replace

from labtools.grading.common.jobs import Outcome
from labtools.grading.harness.lab import Check

_GRAVITY = "passed", "unsteady", "unjudged", "excusable", "failed", "unsafe"


class Scenarios:
    """Takes the outcomes as they come, from several threads. The first of the gravest counts.

    So a bug that ends one scenario early does not hide the harm that another scenario shows.

    Args:
        milestone: the last that the submission is to have built; 0 for all.
        conclude: gets the outcome of the check, as soon as no other scenario can change it.
    """

    def __init__(
        self, check: Check | None, milestone: int, conclude: Callable[[Outcome], object]
    ) -> None:
        further = enumerate(check.scenarios if check else [], 1)
        self.numbers = [0, *(n for n, it in further if not 0 < milestone < it.milestone)]
        self.has_failed = self.is_decided = False
        self._excuses = set(check.excused_by if check else ())
        self._gravest = _GRAVITY.index("unsafe" if check and check.outcome else "failed")
        self._outcomes: dict[int, Outcome] = {}
        self._conclude, self._lock = conclude, threading.Lock()

    def add(self, number: int, outcome: Outcome) -> None:
        with self._lock:
            self._outcomes[number] = outcome
            self.has_failed |= self._gravity(outcome) >= _GRAVITY.index("failed")
            if not self.is_decided and (deciding := self._deciding()):
                self.is_decided = True
                self._conclude(self._joined(deciding))

    def _gravity(self, outcome: Outcome) -> int:
        excuses = outcome.set_up_by or self._excuses.intersection(outcome.causes or self._excuses)
        is_excusable = outcome.status == "failed" and outcome.excusable and excuses
        return _GRAVITY.index("excusable" if is_excusable else outcome.status)

    def _deciding(self) -> list[Outcome]:
        """Return the outcomes in their order, if all are there or none can outweigh one."""
        found = [self._outcomes[number] for number in sorted(self._outcomes)]
        is_whole = len(found) == len(self.numbers)
        return found if is_whole or max(map(self._gravity, found)) >= self._gravest else []

    def _joined(self, outcomes: list[Outcome]) -> Outcome:
        counts: dict[str, Counter[str]] = defaultdict(Counter)
        for outcome in outcomes:
            for owner, tried in outcome.counts.items():
                counts[owner].update(tried)
        return replace(
            max(outcomes, key=self._gravity),
            remarks=list(dict.fromkeys(text for it in outcomes for text in it.remarks)),
            notes=list(dict.fromkeys(text for it in outcomes for text in it.notes)),
            decided=[rule for it in outcomes for rule in it.decided],
            violations=dict(pair for it in reversed(outcomes) for pair in it.violations.items()),
            counts={owner: dict(tried) for owner, tried in counts.items()},
        )
