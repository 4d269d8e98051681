"""Warn a teacher who has left out --rubric, although a lab's marks come from their own rubric.

The record does not name the file of a rubric. So the warning needs a sign that no change of the
built-in rubric can explain, and without such a sign there is none.
"""

from collections import defaultdict
from collections.abc import Iterator

from labtools.catalog import LabId, label
from labtools.grading.common.results import Test
from labtools.grading.engine.options import Options
from labtools.grading.loader import known
from labtools.grading.reports.marks import labs_in_order
from labtools.grading.term import basis
from labtools.grading.term.downloads import HandIn
from labtools.grading.term.record import Account, Work


def warnings(hand_ins: list[HandIn], options: Options, packages: list[str]) -> Iterator[str]:
    """Yield a warning for each lab in which the built-in rubric is about to replace another.

    Args:
        options: of a run with the built-in rubric.
    """
    graded_before: dict[LabId, list[Work]] = defaultdict(list)
    for hand_in in hand_ins:
        if hand_in.submission.fault:
            continue  # It is not graded, so it keeps its mark and its report.
        for account, work in hand_in.works:
            if last := _last_graded(account, work.lab):
                graded_before[work.lab].append(last)
    for lab in labs_in_order(graded_before):
        today = basis.basis(lab, options, packages)
        if any(_had_own_rubric(work, today, options.tests(lab)) for work in graded_before[lab]):
            yield (
                f"Lab {label(lab)} was last graded with your own rubric, and this run has used the "
                "built-in one, so its reports show all checks. If you meant yours, run again with "
                "--rubric before you hand them out."
            )


def _last_graded(account: Account, lab: LabId) -> Work | None:
    # A resubmission has no basis yet, so the submission before it tells.
    graded = [work for work in account.works_on(lab) if work.basis]
    return graded[-1] if graded else None


def _had_own_rubric(work: Work, today: basis.Basis, built_in: list[Test]) -> bool:
    if work.basis.get(basis.RUBRIC) == today[basis.RUBRIC]:
        return False
    # In a kit, the built-in rubric has such cells too.
    if _has_own_cells(work.tests) and not _has_own_cells(built_in):
        return True
    has_other_points = work.basis.get(basis.SCORING) != today[basis.SCORING]
    return has_other_points and _has_same_grader(work, today)


def _has_own_cells(tests: list[Test]) -> bool:
    """Tell whether a rubric hides a check or states an edition, which only a file can do."""
    return any(test.visibility != "visible" or test.task_edition for test in tests)


def _has_same_grader(work: Work, today: basis.Basis) -> bool:
    """Tell whether the built-in rubric has stayed the same since a submission was graded."""
    if known.get(work.lab).folder:  # The edition does not cover the checks of a teacher's lab.
        return work.basis.get(basis.GRADER) == today[basis.GRADER]
    return basis.edition_of(work.basis) == basis.edition_of(today)
