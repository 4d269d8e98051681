"""Read the teacher's files as Excel and Notepad save them, and keep formulas out of ours."""

import argparse
import contextlib
import csv
import difflib
import io
import itertools
import json
import re
import unicodedata
from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path

from labtools import catalog
from labtools.datatypes.files import Unusable

DELIMITERS = "\t;,|"
WORKBOOKS = b"PK\x03\x04", b"\xd0\xcf\x11\xe0"  # how .xlsx and .xls files begin
Row = dict[str, str]

# A spreadsheet splits at its own delimiter, and then ignores the quotes around our cells. So a
# cell may begin after any delimiter or line break. Blanks, quotes and NUL may be dropped there.
_CELL_START = r'((?:^|[,;\t\r\n])(?:[^\S\t\r\n]|["\0])*)'
_FORMULA_SIGN = "[-+=@－＋＝＠]"  # as listed in OWASP's "CSV Injection"
_FORMULA = re.compile(f"{_CELL_START}(?={_FORMULA_SIGN})")
# In tables that releases up to 1.9.0 have stored, the apostrophe stands before leading blanks.
_ESCAPED = re.compile(rf"{_CELL_START}'(?=\s*{_FORMULA_SIGN})")
_SIGNS_OR_NUMBER = re.compile(r"[-+]+|[-+][\d., ]+([eE][-+]?\d+)?")


def read_text(path: Path) -> str:
    """Return the text of a file in UTF-8 or UTF-16; raise Unusable for anything else."""
    try:
        data = path.read_bytes()
    except OSError as error:
        raise Unusable(f"{path} cannot be read: {error.strerror}") from error
    if data.startswith(WORKBOOKS):
        raise Unusable(f'{path} is a workbook: save it as "CSV UTF-8"')
    try:
        text = data.decode(json.detect_encoding(data))
    except UnicodeDecodeError as error:
        line = data.count(b"\n", 0, error.start) + 1
        raise Unusable(
            f"{path}, line {line}: the encoding is neither UTF-8 nor UTF-16: "
            'save the file as UTF-8 (in Excel, as "CSV UTF-8")'
        ) from error
    return unicodedata.normalize("NFC", re.sub(r"\r+\n?", "\n", text))


@contextlib.contextmanager
def located(place: str) -> Iterator[None]:
    """Turn a complaint about a value into Unusable, with the place where the value stands."""
    try:
        yield
    except (ValueError, csv.Error, argparse.ArgumentTypeError) as error:
        raise Unusable(f"{place}: {error}") from error


def read_table(
    path: Path, required: Sequence[str], optional: Sequence[str] = ()
) -> Iterator[tuple[str, Row]]:
    """Yield the place and the filled cells of each row of a CSV file.

    A table without optional columns needs no header. A title above the header is skipped.
    """
    with located(str(path)):
        text = re.sub(r"(?m) +$", "", read_text(path))
        rows = _split(text, required, skips_spaces=True)
    lines = {number: [cell.strip() for cell in row] for number, row in rows.items()}
    first = next((cells for cells in lines.values() if _is_header(cells, required)), [])
    if lines and optional and not first:
        raise Unusable(f"{path}: expected a header with the columns {', '.join(required)}")
    with located(str(path)):
        header = columns(first or required, [*required, *optional])
    in_title = bool(first)
    for number, cells in lines.items():
        in_title = in_title and cells != first and sum(map(bool, cells)) < 3
        is_header = cells == first if first else cells[0].lower() == required[0]
        if in_title or is_header:
            continue
        begin = number - "".join(cells).count("\n")  # A cell may have line breaks.
        where = f"line {number}" if begin == number else f"lines {begin} to {number}"
        place = f"{path}, {where}"
        with located(place):
            if first and any(cells[len(header) :]):
                advice = "quote cells that have a comma, and give each row a line of its own"
                raise ValueError(f"it has more cells than the header: {advice}")
            yield place, filled(dict(zip(header, cells, strict=False)), required)


def heading_of(path: Path, required: Sequence[str]) -> tuple[list[str], str]:
    """Return the cells of a table's header and its delimiter; no cells if it has no header."""
    for line, delimiter in itertools.product(read_text(path).splitlines(), DELIMITERS):
        cells = next(csv.reader([line], delimiter=delimiter, skipinitialspace=True), [])
        if _is_header(cells, required):
            return cells, delimiter
    return [], ","


