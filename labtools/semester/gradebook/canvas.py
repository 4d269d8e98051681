"""Fill in Canvas's export, and cut it down to the rows and columns that have news.

Canvas takes each cell that differs from its own grade, even an empty one. So a cell that is only
copied from the export would undo what a tutor has entered since. An export that OUT has remembered
may be outdated in any cell, and so only a new override goes out with it.
"""

from dataclasses import dataclass

from labtools.catalog import LabId, label
from labtools.semester.gradebook import columns
from labtools.semester.gradebook.cells import Cell, Verdict
from labtools.semester.gradebook.filling import Filling, scaling
from labtools.semester.inputs.class_lists import Line, number_in

_NOT_OURS = "EX", "N/A"  # the cells of a student who is excused or was not assigned
_LEFT_OUT = (
    "it leaves out the marks that went out before the upgrade; if you have not imported them, give "
    "a new export as --roster"
)


@dataclass
class _Column:
    lab: LabId
    place: int
    maximum: float | None
    cells: list[Cell]


def fill(filling: Filling, labs: list[LabId]) -> None:
    sheet = filling.sheet
    found = [column for lab in labs if (column := _column_of(filling, lab))]
    # Canvas skips no row, so one cell can show that a whole gradebook was imported.
    filling.export.imported = {cell.arrival for column in found for cell in column.cells}
    is_outdated = "roster" in filling.run.remembered
    places = []
    news: list[Line] = []
    for column in found:
        lines = _fill_column(filling, column, is_outdated)
        if lines or (column.lab in filling.run.due and not is_outdated):
            places.append(column.place)
        news += lines
    if is_outdated and len(places) > 1:  # Each row would have outdated cells too.
        filling.outdated += news
        news = []
    needed = {line.student.id for line in news}
    for line in sheet.lines:
        if line.student.id not in needed:
            line.cells.clear()
    filling.table = [row for row in sheet.table if row]
    for row in filling.table:
        row[:] = [row[place] for place in (*sheet.identifying, *sorted(places))]
    if found and not (news or filling.outdated or _LEFT_OUT in filling.facts):
        filling.facts.append(f"it has no row, as there is nothing to change in {sheet.path.name}")


def _column_of(filling: Filling, lab: LabId) -> _Column | None:
    sheet = filling.sheet
    is_due = lab in filling.run.due
    place = columns.of_lab(sheet, lab)
    if place is None:
        remarks = filling.doubts if is_due else filling.facts
        remarks.append(
            f"lab {label(lab)} is not filled in, as its column in {sheet.path.name} is unclear: "
            f"add --column {label(lab)}=NUMBER, with the number after that column's title"
        )
        filling.is_complete &= not is_due
        return None
    maximum = number_in(sheet.maxima[place]) if sheet.maxima else None
    cells = filling.cells(lab, place, maximum)
    ours = [cell for cell in cells if cell.text.upper() not in _NOT_OURS]
    return _Column(lab, place, maximum, ours)


def _fill_column(filling: Filling, column: _Column, is_outdated: bool) -> list[Line]:
    """Fill in one lab; return the rows that the import needs for it."""
    title = filling.sheet.table[0][column.place]
    is_due = column.lab in filling.run.due
    if is_due and not column.maximum:
        filling.doubts.append(f'"{title}" has no Points Possible, so nothing is scaled')
    scaled = ""
    news = []
    for cell in column.cells:
        if cell.marks:
            scaled = scaling(cell.most, column.maximum or cell.most)
        if is_outdated and not cell.is_newly_decided:
            _leave_out(filling, cell)
            continue
        text = filling.decide(cell, is_due)
        if text is not None and cell.needs_import(number_in(text)):
            cell.line.cells[column.place] = text
            news.append(cell.line)
    if is_due or news:
        filling.facts.append(f'"{title}" is lab {label(column.lab)}{scaled}')
    return news


def _leave_out(filling: Filling, cell: Cell) -> None:
    if cell.verdict in (Verdict.NO_MARK, Verdict.KEPT):
        is_wanted = cell.leave_out() is not None
    else:
        is_wanted = cell.needs_import(cell.grade)
    if is_wanted and not cell.went_out_before_upgrade:
        filling.outdated.append(cell.line)
    elif is_wanted and _LEFT_OUT not in filling.facts:
        filling.facts.append(_LEFT_OUT)
