"""The order in which a student should mend the failed checks: a cause before its effects."""

import math
import re

from labtools.grading.common.failures import Kind
from labtools.grading.common.results import LOST, Result
from labtools.grading.loader import basic_jobs


def simplest_first(results: list[Result]) -> list[Result]:
    """Return the results of a lab in that order; those without a failure come last."""
    urgent = _behind_a_broken_job(results)
    names = {result.test.test for result in urgent}
    others = [result for result in results if result.test.test not in names]
    return [*urgent, *sorted(others, key=_rank)]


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


def _works_sometimes(result: Result) -> bool:
    return bool(result.scenarios.get("passed"))


def _rank(result: Result) -> tuple[float, ...]:
    """A later milestone builds on the earlier ones, and few steps leave little room for causes.

    A timeout may come any number of steps after its cause, so timeouts go by the task's order.
    """
    test = result.test
    failure = result.failure
    requirement = int(re.sub(r"\D", "", test.requirement) or 0)
    steps = len(failure.steps)
    within_kind = (requirement, steps) if failure.kind == Kind.TIMEOUT else (steps, requirement)
    return (
        not failure.kind,  # It has not failed.
        test.milestone or math.inf,
        failure.set_up_by is not None,
        [*Kind, ""].index(failure.kind),
        *within_kind,
    )
