"""A mark goes out only if it follows from what the teacher has typed or written; else it is held.

Each step changes the teacher's files and the model in marks.py, and grades. semester.py then checks
the gradebook. `teardown` checks progress.

The steps `penalise`, `correct_the_rubric` and `take_a_mistake_back` have invariants of their own.
"""

import copy
import re
import sys
from dataclasses import replace

import pytest

pytest.importorskip("hypothesis")

from hypothesis import HealthCheck, Phase, seed, settings
from hypothesis import strategies as st
from hypothesis.stateful import (
    RuleBasedStateMachine,
    initialize,
    precondition,
    rule,
    run_state_machine_as_test,
)

from tests.semester.semesters.marks import CRASH, HELD, LACK
from tests.semester.semesters.semester import (
    CLASS,
    FIRST,
    FOR_RESITS,
    NAMES,
    RUBRICS,
    SECOND,
    THIRD,
    Semester,
)
from tests.semester.semesters.systems import Canvas, ClassList, Moodle
from tests.support.seeds import seeds

ON_TIME = NAMES[:3]

names = st.sampled_from(NAMES)
failures = st.sampled_from([[], [FIRST], [SECOND], [SECOND, THIRD], [CRASH], [LACK]]).map(frozenset)
# The roster of a run: exported anew, the last one again, or none, so that OUT remembers it.
rosters = st.sampled_from(["new", "new", "same", "remembered"])
imports = st.booleans()

SETTINGS = settings(
    max_examples=10,
    stateful_step_count=12,
    phases=[Phase.generate],  # Shrinking would take many minutes, and a semester is short.
    deadline=None,
    suppress_health_check=[HealthCheck.too_slow],
    database=None,
)


