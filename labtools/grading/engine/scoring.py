"""From the outcomes of a lab's checks to their results. Only here is a failure ever excused."""

from collections import Counter, defaultdict
from collections.abc import Mapping
from dataclasses import replace

from labtools.datatypes.failures import Kind, summary_of
from labtools.datatypes.jobs import WALK, Outcome, outline
from labtools.datatypes.results import IN_CHECK, LOST, PASSED, UNOBSERVED, Result, Test
from labtools.harness.lab import Check

_FINDING = "Random steps, which cost no points"
# The fields that a result takes over from its outcome.
_SHARED = "status expected seen tried seconds remarks trace tries picture witness failure scenarios"


class Tally:
    """Takes the outcomes of the chosen checks as they end, and tells which results are final.

    A result waits for other checks if one of them may yet excuse its failure, or break one of its
    invariants.
    """

    def __init__(self, checks: Mapping[str, Check], tests: list[Test]) -> None:
        self._checks = checks
        self._tests = {test.test: test for test in tests}
        self._outcomes: dict[str, Outcome] = {}
        self._violations: dict[str, Outcome] = {}
        self._counts: dict[str, Counter[str]] = defaultdict(Counter)
        self._decided: set[str] = set()  # invariants that pass even if they have seen no record
        self.failures: list[Outcome] = []
        self.results: dict[str, Result] = {}  # that are final

    def add(self, test: Test, outcome: Outcome) -> list[Result]:
        """Take the outcome of a check; return the results that have become final."""
        self._outcomes[test.test] = outcome
        for finding in outcome, *outcome.violations.values():
            if finding.status in LOST:
                self.failures.append(finding)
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

    def relied_on(self) -> dict[str, list[str]]:
        """Return `LabResult.relied_on`."""
        return {
            name: self._outcomes[name].relied_on for name in self._tests if name in self._outcomes
        }

    def needs_a_walk(self) -> bool:
        """Tell whether it is worth hunting for a further bug: not in unsafe or unfinished work."""
        return not any(failure.status == "unsafe" or _is_gap(failure) for failure in self.failures)

    def finding_of(self, outcome: Outcome) -> Result | None:
        """Return the bug that the lab's walk has found, if no check has. Ask after all checks."""
        # Beside failed checks, a walk is tried only once, and mostly meets one of their bugs.
        known_failures = [outline(failure.expected) for failure in self.failures]
        is_own_fault = outcome.certain and outcome.failure.set_up_by is None
        is_new = is_own_fault and outline(outcome.expected) not in known_failures
        if outcome.status in LOST and self.needs_a_walk() and (is_new or not known_failures):
            lab = next(iter(self._tests.values())).lab
            test = Test(lab, WALK, 0, _FINDING, "The task's rules hold in any order of steps.")
            return _result(test, outcome)
        return None

    def is_excused(self, test: Test, outcome: Outcome) -> bool:
        """Tell whether a failure is excused already, so that another try would change no mark."""
        names = self._causes(test, outcome)
        causes = [self.results[name] for name in names if name in self.results]
        if not any(self._excuses(cause, test, outcome) for cause in causes):
            return False
        return all(self.is_excused(test, other) for other in outcome.others)

    def _excuses(self, cause: Result, test: Test, outcome: Outcome) -> bool:
        """Tell whether a fault has been paid for: by this check, or by the one that excuses it."""
        root = self.results[cause.excused_by] if cause.excused_by else cause
        has_paid = root.status in LOST and root.test.points > 0 and not _is_gap(root)
        if not (has_paid and cause.test.points > 0):
            return False
        if outcome.status != "unsafe":
            return True
        # Only what has capped the lab as low can excuse a violation, so that the cap stays.
        return root.status == "unsafe" and caps_as_low(root.test, test)

    def _causes(self, test: Test, outcome: Outcome) -> list[str]:
        """Return the chosen checks that could excuse this outcome."""
        names = excuses(self._checks.get(test.test), outcome)
        return [name for name in names if name in self._tests]

    def _settle(self, name: str, *waiting: str) -> Result | None:
        """Return a check's result if it is final. The checks in `waiting` wait for this one."""
        if name not in self.results:
            result = self._final(self._tests[name], name, *waiting)
            if result:
                counts = dict(self._counts[name])
                lost_cases = self._lost_cases(name)
                self.results[name] = replace(result, counts=counts, lost_cases=lost_cases)
        return self.results.get(name)

    def _lost_cases(self, name: str) -> dict[str, str]:
        cases = {}
        outcome = self._outcomes.get(name, Outcome("unjudged"))
        for row in outcome, *outcome.others:
            if row.status in LOST and row.failure.set_up_by is None and not _is_gap(row):
                cases[row.case or name] = row.status
        if name in self._violations:
            cases[name] = "unsafe"
        return cases

    def _charged(self, test: Test, outcome: Outcome, *waiting: str) -> Result | None:
        """Return the result of one outcome; None while a check may yet excuse it."""
        payers = self._causes(test, outcome)
        result = scored(test, outcome)
        # Of checks whose set-ups name each other, one has to pay.
        causes = [self._settle(name, *waiting) for name in payers if name not in waiting]
        for cause in causes:
            if cause and self._excuses(cause, test, outcome):
                root = cause.excused_by or cause.test.test
                return replace(
                    result, status="excused", score=test.points, excused_by=root, trace=[]
                )
        return result if all(causes) else None

    def _charged_for_all(self, test: Test, outcome: Outcome, *waiting: str) -> Result | None:
        """Do as `_charged`, for an outcome and the failures of its other rows and scenarios.

        A check is excused only if all its failures are; otherwise it shows one that is not.
        """
        rows = [outcome, *outcome.others]
        rows.sort(key=lambda row: row.status != "unsafe")  # violations first
        results = []
        for row in rows:
            whole = replace(
                row, remarks=outcome.remarks, scenarios=outcome.scenarios, tries=outcome.tries
            )
            results.append(self._charged(test, whole, *waiting))
        for result in results:
            if result is None or not result.excused_by:
                return result
        return results[0]

    def _final(self, test: Test, *waiting: str) -> Result | None:
        """Return a check's result; None while another check may change it."""
        if violation := self._violations.get(test.test):
            return scored(test, violation)
        outcome = self._outcomes.get(test.test)
        if not outcome:
            return None
        result = self._charged_for_all(test, outcome, *waiting)
        if not result:
            return None
        check = self._checks.get(test.test)
        is_open = check and check.invariants and len(self._outcomes) < len(self._tests)
        if is_open and result.status != "unsafe":
            return None
        counts = self._counts[test.test]
        untried = [rule for rule in counts if not counts[rule] and rule not in self._decided]
        if untried and result.status in ("passed", "unsteady"):
            seen = f"{UNOBSERVED}: no run had anything to judge by this rule: {untried[0]}"
            return replace(result, status="unjudged", score=0, seen=seen)
        if outcome.left_out_for and not any(counts.values()):
            return _never_run(result, outcome.left_out_for)
        return result


