"""Recover the teacher's overrides from a results.json, when OUT has no record of them.

OUT does not tell which file the rows came from. So they count like the rows of a file that is gone,
until the teacher gives a file that seems to be that one.
"""

import contextlib
import re
from collections.abc import Iterator
from typing import Any

from labtools.catalog import LabId, label
from labtools.common.words import number
from labtools.datatypes.results import LabResult, Test
from labtools.grading.marks import HIDDEN_SUM, Mark, Override
from labtools.grading.submissions.tables import Row
from labtools.semester.overrides.override_files import has_points
from labtools.semester.overrides.rows import apply_row
from labtools.semester.overrides.titles import checks_called
from labtools.semester.storage.record import Work

FILE = "an older grader's report"  # in the place of a file's name
_DECISION = re.compile(
    r"Points set to (?P<points>[\d.]+)\.|Points changed by (?P<adjust>[-+][\d.]+)\."
    r"|The (?P<program>\S+) was started as: (?P<command>.+)|(?P<comment>.+)"
)


def recover(work: Work, stored: dict[str, Any], given: float) -> None:
    """Give a submission the rows that a results.json shows, and that explain the mark `given`."""
    rows = _of_checks(work.result, stored) + _of_lab(work.result, stored)
    override = _override(work, rows)
    mark = Mark(work.result, override)
    if mark.judged and mark.score != given:
        rows = [{"adjust": number(given - work.result.score)}]
        override = _override(work, rows)
    if rows:
        work.rows = rows
        work.rows_by_file = {FILE: rows}
        work.override = override


def hand_over(work: Work, file: str, rows: list[Row], is_first_run: bool) -> None:
    """Give the recovered rows to a file that is being read, if they seem to have come from it.

    Args:
        is_first_run: since the upgrade. It is likely to have the teacher's usual file.
    """
    if FILE not in work.rows_by_file or file in work.rows_by_file or not rows:
        return
    recovered = Mark(work.result, _override(work, work.rows_by_file[FILE]))
    read = Mark(work.result, _override(work, rows))
    if recovered.score == read.score or (is_first_run and any(map(has_points, rows))):
        work.rows_by_file[file] = work.rows_by_file.pop(FILE)


def names_group_by_member(work: Work) -> bool:
    """Tell whether a row for one member stands for the group, as it did in formats 1 and 2."""
    return work.adopted


def notices(files: set[str]) -> Iterator[str]:
    """Yield a line if such rows are among those in force, which come from these files."""
    if FILE in files:
        yield (
            "the overrides that an older grader has applied still count, as the students' reports "
            "show them. To change one, repeat its row with other points, or with adjust 0"
        )


def is_in_hidden_sum(row: Row, lab: LabId, tests: list[Test]) -> bool:
    """Tell whether a row is about a hidden check, of which a results.json has only the sum."""
    has_sum = any(test.test == HIDDEN_SUM for test in tests)
    return has_sum and "test" in row and not checks_called(row["test"], lab, tests)


def _of_checks(result: LabResult, stored: dict[str, Any]) -> list[Row]:
    """Return a row for each check whose entry has other points than the grader has given."""
    scores = {entry["name"]: entry["score"] for entry in stored.get("tests", [])}
    rows = []
    for check in result.results:
        score = scores.get(f"Lab {label(result.lab)}: {check.test.name}", check.score)
        if score != check.score:
            rows.append({"test": check.test.test, "points": number(score)})
    return rows


def _of_lab(result: LabResult, stored: dict[str, Any]) -> list[Row]:
    """Return a row for each decision that the text for the student reports on the whole lab."""
    parts = re.split(r"\n\n(?=Lab \S+: )", stored.get("output", ""))
    text = next((part for part in parts if part.startswith(f"Lab {label(result.lab)}: ")), "")
    about_checks = tuple(f"{check.test.name}: " for check in result.results)
    rows: list[Row] = []
    for line in re.findall(r"(?m)^From the teacher: (.+)", text):
        decision = _DECISION.fullmatch(line)
        if decision and not line.startswith(about_checks):
            rows.append({column: cell for column, cell in decision.groupdict().items() if cell})
    adjustments = [row for row in rows if "adjust" in row]
    comments = [row for row in rows if "comment" in row]
    if adjustments and len(comments) == 1:  # By its comment, a later row can correct it.
        rows.remove(comments[0])
        adjustments[0].update(comments[0])
    return rows


def _override(work: Work, rows: list[Row]) -> Override:
    override = Override()
    for row in rows:
        with contextlib.suppress(ValueError):  # A file's row is reported when it is applied.
            apply_row(row, override, work.lab, work.tests)
    return override
