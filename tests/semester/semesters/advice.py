"""The advice that a run prints, followed to the letter, ends the hold and harms no other student.

The teacher here knows only the printed text, and edits the files as text.
"""

import re
from dataclasses import dataclass

import pytest

from tests.semester.semesters import cells, marks
from tests.semester.semesters.course import lines_of
from tests.semester.semesters.semester import NAMES

ROUNDING = 0.021  # Shares give points with two decimals.


@dataclass
class Hold:
    names: list[str]
    ways: list[str]  # each with the lines of its steps
    together_with: list[str]  # a teammate, whose mark must be settled in the same run


def ways_in(text):
    return re.findall(r"(?m)^  [A-Z].*(?:\n(?:  and |    ).*)*", text)


def holds_in(said):
    """Return the students' holds. One command fills in all cells that an import has missed."""
    resend = re.search(r"fill in its held marks again with:\n(    .*)", said)
    holds = []
    for names, cause, steps in re.findall(r"(?m)^(.*): Lab 1 is held: (.*)((?:\n  .*)*)", said):
        ways = ways_in(steps)
        if re.search(cells.MISSED, cause):
            grade = re.search(r"(?:although|would get) ([\d.]+)", cause)[1]
            ways.append(f"  To take {grade}, run:\n{resend[1]}")
        teammates = re.findall(r"also holds (\w+), so settle", cause)
        holds.append(Hold(re.findall(r"\b[a-z]+", names), ways, teammates))
    return holds


def edit_files(course, way):
    for step, indented in re.findall(r"(?m)^  (\S.*)((?:\n    .*)*)", way):
        rows = indented.split("\n    ")[1:]
        if found := re.search(r"give (\S+) this heading:$", step):
            course.write(found[1], [*rows, *lines_of(found[1])[1:]])
        elif found := re.search(r"add to (\S+):$", step):
            course.write(found[1], [*lines_of(found[1]), *rows])
        elif found := re.search(r"replace (\S+), line (\d+) by:$", step):
            lines = lines_of(found[1])
            [lines[int(found[2]) - 1]] = rows
            course.write(found[1], lines)
        else:
            assert re.search("run:$|(empty|unlock) its cell", step)


def write_shares(semester, arguments):
    """Do what a run says that a rubric has stopped, and repeat it."""
    before = {student.name: student.mark(semester.rows(), semester.rubric) for student in semester}
    [way] = ways_in(semester.course.said)
    edit_files(semester.course, way)
    for student in semester:
        mark = student.mark(semester.rows(), semester.rubric)
        assert mark.hold == before[student.name].hold
        assert mark.points == pytest.approx(before[student.name].points, abs=ROUNDING)
    assert semester.run(arguments)


def renew_roster(semester):
    said = semester.course.said
    file, command = re.search(r"save it as (\S+), and run:\n    labs grade (.*)", said).groups()
    semester.export(file)
    assert semester.run(command) and not semester.is_outdated


def settle(semester, share):
    """Follow one way for each of some holds in the last run, which had a current roster."""
    random = semester.random
    holds = holds_in(semester.course.said)
    random.shuffle(holds)
    chosen = holds[:1] + [hold for hold in holds[1:] if random.random() < share]
    teammates = {name for hold in chosen for name in hold.together_with}
    chosen += [hold for hold in holds if teammates & {*hold.names} and hold not in chosen]
    before = dict(semester.marks)
    causes = {name: semester.hold_of(name) for name in NAMES}
    promises = {}
    ways = []
    for hold in chosen:
        way = random.choice(hold.ways)
        semester.course.log.append(f"The teacher follows, for {hold.names}:\n{way}")
        ways.append(way)
        for name in hold.names:
            promises[name] = _promise(semester, name, way)
            _change_cell(semester, name, way)
    for way in ways:
        edit_files(semester.course, way)
    steps = "\n".join(ways)
    commands = re.findall(r"(?m)^    labs grade (.*)", steps)
    commands.sort(key=lambda command: "--resend" in command)  # It holds for one gradebook only.
    if "its cell" in steps or (not commands and random.random() < 0.5):
        semester.export()
    for command in dict.fromkeys(commands or [semester.arguments.replace(" --resend", "")]):
        assert semester.run(command)
    for name, mark in semester.marks.items():
        if name in promises:
            # A mark shows its first cause only, so another one may come up now.
            assert semester.hold_of(name) != causes[name], f"{name} is still held"
            promises[name]()
        elif not (commands and before[name].hold == marks.NEEDS_RUN):  # It may share the download.
            assert mark == before[name], f"the mark of {name} has changed"


def _change_cell(semester, name, way):
    if "unlock" in way:
        semester.system.locked.discard(name)
    if "empty its cell" in way:
        semester.system.enter(name, None, semester.course.later())


def _promise(semester, name, way):
    """Return a check of what a way says about its result."""
    student = semester.students[name]
    points = semester.marks[name].points
    grade = semester.grade_of(name)
    if found := re.match(r"  To (?:take|keep) ([\d.]+),", way):
        grade = float(found[1])
    elif found := re.search(r"to accept ([\d.]+) point", way):
        points = float(found[1])
    elif way.startswith("  If it goes for the latest too"):
        points = _with_earlier_decisions(student, semester.rows(), semester.rubric)
    is_about_cell = not semester.marks[name].hold

    def check():
        if not is_about_cell:
            assert semester.marks[name].points == pytest.approx(points, abs=ROUNDING), name
            return
        assert semester.grade_of(name) == grade, name
        assert not semester.hold_of(name), name
        assert semester.verdicts[name] == (cells.LEFT if grade is None else cells.FILLED), name

    return check


def _with_earlier_decisions(student, rows, of_class):
    """Return the points of the latest submission, if the last decisions before it count too."""
    unsettled = student.unsettled(rows)
    earlier = [work for work in student.works if student.rows_for(work, unsettled)][-1]
    rubric = student.rubric(of_class)
    decisions = student.rows_for(earlier, unsettled)
    carried = [row.as_shares(earlier.rubric, rubric) for row in decisions]
    latest = student.works[-1]
    return marks.score(latest, rubric, carried + student.rows_for(latest, rows)).points
