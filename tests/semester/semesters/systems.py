"""Where a teacher keeps the grades. Each system exports a roster, and imports a gradebook."""

import calendar
import contextlib
import time

MOODLE_S_DATE = "%A, %d %B %Y, %I:%M %p"
OUR_DATE = "%Y-%m-%d %H:%M:%S UTC"


class ClassList:
    """A spreadsheet, into which the teacher pastes the gradebook's column."""

    maximum = None  # The grades are not scaled.
    is_lms = False

    def __init__(self, students):
        self.students = students
        self.grades = dict.fromkeys(students)
        self.modified = dict.fromkeys(students, 0)
        self.locked = set()

    def enter(self, name, grade, now):
        if self.grades[name] != grade:
            self.grades[name] = grade
            self.modified[name] = now

    def cell(self, name):
        return "" if self.grades[name] is None else f"{self.grades[name]:.2f}"

    def scaled(self, points, most):
        return round(points * self.maximum / most if self.maximum else points, 2)

    def prefix(self, name, number):
        """Return how the paths of a student's files begin in the download."""
        return f"{name}/"

    def roster(self):
        rows = [f"{name},{one.group},{self.cell(name)}" for name, one in self.students.items()]
        return ["Name,Group,Lab 1", *rows]

    def read(self, gradebook):
        """Return the grade of each row in a gradebook, by student."""
        return {row["Name"]: _number(row["Lab 1"]) for row in gradebook}

    def take(self, gradebook, now):
        for name, grade in self.read(gradebook).items():
            self.enter(name, grade, now)


class Canvas(ClassList):
    """It takes each cell of a file, even an empty one."""

    maximum = 10
    is_lms = True

    def prefix(self, name, number):
        return f"{name}_{self.students[name].id}_{number}_"

    def roster(self):
        rows = [f"{name},{one.id},A,{self.cell(name)}" for name, one in self.students.items()]
        return ["Student,ID,Section,Lab 1 (70)", f"Points Possible,,,{self.maximum}", *rows]

    def read(self, gradebook):
        return {row["Student"]: _number(row["Lab 1 (70)"]) for row in gradebook if row["ID"]}


class Moodle(ClassList):
    """It skips an empty or locked cell, and a row whose grade has changed since the row's date."""

    maximum = 20
    is_lms = True

    def scaled(self, points, most):
        return min(self.maximum, super().scaled(points, most))

    def prefix(self, name, number):
        return f"{name}_{self.students[name].id}_assignsubmission_file/"

    def roster(self):
        lines = [
            "Identifier,Full name,Email address,Status,Grade,Maximum grade,Grade can be changed,"
            "Last modified (submission),Last modified (grade)"
        ]
        for name, student in self.students.items():
            modified = self.modified[name]
            date = time.strftime(MOODLE_S_DATE, time.gmtime(modified)) if modified else "-"
            who = f"Participant {student.id},{name},{name}@example.org"
            can_change = "No" if name in self.locked else "Yes"
            grade = f"{self.cell(name)},{self.maximum},{can_change}"
            lines.append(f'{who},Submitted,{grade},-,"{date}"')
        return lines

    def read(self, gradebook):
        return {row["Full name"]: _number(row["Grade"]) for row in gradebook}

    def dates(self, gradebook):
        return {row["Full name"]: _seconds(row["Last modified (grade)"]) for row in gradebook}

    def take(self, gradebook, now):
        dates = self.dates(gradebook)
        for name, grade in self.read(gradebook).items():
            is_unchanged = self.modified[name] <= dates[name] + 60
            if grade is not None and is_unchanged and name not in self.locked:
                self.enter(name, grade, now)


def _number(cell):
    return float(cell) if cell else None


def _seconds(date):
    for form in OUR_DATE, MOODLE_S_DATE:
        with contextlib.suppress(ValueError):
            return calendar.timegm(time.strptime(date, form))
    return 0
