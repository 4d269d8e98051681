"""Read the files of overrides, and write rows in the columns that one of them has."""

import csv
import functools
import io
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

from labtools.catalog import LabId, label
from labtools.grading.submissions import tables

REQUIRED = "submission", "lab"
OPTIONAL = "test", "points", "adjust", "program", "command", "comment", "work"
DECIDING = "points", "adjust", "command"  # the columns that can change a mark


@dataclass(frozen=True, eq=False)
class Row:
    file: Path
    place: str  # such as "overrides.csv, line 2"
    word: str  # under `submission`
    lab: LabId
    cells: tables.Row  # the other cells that are filled in
    notes: tables.Row = field(default_factory=dict)  # in columns that the teacher has added


def read(path: Path) -> Iterator[Row]:
    """Yield the rows of a file; raise Unusable if one cannot be read."""
    for place, cells in tables.read_table(path, REQUIRED, OPTIONAL):
        with tables.located(place):
            lab = tables.parse_lab(cells["lab"])
        word = tables.unescape_formulas(cells["submission"])
        known = {column: cell for column, cell in cells.items() if column in OPTIONAL}
        notes = {column: cells[column] for column in cells.keys() - {*REQUIRED, *OPTIONAL}}
        yield Row(path, place, word, lab, known, notes)


def decision(cells: tables.Row) -> str:
    """Return the cells of a row that can change a mark, in words; nothing if it has none."""
    return ", ".join(f"{column} {cells[column]}" for column in DECIDING if column in cells)


def in_brief(row: Row, cells: tables.Row) -> str:
    """Name a row without its comment, which a removed student must not leave in a page."""
    return f"{row.place} ({decision(cells) or 'a comment'})"


def without_work(cells: tables.Row) -> tables.Row:
    return {column: cell for column, cell in cells.items() if column != "work"}


def as_text(rows: Iterable[Row]) -> str:
    """Return the content of a file with all columns."""
    columns = [*REQUIRED, *OPTIONAL]
    lines = [_line(columns), *(_line(_cells(row, columns)) for row in rows)]
    # With a byte order mark, Excel saves it as UTF-8 again.
    return "\ufeff" + "".join(f"{line}\n" for line in lines)


class Layout:
    """The columns and the delimiter of a file, which a pasted row must have too."""

    def __init__(self, path: Path) -> None:
        self._heading, self._delimiter = tables.heading_of(path, REQUIRED)

    @functools.cached_property
    def _columns(self) -> list[str]:
        return [title.strip().lower() for title in self._heading]

    @functools.cached_property
    def _missing(self) -> list[str]:
        return [column for column in (*REQUIRED, *OPTIONAL) if column not in self._columns]

    def has_room_for(self, row: Row) -> bool:
        return bool(self._heading) and row.cells.keys().isdisjoint(self._missing)

    def full_heading(self) -> str:
        """Return the heading with the missing columns at its end, so that all rows stay valid."""
        return _line([*self._heading, *self._missing], self._delimiter)

    def line(self, row: Row) -> str:
        """Return a row for this file. It needs the full heading if the file has no room for it."""
        columns = self._columns if self.has_room_for(row) else self._columns + self._missing
        return _line(_cells(row, columns), self._delimiter)


def _cells(row: Row, columns: list[str]) -> list[str]:
    [word] = tables.escape_formulas([row.word])  # A student may have chosen it.
    cells = row.notes | row.cells | {"submission": word, "lab": label(row.lab)}
    return [cells.get(column, "") for column in columns]


def _line(cells: list[str], delimiter: str = ",") -> str:
    text = io.StringIO()
    csv.writer(text, delimiter=delimiter).writerow(cells)
    return text.getvalue().removesuffix("\r\n")
