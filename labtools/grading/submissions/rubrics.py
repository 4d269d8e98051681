"""Read a rubric: the tests and their points, as a JSON list or a CSV table."""

import importlib
import importlib.util
import json
import re
from collections.abc import Iterator
from pathlib import Path

from labtools.catalog import PACKAGE, REPLICATION, label
from labtools.grading import checks
from labtools.grading.results import Test
from labtools.grading.submissions import tables
from labtools.grading.submissions.files import Unusable

DEFAULT_RUBRIC = PACKAGE / "grading" / "rubric"
REQUIRED = "lab", "test", "points"
OPTIONAL = "name", "sentence", "part", "visibility", "requirement", "milestone", "reference"
VISIBILITIES = "visible", "hidden", "after_due_date", "after_published"
YES, NO = ("true", "yes", "1"), ("false", "no", "0")


def read_rubric(path: Path) -> list[Test]:
    """Return the tests in a file, or in a folder of JSON files; raise Unusable for a mistake.

    A row that has no name, sentence or milestone gets that of the default rubric.
    """
    default = [] if path == DEFAULT_RUBRIC else _all_rows(DEFAULT_RUBRIC)
    known = {_key(row): row for _, row in default}
    tests = []
    for place, row in _all_rows(path):
        with tables.located(place):
            tests.append(_parse(_described(row, known.get(_key(row), {}))))
    if not tests:
        raise Unusable(f"the rubric {path} has no tests")
    return tests


def _all_rows(path: Path) -> Iterator[tuple[str, tables.Row]]:
    for file in sorted(path.glob("*.json")) if path.is_dir() else [path]:
        yield from _rows(file)


def _rows(path: Path) -> Iterator[tuple[str, tables.Row]]:
    text = tables.read_text(path)
    if path.suffix.lower() != ".json" and not text.lstrip().startswith(("[", "{")):
        yield from tables.read_table(path, REQUIRED, OPTIONAL)
        return
    with tables.located(f"{path} is not valid JSON"):
        rows = json.loads(text)
    if not isinstance(rows, list) or not all(isinstance(row, dict) for row in rows):
        raise Unusable(f'{path}: expected a list of rows: [{{"lab": 1, "test": ...}}, ...]')
    for number, row in enumerate(rows, 1):
        place = f"{path}, row {number}"
        with tables.located(place):
            names = tables.columns(list(row), REQUIRED + OPTIONAL)
            cells = ("" if value is None else str(value).strip() for value in row.values())
            yield place, tables.filled(dict(zip(names, cells, strict=True)), REQUIRED)


def _key(row: tables.Row) -> tuple[int, str]:
    lab = REPLICATION if row["lab"] == str(REPLICATION) else tables.parse_lab(row["lab"])
    return lab, row["test"]


def _parse(row: tables.Row) -> Test:
    lab, _ = _key(row)
    if not has_test(lab, row["test"]):
        raise ValueError(f"lab {label(lab)} has no test {row['test']!r}")
    if (points := tables.parse_number(row["points"], "points")) < 0:
        raise ValueError("'points' cannot be negative")
    name = row.get("name", row["test"])
    return Test(
        lab=lab,
        test=row["test"],
        points=points,
        name=name,
        sentence=row.get("sentence", name),
        part=row.get("part", ""),
        visibility=_choice(row, "visibility", VISIBILITIES),
        requirement=row.get("requirement", ""),
        milestone=int(tables.parse_number(row.get("milestone", "0"), "milestone")),
        reference=_choice(row, "reference", NO + YES) in YES,
    )


def _described(row: tables.Row, default: tables.Row) -> tables.Row:
    """Return a row with the words that it lacks. A teacher's own sentence has none of our ids."""
    columns = ["name", "milestone"] + ["sentence", "requirement"] * ("sentence" not in row)
    return {column: default[column] for column in columns if column in default} | row


def _choice(row: tables.Row, column: str, allowed: tuple[str, ...]) -> str:
    """Return a cell that must be one of some words; the first is the default."""
    word = row.get(column, allowed[0]).lower()
    if word not in allowed:
        raise ValueError(f"{column!r} must be one of {', '.join(allowed)}, not {row[column]!r}")
    return word


def has_test(lab: int, name: str) -> bool:
    """Tell whether a lab has such a test. Its source is asked first, to save importing gRPC."""
    spec = importlib.util.find_spec(checks.module_name(lab))
    if not spec or not spec.origin:
        return False
    if name in re.findall(r"\ndef (\w+)\(", Path(spec.origin).read_text("utf-8")):
        return True
    return callable(getattr(importlib.import_module(spec.name), name, None))
