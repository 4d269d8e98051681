"""Tell which failed examples may be bugs. Right work of another design fails examples too."""

from collections.abc import Sequence

from labtools.catalog import EARLIER_WORK, label
from labtools.datatypes.examples import FailedExample
from labtools.datatypes.failures import Kind
from labtools.datatypes.results import PASSED, LabResult, Result
from labtools.grading.reports import words

__all__ = ["suspects"]


def suspects(examples: Sequence[FailedExample], lab: LabResult | None) -> list[FailedExample]:
    """Return the examples in whose part of the task a check has failed, or has not ended yet.

    Those that may have caused the failure which the screen explains come first.
    """
    if not lab or lab.fault:
        return list(examples)
    unmet = [result for result in lab.results if result.status not in (*PASSED, "teacher")]
    found = [example for example in examples if any(_tests(result, example) for result in unmet)]
    if explained := words.first_failure(lab):
        found.sort(key=lambda example: not _tests(explained, example))
    return found


def _tests(result: Result, example: FailedExample) -> bool:
    """Tell whether a check belongs to an example's part of the task."""
    test = result.test
    if not (example.milestones and test.milestone):
        return True  # We cannot tell.
    if example.file in EARLIER_WORK.get(label(test.lab), {}):
        return test.milestone == 1  # The numbers in that file are those of the earlier task.
    # A later milestone may test the same requirement, once the student has filled in its gaps.
    tests_its_rule = test.requirement in example.requirements and result.failure.kind != Kind.GAP
    return test.milestone in example.milestones or tests_its_rule
