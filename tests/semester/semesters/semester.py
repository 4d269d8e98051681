"""A teacher's files, and what each run of `labs grade` on them must do.

The models in marks.py and cells.py read the teacher's files, and never OUT's record. They tell:

- whether the run stops, and why; it then changes nothing;
- each mark in summary.csv, and each cell of gradebook.csv, with its date in Moodle;
- which students are held, and why; the exit status is 2 just if one is, or the roster is outdated;
- which grades of tutors the run names, and whose reports feedback.zip has.
"""

import itertools
import os
import re
import shlex
from pathlib import Path

import pytest

from tests.grading.samples import contents
from tests.semester.semesters import cells
from tests.semester.semesters.course import Course, files_in_feedback, summary, table
from tests.semester.semesters.marks import FIRST, GROUP, SECOND, THIRD, Row, Student, possible
from tests.semester.semesters.systems import Canvas, Moodle

NAMES = "ann", "bob", "cy", "di", "eve"
CLASS = "class.zip"
OWN_FILE = "out/overrides.csv"
HOUR = 3600
RUBRICS = {
    "first.csv": {FIRST: 60, SECOND: 40},
    "shifted.csv": {FIRST: 80, SECOND: 20},
    "doubled.csv": {FIRST: 120, SECOND: 80},
    "shorter.csv": {FIRST: 50},
    "longer.csv": {FIRST: 45, SECOND: 35, THIRD: 20},
    "resit.csv": {FIRST: 30, SECOND: 15},
}


