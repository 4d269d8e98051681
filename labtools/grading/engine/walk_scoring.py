"""Points from random walks. Only a teacher's lab can have them: see harness/walks/."""

from labtools.grading.common.failures import Kind
from labtools.grading.common.jobs import Outcome
from labtools.grading.common.results import LOST, Result, Test
from labtools.grading.engine.scoring import Tally, scored


class WalkTally(Tally):
    """Charges a crash in a `Walk` only once, and lets `Lab.walk` fail the check that it names."""

    def add_walk(self, outcome: Outcome) -> list[Result]:
        named = [self._tests[name] for name in outcome.failure.causes if name in self._tests]
        if not named or outcome.status not in LOST or self.failures:
            return super().add_walk(outcome)
        result = scored(named[0], outcome)
        self.results[result.test.test] = result
        return [result]

    def _payers(self, test: Test, outcome: Outcome) -> list[str] | None:
        failure = outcome.failure
        causes = self._causes(test, outcome)
        if not (failure.fault and failure.has_held):
            return causes
        if len(self._outcomes) < len(self._tests):
            return None
        payers = [self._payer(fault) or test.test for fault in (failure.fault, *failure.faults)]
        if test.test in payers:
            return causes
        return [*causes, payers[0]]

    def _payer(self, fault: str) -> str | None:
        """Return the one check that pays for a fault, of those that have met it.

        That is a check whose rule has never held, or else the one with the most points in the
        earliest milestone. Other bugs must not change who pays, so it may be one that has also
        failed for another reason. One with an excuse, an open gap or no points does not pay.
        """

        def rank(name: str) -> tuple[bool, bool, int, float]:
            outcome = self._outcomes[name]
            test = self._tests[name]
            is_main = outcome.failure.fault == fault
            is_unsafe = is_main and outcome.status == "unsafe"
            has_never_held = is_main and not outcome.failure.has_held
            return has_never_held, is_unsafe, -test.milestone, test.points

        def can_pay(name: str) -> bool:
            outcome = self._outcomes[name]
            test = self._tests[name]
            causes = self._causes(test, outcome)
            is_excused = any(self._outcomes[cause].status in LOST for cause in causes)
            is_free = is_excused or not test.points or outcome.failure.kind == Kind.GAP
            return fault in (outcome.failure.fault, *outcome.failure.faults) and not is_free

        return max(filter(can_pay, self._tests), key=rank, default=None)
