"""Give recorded marks a new rubric at once, also those of the downloads that inherit it.

No program runs here. Where the stored results do not tell the new mark, it is held until one has.
"""

from dataclasses import replace

from labtools.catalog import LabId
from labtools.datatypes.results import Test
from labtools.grading.engine.rescoring import rescored
from labtools.semester.downloads import intake
from labtools.semester.downloads.hand_ins import HandIn
from labtools.semester.overrides import matching
from labtools.semester.recorded_marks import upgrades
from labtools.semester.settings.resolver import Resolver, Settings
from labtools.semester.storage import basis
from labtools.semester.storage.basis import KEPT, RUBRIC, SCORING, TASK, Basis
from labtools.semester.storage.record import Semester, Work


def correct_marks(
    resolver: Resolver,
    settings: Settings,
    semester: Semester,
    hand_ins: list[HandIn],
    due: list[LabId],
) -> None:
    """Raise Unusable if a row of the overrides does not fit the new rubric."""
    in_subs = {work for hand_in in hand_ins for _, work in hand_in.works}
    has_new_rubric = bool(settings.given.get("rubric"))
    for lab in due:
        works = [account.current[lab] for account in semester if lab in account.current]
        today = basis.basis(lab, settings.options, [])
        for work in in_subs.intersection(works):
            _correct(work, settings.options.tests(lab), today, has_new_rubric)
            work.has_own_scale &= not settings.new_marks
        for key, options in resolver.others_to_correct(lab):
            intake.date_tasks(semester, options)
            today = basis.basis(lab, options, [])
            for work in works:
                if work.download == key and work not in in_subs:
                    _correct(work, _still_hidden(options.tests(lab), work), today, has_new_rubric)


def _still_hidden(tests: list[Test], work: Work) -> list[Test]:
    """Return a rubric that hides what a report does. Only a run on its download may show that."""
    hidden = {test.test: test.visibility for test in work.tests if test.visibility != "visible"}
    return [replace(test, visibility=hidden.get(test.test, test.visibility)) for test in tests]


def _correct(work: Work, tests: list[Test], today: Basis, has_new_rubric: bool) -> None:
    # An upgrade may change our own rubric and our checks, and must change no mark.
    is_older = KEPT in work.basis or basis.edition_of(work.basis) != basis.edition()
    if RUBRIC not in work.basis or (is_older and not has_new_rubric):
        return
    has_same_rules = basis.waives_same_rules(work.basis, today)
    work.needs_run = not (has_same_rules or is_older)
    if has_same_rules:
        work.basis |= {TASK: today[TASK]}
    has_same_points = work.basis.get(SCORING) == basis.scoring(tests)
    if is_older and (has_same_points or upgrades.have_same_rows(work.tests, tests)):
        upgrades.show_as_in(work, tests)
    elif work.basis[RUBRIC] != basis.hashed(tests):
        _rescore(work, tests)


def _rescore(work: Work, tests: list[Test]) -> None:
    result = rescored(work.result, tests)
    if not result:
        work.needs_run = True
        return
    work.result = result
    work.basis |= {RUBRIC: basis.hashed(tests), SCORING: basis.scoring(tests)}
    if KEPT in work.basis:  # Its figures were those of the earlier rubric.
        work.basis[KEPT] = f"kept the results of {result.release}; the new grader gives others"
    matching.apply(work, tests)
