"""A semester is a random sequence of steps, each of which changes files or grades, and may run.

semester.py checks each run. At the end, replay.py grades the same files in another order. Then the
teacher follows the advice until nothing is held, and the LMS must have each mark: that is progress.

    python -m tests.semester.semesters.test_rules 1 --first 17      plays only semester 17
"""

import copy
import sys
import traceback
from pathlib import Path
from random import Random

import pytest

from tests.semester.conftest import DAY
from tests.semester.semesters import advice, cells
from tests.semester.semesters.course import Course, delimiter_of, lines_of
from tests.semester.semesters.marks import CRASH, FIRST, GROUP, LACK, SECOND, THIRD, Work, possible
from tests.semester.semesters.replay import replay
from tests.semester.semesters.semester import CLASS, NAMES, OWN_FILE, RUBRICS, Semester
from tests.semester.semesters.systems import Canvas, ClassList, Moodle
from tests.support import seeds

STEPS = 8
FAILURES = [], [], [FIRST], [SECOND], [SECOND, THIRD], [CRASH], [LACK]
TUTOR_S_FILE = "tutor.csv"
FILES = OWN_FILE, TUTOR_S_FILE


class Steps(Semester):
    def play(self):
        weights = {
            self.upload: 3,
            self.appeal: 3,
            self.resit: 1,
            self.write_rows: 5,
            self.delete_a_row: 1,
            self.lose_a_file: 0.5,
            self.correct_the_rubric: 2,
            self.enter_grades: 4,
            self.wait_a_day: 1,
            self.take_a_mistake_back: 1.5,
            self.follow_advice: 4,
        }
        self.begin()
        for step in self.random.choices(list(weights), list(weights.values()), k=STEPS):
            self.course.log.append(f"== {step.__name__}")
            step()
        if self.chance(0.5):  # with the marks that are held
            replay(self)
            self.settle_all()
        else:
            self.settle_all()
            replay(self)

    def chance(self, probability):
        return self.random.random() < probability

    def grade(self, download=CLASS, options="", is_current=False):
        """Grade with a new roster, the last one, or the one that OUT remembers. Perhaps import."""
        if is_current or self.chance(0.6):
            self.export()
        is_known = self.arguments.startswith(f"{download} ") and self.roster in self.arguments
        if not is_known or self.chance(0.7):
            options += f" --roster {self.roster}"
        arguments = f"{download} out --labs 1 {options}"
        has_graded = self.run(arguments)
        if not has_graded and "as shares" in self.course.said:
            advice.write_shares(self, arguments)
            has_graded = True
        if has_graded and self.is_outdated and self.chance(0.7):
            advice.renew_roster(self)
        if has_graded and self.chance(0.7):
            self.import_gradebook()
        return has_graded

    # Downloads

    def new_work(self, word, download, has_lab=True):
        """Give a student or the group a new submission; return it with their names."""
        rubric = RUBRICS["resit.csv"] if download.startswith("resit") else self.rubric
        failures = frozenset(self.random.choice(FAILURES)) if has_lab else None
        work = Work(rubric, failures, download, next(self.numbers), word == GROUP)
        members = [student for student in self if word in (student.name, student.group)]
        for student in members:
            student.works.append(copy.copy(work))
        self.course.log.append(f"{word} hands in {work}")
        return work, [student.name for student in members]

    def download(self, download, words, without_lab=()):
        """Save a download with new submissions. That of the class keeps its other ones."""
        folders = self.uploads if download == CLASS else {}
        names = []
        for word in words:
            work, members = self.new_work(word, download, word not in without_lab)
            prefix = self.system.prefix(word, work.number) if download == CLASS else f"{word}/"
            folders[word] = {prefix + file: text for file, text in work.files().items()}
            names += members
        files = {file: text for folder in folders.values() for file, text in folder.items()}
        self.course.download(download, files)
        self.downloads.append((download, files, names))
        if self.arguments and self.chance(0.4):  # The teacher writes a row before grading it.
            saved = self.saved_files()
            self.add_row(self.files[-1], self.random_row(self.students[names[0]]))
            if self.stops(self.rows()):
                self.restore(saved)

    def uploader(self, name):
        return self.students[name].group or name

    def begin(self):
        for file, rubric in RUBRICS.items():
            rows = (f"1,{name},{points}" for name, points in rubric.items())
            Path(file).write_text("\n".join(["lab,test,points", *rows]), "utf-8")
        self.uploads = {}  # the files in the class's download
        on_time = NAMES[: self.random.choice([3, 4])]
        self.download(CLASS, dict.fromkeys(map(self.uploader, on_time)), without_lab=["di"])
        self.course.write(TUTOR_S_FILE, ["lab;comment;submission;adjust;points"])
        self.grade(CLASS, "--rubric first.csv", is_current=True)

    def upload(self):
        """A student comes late, or uploads other programs."""
        self.download(CLASS, [self.uploader(self.random.choice(NAMES))])
        self.grade()

    def appeal(self):
        """A member of the group appeals alone. Without a submission, this is late work by email."""
        download = f"appeal{next(self.numbers)}.zip"
        self.download(download, [self.random.choice(NAMES)])
        self.grade(download)

    def resit(self):
        download = f"resit{next(self.numbers)}.zip"
        self.download(download, self.random.sample(NAMES, self.random.choice([1, 2])))
        self.grade(download, "--rubric resit.csv")

    # Rows and rubrics

    def random_row(self, student):
        """Return the cells of a row on a student or their group, mostly for the latest work."""
        choice = self.random.choice
        word = student.group if student.group and self.chance(0.5) else student.name
        works = [work for work in student.works if work.is_of_group or word == student.name]
        number = choice([len(works)] * 12 + [1, 1, len(works) + 1]) if works else 1
        row = {"submission": word, "lab": "1", "comment": f"Remark {next(self.numbers)}"}
        if number > 1 or self.chance(0.2):
            row["work"] = str(number)
        members = [one for one in self if word in (one.name, one.group)]
        earlier = [other for one in members for other in one.own(self.rows(FILES))]
        test = choice(["", "", FIRST])
        has_points = any(other.points and other.test == test for other in earlier)
        points = ["0", "50%", "85%", "100%"]
        adjusts = ["", "0", "-10%", "5%"]
        if not any(one.lacks_results(self.rubric) for one in members):  # Else "7" has two meanings.
            points += ["7", "12.5", "30"]
            adjusts += ["-10", "2"]
        if self.chance(0.4) and not has_points:
            return row | {"test": test, "points": choice(points)}
        return row | {"adjust": choice(adjusts)}

    def add_row(self, file, row):
        heading, *lines = lines_of(file)
        delimiter = delimiter_of(file)
        columns = list(dict.fromkeys([*heading.split(delimiter), *filter(row.get, row)]))
        line = delimiter.join(row.get(column, "") for column in columns)
        self.course.write(file, [delimiter.join(columns), *lines, line])

    def saved_files(self):
        return {file: lines_of(file) for file in FILES if Path(file).exists()}

    def restore(self, files):
        for file, lines in files.items():
            self.course.write(file, lines)

    def write_rows(self):
        """A row may name a submission that is yet to come, or be in the wrong file."""
        saved = self.saved_files()
        options = ""
        for name in self.random.sample(NAMES, self.random.choice([1, 2])):
            student = self.students[name]
            files = [row.file for row in student.own(self.rows(FILES))]
            file = files[0] if files and self.chance(0.9) else self.random.choice(list(saved))
            self.add_row(file, self.random_row(student))
            if file not in self.files:
                options = f"--overrides {file}"
        if not self.grade(CLASS, options):
            self.restore(saved)

    def delete_a_row(self):
        file = self.random.choice(self.files)
        lines = lines_of(file)
        if len(lines) > 1:
            del lines[self.random.randrange(1, len(lines))]
            self.course.write(file, lines)
            self.grade()

    def lose_a_file(self):
        saved = self.saved_files()
        Path(self.random.choice(self.files)).unlink()
        assert not self.grade()
        if self.chance(0.5):
            self.restore(saved)
        else:
            assert self.grade(CLASS, "--reset overrides")

    def correct_the_rubric(self):
        """No program starts, unless a check has yet to run."""
        others = [file for file in list(RUBRICS)[:-1] if RUBRICS[file] != self.rubric]
        file = self.random.choice(others)
        works = [one.works[-1] for one in self if one.works and one.works[-1].download == CLASS]
        needs_no_run = all(work.rubric.keys() >= RUBRICS[file].keys() for work in works)
        assert self.grade(CLASS, f"--rubric {file}")
        assert not (needs_no_run and self.course.has_started_programs)

    def take_a_mistake_back(self):
        """The list of grades outlasts --undo, so the next gradebook corrects the LMS."""
        works = {student.name: copy.deepcopy(student.works) for student in self}
        before = self.rubric, list(self.downloads)
        files = self.saved_files()
        self.export()  # An outdated roster would bring a second run.
        self.random.choice([self.appeal, self.resit, self.correct_the_rubric])()
        self.course.grade("--undo out")
        assert self.course.status == 0
        for student in self:
            student.works = works[student.name]
        self.rubric, self.downloads = before
        self.restore(files)
        self.arguments = "--undo out"
        self.grade()

    # The LMS

    def enter_grades(self):
        """Tutors enter grades, go back to earlier ones, or empty cells. Moodle may lock these."""
        for name in self.random.sample(NAMES, 2):
            most = self.system.maximum or possible(self.rubric)
            earlier = [grade for _, grade in self.cells[name].listed]
            grades = [None, 0, round(0.33 * most, 2), round(0.97 * most, 2), *earlier[-2:]]
            self.system.enter(name, self.random.choice(grades), self.course.later())
            if type(self.system) is Moodle and self.chance(0.3):
                self.system.locked.add(name)

    def wait_a_day(self):
        self.course.now += DAY

    # Advice

    def follow_advice(self):
        is_recent = self.course.now - self.cells["ann"].date < 1000
        is_current = all(
            (cell.shown, cell.is_locked) == (self.system.grades[name], name in self.system.locked)
            for name, cell in self.cells.items()
            if self.hold_of(name)
        )
        if not (is_recent and is_current) or self.course.has_stopped or self.is_outdated:
            self.grade(is_current=True)
        if any(map(self.hold_of, NAMES)):
            advice.settle(self, share=0.5)
            self.import_gradebook()

    def settle_all(self):
        self.course.log.append("== settle_all")
        self.export()
        assert self.run(f"{CLASS} out --roster {self.roster}")
        for _ in range(6):  # One hold can hide another.
            self.import_gradebook()
            if not self.course.status:
                break
            advice.settle(self, share=1)
        assert self.course.status == 0
        for student in self:
            name = student.name
            if self.grade_of(name) is None or self.verdicts[name] == cells.KEPT:
                continue
            if self.verdicts[name] == cells.LEFT and self.system.grades[name] is None:  # in Canvas
                assert "grade their download again, or enter them" in self.course.said
                if not (download := student.works[-1].download):
                    continue
                self.export()
                assert self.run(f"{download} out --roster {self.roster}")
                self.import_gradebook()
            assert self.system.grades[name] == self.grade_of(name), name


def violation(seed):
    """Play a semester; return all that has happened in it if an invariant has failed."""
    with Course() as course:
        try:
            Steps(course, Random(seed), [ClassList, Canvas, Moodle][seed % 3]).play()
        except Exception, SystemExit:
            return "\n".join([*course.log, f"semester {seed}: {traceback.format_exc()}"])
    return None


@pytest.mark.parametrize("seed", seeds.seeds(400))
def test_the_rules_hold_in_five_semesters(seed):
    for number in range(5 * seed, 5 * seed + 5):
        if found := violation(number):
            pytest.fail(found, pytrace=False)


if __name__ == "__main__":
    sys.exit(seeds.play(seeds.parser("test_rules", __doc__).parse_args(), violation))
