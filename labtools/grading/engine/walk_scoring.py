"""Points from random walks. Only a teacher's lab can have them: see compat/walks/."""

from labtools.grading.common.failures import Kind
from labtools.grading.common.jobs import Outcome
from labtools.grading.common.results import LOST, Result, Test
from labtools.grading.engine.scoring import Tally, scored


class WalkTally(Tally):
    """Charges a crash in a `Walk` only once, and lets `Lab.walk` fail the check that it names."""

    def add_walk(self, outcome: Outcome) -> list[Result]:
        test = next(filter(None, map(self._tests.get, outcome.failure.causes)), None)
        if not test or outcome.status not in LOST or self.failures:
            return super().add_walk(outcome)
        self.results[test.test] = scored(test, outcome)
        return [self.results[test.test]]

    def _payers(self, test: Test, outcome: Outcome) -> list[str] | None:
        own = outcome.failure
        faults = [own.fault, *own.faults] if own.fault and own.has_held else []
        if faults and len(self._outcomes) < len(self._tests):
            return None
        payers = [self._payer(fault) or test.test for fault in faults]
        return [*self._causes(test, outcome), *([] if test.test in payers else payers[:1])]

    def _payer(self, fault: str) -> str | None:
        """Return the one check that pays for a fault, of those that have met it.

        That is a check whose rule has never held, or else the dearest of the earliest milestone.
        Other bugs must not change who pays, so it may be one that has also failed for another
        reason. One with an excuse, an open gap or no points does not pay.
        """

        def rank(name: str) -> tuple[bool, bool, int, float]:
            own, test = self._outcomes[name], self._tests[name]
            is_main = own.failure.fault == fault
            is_unsafe = is_main and own.status == "unsafe"
            return is_main and not own.failure.has_held, is_unsafe, -test.milestone, test.points

        def can_pay(name: str) -> bool:
            own, test = self._outcomes[name], self._tests[name]
            is_excused = any(self._outcomes[it].status in LOST for it in self._causes(test, own))
            is_free = is_excused or not test.points or own.failure.kind == Kind.GAP
            return fault in (own.failure.fault, *own.failure.faults) and not is_free

        return max(filter(can_pay, self._tests), key=rank, default=None)