class Semester:
    def __init__(self, course: Course, random, system):
        self.course = course
        self.random = random
        self.numbers = itertools.count(1)
        self.students = {name: Student(name, 11 + place) for place, name in enumerate(NAMES)}
        self.system = system(self.students)
        if not self.system.is_lms:
            self.students["ann"].group = self.students["bob"].group = GROUP
        self.rubric = RUBRICS["first.csv"]  # the class's
        self.files = [OWN_FILE]  # of overrides
        self.downloads = []  # each with its files, and the submissions that it brings by student
        self.cells = {name: cells.Cell(None, 0) for name in NAMES}
        self.roster = "roster.csv"  # the file that has these cells
        # What the last run had to do
        self.arguments = ""
        self.marks = {}
        self.verdicts = {}
        self.is_outdated = False

    def __iter__(self):
        return iter(self.students.values())

    def export(self, file=None):
        self.roster = file or self.roster
        self.course.write(self.roster, self.system.roster())
        for name, cell in self.cells.items():
            cell.shown = self.system.grades[name]
            cell.is_locked = name in self.system.locked
            cell.date = self.course.now

    def import_gradebook(self):
        self.course.log.append("The gradebook is imported.")
        self.system.take(table("out/gradebook.csv"), self.course.later())

    def rows(self, files=None):
        rows = []
        for file in filter(os.path.exists, files or self.files):
            rows += [Row.of(file, line) for line in table(file)]
        return rows

    def grade_of(self, name):
        mark = self.marks[name]
        if mark.hold or mark.points is None:
            return None
        return self.system.scaled(mark.points, possible(self.rubric))

    def hold_of(self, name):
        verdict = self.verdicts.get(name)
        return self.marks[name].hold or (verdict if verdict in cells.HOLDS else "")

    def stops(self, rows, corrected=None):
        return {one.why_it_stops(rows, self.rubric, corrected or self.rubric) for one in self} - {
            ""
        }

    def run(self, arguments):
        """Run `labs grade`, and check all that it does; tell whether it has graded."""
        download, _, *options = shlex.split(arguments)
        download = Path(download).name
        values = dict(itertools.pairwise(options))
        rubric = RUBRICS[values["--rubric"]] if "--rubric" in values and download == CLASS else None
        files = list(dict.fromkeys([*self.files, values.get("--overrides", OWN_FILE)]))
        missing = {file for file in files if not os.path.exists(file)}
        if "--reset" in options or not self.arguments:  # The run writes its own file anew.
            files = [file for file in files if file not in missing - {OWN_FILE}]
            missing.clear()
        rows = self.rows(files)
        if stops := {"are missing"} if missing else self.stops(rows, rubric):
            self._check_stop(arguments, stops)
            return False
        self.course.grade(arguments)
        assert not self.course.has_stopped
        self.arguments = arguments
        self.files = files
        self.rubric = rubric or self.rubric
        for student in self:
            student.update_empty_submission(rows, self.rubric)
            for work in student.works[-1:]:
                if work.download == download or work.can_be_scored_by(self.rubric):
                    work.rubric = student.rubric(self.rubric)
        self.marks = {student.name: student.mark(rows, self.rubric) for student in self}
        self._check_marks()
        self._check_gradebook(download, "--resend" in options)
        self._check_holds()
        self._check_feedback()
        return True

    def _check_stop(self, arguments, stops):
        before = contents(Path("out"))
        self.course.grade(arguments)
        assert self.course.status == 2 and self.course.has_stopped
        assert any(words in self.course.said for words in stops), stops
        assert contents(Path("out")) == before

    def _check_marks(self):
        shown = summary("out")
        for name, mark in self.marks.items():
            if mark.hold:
                assert shown[name] == "held", name
            elif mark.points is not None:
                assert float(shown[name]) == pytest.approx(mark.points, abs=0.0051), name
            else:  # A submission without the lab has 0 here.
                assert shown.get(name, "") in ("", "0"), name

    def _verdict(self, student, download, resend):
        cell = self.cells[student.name]
        mark = self.marks[student.name]
        grade = self.grade_of(student.name)
        if mark.hold:
            return cells.LEFT
        is_emptied = type(self.system) is Canvas and cell.shown is None and cell.last == grade
        if is_emptied and student.works[-1].download != download:
            return cells.LEFT
        return cell.verdict(grade, mark.is_as_given, resend)

    def _check_gradebook(self, download, resend):
        now = self.course.now
        gradebook = table("out/gradebook.csv")
        self.is_outdated = self.system.is_lms and any(
            now - cell.date > HOUR and cell.since for cell in self.cells.values()
        )
        self.verdicts = {}
        if self.is_outdated:
            assert not gradebook and "all marks are held" in self.course.said
            return
        is_canvas = type(self.system) is Canvas  # Its gradebook has only the rows with news.
        wanted = {} if is_canvas else {name: cell.shown for name, cell in self.cells.items()}
        for name, cell in self.cells.items():
            self.verdicts[name] = self._verdict(self.students[name], download, resend)
            if self.verdicts[name] != cells.FILLED:
                continue
            grade = self.grade_of(name)
            if cell.needs_import(grade):
                wanted[name] = grade
            if type(self.system) is Moodle and not cell.is_locked:
                date = now if cell.since - {grade} else cell.date
                assert self.system.dates(gradebook)[name] == date, name
            cell.enter_in_list(grade, now)
        assert self.system.read(gradebook) == wanted

    def _check_holds(self):
        for name in NAMES:
            lines = re.findall(rf"(?m)^[\w, ]*\b{name}[\w, ]*: Lab 1(.*)", self.course.said)
            holds = [line for line in lines if line.startswith(" is held")]
            assert len(holds) == bool(self.hold_of(name)), (name, self.hold_of(name))
            assert all(re.search(self.hold_of(name), line) for line in holds), self.hold_of(name)
            is_kept = self.verdicts.get(name) == cells.KEPT
            assert any(cells.KEPT in line for line in lines) == is_kept, name
        is_held = self.is_outdated or any(map(self.hold_of, NAMES))
        assert self.course.status == (2 if is_held else 0)

    def _check_feedback(self):
        wanted = set()
        for name, verdict in self.verdicts.items():
            works = self.students[name].works
            download = works[-1].download if works else ""
            # Canvas takes a report only under the name of an upload.
            has_way = download if type(self.system) is Moodle else download == CLASS
            if self.system.is_lms and has_way and not self.hold_of(name) and verdict != cells.KEPT:
                wanted.add(name)
        assert {file.partition("_")[0] for file in files_in_feedback()} == wanted
