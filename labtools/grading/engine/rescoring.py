"""Score the stored results of a lab by another rubric, without starting a program.

The result must be the one that a run by that rubric would give, if the programs behaved the same.
Mostly only the points change. But a rubric also decides which test cases run, and which failures
are excused, so some changes need a new run.
"""

from dataclasses import replace
from itertools import product

from labtools.datatypes.results import LabResult, Result, Test
from labtools.grading.engine.scoring import caps_as_low, scored_again

_CLEAN = "passed", "unsteady"


def rescored(lab: LabResult, tests: list[Test]) -> LabResult | None:
    """Return a lab's results by these rows of a rubric, or None if its checks must run again."""
    stored = {result.test.test: result for result in lab.results}
    if lab.fault:  # No check has run, and all have the same result.
        blank = replace(lab.results[0], expected="")
        results = [replace(stored.get(test.test, blank), test=test) for test in tests]
        return replace(lab, results=results)
    if not stored.keys() >= {test.test for test in tests}:
        return None
    old = {name: result.test for name, result in stored.items()}
    new = {test.test: _with_quoted_title(test, old[test.test]) for test in tests}
    kept = [stored[name] for name in new]
    if _runs_differently(lab, kept, old, new) or _charges_differently(lab.results, old, new):
        return None
    return replace(lab, results=[scored_again(new[result.test.test], result) for result in kept])


def _with_quoted_title(test: Test, old: Test) -> Test:
    """Keep the title of a hidden check, since reports find the quotes of it by that title."""
    return test if test.visibility == "visible" else replace(test, name=old.name)


def _counts(rubric: dict[str, Test], name: str) -> bool | None:
    """Tell whether a check gives points; return None if the rubric lacks it."""
    return bool(rubric[name].points) if name in rubric else None


def _runs_differently(
    lab: LabResult, kept: list[Result], old: dict[str, Test], new: dict[str, Test]
) -> bool:
    """Tell whether a check would take other test cases, which may give it another result."""
    changed = {name for name in old if _counts(old, name) != _counts(new, name)}
    # A check that has passed still does when it loses test cases.
    adding_cases = {name for name in changed if not old[name].points}
    for result in kept:
        relied_on = old if lab.relied_on is None else lab.relied_on.get(result.test.test, ())
        others = set(relied_on) - {result.test.test}
        if others & (adding_cases if result.status in _CLEAN else changed):
            return True
    return False


def _charges_differently(results: list[Result], old: dict[str, Test], new: dict[str, Test]) -> bool:
    """Tell whether a failure may be paid for by other checks than it was.

    A result shows only one failure of its check. Others may be excused, even violations.
    """
    statuses = {result.test.test: result.status for result in results}
    failed = {name for name, status in statuses.items() if status not in _CLEAN}
    unsafe = {name for name in failed if statuses[name] == "unsafe"}
    changed = {name for name in failed if _counts(old, name) != _counts(new, name)}
    for name in new.keys() & failed:
        has_other_cap = not new[name].points and new[name].cap != old[name].cap
        # A failure that was free has left only a remark, and may have been a violation.
        if has_other_cap or (statuses[name] == "remarked" and new[name].points):
            return True
    may_excuse = unsafe or any(result.excused_by for result in results)
    if (changed and len(failed) > 1 and may_excuse) or (unsafe and _parts(old) != _parts(new)):
        return True
    return any(
        caps_as_low(old[cause], old[effect]) != caps_as_low(new[cause], new[effect])
        for cause, effect in product(new.keys() & unsafe, new.keys() & failed)
        if cause != effect
    )


def _parts(rubric: dict[str, Test]) -> dict[str, str]:
    return {name: test.part for name, test in rubric.items() if test.part}