def caps_as_low(test: Test, other: Test) -> bool:
    return test.cap is not None and (other.cap is None or test.cap <= other.cap)


def _never_run(result: Result, dropped: list[str]) -> Result:
    """Return the result of a check whose test cases all rely on checks that give no points."""
    why = f"each of its test cases needs {' or '.join(dropped)}, which the rubric gives no points"
    if not result.test.points:
        remark = f'"{result.test.name}" was not run: {why}.'
        return replace(result, status="remarked", remarks=[*result.remarks, remark])
    seen = f"{UNOBSERVED}: {why}; give that points, or take this check out of the rubric"
    return replace(result, status="unjudged", score=0, seen=seen)


def excuses(check: Check | None, outcome: Outcome) -> list[str]:
    """Return the checks that could excuse an outcome. An open gap of the starter has none."""
    is_effect = outcome.status == "failed" or (outcome.status == "unsafe" and outcome.failure.harm)
    if not (check and is_effect and outcome.excusable) or _is_gap(outcome):
        return []
    if outcome.failure.set_up_by is not None:
        return [name for name in outcome.failure.set_up_by if name != check.test]
    if outcome.failure.causes:
        return [name for name in check.excused_by if name in outcome.failure.causes]
    return list(check.excused_by)


def _is_gap(run: Outcome | Result) -> bool:
    return run.failure.kind == Kind.GAP


def _in_words(outcome: Outcome) -> str:
    seen = " ".join(summary_of(outcome.seen, outcome.failure).split())
    return f"Expected: {outcome.expected}. Seen: {seen}"


def scored(test: Test, outcome: Outcome) -> Result:
    """Return the result of a check by itself; one without points and cap only makes a remark."""
    is_free = outcome.status == "failed" or (outcome.status == "unsafe" and test.cap is None)
    if not test.points and is_free:
        if _is_gap(outcome):
            remark = f'"{test.name}" can be tried when the gaps are filled.'
        else:
            remark = f'Not met: "{test.name}". {_in_words(outcome)}'
        outcome = Outcome("remarked", tried=outcome.tried, remarks=[*outcome.remarks, remark])
    if outcome.is_excused and outcome.status == "passed":
        outcome = replace(outcome, status="excused")
    return _result(test, outcome)


def scored_again(test: Test, result: Result) -> Result:
    """Return the result that the same run of a check has by another row of the rubric."""
    if result.status == "remarked" or bool(test.points) == bool(result.test.points):
        return replace(result, test=test, score=test.points if result.status in PASSED else 0)
    outcome = Outcome(**{name: getattr(result, name) for name in _SHARED.split()})
    return replace(scored(test, outcome), counts=result.counts, lost_cases=result.lost_cases)


def _result(test: Test, outcome: Outcome) -> Result:
    shared = {name: getattr(outcome, name) for name in _SHARED.split()}
    return Result(test, test.points if outcome.status in PASSED else 0, **shared)


def without_unsafe_parts(results: list[Result]) -> list[Result]:
    """Take all points from each `part` of a rubric in which a check saw safety violated."""
    violations = [result for result in results if result.status == "unsafe"]
    unsafe = {result.test.part: result for result in violations if result.test.part}

    def charged(result: Result) -> Result:
        cause = unsafe.get(result.test.part)
        if not cause or result.status not in PASSED:
            return result
        seen = cause.seen + IN_CHECK.format(cause.test.name)
        return replace(result, score=0, status="unsafe", expected=cause.expected, seen=seen)

    return [charged(result) for result in results]
