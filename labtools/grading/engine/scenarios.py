"""From the outcomes of a check's scenarios to that of the check."""

from collections import Counter, defaultdict
from dataclasses import replace

from labtools.datatypes.jobs import Outcome
from labtools.datatypes.results import LOST
from labtools.grading.engine.scoring import excuses
from labtools.grading.engine.tries import all_violations
from labtools.harness.lab import Check

_SEVERITY = "passed", "unsteady", "unjudged", "excusable", "failed", "unsafe"


class Scenarios:
    """Takes the outcomes as they come, from several threads. The first of the worst counts.

    So a bug that ends one scenario early does not hide the harm that another scenario shows.

    Args:
        milestone: the last that the submission is to have built; 0 for all.
    """

    def __init__(self, check: Check | None, milestone: int) -> None:
        self.numbers = [0]  # the check's own function
        for number, scenario in enumerate(check.scenarios if check else [], 1):
            is_for_later = 0 < milestone < scenario.milestone
            if not is_for_later:
                self.numbers.append(number)
        self.has_failed = False
        self._check = check
        self._outcomes: dict[int, Outcome] = {}

    def add(self, number: int, outcome: Outcome) -> None:
        self._outcomes[number] = outcome
        if outcome.status in LOST and not excuses(self._check, outcome):
            self.has_failed = True

    def is_lost_early(self, numbers: list[int]) -> bool:
        """Tell whether these scenarios have ended, and fail the check whatever the rest will do."""
        outcomes = self._outcomes.copy()
        if not set(numbers) <= outcomes.keys() or len(outcomes) == len(self.numbers):
            return False
        return any(self._is_own_failure(outcomes[number]) for number in numbers)

    def _is_own_failure(self, outcome: Outcome) -> bool:
        """Tell whether an outcome is a failure for which no other check can pay."""
        return outcome.status in LOST and not excuses(self._check, outcome)

    def _severity(self, outcome: Outcome) -> int:
        is_excusable = outcome.status == "failed" and excuses(self._check, outcome)
        return _SEVERITY.index("excusable" if is_excusable else outcome.status)

    def deciding(self) -> int:
        """Return the number of the scenario that counts, once all have ended."""
        return max(self.numbers, key=lambda number: self._severity(self._outcomes[number]))

    def joined(self) -> Outcome:
        """Return the outcome of the check, once all have ended."""
        outcomes = [self._outcomes[number] for number in self.numbers]
        counts: dict[str, Counter[str]] = defaultdict(Counter)
        scenarios: Counter[str] = Counter()
        failures: list[Outcome] = []
        remarks: list[str] = []
        notes: list[str] = []
        decided: list[str] = []
        for outcome in outcomes:
            if not outcome.left_out_for:
                scenarios.update(outcome.scenarios or {"all": 1})
            for owner, tried in outcome.counts.items():
                counts[owner].update(tried)
            failures += [row for row in (outcome, *outcome.others) if row.status in LOST]
            remarks += outcome.remarks
            notes += outcome.notes
            decided += outcome.decided
        deciding = self._outcomes[self.deciding()]
        return replace(
            deciding,
            others=[failure for failure in failures if failure is not deciding],
            remarks=list(dict.fromkeys(remarks)),
            notes=list(dict.fromkeys(notes)),
            decided=decided,
            is_in_doubt=not self.has_failed and any(outcome.is_in_doubt for outcome in outcomes),
            violations=all_violations(outcomes),
            counts={owner: dict(tried) for owner, tried in counts.items()},
            scenarios=dict(scenarios),
            relied_on=sorted({name for outcome in outcomes for name in outcome.relied_on}),
            left_out_for=[] if scenarios else deciding.left_out_for,
        )