class Steps(RuleBasedStateMachine, Semester):
    def __init__(self):
        RuleBasedStateMachine.__init__(self)
        Semester.__init__(self)

    @initialize(
        system=st.sampled_from([ClassList, Canvas, Moodle]),
        failed=st.tuples(failures, failures, failures),
        has_upload_without_lab=st.booleans(),
        is_imported=imports,
    )
    def hand_in(self, system, failed, has_upload_without_lab, is_imported):
        self.system = system(self.students)
        first = dict(zip(ON_TIME, failed, strict=True))
        if has_upload_without_lab:
            first["di"] = None
        for name, own in first.items():
            self.uploads[name] = self.new_work(own, CLASS)
            self.students[name].hand_in(self.uploads[name])
        self.download_class()
        self.write_rubric("rubric.csv", self.rubric)
        self.write_rubric("resit.csv", FOR_RESITS)
        self.grade(CLASS, "--rubric rubric.csv", is_imported=is_imported)

    @rule(name=names, failed=failures, roster=rosters, is_imported=imports)
    def upload(self, name, failed, roster, is_imported):
        """A student comes late, or uploads other programs."""
        self.uploads[name] = self.new_work(failed, CLASS)
        self.students[name].hand_in(self.uploads[name])
        self.download_class()
        self.grade(CLASS, "", roster, is_imported)

    @rule(
        name=st.sampled_from(ON_TIME),
        file=st.sampled_from(["run.py", "notes.md"]),
        is_imported=imports,
    )
    def add_a_file(self, name, file, is_imported):
        student = self.students[name]
        work = self.uploads[name]
        if work is not student.works[-1]:
            return
        work.further_files = work.further_files | {file: f"# {next(self.numbers)}"}
        if file.endswith(".py"):
            self.uploads[name] = replace(work, number=work.number)
            student.hand_in(self.uploads[name])
        self.download_class()
        self.grade(CLASS, is_imported=is_imported)

    @rule(name=names, failed=failures, has_penalty=st.booleans(), is_imported=imports)
    def appeal(self, name, failed, has_penalty, is_imported):
        """For a student without a submission, this is late work that comes by email."""
        student = self.students[name]
        had_lab = student.has_lab
        download = self.hand_in_folders("appeal", {name: failed})
        if has_penalty:
            self.write_row(name, "adjust", -next(self.numbers))
            if had_lab:  # The row does not say which of the two submissions it is for.
                student.rows["adjust"].submission -= 1
                student.rows["adjust"].is_unsettled = True
        self.grade(download, is_imported=is_imported)

    @rule(failed=st.dictionaries(names, failures, min_size=1, max_size=3), is_imported=imports)
    def resit(self, failed, is_imported):
        download = self.hand_in_folders("resit", failed)
        self.grade(download, "--rubric resit.csv", is_imported=is_imported)

    @rule(name=names, kind=st.sampled_from(["points", "comment"]), roster=rosters, imported=imports)
    def override(self, name, kind, roster, imported):
        self.write_row(name, kind, next(self.numbers) % 40)
        self.grade(CLASS, "", roster, imported)

    @rule(name=names, roster=rosters, is_imported=imports)
    def penalise(self, name, roster, is_imported):
        """A penalty takes no entry off "Needs review". A change of a mark is listed only once."""
        if self.grade_of(name) == HELD or "adjust" in self.students[name].rows:
            return
        self.grade(CLASS, is_imported=False)
        entries = self.course.to_review(name)
        self.write_row(name, "adjust", -next(self.numbers))
        self.grade(CLASS, "", roster, is_imported)
        assert self.course.to_review(name) >= entries
        if self.grade_of(name) is None:  # The row cannot be applied.
            assert re.search(f"{name}.*adjust|adjust.*{name}", self.course.said)

    @rule(name=names, kind=st.sampled_from(["points", "adjust", "comment"]), roster=rosters)
    def delete_a_row(self, name, kind, roster):
        if self.students[name].rows.pop(kind, None):
            self.decided.add(name)
            self.grade(CLASS, "", roster)

    @rule(name=names)
    def mistype_a_lab(self, name):
        self.stray_row = "" if self.stray_row else f"{name},5,,-10,Late,"
        self.grade(CLASS, is_imported=False)

    def unsettled(self):
        students = self.students.values()
        return [(one, row) for one in students for row in one.rows.values() if row.is_unsettled]

    @precondition(unsettled)
    @rule(is_for_latest=st.booleans(), roster=rosters, is_imported=imports)
    def fill_in_work(self, is_for_latest, roster, is_imported):
        student, row = self.unsettled()[0]
        if is_for_latest or row.work:
            row.submission = len(student.works)
        row.work = row.submission
        row.is_unsettled = False
        self.decided.add(student.name)
        self.grade(CLASS, "", roster, is_imported)

    @rule(rubric=st.sampled_from(RUBRICS), in_place=st.booleans(), roster=rosters, imported=imports)
    def correct_the_rubric(self, rubric, in_place, roster, imported):
        """No program starts, unless a check has yet to run."""
        works = [student.works[-1] for student in self.students.values() if student.has_lab]
        inheriting = [work for work in works if not work.is_resit]
        needs_no_run = all(work.has_run >= rubric.keys() for work in inheriting)
        for work in inheriting:
            if work.has_run >= rubric.keys():
                work.has_run = set(rubric)
        self.rubric = rubric
        if not in_place:
            self.rubric_file = f"rubric{next(self.numbers)}.csv"
        self.write_rubric(self.rubric_file, rubric)
        self.grade(CLASS, f"--rubric {self.rubric_file}", roster, imported)
        assert not (needs_no_run and self.course.has_started_programs)

    @rule(name=names, share=st.sampled_from([0, 0.33, 0.97, None]))
    def enter_a_grade(self, name, share):
        """A tutor enters a grade, or empties its cell."""
        grade = None if share is None else round(share * (self.system.maximum or 100), 2)
        if grade is not None and grade in self.offered[name]:
            return
        self.system.enter(name, grade, self.course.later())
        self.touched.add(name)
        self.by_hand.pop(name, None)
        if grade is not None:
            self.by_hand[name] = grade

    @rule(roster=rosters)
    def repeat_and_import(self, roster):
        self.grade(CLASS, "", roster)

    @rule(
        mistake=st.sampled_from(["rubric", "appeal", "points"]),
        name=names,
        is_imported=imports,
    )
    def take_a_mistake_back(self, mistake, name, is_imported):
        """After --undo and an import, the LMS has the grades from before."""
        self.grade(CLASS)
        grades = dict(self.system.grades)
        by_hand = dict(self.by_hand)
        students, uploads = copy.deepcopy((self.students, self.uploads))
        rubric = self.rubric
        if mistake == "rubric":
            self.rubric = {check: points + 7 for check, points in rubric.items()}
            self.write_rubric("wrong.csv", self.rubric)
            self.grade(CLASS, "--rubric wrong.csv", is_imported=is_imported)
        elif mistake == "appeal":
            download = self.hand_in_folders("appeal", {name: frozenset()})
            self.grade(download, is_imported=is_imported)
        else:
            self.write_row(name, "points", 41)
            self.grade(CLASS, is_imported=is_imported)
        self.course.grade("--undo out")
        self.students.update(students)
        self.uploads = uploads
        self.rubric = rubric
        # Also a person's grade that the mistake happened to equal is theirs again.
        self.by_hand |= {other: by_hand[other] for other in by_hand.keys() - self.replaced.keys()}
        self.before_undo = grades
        self.grade(CLASS)
        self.before_undo = {}
        for other, grade in grades.items():
            if grade is None and not self.system.takes_empty_cells and self.system.grades[other]:
                assert self.course.status == 2 and self.is_named(other)
                self.system.enter(other, None, self.course.later())
        assert self.system.grades == grades

    def teardown(self):
        with self.course:
            if self.system and not sys.exception():
                self.settle_all()

    def settle_all(self):
        """Do what the lines on held marks say. Then every mark arrives, and nothing is held."""
        for student, row in self.unsettled():
            row.work = row.submission = len(student.works)
            row.is_unsettled = False
            self.decided.add(student.name)
        for name, student in self.students.items():
            if student.has_lab and LACK in student.works[-1].failures:
                self.write_row(name, "comment", 100)
            if name in self.by_hand or self.grade_of(name) is None:
                self.enter_a_grade(name, None)
        self.grade(CLASS)
        for download in re.findall(r"labs grade \S*?(\w+\.zip) out", self.course.said):
            self.grade(download)
        assert self.course.status == 0
        assert self.system.grades == {name: self.grade_of(name) for name in NAMES}


@pytest.mark.parametrize("number", seeds(200))
def test_the_rules_hold_in_ten_semesters(number):
    run_state_machine_as_test(seed(number)(lambda: Steps()), settings=SETTINGS)
