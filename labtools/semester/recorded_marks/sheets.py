"""The marks of a whole class, given as a sheet for each student."""

from collections.abc import Collection
from itertools import chain

from labtools.catalog import LabId, labs_in_order, order
from labtools.common.words import counted
from labtools.datatypes.results import LabResult
from labtools.grading.marks import Mark, Sheet
from labtools.grading.reports.words import submissions


def describe_class(sheets: list[Sheet]) -> str:
    """Return how many submissions a class has, and how many of its students have none."""
    handed_in = [sheet for sheet in sheets if sheet.authors]
    count = len({sheet.authors for sheet in handed_in})
    text = submissions(count)
    if count < len(handed_in):
        text += f" from {counted(len(handed_in), 'student')}"
    if without_work := len(sheets) - len(handed_in):
        text += f"; {counted(without_work, 'student')} handed in nothing"
    return text


def are_final(marks: Collection[Mark]) -> bool:
    """Tell whether the sum of some marks may go into a gradebook."""
    return all(mark.judged for mark in marks) and any(mark.is_given for mark in marks)


def most_by_lab(graded: dict[str, list[LabResult]]) -> dict[LabId, float]:
    """Return the points of each lab that some student of a class has."""
    results = sorted(chain(*graded.values()), key=lambda result: (order(result.lab), result.most))
    return {result.lab: result.most for result in results}


def labs_of(sheets: list[Sheet]) -> list[LabId]:
    return labs_in_order(lab for sheet in sheets for lab in sheet.marks)
