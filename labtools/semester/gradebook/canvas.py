"""Fill in Canvas's export, and cut it down to the rows and columns that have news.

Canvas takes each cell that differs from its own grade, even an empty one. So a cell that is only
copied from the export would undo what a tutor has entered since.
"""

from dataclasses import dataclass

from labtools.catalog import LabId, label
from labtools.common.words import number
from labtools.semester.gradebook import columns
from labtools.semester.gradebook.cells import Cell, Place
from labtools.semester.gradebook.filling import NOT_OURS, Filling, scaling, with_ids
from labtools.semester.inputs.class_lists import Line, number_in
from labtools.semester.storage.exported import canvas_cell


@dataclass
class _Column:
    lab: LabId
    place: int
    maximum: float | None
    cells: list[Cell]


def fill(filling: Filling, labs: list[LabId]) -> None:
    sheet = filling.sheet
    found = [column for lab in labs if (column := _column_of(filling, lab))]
    filling.check_date(cell for column in found for cell in column.cells)
    places = []
    news: list[Line] = []
    for column in [] if filling.is_outdated else found:
        lines = _fill_column(filling, column)
        if lines or column.lab in filling.run.due:
            places.append(column.place)
        news += lines
    needed = {line.student.id for line in news}
    for line in sheet.lines:
        if line.student.id not in needed:
            line.cells.clear()
    filling.table = [row for row in filling.table if row]
    for row in filling.table:
        row[:] = [row[place] for place in (*sheet.identifying, *sorted(places))]
    if found and not (news or filling.is_outdated):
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
    is_for_resit = _is_for_resit(filling, lab, place, maximum)
    cells = []
    for line, account in filling.rows:
        most = maximum if maximum and is_for_resit else filling.out_of(account, lab)
        name = canvas_cell(lab, line.student.id)
        cell = filling.cell(Place(line, account, place, name, {lab: most}, maximum))
        if cell.text.upper() not in NOT_OURS:
            cells.append(cell)
    return _Column(lab, place, maximum, cells)


def _is_for_resit(filling: Filling, lab: LabId, place: int, maximum: float | None) -> bool:
    """Tell whether the teacher has named a column with a resit's points, and no other grades."""
    handed_in = [work for work, _ in filling.run.handed_in if work.lab == lab]
    fits = all(filling.is_resit(work) and work.result.most == maximum for work in handed_in)
    if not (handed_in and fits and lab in filling.sheet.named):
        return False
    graded = (account for line, account in filling.rows if line.cells[place].strip())
    works = (account.current[lab] for account in graded if lab in account.current)
    return all(map(filling.is_resit, works))


def _fill_column(filling: Filling, column: _Column) -> list[Line]:
    """Fill in one lab; return the rows that the import needs for it."""
    title = filling.sheet.table[0][column.place]
    is_due = column.lab in filling.run.due
    if is_due and not column.maximum:
        filling.doubts.append(f'"{title}" has no Points Possible, so nothing is scaled')
    handed_in = {work for work, _ in filling.run.handed_in}
    scaled = ""
    news = []
    left_empty = []
    for cell in column.cells:
        line = cell.place.line
        if cell.marks:
            scaled = scaling(cell.most, column.maximum or cell.most)
        # A tutor may have emptied the cell, or the column may be that of a resit.
        is_elsewhere = cell.place.account.current.get(column.lab) not in handed_in
        if cell.marks and cell.is_empty and is_elsewhere and not cell.is_new:
            left_empty.append(line)
        elif filling.decide(cell) and cell.needs_import:
            line.cells[column.place] = number(cell.grade)
            news.append(line)
    if is_due or news:
        filling.facts.append(f'"{title}" is lab {label(column.lab)}{scaled}')
    if left_empty:
        filling.facts.append(
            f'"{title}" stays empty for {with_ids(left_empty)}, whose grades have gone out before. '
            "If you have not imported them, grade their download again"
        )
    return news
