"""Keep the recorded marks of unchanged work after an upgrade, until the teacher asks for new ones.

A kept submission has its old result, so all reports and exports agree with the mark. Its basis is
today's, so it is not graded in every run, and says under KEPT what today's grader would give.
"""

from dataclasses import dataclass

from labtools.grading.common.results import LabResult, Test
from labtools.grading.reports.marks import Mark
from labtools.grading.reports.review import some
from labtools.grading.reports.words import number, points
from labtools.grading.term.basis import KEPT, OVERRIDE, RUBRIC, Basis, edition_of
from labtools.grading.term.record import Work


@dataclass(frozen=True)
class Keeper:
    """Decides whether a recorded mark stays in place of a new result."""

    has_default_rubric: bool  # An upgrade may change all of that one, also its points.

    def keeps(self, work: Work, result: LabResult, basis: Basis) -> bool:
        """Tell whether the new mark differs, though the teacher has changed nothing."""
        old, new = Mark(work.result, work.override), Mark(result, work.override)
        if not old.is_given or _figures(old) == _figures(new):
            return False
        if work.basis.get(OVERRIDE, basis[OVERRIDE]) != basis[OVERRIDE]:
            return False
        if edition_of(work.basis) == edition_of(basis):
            return KEPT in work.basis and work.basis[RUBRIC] == basis[RUBRIC]
        return self.has_default_rubric or have_same_rubric(work.result, result)


def _figures(mark: Mark) -> tuple[float, ...]:
    return mark.score, mark.graded.score, mark.graded.most


def have_same_rubric(one: LabResult, other: LabResult) -> bool:
    """Compare the rubrics of two results, but not the words that each release fills in."""
    these, those = ({r.test.test: r.test for r in lab.results} for lab in (one, other))
    return these.keys() == those.keys() and all(_is_same_row(these[n], those[n]) for n in these)


def _is_same_row(a: Test, b: Test) -> bool:
    # A check that has learned to detect a harm gets a cap that its row does not state.
    has_same_cap = a.cap == b.cap or a.outcome != b.outcome
    return has_same_cap and (a.points, a.part, a.visibility) == (b.points, b.part, b.visibility)


def difference(old: LabResult, new: LabResult) -> str:
    """Return a line on what the new grader gives, with the checks that it judges otherwise."""
    before = {result.test.test: result.score for result in old.results}
    causes = [
        f"{name} from {number(before[name])} to {number(result.score)}"
        for result in new.results
        if before.get(name := result.test.test, result.score) != result.score
    ]
    if new.score < new.uncapped:
        causes.insert(0, "capped")
    kept, offered = points(old.score, old.most), points(new.score, new.most)
    return f"kept {kept}; the new grader gives {offered} ({some(causes) or 'other checks or caps'})"
