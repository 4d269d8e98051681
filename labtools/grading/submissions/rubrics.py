"""Read a rubric: the checks and their points, as a JSON list or a CSV table."""

import json
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path

from labtools.catalog import PACKAGE, LabId, label, order
from labtools.datatypes.editions import parse_edition
from labtools.datatypes.files import Unusable
from labtools.datatypes.results import Test
from labtools.grading.loader import known
from labtools.grading.submissions import tables

DEFAULT_RUBRIC = PACKAGE / "grading" / "rubric"  # only a kit has it; else the checks tell
REQUIRED = "lab", "test", "points"
OPTIONAL = (
    *("name", "sentence", "part", "visibility", "requirement", "milestone", "reference"),
    *("outcome", "cap", "task_edition"),
)
VISIBILITIES = "visible", "hidden", "after_due_date", "after_published"
YES = ("true", "yes", "1")
NO = ("false", "no", "0")
# Further fields that take yes or no, and say whether students see a check.
_HIDES = re.compile(r"(is.?)?(hid(e|den)|invisible|secret|private)\??")
_SHOWS = re.compile(r"(is.?)?(visible|public|shown?)\??")


@dataclass(frozen=True)
class Rubric:
    """A rubric as it was read."""

    path: Path
    tests: list[Test]  # of the labs that this run knows
    rows: list[tables.Row]  # of all labs; none for the built-in rubric, unless a kit stores it

    @property
    def has_sentences(self) -> bool:
        """Whether it has sentences of its own, and not only those of today's checks."""
        return any("sentence" in row for row in self.rows)


def read_rubric(path: Path) -> list[Test]:
    """Return the checks of a rubric; see `load_rubric`."""
    return load_rubric(path).tests


def built_in(lab: LabId) -> list[Test]:
    """Return a lab's checks in the built-in rubric; none for a teacher's lab that is not loaded."""
    return [test for test in read_rubric(DEFAULT_RUBRIC) if test.lab == lab]


def load_rubric(path: Path) -> Rubric:
    """Read a file, or a folder of JSON files; raise Unusable for a mistake.

    A row that has no name, sentence or milestone gets that of its check, but a cap only from the
    rubric.
    """
    default = {(test.lab, test.test): test for lab in known.every() for test in lab.rubric()}
    if path == DEFAULT_RUBRIC and not path.exists():
        return Rubric(path, list(default.values()), [])
    rows = dict(_all_rows(path))
    _require_no_blank_beside_yes(rows)
    return Rubric(path, _tests(path, rows, default), list(rows.values()))


def _tests(
    path: Path, rows: dict[str, tables.Row], default: dict[tuple[LabId, str], Test]
) -> list[Test]:
    """Return the checks in some rows, which are given by their place in the file."""
    tests: dict[tuple[LabId, str], Test] = {}
    unknown = []  # the lab of each row that is left out
    without_cap = []  # rows that have neither an outcome nor a cap
    caps: dict[tuple[LabId, str], float | None] = {}  # by lab and stated outcome
    for place, row in rows.items():
        with tables.located(place):
            key = _key(row)
            lab, name = key
            if key in tests:
                raise ValueError(f"lab {label(lab)} has the check {name!r} twice")
            if key in default:
                tests[key] = _parse(row, default[key])
                _require_one_edition(tests[key], tests.values())
                if "outcome" in row:
                    caps.setdefault((lab, row["outcome"]), tests[key].cap)
                elif "cap" not in row:
                    without_cap.append(tests[key])
            elif any(lab == other for other, _ in default):
                raise ValueError(f"lab {label(lab)} has no check {name!r}")
            else:
                unknown.append(lab)
    if not tests:
        advice = "name its folder in --labs, or give another --rubric"
        why = f" but those of lab {unknown[0]}: {advice}" if unknown else ""
        raise Unusable(f"the rubric {path} has no checks{why}")
    # A check may show a harm today that only other checks showed when the rubric was written.
    for test in without_cap:
        test.cap = caps.get((test.lab, test.outcome))
    return list(tests.values())


