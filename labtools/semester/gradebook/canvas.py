"""Fill in Canvas's export, and cut it down to the rows and columns that have news.

Canvas takes each cell that differs from its own grade, even an empty one. So a cell that is only
copied from the export would undo what a tutor has entered since.
"""

from dataclasses import dataclass, replace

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
    cells = []
    for line, account in filling.rows:
        most = {lab: filling.out_of(account, lab)}
        name = canvas_cell(lab, line.student.id)
        cell = filling.cell(Place(line, account, place, name, most, maximum))
        if cell.text.upper() not in NOT_OURS:
            cells.append(cell)
    column = _Column(lab, place, maximum, cells)
    if maximum and lab in sheet.named and maximum != filling.of_class(lab):
        _reserve_for_resit(filling, column, maximum)
    return column


def _reserve_for_resit(filling: Filling, column: _Column, maximum: float) -> None:
    """If a column has a resit's points and none of the class's grades, it takes only that resit."""
    lab = column.lab
    resits = []
    others = []
    for cell in column.cells:
        work = cell.place.account.current.get(lab)
        if work and not work.is_empty and filling.is_resit(work) and work.result.most == maximum:
            resits.append(cell)
        else:
            others.append(cell)
    # A 0 may be for missing the resit.
    if not resits or any(cell.value and cell.shows_a_grade_of_ours for cell in others):
        return
    missed = [cell.place.line for cell in others if cell.marks and _is_in_download(filling, cell)]
    if missed and "column" not in filling.run.remembered:  # The teacher has named it for these.
        return
    column.cells = [filling.cell(replace(cell.place, most={lab: maximum})) for cell in resits]
    if missed:
        filling.doubts.append(
            f'"{filling.sheet.table[0][column.place]}" is for a resit, so it leaves out '
            f"{with_ids(missed)}: add --column {label(lab)}=NUMBER, with the number of their column"
        )
        filling.is_complete = False


def _is_in_download(filling: Filling, cell: Cell) -> bool:
    [lab] = cell.place.most
    return cell.place.account.current.get(lab) in filling.in_download


def _has_gone_out(filling: Filling, column: _Column, cell: Cell) -> bool:
    """Tell whether a mark is the last grade. Before --column, it may have had another scale."""
    sheet = filling.sheet
    maxima = map(number_in, sheet.maxima) if column.lab in sheet.named else []
    return not cell.is_new or any(cell.is_last_on(maximum) for maximum in maxima if maximum)


def _fill_column(filling: Filling, column: _Column) -> list[Line]:
    """Fill in one lab; return the rows that the import needs for it."""
    title = filling.sheet.table[0][column.place]
    is_due = column.lab in filling.run.due
    if is_due and not column.maximum:
        filling.doubts.append(f'"{title}" has no Points Possible, so nothing is scaled')
    scaled = ""
    news = []
    left_empty = []
    for cell in column.cells:
        line = cell.place.line
        if cell.marks:
            scaled = scaling(cell.most, column.maximum or cell.most)
        # A tutor may have emptied the cell, or the column may be that of a resit.
        may_stay_empty = cell.marks and cell.is_empty and not _is_in_download(filling, cell)
        if may_stay_empty and _has_gone_out(filling, column, cell):
            left_empty.append(line)
        elif filling.decide(cell) and cell.needs_import:
            line.cells[column.place] = number(cell.grade)
            news.append(line)
    if is_due or news:
        filling.facts.append(f'"{title}" is lab {label(column.lab)}{scaled}')
    if left_empty:
        filling.facts.append(
            f'"{title}" stays empty for {with_ids(left_empty)}, whose grades have gone out before. '
            "If you have not imported them, grade their download again, or enter them in Canvas"
        )
    return news
