"""From the outcomes of a lab's checks to their results. Only here is a failure ever excused."""

from collections import Counter, defaultdict
from collections.abc import Mapping
from dataclasses import replace

from labtools.grading.common.jobs import Outcome
from labtools.grading.common.results import GAP, IN_CHECK, LOST, PASSED, UNOBSERVED, Result, Test
from labtools.grading.harness.lab import Check


class Tally:
    """Takes the outcomes of the chosen checks as they end, and tells which results are final.

    A result waits for other checks if one of them may yet excuse its failure, fail by the same
    fault, or break one of its invariants.
    """

    def __init__(self, checks: Mapping[str, Check], tests: list[Test]) -> None:
        self._checks = checks
        self._tests = {test.test: test for test in tests}
        self._outcomes: dict[str, Outcome] = {}
        self._violations: dict[str, Outcome] = {}
        self._counts: dict[str, Counter[str]] = defaultdict(Counter)
        self._decided: set[str] = set()  # invariants that pass even if they have seen no record
        self.has_failure = False
        self.results: dict[str, Result] = {}  # that are final

    def add(self, test: Test, outcome: Outcome) -> list[Result]:
        """Take the outcome of a check; return the results that have become final."""
        self._outcomes[test.test] = outcome
        self.has_failure |= outcome.status in LOST or bool(outcome.violations)
        self._decided.update(outcome.decided)
        for owner, counts in outcome.counts.items():
            self._counts[owner].update(counts)
        for owner, violation in outcome.violations.items():
            if owner not in self._tests:
                rule = f"It breaks the rule of {owner}, which is not among these checks."
                outcome.remarks = [*outcome.remarks, f"{rule} {_in_words(violation)}"]
            elif owner == test.test:
                self._violations.setdefault(owner, violation)
            else:
                seen = violation.seen + IN_CHECK.format(test.name)
                self._violations.setdefault(owner, replace(violation, seen=seen))
        before = len(self.results)
        for name in self._tests:
            self._settle(name)
        return list(self.results.values())[before:]

    def add_walk(self, outcome: Outcome) -> list[Result]:
        """Take the walk's outcome, after all others; return the result that it changes."""
        test = next(filter(None, map(self._tests.get, outcome.causes)), None)
        if not test or outcome.status not in LOST or self.has_failure:
            return []
        self.results[test.test] = scored(test, outcome)
        return [self.results[test.test]]

    def is_excused(self, test: Test, outcome: Outcome) -> bool:
        """Tell whether a failure is excused already, so that another try would change no mark."""
        causes = filter(None, map(self.results.get, self._causes(test, outcome)))
        return any(self._excuses(cause, outcome) for cause in causes)

    def _excuses(self, cause: Result, outcome: Outcome) -> bool:
        """Tell whether a fault has been paid for: by this check, or by the one that excuses it."""
        root = self.results[cause.excused_by] if cause.excused_by else cause
        has_paid = root.status in LOST and root.test.points > 0 and not GAP.search(root.seen)
        # Only what has capped the lab can excuse a violation, so that the cap stays.
        has_capped = root.status == "unsafe" and root.test.cap is not None
        return has_paid and cause.test.points > 0 and (has_capped or outcome.status != "unsafe")

    def _causes(self, test: Test, outcome: Outcome) -> list[str]:
        """Return the chosen checks that could excuse this outcome. An open gap has none."""
        check = self._checks.get(test.test)
        is_effect = outcome.status == "failed" or (outcome.status == "unsafe" and outcome.harm)
        is_open = is_effect and outcome.excusable and not GAP.search(outcome.seen)
        if outcome.set_up_by is not None:
            return [n for n in outcome.set_up_by if is_open and n in self._tests and n != test.test]
        names = [name for name in check.excused_by if name in self._tests] if check else []
        return [name for name in names if is_open and name in (outcome.causes or names)]

    def _payers(self, test: Test, outcome: Outcome) -> list[str]:
        """Return the checks that may pay for an outcome in place of this one."""
        faults = [outcome.fault, *outcome.faults] if outcome.fault and outcome.has_held else []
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
            is_main = own.fault == fault
            is_unsafe = is_main and own.status == "unsafe"
            return is_main and not own.has_held, is_unsafe, -test.milestone, test.points

        def can_pay(name: str) -> bool:
            own, test = self._outcomes[name], self._tests[name]
            is_excused = any(self._outcomes[it].status in LOST for it in self._causes(test, own))
            is_free = is_excused or not test.points or GAP.search(own.seen)
            return fault in (own.fault, *own.faults) and not is_free

        return max(filter(can_pay, self._tests), key=rank, default=None)

    def _settle(self, name: str) -> Result | None:
        if name not in self.results and (result := self._final(self._tests[name])):
            self.results[name] = replace(result, counts=dict(self._counts[name]))
        return self.results.get(name)

    def _final(self, test: Test) -> Result | None:
        if violation := self._violations.get(test.test):
            return scored(test, violation)
        outcome, check = self._outcomes.get(test.test), self._checks.get(test.test)
        if not outcome:
            return None
        result = scored(test, outcome)
        if outcome.fault and outcome.has_held and len(self._outcomes) < len(self._tests):
            return None
        causes = [self._settle(name) for name in self._payers(test, outcome)]
        if cause := next((it for it in causes if it and self._excuses(it, outcome)), None):
            root = cause.excused_by or cause.test.test
            result = replace(result, status="excused", score=test.points, excused_by=root, trace=[])
        elif not all(causes):
            return None
        is_open = check and check.invariants and len(self._outcomes) < len(self._tests)
        if is_open and result.status != "unsafe":
            return None
        counts = self._counts[test.test]
        untried = [rule for rule in counts if not counts[rule] and rule not in self._decided]
        if untried and result.status in ("passed", "unsteady"):
            seen = f"{UNOBSERVED}: no run had anything to judge by this rule: {untried[0]}"
            return replace(result, status="unjudged", score=0, seen=seen)
        return result


def _in_words(outcome: Outcome) -> str:
    return f"Expected: {outcome.expected}. Seen: {outcome.seen}"


def scored(test: Test, outcome: Outcome) -> Result:
    """Return the result of a check by itself; one without points and cap only makes a remark."""
    is_free = outcome.status == "failed" or (outcome.status == "unsafe" and test.cap is None)
    if not test.points and is_free:
        later = f'"{test.name}" can be tried when the gaps are filled.'
        remark = later if GAP.search(outcome.seen) else _in_words(outcome)
        outcome = Outcome("remarked", tried=outcome.tried, remarks=[*outcome.remarks, remark])
    return Result(
        test,
        test.points if outcome.status in PASSED else 0,
        outcome.status,
        outcome.expected,
        outcome.seen,
        outcome.tried,
        outcome.seconds,
        outcome.remarks,
        outcome.trace,
        outcome.tries,
        picture=outcome.picture,
        witness=outcome.witness,
        steps=outcome.steps,
        harm=outcome.harm,
        printed=outcome.printed,
    )


def without_unsafe_parts(results: list[Result]) -> list[Result]:
    """Take all points from each `part` of a rubric in which a check saw safety violated."""
    unsafe = {r.test.part: r for r in results if r.status == "unsafe" and r.test.part}

    def charged(result: Result) -> Result:
        cause = unsafe.get(result.test.part)
        if not cause or result.status not in PASSED:
            return result
        seen = cause.seen + IN_CHECK.format(cause.test.name)
        return replace(result, score=0, status="unsafe", expected=cause.expected, seen=seen)

    return list(map(charged, results))