def _require_one_edition(new: Test, tests: Iterable[Test]) -> None:
    editions = sorted({test.task_edition for test in tests if test.lab == new.lab} - {""})
    if len(editions) > 1:
        both = " and ".join(editions)
        raise ValueError(f"lab {label(new.lab)} has the task_edition {both}: write one in all rows")


def _further_fields(row: tables.Row) -> list[str]:
    return [name for name in row if name not in REQUIRED + OPTIONAL]


def _is_about_hiding(row: tables.Row, field: str) -> bool:
    is_yes_or_no = _HIDES.fullmatch(field) or _SHOWS.fullmatch(field)
    return bool(is_yes_or_no) or row[field].lower() in VISIBILITIES


def _visibility_in(row: tables.Row, field: str) -> str:
    """Return the visibility that a field about hiding gives a check."""
    word = row[field].lower()
    if word in VISIBILITIES:
        return word
    hiding_answers = YES if _HIDES.fullmatch(field) else NO
    return "hidden" if _choice(row, field, YES + NO) in hiding_answers else "visible"


def _require_no_blank_beside_yes(rows: dict[str, tables.Row]) -> None:
    """Raise Unusable if a field such as `public` says yes in some rows, and nothing in others."""
    cells = {(field, row[field].lower()) for row in rows.values() for field in _further_fields(row)}
    for field in {field for field, word in cells if _SHOWS.fullmatch(field) and word in YES}:
        for place, row in rows.items():
            if field not in row:
                raise Unusable(f"{place}: write yes or no under {field!r}, as in the other rows")


def _visibility(row: tables.Row) -> str:
    """Return a row's visibility. If its fields disagree, one that hides the check counts."""
    stated = [_choice(row, "visibility", VISIBILITIES)]
    for field in _further_fields(row):
        if _is_about_hiding(row, field):
            stated.append(_visibility_in(row, field))
    return next((word for word in stated if word != "visible"), "visible")


def rows_of(path: Path, lab: LabId) -> list[tables.Row]:
    """Return a file's rows for a lab, which need not be loaded; raise Unusable for a mistake."""
    with tables.located(str(path)):
        return [row for _, row in _all_rows(path) if _key(row)[0] == lab]


def hidden_in(path: Path, lab: LabId) -> dict[str, str]:
    """Return the visibility of each check of a lab that a file hides."""
    with tables.located(str(path)):
        rows = rows_of(path, lab)
        by_check = {row["test"]: _visibility(row) for row in rows}
    return {check: word for check, word in by_check.items() if word != "visible"}


def have_same_rows(lab: LabId, one: Path, other: Path) -> bool:
    """Tell whether two files can be read, and say just the same of a lab."""
    try:
        if one.is_file() and one.read_bytes() == other.read_bytes():
            return True
        return rows_of(one, lab) == rows_of(other, lab)
    except Unusable, OSError:
        return False


def is_source_of(tests: list[Test], path: Path, lab: LabId) -> bool:
    """Tell whether the recorded checks of a lab may have come from a file."""
    try:
        return as_stated_in(path, tests, lab) == tests
    except Unusable, ValueError:
        return False


def as_stated_in(path: Path, tests: list[Test], lab: LabId) -> list[Test]:
    """Return a lab's recorded checks as a file has them; raise ValueError if it has other checks.

    Unlike `read_rubric`, this needs no loaded lab.
    """
    rows = {row["test"]: row for row in rows_of(path, lab)}
    if rows.keys() != {test.test for test in tests}:
        raise ValueError(f"{path} has other checks")
    stated = [_parse(rows[test.test], test) for test in tests]
    for row, test in zip(stated, tests, strict=True):
        if row.cap is None and "outcome" not in rows[test.test]:
            row.cap = test.cap  # It may have come from another row.
    return stated


def ignored_fields(rubric: Rubric) -> str:
    """Return a warning if a rubric has fields that the grader does not know."""
    names: set[str] = set()
    for row in rubric.rows:
        names.update(field for field in _further_fields(row) if not _is_about_hiding(row, field))
    if not names:
        return ""
    listed = ", ".join(map(repr, sorted(names)))
    return f"the rubric {rubric.path} has unknown fields, which have no effect: {listed}"


