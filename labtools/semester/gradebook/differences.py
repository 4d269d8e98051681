"""What the teacher reads about a cell that has another grade than ours, and how to settle that."""

from labtools.catalog import LabId, label
from labtools.common.words import capitalized, number
from labtools.semester.gradebook.cells import Cell, Verdict
from labtools.semester.inputs.class_lists import ClassList
from labtools.semester.inputs.exports import CANVAS
from labtools.semester.overrides.advice import Advice, Edit
from labtools.semester.reports.review import Reason

_UNLOCK = "unlock its cell in Moodle's gradebook"


def named(labs: list[LabId]) -> str:
    return " + ".join(f"lab {label(lab)}" for lab in labs)


def replaced(cell: Cell) -> Reason:
    grade = number(cell.grade)
    return Reason(f"{_labs_of(cell)}: the import replaces the grade {cell.text} by {grade}")


def kept(cell: Cell, advice: Advice) -> Reason:
    grade = number(cell.grade)
    text = f"{_labs_of(cell)}: the grade {cell.text} stays, since a person has changed our {grade}"
    return Reason(text, steps=_to_keep(cell, advice))


def held(cell: Cell, sheet: ClassList, advice: Advice, is_locked: bool) -> Reason:
    """Return why a cell is held, with the ways to take our mark and to keep its grade."""
    grade = number(cell.grade)
    place = f"{sheet.lms}, and grade with a new --roster" if sheet.lms else sheet.path.name
    empty = f"empty its cell in {place}"
    if is_locked:
        empty = f"{_UNLOCK}\n  and {empty}"
    if cell.verdict == Verdict.TAKEN_BACK:
        cause = f"its cell has our grade {cell.text}, but that mark was taken back"
        ways = [f"  To take the grade back too, {empty}."]
    elif is_locked:
        cause = f"its cell is locked or overridden, and cannot be changed to {grade}"
        ways = [f"  To take {grade}, {empty}."]
        if cell.verdict in (Verdict.OURS, Verdict.OVERRIDDEN):
            ways = [f"  To take {grade}, {_UNLOCK}, and grade with a new --roster."]
    elif cell.verdict == Verdict.MISSED:
        cause = f"its cell has {cell.text}, although {grade} should have replaced that"
        if cell.is_new:
            cause = f"its cell has our older grade {cell.text}, and would get {grade}"
        # In Canvas, an emptied cell may stay empty. The run ends with --resend for all such cells.
        ways = [] if sheet.lms == CANVAS else [f"  To take {grade}, {empty}."]
    else:
        cause = f"its cell has a person's grade {cell.text}, and would get {grade}"
        ways = [f"  To take {grade}, {empty}."]
        if edits := _to_take(cell, advice):
            ways = [advice.way(f"To take {grade}", edits), f"  Or {empty}."]
    steps = "\n".join(filter(None, [*ways, _to_keep(cell, advice)]))
    return Reason(f"{_labs_of(cell)} is held: {cause}", steps=steps, is_hold=True)


def _labs_of(cell: Cell) -> str:
    return capitalized(named([mark.lab.lab for mark in cell.marks] or list(cell.place.most)))


def _to_take(cell: Cell, advice: Advice) -> list[Edit]:
    """Return the rows that give the marks as points, if rows can do that."""
    account = cell.place.account
    edits = []
    for mark in cell.marks:
        lab = mark.lab.lab
        if mark.score > mark.lab.most or advice.has_points_of_group(account, lab):
            return []
        edits += advice.to_give(account, lab, mark.score, mark.lab.most)
    return edits


def _to_keep(cell: Cell, advice: Advice) -> str:
    account = cell.place.account
    edits = []
    for lab, points in cell.points_for_value().items():
        work = account.current.get(lab)
        most = work.result.most if work else cell.place.most[lab]
        edits += advice.to_give(account, lab, points, most)
    return advice.way(f"To keep {cell.text}", edits) if edits else ""
