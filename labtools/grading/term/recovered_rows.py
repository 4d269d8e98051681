"""Recover the teacher's overrides from a results.json, when OUT has no record of them.

That file does not tell where the rows came from. So they count like the rows of a file that is
gone, until the teacher gives a file that decides the same.
"""

import contextlib
import re
from typing import Any

from labtools.catalog import label
from labtools.grading.common.results import LabResult
from labtools.grading.reports.marks import Mark
from labtools.grading.reports.words import number
from labtools.grading.submissions.overrides import Override, apply_row
from labtools.grading.submissions.tables import Row
from labtools.grading.term.record import Work

FILE = "the overrides of an earlier run"  # in the place of a file's name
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


def hand_over(work: Work, rows: list[Row]) -> None:
    """Forget the recovered rows if these rows of a file give the same points, as their source."""
    if FILE in work.rows_by_file and rows:
        recovered = _override(work, work.rows_by_file[FILE])
        read = _override(work, rows)
        if Mark(work.result, recovered).score == Mark(work.result, read).score:
            del work.rows_by_file[FILE]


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
