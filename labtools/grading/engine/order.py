"""The order in which a student should mend the failed checks.

A broken basic job comes first, then what caps the mark, and then a cause before its effects.
"""

import math
import re

from labtools.datatypes.failures import Kind
from labtools.datatypes.results import LOST, Result, Test, capping
from labtools.grading.loader import basic_jobs, known


def simplest_first(results: list[Result]) -> list[Result]:
    """Return the results of a lab in that order; those without a failure come last."""
    ordered = [
        *_behind_a_broken_job(results),
        *_behind_the_cap(results),
        *sorted(results, key=_rank),
    ]
    each_once = {id(result): result for result in ordered}
    return _with_another_lead(list(each_once.values()))


def _with_another_lead(ordered: list[Result]) -> list[Result]:
    """Let a check with `gives_way` lead only if no other check has seen the same failure."""
    if not ordered or ordered[0].status not in LOST:
        return ordered
    first, *others = ordered
    lost = [other for other in others if other.status in LOST]
    due = [other for other in lost if other.test.milestone == first.test.milestone]
    is_shared = any(other.seen == first.seen for other in due)
    if not is_shared or not _gives_way(first.test):
        return ordered
    leading = min(due, key=_requirement)
    return [leading, *(result for result in ordered if result is not leading)]


def _gives_way(test: Test) -> bool:
    if test.lab not in known.ids():  # OUT may hold a teacher's lab that this run has not loaded.
        return False
    check = known.get(test.lab).checks.get(test.test)
    return bool(check and check.gives_way)


def _requirement(result: Result) -> int:
    return int(re.sub(r"\D", "", result.test.requirement) or 0)


def _behind_a_broken_job(results: list[Result]) -> list[Result]:
    """If the programs cannot do their basic job, return its failed parts, and then the job."""
    lost = [result for result in results if result.status in LOST]
    # A failure in a set-up is the effect of another one.
    own = {result.test.test: result for result in lost if result.failure.set_up_by is None}
    for name, needs in basic_jobs.PARTS.items():
        job = own.get(name)
        if not job or _works_sometimes(job):
            continue
        if any(result.failure.gap for result in lost if result.test.test in (name, *needs)):
            return []  # The job is not written yet, so the milestones have the right order.
        parts = [own[part] for part in needs if part in own]
        # A part that never works is a likelier cause than one that fails in some test cases.
        parts.sort(key=lambda part: (_works_sometimes(part), _rank(part)))
        return [*parts, job]
    return []


def _behind_the_cap(results: list[Result]) -> list[Result]:
    """Return the violations that cap the mark, since no other fix can raise it above the cap."""
    violations = capping(results)
    lost = [result for result in results if result.status in LOST]
    gaps = [result.failure.gap for result in lost if result.failure.gap]
    if gaps:
        # From the first open TODO on, a violation may come from code that is not written yet.
        written = range(1, min(gaps))
        violations = [result for result in violations if result.test.milestone in written]
        violations = [result for result in violations if not result.failure.gap]
    # One without events has only failed with its part, or a hidden check has seen it.
    return sorted(violations, key=lambda result: not result.trace)


def _works_sometimes(result: Result) -> bool:
    return bool(result.scenarios.get("passed"))


def _rank(result: Result) -> tuple[float, ...]:
    """A later milestone builds on the earlier ones, and few steps leave little room for causes.

    A timeout may come any number of steps after its cause, so timeouts go by the task's order.
    """
    test = result.test
    failure = result.failure
    requirement = _requirement(result)
    steps = len(failure.steps)
    within_kind = (requirement, steps) if failure.kind == Kind.TIMEOUT else (steps, requirement)
    return (
        not failure.kind,  # It has not failed.
        test.milestone or math.inf,
        failure.set_up_by is not None,
        [*Kind, ""].index(failure.kind),
        *within_kind,
    )
