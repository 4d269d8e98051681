"""Where a teacher keeps the grades. Each system exports a roster, and imports a gradebook."""

import calendar
import contextlib
import time

MOODLE_S_DATE = "%A, %d %B %Y, %I:%M %p"
OUR_DATE = "%Y-%m-%d %H:%M:%S UTC"


class ClassList:
    """A spreadsheet, into which the teacher pastes the gradebook's column."""

    maximum = None  # The grades are not scaled.
    takes_empty_cells = True

    def __init__(self, students):
        self.students = students
        self.grades = dict.fromkeys(students)
        self.modified = dict.fromkeys(students, 0)

    def enter(self, name, grade, now):
        if self.grades[name] != grade:
            self.grades[name] = grade
            self.modified[name] = now

    def cell(self, name):
        return "" if self.grades[name] is None else f"{self.grades[name]:.2f}"

    def prefix(self, name, number):
        """Return how the paths of a student's files begin in the download."""
        return f"{name}/"

    def roster(self):
        return ["Name,Lab 1", *(f"{name},{self.cell(name)}" for name in self.students)]

    def taken_from(self, gradebook):
        """Return the grades that an import would enter, by student."""
        return {row["Name"]: _number(row["Lab 1"]) for row in gradebook}


class Canvas(ClassList):
    """It takes each cell of a file, even an empty one."""

    maximum = 10

    def prefix(self, name, number):
        return f"{name}_{self.students[name].id}_{number}_"

    def roster(self):
        rows = [f"{name},{one.id},A,{self.cell(name)}" for name, one in self.students.items()]
        return ["Student,ID,Section,Lab 1 (70)", f"Points Possible,,,{self.maximum}", *rows]

    def taken_from(self, gradebook):
        rows = [row for row in gradebook if row["ID"] and "Lab 1 (70)" in row]
        return {row["Student"]: _number(row["Lab 1 (70)"]) for row in rows}


class Moodle(ClassList):
    """It skips an empty cell, and a row whose grade has changed since the row's date."""

    maximum = 20
    takes_empty_cells = False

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
            lines.append(f'{who},Submitted,{self.cell(name)},{self.maximum},Yes,-,"{date}"')
        return lines

    def taken_from(self, gradebook):
        taken = {}
        for row in gradebook:
            name = row["Full name"]
            if row["Grade"] and self.modified[name] <= _seconds(row["Last modified (grade)"]) + 60:
                taken[name] = float(row["Grade"])
        return taken


def _number(cell):
    return float(cell) if cell else None


def _seconds(date):
    for form in OUR_DATE, MOODLE_S_DATE:
        with contextlib.suppress(ValueError):
            return calendar.timegm(time.strptime(date, form))
    return 0
