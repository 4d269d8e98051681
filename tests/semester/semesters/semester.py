"""A teacher's files, and the invariants that each run of `labs grade` on them must keep.

- A cell that the import would change gets the model's mark. That depends only on the programs, the
  rubric and the teacher's rows, and is the same share of the class's points in every system.
- A grade that a person has entered changes only by an override for that student.
- A held mark makes the exit status 2, and the run names its student.
- Progress: with a new roster, every other mark arrives, and without a held one the status is 0.
  A teacher who does what the run says gets there; see test_rules.py.
"""

import itertools
import re

from hypothesis import note

from tests.semester.semesters.course import Course
from tests.semester.semesters.marks import CHECKS, HELD, Row, Student, Work
from tests.semester.semesters.systems import ClassList, Moodle

NAMES = "ann", "bob", "cy", "di", "eve"
CLASS = "class.zip"
FIRST, SECOND, THIRD = CHECKS
RUBRICS = (
    {FIRST: 60, SECOND: 40},
    {FIRST: 80, SECOND: 20},
    {FIRST: 70, SECOND: 55},
    {FIRST: 50},
    {FIRST: 45, SECOND: 35, THIRD: 20},
)
FOR_RESITS = {FIRST: 30, SECOND: 15}


class Semester:
    def __init__(self):
        self.course = Course()
        self.numbers = itertools.count(1)
        self.students = {name: Student(name, 11 + place) for place, name in enumerate(NAMES)}
        self.uploads = {}  # what the LMS has of each student
        self.rubric = RUBRICS[0]
        self.rubric_file = "rubric.csv"
        self.stray_row = ""  # for a lab that the class does not have
        self.system = None
        self.offered = {name: set() for name in NAMES}  # the grades of all gradebooks so far
        self.by_hand = {}  # the grades that people have entered, as long as the LMS has them
        self.replaced = {}  # those that an override has replaced
        self.decided = set()  # whose latest override may still replace such a grade
        self.exported_grades = {}  # as the last roster has them
        self.touched = set()  # by a tutor since then, which that roster cannot show
        self.before_undo = {}  # the grades that the LMS must have again

    # The teacher's files

    def new_work(self, failed, download):
        rubric = FOR_RESITS if download.startswith("resit") else self.rubric
        return Work(failed, next(self.numbers), download, rubric is FOR_RESITS, set(rubric))

    def write_rubric(self, file, rubric):
        rows = [f"1,{name},{points}" for name, points in rubric.items()]
        self.course.write(file, ["lab,test,points", *rows])

    def download_class(self):
        files = {}
        for name, work in self.uploads.items():
            prefix = self.system.prefix(name, work.number)
            files |= {prefix + file: text for file, text in work.files().items()}
        self.course.download(CLASS, files)

    def hand_in_folders(self, kind, failed_by_name):
        download = f"{kind}{next(self.numbers)}.zip"
        files = {}
        for name, failed in failed_by_name.items():
            work = self.new_work(failed, download)
            self.students[name].hand_in(work)
            files |= {f"{name}/{file}": text for file, text in work.files().items()}
        self.course.download(download, files)
        return download

    def write_row(self, name, kind, value):
        student = self.students[name]
        if kind == "points" and not student.works:
            student.hand_in(Work(None))
        student.rows[kind] = Row(value, len(student.works))
        if kind != "comment":
            self.decided.add(name)

    # A run, and its invariants

    def grade(self, download, options="", roster="new", is_imported=True):
        rows = [line for student in self.students.values() for line in student.lines()]
        header = "submission,lab,points,adjust,comment,work"
        self.course.write("out/overrides.csv", [header, *rows, self.stray_row])
        has_changed = self.exported_grades != self.system.grades
        # Only Moodle's import can tell that a roster is outdated. A new download needs its own.
        if (has_changed and roster == "same" and type(self.system) is not Moodle) or (
            roster == "remembered" and (download != CLASS or type(self.system) is ClassList)
        ):
            roster = "new"
        if roster == "new":
            self.course.write("roster.csv", self.system.roster())
            self.exported_grades = dict(self.system.grades)
            self.touched.clear()
        if roster != "remembered":
            options += " --roster roster.csv"
        self.course.grade(f"{download} out --labs 1 {options}")
        note(self.course.said)
        for student in self.students.values():
            if student.has_lab and student.works[-1].download == download:
                work = student.works[-1]
                work.has_run = set(FOR_RESITS if work.is_resit else self.rubric)
        grades = self.system.grades | self.system.taken_from(self.course.gradebook())
        self.check(grades, is_current=roster == "new")
        if is_imported:
            self.take_over(grades)

    def grade_of(self, name):
        mark = self.students[name].mark(self.rubric, FOR_RESITS)
        maximum = self.system.maximum
        if mark in (None, HELD) or not maximum:
            return mark
        return min(maximum, round(mark * maximum / sum(self.rubric.values()), 2))

    def check(self, grades, is_current):
        course = self.course
        may_be_held = not is_current
        for name in NAMES:
            wanted = self.grade_of(name)
            if grades[name] != self.system.grades[name]:
                self.check_change(name, grades[name], wanted, is_current)
            if grades[name] == wanted:
                self.offered[name].add(wanted)
            elif wanted is None:
                may_be_held |= grades[name] in self.offered[name]  # Moodle keeps an undone grade.
            elif wanted == HELD or name in self.by_hand or name in self.replaced:
                may_be_held = True
                is_new = is_current and wanted not in self.offered[name]
                if wanted == HELD or (is_new and not self.students[name].in_force("comment")):
                    assert course.status == 2 and self.is_named(name), f"{name} is not held"
            elif name not in self.touched:
                assert not is_current and course.status == 2, f"{name} lacks {wanted}"
        self.note_offers(is_current)
        assert may_be_held or course.status == 0
        assert not self.stray_row or "lab 5" in course.said

    def check_change(self, name, grade, wanted, is_current):
        is_taken_back = name in self.before_undo and grade == self.before_undo[name]
        is_given_back = name in self.replaced and grade == self.replaced[name]
        assert grade == wanted or is_taken_back or is_given_back, f"{name} gets {grade}"
        if name in self.by_hand:
            assert name in self.decided, f"{name} loses a grade that was entered by hand"
            if is_current and "points" not in self.students[name].rows:
                assert grade < self.by_hand[name], f"a penalty raises the grade of {name}"

    def note_offers(self, is_current):
        """The grader cannot tell its own grade from a person's that is the same."""
        for name in NAMES:
            if name not in self.by_hand or not is_current:  # An old roster does not show it.
                self.offered[name].add(self.grade_of(name))
            if name in self.by_hand and self.by_hand[name] == self.grade_of(name):
                del self.by_hand[name]

    def is_named(self, name):
        return bool(re.search(rf"(?m)^.*(\b{name}.* held|held.*\b{name})", self.course.said))

    def take_over(self, grades):
        now = self.course.later()
        for name, grade in grades.items():
            if grade != self.system.grades[name]:
                if name in self.by_hand:
                    self.replaced[name] = self.by_hand.pop(name)
                elif name in self.replaced and grade == self.replaced[name]:
                    self.by_hand[name] = self.replaced.pop(name)
                self.system.enter(name, grade, now)
            if grade == self.grade_of(name):
                self.decided.discard(name)