def labs_left_out(rubric: Rubric, taken: list[LabId]) -> str:
    """Return a line that names the labs of a teacher's rubric that are not among those taken."""
    if rubric.path == DEFAULT_RUBRIC:
        return ""
    labs = {_key(row)[0] for row in rubric.rows}
    left_out = sorted(labs.difference(taken), key=order)
    if not left_out:
        return ""
    advice = "name all labs that you want in --labs"
    if any(isinstance(lab, str) for lab in left_out):
        advice += ", and your own by their folders"
    return f"left out lab {', '.join(map(label, left_out))} of the rubric {rubric.path}: {advice}"


def lost_caps(path: Path, tests: list[Test]) -> str:
    """Return a warning if these checks of a teacher's rubric leave a lab without any cap."""
    labs = {lab.id for lab in known.every() if _has_cap(lab.rubric())}
    labs &= {test.lab for test in tests}
    labs -= {test.lab for test in tests if test.cap is not None}
    if not labs or path == DEFAULT_RUBRIC:
        return ""
    labels = ", ".join(map(label, sorted(labs, key=order)))
    return (
        f"the rubric {path} has no cap for lab {labels}, "
        "so a submission that violates safety can keep most points; `labs rubric` writes the caps"
    )


def _has_cap(tests: Iterable[Test]) -> bool:
    return any(test.cap is not None for test in tests)


def _all_rows(path: Path) -> Iterator[tuple[str, tables.Row]]:
    files = sorted(path.glob("*.json")) if path.is_dir() else [path]
    for file in files:
        yield from _rows(file)


def _rows(path: Path) -> Iterator[tuple[str, tables.Row]]:
    text = tables.read_text(path)
    if path.suffix.lower() != ".json" and not text.lstrip().startswith(("[", "{")):
        yield from tables.read_table(path, REQUIRED, OPTIONAL)
        return
    with tables.located(f"{path} is not valid JSON"):
        rows = json.loads(text, parse_float=str)  # As a number, edition 1.10 would be 1.1.
    if not isinstance(rows, list) or not all(isinstance(row, dict) for row in rows):
        raise Unusable(f'{path}: expected a list of rows: [{{"lab": 1, "test": ...}}, ...]')
    for number, row in enumerate(rows, 1):
        place = f"{path}, row {number}"
        with tables.located(place):
            names = tables.columns(list(row), REQUIRED + OPTIONAL)
            cells = ("" if value is None else str(value).strip() for value in row.values())
            yield place, tables.filled(dict(zip(names, cells, strict=True)), REQUIRED)


def _key(row: tables.Row) -> tuple[LabId, str]:
    # Results and older rubrics have a lab's id where users write its label.
    ids = {str(lab.id): lab.id for lab in known.every()}
    lab = ids.get(row["lab"]) or tables.parse_lab(row["lab"])
    return lab, row["test"]


def _parse(row: tables.Row, default: Test) -> Test:
    points = tables.parse_number(row["points"], "points")
    if points < 0:
        raise ValueError("'points' cannot be negative")
    cap = tables.parse_number(row["cap"].rstrip(" %"), "cap") if "cap" in row else None
    if cap is not None and not 0 <= cap <= 100:
        raise ValueError(f"'cap' is a share of the lab's points, from 0 to 100, not {cap:g}")
    milestone = tables.parse_number(row.get("milestone", str(default.milestone)), "milestone")
    return Test(
        lab=default.lab,
        test=default.test,
        points=points,
        name=row.get("name", default.name),
        sentence=row.get("sentence", default.sentence),
        part=row.get("part", ""),
        visibility=_visibility(row),
        # A teacher's own sentence has none of our ids.
        requirement=row.get("requirement", "" if "sentence" in row else default.requirement),
        milestone=int(milestone),
        reference=_choice(row, "reference", NO + YES) in YES,
        outcome=row.get("outcome", default.outcome),
        cap=cap,
        task_edition=parse_edition(row["task_edition"]) if "task_edition" in row else "",
    )


def _choice(row: tables.Row, column: str, allowed: tuple[str, ...]) -> str:
    """Return a cell that must be one of some words; the first is the default."""
    word = row.get(column, allowed[0]).lower()
    if word not in allowed:
        raise ValueError(f"{column!r} must be one of {', '.join(allowed)}, not {row[column]!r}")
    return word
