"""Keep a safety violation that a later run of the same programs does not show.

A race shows only in some runs, so a pass proves nothing against the events that were recorded.
"""

from dataclasses import replace

from labtools.datatypes.results import LabResult, Result
from labtools.grading.engine.scoring import without_unsafe_parts
from labtools.semester.storage.basis import OVERRIDE, Basis
from labtools.semester.storage.record import Account, Work


def with_earlier(
    result: LabResult, account: Account, work: Work, basis: Basis, checks: str
) -> LabResult:
    """Return a new result of a submission, with the violations that it would erase.

    They still cap the mark if the sources and the checks are the same. Otherwise a change may have
    mended the bug or the check, so they are only kept for the teacher.
    """
    graded = [other for other in account.works_on(work.lab) if other.result.has_run]
    if not graded:
        return result
    last = graded[-1]  # this very submission, unless it is new
    is_started_alike = last.basis.get(OVERRIDE, "") == basis[OVERRIDE]
    has_same_programs = last.sources == work.sources and is_started_alike
    has_same_checks = last.checks == checks and _demands(last.result) <= _demands(result)
    if has_same_programs and has_same_checks and not result.fault:
        result = _charged(result, _missing_in(result, last.result.violations))
    earlier = last.result.violations
    if has_same_programs:
        earlier = [*earlier, *last.result.unrepeated]
    return replace(result, unrepeated=_missing_in(result, earlier))


def _demands(result: LabResult) -> set[tuple[str, bool, str]]:
    """Return what in its rubric decides which test cases run, and which fail together."""
    return {(row.test.test, row.test.points > 0, row.test.part) for row in result.results}


def _missing_in(result: LabResult, violations: list[Result]) -> list[Result]:
    """Return the violations whose checks are still in the rubric, and have now seen none."""
    safe = {row.test.test for row in result.results if row.status != "unsafe"}
    return [violation for violation in violations if violation.test.test in safe]


def _charged(result: LabResult, violations: list[Result]) -> LabResult:
    """Put violations in the place of their checks' new results, with today's rubric."""
    by_check = {violation.test.test: violation for violation in violations}
    rows = []
    for row in result.results:
        violation = by_check.get(row.test.test)
        if violation and row.test.cap is not None and not row.excused_by:
            failure = replace(violation.failure, is_intermittent=True)
            rows.append(replace(violation, test=row.test, failure=failure))
        else:
            rows.append(row)
    return replace(result, results=without_unsafe_parts(rows))
