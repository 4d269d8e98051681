"""Recover the teacher's overrides from a results.json, when OUT has no record of them.

OUT does not tell which file the rows came from. override_files.py decides what becomes of them.
"""

import contextlib
import re
from typing import Any

from labtools.catalog import label
from labtools.common.words import number
from labtools.datatypes.results import LabResult
from labtools.grading.marks import Mark, Override
from labtools.grading.submissions.tables import Row
from labtools.semester.overrides.rows import apply_row
from labtools.semester.storage.record import OlderRows, Work

_DECISION = re.compile(
    r"Points set to (?P<points>[\d.]+)\.|Points changed by (?P<adjust>[-+][\d.]+)\."
    r"|The (?P<program>\S+) was started as: (?P<command>.+)|(?P<comment>.+)"
)


def recover(work: Work, stored: dict[str, Any], given: float) -> None:
    """Give a submission the rows that a results.json shows, and that explain the mark `given`."""
    rows = _of_checks(work.result, stored) + _of_lab(work.result, stored)
    override = override_of(work, rows)
    mark = Mark(work.result, override)
    if mark.judged and mark.score != given:
        rows = [{"adjust": number(given - work.result.score)}]
        override = override_of(work, rows)
    work.older_rows = OlderRows([(None, row) for row in rows])
    work.override = override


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
    if adjustments and len(comments) == 1:  # It explains that, and is no review.
        rows.remove(comments[0])
        adjustments[0].update(comments[0])
    return rows


def override_of(work: Work, rows: list[Row]) -> Override:
    override = Override()
    for row in rows:
        with contextlib.suppress(ValueError):  # A file's row is reported when it is applied.
            apply_row(row, override, work.lab, work.tests)
    return override
