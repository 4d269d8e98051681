"""Tell which failed examples may be bugs. Right work of another design fails examples too."""

from collections.abc import Sequence

from labtools.catalog import EARLIER_WORK, label
from labtools.grading.common.examples import FailedExample
from labtools.grading.common.failures import Kind
from labtools.grading.common.results import PASSED, LabResult, Result

__all__ = ["suspects"]


def suspects(examples: Sequence[FailedExample], lab: LabResult | None) -> list[FailedExample]:
    """Return the examples in whose part of the task a check has failed, or has not ended yet.

    If the run has no check of that part, or the part is unknown, any check counts.
    """
    if not lab or lab.fault:
        return list(examples)
    results = [result for result in lab.results if result.status != "teacher"]
    found = []
    for example in examples:
        of_its_part = [result for result in results if _is_of_its_part(result, example)]
        if any(result.status not in PASSED for result in of_its_part or results):
            found.append(example)
    return found


def _is_of_its_part(result: Result, example: FailedExample) -> bool:
    test = result.test
    if example.file in EARLIER_WORK.get(label(test.lab), {}):
        return test.milestone == 1  # The numbers in that file are those of the earlier task.
    # A later milestone may test the same requirement, once the student has filled in its gaps.
    tests_its_rule = test.requirement in example.requirements and result.failure.kind != Kind.GAP
    return test.milestone in example.milestones or tests_its_rule
