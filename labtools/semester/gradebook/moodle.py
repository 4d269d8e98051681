"""Fill in Moodle's worksheet: one grade for the labs that were handed in under its ids."""

import time

from labtools.catalog import LabId, labs_in_order
from labtools.common.words import number, some
from labtools.semester.downloads.assignments import Assignment
from labtools.semester.gradebook.cells import Cell
from labtools.semester.gradebook.filling import Filling, named, scaling, with_ids
from labtools.semester.inputs.class_lists import ClassList, Line, number_in
from labtools.semester.inputs.exports import MOODLE
from labtools.semester.storage.record import Account

_NO = {  # in the language of the teacher's Moodle
    *("no", "nein", "non", "não", "nee", "nie", "ne", "nej", "nei", "ei", "nem", "nu", "hayır"),
    *("нет", "ні", "не", "όχι", "لا", "לא", "否", "いいえ", "아니오"),
}


def fill(filling: Filling) -> None:
    run = filling.run
    sheet = filling.sheet
    assignment = Assignment(filling.rows, run.handed_in)
    allowed = assignment.labs(run.named_labs)
    most = {lab: filling.out_of(work) for lab, work in assignment.samples.items() if lab in allowed}
    if most.keys().isdisjoint(run.due):
        filling.doubts.append(f"{sheet.path.name} is the worksheet of another assignment")
        filling.is_complete = False
        return
    _describe_grade(filling, most, labs_in_order(assignment.samples.keys() - most))
    elsewhere = []
    reopened = []
    newer = []  # than the worksheet
    for line, account in filling.rows:
        cell = _cell(filling, line, account, most)
        given = [mark.lab.lab for mark in cell.marks]
        here = [lab for lab in given if assignment.has(line, account, lab)]
        if given and not here:
            elsewhere.append(line.student.name)
        elif given and line.is_reopened:
            reopened.append(line)
        elif here != given:
            filling.doubts.append(
                f"{line.student.name} has handed in only {named(here)} to this assignment, "
                "so that grade is not filled in"
            )
            filling.is_complete = False
        elif _put_grade(filling, cell) > sheet.date:
            newer.append(line)
    lists = {
        "left out, with no submission to this assignment": some(elsewhere),
        "left out, since their marks are for an attempt before it was reopened": with_ids(reopened),
        "the import overwrites what a tutor has entered since you downloaded "
        f"{sheet.path.name}, if anything, for these students with a new override": with_ids(newer),
    }
    filling.facts += [f"{heading}: {names}" for heading, names in lists.items() if names]
    _check_language(sheet, filling)


def _cell(filling: Filling, line: Line, account: Account, most: dict[LabId, float]) -> Cell:
    column = filling.sheet.grade
    own = {lab: filling.out_of(work) for lab, work in account.current.items() if lab in most}
    maximum = number_in(line.cells[column + 1])
    name = f"{MOODLE} {line.student.id}"
    return Cell(filling.export, line, column, account, name, most | own, maximum)


def _describe_grade(filling: Filling, most: dict[LabId, float], left_out: list[LabId]) -> None:
    """Say which labs add up to the grade, and how they are scaled."""
    sheet = filling.sheet
    maximum = number_in(sheet.lines[0].cells[sheet.grade + 1]) or 0
    total = sum(most.values())
    fact = f"the grade is {named(labs_in_order(most))}{scaling(total, maximum)}"
    if left_out:
        filling.doubts.append(
            f"{fact}, and leaves out {named(left_out)}. If that belongs to the assignment, grade "
            "the class's download with all its labs in --labs"
        )
    elif len(most) > 1 and total != maximum:
        filling.doubts.append(f"{fact}; if the assignment has fewer labs, name them with --labs")
    else:
        filling.facts.append(fact)


def _put_grade(filling: Filling, cell: Cell) -> float:
    """Fill in a row; return its new date, or 0 if it is left alone."""
    sheet = filling.sheet
    line = cell.line
    if _changeable(sheet, line) in _NO:
        if cell.marks and number_in(cell.text) != cell.grade:
            filling.doubts.append(
                f"the grade of {line.student.name} cannot be changed to {number(cell.grade)}: it "
                "is locked or overridden in Moodle's gradebook. Release it, and download the "
                "worksheet again"
            )
            filling.is_complete = False
        return 0
    text = filling.decide(cell)
    if text == "":
        filling.to_clear.append(line)
    if not text:
        return 0
    date = cell.date_for_moodle()
    line.cells[sheet.grade] = text
    # Moodle reads this form in every language.
    line.cells[sheet.modified] = time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(date))
    if date == sheet.date and cell.may_have_another(number_in(text)):  # It would skip the row.
        filling.outdated.append(line)
    return date


def _changeable(sheet: ClassList, line: Line) -> str:
    """Return Moodle's word for whether a row's grade can be changed."""
    return line.cells[sheet.changeable].strip().lower() if sheet.changeable else ""


def _check_language(sheet: ClassList, filling: Filling) -> None:
    """Warn that some grades are locked, if the worksheet's word for "no" is not known."""
    answers = {_changeable(sheet, line) for line in sheet.lines} - {""}
    if len(answers) > 1 and answers.isdisjoint(_NO):
        title = sheet.table[0][sheet.changeable]
        filling.doubts.append(f'Moodle skips the rows that say no under "{title}"')
