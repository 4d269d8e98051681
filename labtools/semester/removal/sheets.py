"""Cut removed students out of CSV files. A cut returns None if the file can stay as it is."""

import codecs
import contextlib
import csv
import io
import re
from collections.abc import Container, Sequence
from pathlib import Path

from labtools.catalog import LabId
from labtools.grading.submissions import Student, Unusable, rubrics, tables
from labtools.semester.inputs.class_lists import ClassList, read_class_list
from labtools.semester.overrides.files import OPTIONAL, REQUIRED
from labtools.semester.removal.census import Census
from labtools.semester.reports.summaries import as_csv

_MAP_COLUMNS = (*REQUIRED, "path")


def read_summary(path: Path) -> list[tables.Row]:
    """Return the rows of a summary.csv; none if it is not as a run has written it."""
    header, *rows = _own_table(path) or [[]]
    if header[:1] != ["submission"] or "points" not in header:
        return []
    cells = (map(tables.unescape_formulas, row) for row in rows if len(row) == len(header))
    return [dict(zip(header, row, strict=True)) for row in cells]


def note_students(path: Path, census: Census) -> None:
    """Tell the census the addresses and logins in a file, if that is a class list."""
    class_list = _class_list(path)
    for line in class_list.lines if class_list else []:
        student = line.student
        if census.is_removed_student(student, line.login):
            census.note_removed([student.name, student.id, student.email, line.login])
        else:
            census.note_remaining([student.email, line.login, *line.groups])


def cut_summary(path: Path, census: Census) -> str | None:
    table = _own_table(path)
    rows = [row for row in table[1:] if tables.unescape_formulas(row[0]) not in census.removed]
    return _text_if_shorter(path, table, table[:1] + rows)


def cut_gradebook(path: Path, census: Census) -> str | None:
    if class_list := _class_list(path):
        return _cut_class_list(class_list, census)
    # The gradebook that we make for Moodle without a worksheet is no class list.
    table = _own_table(path)
    rows = [row for row in table if not _is_removed_participant(row, census)]
    return _text_if_shorter(path, table, rows)


def cut_copy(path: Path, census: Census, labs: Container[LabId]) -> str | None:
    """Cut the copy of a teacher's file. No setting names an old copy, so its content must tell."""
    if _is_rubric(path):
        return None
    if class_list := _class_list(path):
        return _cut_class_list(class_list, census)
    rows = _rows_with_header(path) or _rows_of_map(path, labs)
    # The name of a removed folder would now stand for a namesake.
    kept = [row for row in rows if row["submission"] not in census.removed]
    kept = [row for row in kept if not census.is_removed_word(row["submission"])]
    if kept == rows:
        return None
    header = list(dict.fromkeys(column for row in rows for column in row))
    table = [[row.get(column, "") for column in header] for row in kept]
    return as_csv(iter([header, *table]), verbatim=True)


def named_in(path: Path, labs: Container[LabId]) -> set[str]:
    """Return the submissions that a map or a file of overrides names."""
    if _class_list(path):  # With an id such as 1 in its second column, it looks like a map.
        return set()
    return {row["submission"] for row in _rows_with_header(path) or _rows_of_map(path, labs)}


def _cut_class_list(class_list: ClassList, census: Census) -> str | None:
    lines = class_list.lines
    removed = [line.cells for line in lines if census.is_removed_student(line.student, line.login)]
    rows = [row for row in class_list.table if row not in removed]
    return _text_if_shorter(class_list.path, class_list.table, rows)


def _is_removed_participant(row: list[str], census: Census) -> bool:
    participant = re.fullmatch(r"Participant (\d+)", row[0])
    if not participant or len(row) < 2:
        return False
    name = tables.unescape_formulas(row[1])
    return census.is_removed_student(Student(name, participant[1]))


def _text_if_shorter(path: Path, before: list[list[str]], now: list[list[str]]) -> str | None:
    if len(now) == len(before):
        return None
    text = as_csv(iter(now), verbatim=True)
    has_mark = path.read_bytes().startswith(codecs.BOM_UTF8)  # Canvas may misread one.
    return text if has_mark else text.removeprefix("\ufeff")


def _own_table(path: Path) -> list[list[str]]:
    try:
        return list(filter(None, csv.reader(io.StringIO(path.read_text("utf-8-sig")))))
    except ValueError, csv.Error:
        return []


def _class_list(path: Path) -> ClassList | None:
    if _is_rubric(path) or _rows_with_header(path):  # Either may have a column `name`.
        return None
    try:
        return read_class_list(path)
    except Unusable:
        return None


def _is_rubric(path: Path) -> bool:
    with contextlib.suppress(Unusable):
        if re.match(r'\s*(\{|\[\s*[{\]"])', tables.read_text(path)):
            return True
    rows = _rows(path, rubrics.REQUIRED, rubrics.OPTIONAL)
    return any("submission" not in row for row in rows)


def _rows_with_header(path: Path) -> list[tables.Row]:
    """Return the rows of a file of overrides, or of a map that has a header."""
    return _rows(path, REQUIRED, OPTIONAL)


def _rows_of_map(path: Path, labs: Container[LabId]) -> list[tables.Row]:
    """Return the rows of a map. Without a header, only its labs tell it from other tables."""
    rows = _rows(path, _MAP_COLUMNS)
    with contextlib.suppress(Unusable), tables.located(str(path)):
        if any(tables.parse_lab(row["lab"]) in labs for row in rows):
            return rows
    return []


def _rows(path: Path, required: Sequence[str], optional: Sequence[str] = ()) -> list[tables.Row]:
    try:
        return [row for _, row in tables.read_table(path, required, optional)]
    except Unusable:
        return []
