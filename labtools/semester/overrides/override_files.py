"""Join the rows that several files of overrides have for one submission.

A row stays in force until a file that is edited later decides the same thing: the same points, the
same program's command, or an adjustment with the same comment. So a file that begins as a copy of
last week's doubles no penalty.
"""

import contextlib

from labtools.grading.marks import Override
from labtools.grading.submissions.tables import Row, parse_number
from labtools.semester.overrides.rows import apply_row
from labtools.semester.overrides.titles import checks_called
from labtools.semester.storage.record import Work

POINTS = "points", "adjust"
DECIDING = *POINTS, "command"  # the columns that can change a mark
_Subject = tuple[str, ...]


def enter(work: Work, file: str, place: str, rows: list[Row]) -> None:
    """Note the rows that a file has for a submission. `place` is its absolute path."""
    before = work.rows_by_file.get(file, [])
    if rows == before:
        return
    # Deleting a row must not bring back its copy in an earlier file.
    withdrawn = _subjects(work, before) - _subjects(work, rows)
    by_file = {}
    for other_file, other_rows in work.rows_by_file.items():
        if other_file != file:
            by_file[other_file] = _without(work, other_rows, withdrawn)
    by_file[file] = rows
    work.rows_by_file = {name: own for name, own in by_file.items() if own}
    work.rows = [row for _, row in in_force(work)]
    work.rows_file = place if rows else ""


def in_force(work: Work) -> list[tuple[str, Row]]:
    """Return the rows that count, each with its file."""
    counting: list[tuple[str, Row]] = []
    decided: set[_Subject] = set()
    for file, rows in reversed(work.rows_by_file.items()):
        own = [(file, row) for row in _without(work, rows, decided)]
        counting = own + counting
        decided |= _subjects(work, rows)
    return counting


def combined(work: Work) -> list[tuple[str, Row]]:
    """Return the rows in force that give points, unless one file has all of them."""
    counting = [(file, row) for file, row in in_force(work) if has_points(row)]
    needed = _points(work, [row for _, row in counting])
    is_in_one_file = any(needed <= _points(work, rows) for rows in work.rows_by_file.values())
    return [] if is_in_one_file else counting


def has_points(row: Row) -> bool:
    return any(column in row for column in POINTS)


def is_overruled(row: Row, work: Work) -> bool:
    """Tell whether a submission's own rows decide all that a row of an earlier one does."""
    return not _without(work, [row], _subjects(work, work.rows))


def name_of(file: str) -> str:
    return file.removeprefix("../") or "OUT/overrides.csv"


def said(row: Row) -> str:
    """Return the cells of a row that can change a mark."""
    return ", ".join(f"{key} {row[key]}" for key in DECIDING if key in row)


def quoted(row: Row) -> str:
    comment = f'"{row["comment"]}"' if "comment" in row else ""
    return ", ".join(filter(None, [said(row), comment]))


def _points(work: Work, rows: list[Row]) -> set[tuple[_Subject, object]]:
    """Return the numbers in some rows, each with what it decides."""
    cells = ((row, column) for row in rows for column in POINTS if column in row)
    return {(_subject(work, row, column), normalized(row)[column]) for row, column in cells}


def _without(work: Work, rows: list[Row], decided: set[_Subject]) -> list[Row]:
    """Return some rows without their decisions on these subjects."""
    left = []
    for row in rows:
        columns = _columns(row)
        replaced = [column for column in columns if _subject(work, row, column) in decided]
        if replaced != columns:
            left.append({column: cell for column, cell in row.items() if column not in replaced})
    return left


def _subjects(work: Work, rows: list[Row]) -> set[_Subject]:
    return {_subject(work, row, column) for row in rows for column in _columns(row)}


def _columns(row: Row) -> list[str]:
    """Return the columns in which a row decides something. A comment beside them only explains."""
    return [column for column in DECIDING if column in row] or ["comment"]


def _subject(work: Work, row: Row, column: str) -> _Subject:
    """Return what a cell decides, in the same words for all ways to write its row."""
    if column == "command":
        return column, *_roles(work, row)
    check = row.get("test", "")
    if check and (named := checks_called(check, work.lab, work.tests)):
        check = named[0].test
    if column == "points":
        return column, check
    return column, check, row.get("comment", "").casefold()


def _roles(work: Work, row: Row) -> list[str]:
    override = Override()
    cells: Row = {column: row[column] for column in ("command", "program") if column in row}
    with contextlib.suppress(ValueError):  # It is reported when the row is applied.
        apply_row(cells, override, work.lab, [])
    return list(override.commands)


def normalized(cells: Row) -> dict[str, object]:
    """Return a row in a form that stays equal if Excel reformats a number or a comment changes."""
    kept: dict[str, object] = {key: cell for key, cell in cells.items() if key != "comment"}
    for column in cells.keys() & {*POINTS, "work"}:
        with contextlib.suppress(ValueError):  # It is reported when the row is applied.
            kept[column] = parse_number(cells[column], column)
    return kept if kept.keys() - {"test"} else dict(cells)