def read_cells(path: Path) -> list[list[str]]:
    """Return the rows of a CSV file that have any content, with their cells as they are."""
    text = read_text(path)
    if text.count('"') % 2:
        raise ValueError("a closing quote is missing")
    return list(_split(text).values())


def _split(
    text: str, required: Sequence[str] = (), skips_spaces: bool = False
) -> dict[int, list[str]]:
    """Return the rows by line number, split at the delimiter that fits best.

    A row without a letter or a digit, such as a line of dashes, counts as empty and is left out.

    Args:
        required: the columns of the header, if they are known.
        skips_spaces: drop the spaces after a delimiter, so that a quoted cell may follow them.
    """
    text = re.sub(r"\Asep=.", "", text)  # Excel's hint

    def rows_with(delimiter: str, strict: bool = False) -> dict[int, list[str]]:
        reader = csv.reader(
            io.StringIO(text), delimiter=delimiter, skipinitialspace=skips_spaces, strict=strict
        )
        rows = {}
        for row in reader:
            if re.search(r"\w", "".join(row)):
                rows[reader.line_num] = row
        return rows

    def fit(delimiter: str) -> tuple[bool, int, int]:
        """Return whether there is the header, how many rows have the commonest width, and that."""
        rows = [row for row in rows_with(delimiter).values() if len(row) > 1]
        has_header = any(_is_header(row, required) for row in rows)
        widths = Counter(map(len, rows))
        count, width = max(((count, width) for width, count in widths.items()), default=(0, 0))
        return has_header, count, width

    try:
        best = max(DELIMITERS, key=fit)
        has_open_quote = text.count('"') % 2 == 1
        return rows_with(best, strict=has_open_quote)
    except csv.Error as error:
        raise ValueError(f"{error}: is a closing quote missing?") from error


def _is_header(cells: list[str], required: Sequence[str]) -> bool:
    return set(required) <= {cell.strip().lower() for cell in cells}


def columns(names: Sequence[str], known: Sequence[str]) -> list[str]:
    """Return names of columns in lower case; raise ValueError for a doubled or misspelled one."""
    names = [name.strip().lower() for name in names]
    absent = [name for name in known if name not in names]
    for name in names:
        if name in known and names.count(name) > 1:
            raise ValueError(f"{name!r} is there twice")
        if name in known:
            continue
        if close := difflib.get_close_matches(name, absent, n=1, cutoff=0.75):
            raise ValueError(f"{name!r} is not known: did you mean {close[0]!r}?")
    return names


def filled(row: Row, required: Sequence[str]) -> Row:
    """Return a row without its empty cells; raise ValueError if a required one is empty."""
    absent = [name for name in required if not row.get(name)]
    if absent:
        raise ValueError(f"there is no {absent[0]!r}: each row needs {', '.join(required)}")
    return {name: cell for name, cell in row.items() if cell}


def escape_formulas(row: Sequence[str]) -> list[str]:
    """Return a row with an apostrophe wherever a spreadsheet could see a formula begin.

    Numbers and bare signs stay as they are, except in the first cell: with another delimiter than
    ours, that runs on into the next cells, and "-5" becomes "-5,1+A1".
    """
    escaped = []
    for column, cell in enumerate(row):
        is_harmless = column > 0 and _SIGNS_OR_NUMBER.fullmatch(cell.strip(" "))
        escaped.append(cell if is_harmless else _FORMULA.sub(r"\1'", cell))
    return escaped


def unescape_formulas(cell: str) -> str:
    """Return a cell without the apostrophes that `escape_formulas` adds."""
    return _ESCAPED.sub(r"\1", cell)


def parse_number(text: str, column: str) -> float:
    """Return a number with a decimal point or comma; 1,000 could be either, and is refused."""
    plain = text.replace("\N{MINUS SIGN}", "-")
    if not re.fullmatch(r"[-+]?(\d{1,9}|\d{0,9}(\.\d+|,(?!\d{3}$)\d+))([eE][-+]?0?\d)?", plain):
        raise ValueError(f"{column!r} must be a number such as 7 or 7.5, not {text!r}")
    value = float(plain.replace(",", "."))
    return int(value) if value.is_integer() else value


def parse_lab(text: str) -> catalog.LabId:
    """Return the lab of a cell such as 3, 3.0, Lab 3 or 6b, or the name of a teacher's lab."""
    if catalog.LAB_NAME.fullmatch(text.lower()):
        return text.lower()
    return catalog.parse_lab(re.sub(r"(?i)^lab|[.,]0+$", "", text))
