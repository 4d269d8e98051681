"""Fill in Moodle's worksheet: one grade for the labs that were handed in under its ids."""

import time

from labtools.catalog import LabId, labs_in_order
from labtools.common.words import number, some
from labtools.semester.downloads.assignments import Assignment
from labtools.semester.gradebook.cells import Cell, Place
from labtools.semester.gradebook.differences import named
from labtools.semester.gradebook.filling import Filling, scaling, with_ids
from labtools.semester.inputs.class_lists import ClassList, Line, number_in
from labtools.semester.storage.exported import moodle_cell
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
    maximum = number_in(sheet.lines[0].cells[sheet.grade + 1]) or 0
    labs = [lab for lab in assignment.samples if lab in allowed]
    most = _possible_points(filling, assignment, labs, maximum)
    if most.keys().isdisjoint(run.due):
        filling.doubts.append(f"{sheet.path.name} is the worksheet of another assignment")
        filling.is_complete = False
        return
    cells = [_cell(filling, line, account, most, maximum) for line, account in filling.rows]
    filling.check_date(cells)
    if filling.is_outdated:
        return
    _describe_grade(filling, most, maximum, labs_in_order(assignment.samples.keys() - most))
    elsewhere = []
    reopened = []
    for cell in cells:
        line = cell.place.line
        given = [mark.lab.lab for mark in cell.marks]
        here = [lab for lab in given if assignment.has(line, cell.place.account, lab)]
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
        elif filling.decide(cell, is_locked=_changeable(sheet, line) in _NO):
            _put_grade(filling, cell)
    lists = {
        "left out, with no submission to this assignment": some(elsewhere),
        "left out, since their marks are for an attempt before it was reopened": with_ids(reopened),
    }
    filling.facts += [f"{heading}: {names}" for heading, names in lists.items() if names]
    _check_language(sheet, filling)


def _possible_points(
    filling: Filling, assignment: Assignment, labs: list[LabId], maximum: float
) -> dict[LabId, float]:
    """Return the points that each lab counts out of in this assignment.

    A resit that has an assignment of its own counts out of its own points, unless that assignment
    has the class's points as its maximum.
    """
    of_class = {lab: filling.of_class(lab) or assignment.samples[lab].result.most for lab in labs}
    if sum(of_class.values()) == maximum:
        return of_class
    own = {}
    for lab in labs:
        works = assignment.first_works(lab)
        resits = list(filter(filling.is_resit, works))
        # One folder that lacks the resit's rubric must not change the scale of the others.
        if resits and 2 * len(resits) >= len(works):
            own[lab] = max(work.result.most for work in resits)
    return of_class | own


def _cell(
    filling: Filling, line: Line, account: Account, most: dict[LabId, float], maximum: float
) -> Cell:
    works = (work for lab, work in account.current.items() if lab in most)
    own = {work.lab: work.result.most for work in works if not filling.is_resit(work)}
    name = moodle_cell(line.student.id)
    return filling.cell(Place(line, account, filling.sheet.grade, name, most | own, maximum))


def _describe_grade(
    filling: Filling, most: dict[LabId, float], maximum: float, left_out: list[LabId]
) -> None:
    """Say which labs add up to the grade, and how they are scaled."""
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


def _put_grade(filling: Filling, cell: Cell) -> None:
    """Moodle skips a row if the grade was changed after the row's date, even by our own import."""
    sheet = filling.sheet
    row = cell.place.line.cells
    date = filling.date if cell.may_have_another else sheet.date
    row[sheet.grade] = number(cell.grade)
    # Moodle reads this form in every language.
    row[sheet.modified] = time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(date))


def _changeable(sheet: ClassList, line: Line) -> str:
    """Return Moodle's word for whether a row's grade can be changed."""
    return line.cells[sheet.changeable].strip().lower() if sheet.changeable else ""


def _check_language(sheet: ClassList, filling: Filling) -> None:
    """Warn that some grades are locked, if the worksheet's word for "no" is not known."""
    answers = {_changeable(sheet, line) for line in sheet.lines} - {""}
    if len(answers) > 1 and answers.isdisjoint(_NO):
        title = sheet.table[0][sheet.changeable]
        filling.doubts.append(f'Moodle skips the rows that say no under "{title}"')
