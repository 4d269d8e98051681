"""Keep the recorded marks of unchanged work after an upgrade, until the teacher asks for new ones.

A kept submission has its old result, so all reports and exports agree with the mark. Its basis is
today's, so it is not graded in every run, and says under KEPT what today's grader would give.
"""

from dataclasses import replace

from labtools.common.words import number, some
from labtools.datatypes.results import NOT_FOUND, LabResult, Test
from labtools.grading.marks import Mark
from labtools.grading.reports.words import points
from labtools.grading.submissions import rubrics
from labtools.semester.storage.basis import (
    KEPT,
    OVERRIDE,
    SCORING,
    Basis,
    edition_of,
    scoring,
)
from labtools.semester.storage.record import Work


def is_to_keep(work: Work, result: LabResult, basis: Basis) -> bool:
    """Tell whether a new result has another mark, though the teacher has changed no points."""
    old = Mark(work.result, work.override)
    new = Mark(result, work.override)
    if not old.is_given or _figures(old) == _figures(new):
        return False
    if not work.result.judged and old.score == new.score:  # The teacher has given that mark.
        return False
    if work.basis.get(OVERRIDE, basis[OVERRIDE]) != basis[OVERRIDE]:
        return False
    tests = [row.test for row in result.results]
    is_same = work.basis.get(SCORING) == basis[SCORING] or have_same_rows(work.tests, tests)
    if edition_of(work.basis) == edition_of(basis):
        return is_same and KEPT in work.basis
    # An upgrade may change all of the default rubric, also its points.
    return is_same or basis[SCORING] == scoring(rubrics.built_in(work.lab))


def keep(work: Work, result: LabResult, basis: Basis) -> None:
    """Let the old result stay, but show it as the rubric of the new one says."""
    work.basis = basis | {KEPT: _difference(work.result, result)}
    show_as_in(work, [new.test for new in result.results])


def show_as_in(work: Work, tests: list[Test]) -> None:
    """Give a result the wording and the hidden checks of a rubric, and leave its points."""
    rows = {test.test: test for test in tests}
    for old in work.result.results:
        row = rows.get(old.test.test, old.test)
        old.test = replace(old.test, sentence=row.sentence, visibility=row.visibility)


def _figures(mark: Mark) -> tuple[float, ...]:
    return mark.is_given, mark.score, mark.graded.score, mark.graded.most


def have_same_rows(one: list[Test], other: list[Test]) -> bool:
    """Compare two rubrics of a lab, but not the words that each release fills in."""
    rows = {test.test: test for test in one}
    other_rows = {test.test: test for test in other}
    if rows.keys() != other_rows.keys():
        return False
    return all(_is_same_row(rows[name], other_rows[name]) for name in rows)


def _is_same_row(one: Test, other: Test) -> bool:
    # A check that has learned to detect a harm gets a cap that its row does not state.
    has_same_cap = one.cap == other.cap or one.outcome != other.outcome
    return has_same_cap and (one.points, one.part) == (other.points, other.part)


def _difference(old: LabResult, new: LabResult) -> str:
    """Return a line on what the new grader gives, with the checks that it judges otherwise."""
    kept = f"kept {points(old.score, old.most)} from {old.release}"
    if new.found.startswith(NOT_FOUND):
        return f"{kept}; the new grader does not find this lab, and gives no mark"
    before = {result.test.test: result.score for result in old.results}
    causes = []
    for result in new.results:
        name = result.test.test
        if before.get(name, result.score) != result.score:
            causes.append(f"{name} from {number(before[name])} to {number(result.score)}")
    if new.score < new.uncapped:
        causes.insert(0, "capped")
    why = some(causes) or "other checks or caps"
    return f"{kept}; the new grader gives {points(new.score, new.most)} ({why})"
