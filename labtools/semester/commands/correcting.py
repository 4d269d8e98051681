"""Give recorded marks a new rubric at once, also those of the downloads that inherit it.

No program runs here. Where the stored results do not tell the new mark, it is held until one has.
"""

import functools
from dataclasses import replace

from labtools.catalog import LabId
from labtools.datatypes.results import Test
from labtools.grading.engine.rescoring import rescored
from labtools.grading.marks import possible_points
from labtools.semester.downloads import intake
from labtools.semester.downloads.hand_ins import HandIn
from labtools.semester.overrides.applying import Rubrics, not_handed_in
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
) -> Rubrics:
    """Return the rubrics by which the overrides are applied, with what this run changes in them."""
    in_subs = {work for hand_in in hand_ins for _, work in hand_in.works}
    has_new_rubric = bool(settings.given.get("rubric"))
    of_run = {work: settings.options.tests(work.lab) for work in in_subs}
    of_class = functools.cache(functools.partial(_rubric_of_class, resolver, semester))
    rubrics = Rubrics(of_run, {}, {}, of_class)

    def correct(work: Work, tests: list[Test], today: Basis) -> None:
        # An upgrade may change our own rubric and our checks, and must change no mark.
        if RUBRIC in work.basis and (has_new_rubric or not basis.is_of_another_grader(work.basis)):
            rubrics.changes[work] = work.tests, tests
            _correct(work, tests, today)

    for lab in due:
        works = {account.current[lab]: account for account in semester if lab in account.current}
        today = basis.basis(lab, settings.options, [])
        for work in in_subs.intersection(works):
            is_forced = settings.new_marks or works[work].name in semester.to_regrade
            # Today's result may replace its own, also after --reset rubric.
            if work.basis and (is_forced or "rubric" in settings.given):
                rubrics.changes[work] = work.tests, of_run[work]
            correct(work, of_run[work], today)
            work.has_own_scale &= not settings.new_marks
        for key, options in resolver.others_to_correct(lab):
            intake.date_tasks(semester, options)
            today = basis.basis(lab, options, [])
            for work in works:
                if work.download == key and work not in in_subs:
                    correct(work, _still_hidden(options.tests(lab), [work]), today)
        if before := resolver.replaced_rubric(lab):
            _follow_class(rubrics, lab, before, [work for work in works if work.is_empty])
    return rubrics


def _follow_class(rubrics: Rubrics, lab: LabId, before: list[Test], empty: list[Work]) -> None:
    """Give the class's new rubric to those who have not handed in a lab."""
    now = rubrics.of_class(lab)
    rubrics.class_changes[lab] = before, now
    for work in empty:
        rubrics.changes[work] = before, now
        work.result = not_handed_in(lab, now)


def _rubric_of_class(resolver: Resolver, semester: Semester, lab: LabId) -> list[Test]:
    """Return a lab's checks for a student who has not handed it in; none if nobody has."""
    works = [account.current[lab] for account in semester if lab in account.current]
    works = [work for work in works if not work.is_empty]
    if not works:
        return []
    largest = max(works, key=lambda work: work.result.most)  # A resit may have fewer points.
    return _still_hidden(resolver.rubric_of_class(lab) or largest.tests, works)


def _still_hidden(tests: list[Test], works: list[Work]) -> list[Test]:
    """Return a rubric that hides what reports do. Only a run on their download may show that."""
    recorded = (test for work in works for test in work.tests)
    hidden = {test.test: test.visibility for test in recorded if test.visibility != "visible"}
    return [replace(test, visibility=hidden.get(test.test, test.visibility)) for test in tests]


def _correct(work: Work, tests: list[Test], today: Basis) -> None:
    is_older = basis.is_of_another_grader(work.basis)
    has_same_rules = basis.waives_same_rules(work.basis, today)
    work.needs_run = work.has_new_command or not (has_same_rules or is_older)
    if has_same_rules:
        work.basis |= {TASK: today[TASK]}
    has_same_points = work.basis.get(SCORING) == basis.scoring(tests)
    if is_older and (has_same_points or upgrades.have_same_rows(work.tests, tests)):
        upgrades.show_as_in(work, tests)
    elif work.basis[RUBRIC] != basis.hashed(tests):
        _rescore(work, tests)
    work.has_other_total = work.needs_run and possible_points(tests) != work.result.most


def _rescore(work: Work, tests: list[Test]) -> None:
    result = rescored(work.result, tests)
    if not result:
        work.needs_run = True
        return
    work.result = result
    work.basis |= {RUBRIC: basis.hashed(tests), SCORING: basis.scoring(tests)}
    if KEPT in work.basis:  # Its figures were those of the earlier rubric.
        work.basis[KEPT] = f"kept the results of {result.release}; the new grader gives others"
