"""The reports: for the student, for the teacher, and for other programs.

docs/teachers/reports.md describes them. This module writes their files.

marks        applies the teacher's overrides to the grader's results
console      the report on a terminal
pages        fills the HTML and Markdown files of templates/
formats      Gradescope's JSON, JUnit XML and CSV
review       what the teacher should see before the marks are released
words        the wording that all reports share
own_lines    shows the student's code behind a failure
examples     shows a failed doctest, with its function
diagram      lays out a check's sequence diagram; pictures lays out the state above it
packages     describes what a program cannot import
simulations  describes the results of `labs grade --simulate`
"""

import json
import os
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

from labtools.common.words import plain
from labtools.datatypes.results import LabResult
from labtools.grading.reports import formats, review, simulations
from labtools.grading.reports.console import line, terminal
from labtools.grading.reports.marks import Sheet, describe_class, labs_of, most_by_lab
from labtools.grading.reports.pages import render, render_encoded
from labtools.grading.reports.review import missing_packages, needs_review
from labtools.grading.reports.words import explain, number, submissions
from labtools.grading.submissions import Overrides, Roster, Submission
from labtools.grading.submissions.overrides import OPTIONAL, REQUIRED

__all__ = [
    "describe_class",
    "explain",
    "gradescope",
    "html",
    "line",
    "markdown",
    "missing_packages",
    "needs_review",
    "number",
    "plain",
    "submissions",
    "terminal",
    "write",
    "write_class",
    "write_sheet",
]
STUDENT_FILES = "results.json", "report.md", "report.html"
_Writer = Callable[[Path, str | bytes], None]


def html(name: str, results: list[LabResult]) -> str:
    """Return the student's report as a page that needs no other file."""
    return render("report.html", sheet=Sheet.of(Submission(name, Path()), results))


def markdown(name: str, results: list[LabResult]) -> str:
    """Return the student's report as Markdown."""
    return render("report.md", sheet=Sheet.of(Submission(name, Path()), results))


def gradescope(results: list[LabResult]) -> dict[str, Any]:
    """Return the content of results.json, in Gradescope's format."""
    return formats.gradescope(Sheet.of(Submission("", Path()), results))


def write(path: Path, text: str | bytes, durable: bool = False) -> None:
    """Write a file atomically, unless it has this text already.

    Args:
        durable: wait until it is on the disk, so that a power cut cannot leave it empty.
    """
    data = encoded(text)
    if has_content(path, data):
        return
    path.parent.mkdir(parents=True, exist_ok=True)
    temporary = path.with_name(f".{path.name}.new")
    try:
        with temporary.open("wb") as file:
            file.write(data)
            if durable:
                file.flush()
                os.fsync(file.fileno())
    except OSError as error:  # that of a full disk names no file
        temporary.unlink(missing_ok=True)
        raise OSError(error.errno, error.strerror, str(path)) from error
    os.replace(temporary, path)


def encoded(text: str | bytes) -> bytes:
    return text.encode("utf-8", "backslashreplace") if isinstance(text, str) else text


def has_content(path: Path, data: bytes) -> bool:
    return path.is_file() and path.stat().st_size == len(data) and path.read_bytes() == data


def write_sheet(out: Path, sheet: Sheet, writer: _Writer) -> None:
    folder = out / sheet.submission.name
    # The teacher may hand out the whole folder, so no file in it tells of a hidden check.
    marks = {lab: mark.without_secrets() for lab, mark in sheet.marks.items()}
    content = json.dumps(formats.gradescope(replace(sheet, marks=marks)), indent=1)
    writer(folder / "results.json", content + "\n")
    for name in ("report.md", "report.html"):
        writer(folder / name, render(name, sheet=sheet))


def replace_headings(out: Path, before: Sheet, now: Sheet, writer: _Writer) -> None:
    """Update a student's reports if nothing has changed but the labs that classmates have."""
    for kind in "md", "html":
        path = out / now.submission.name / f"report.{kind}"
        old = render_encoded(f"heading.{kind}", sheet=before)
        new = render_encoded(f"heading.{kind}", sheet=now)
        writer(path, path.read_bytes().replace(old, new, 1))


def write_class(
    out: Path,
    roster: Roster,
    graded: dict[str, list[LabResult]],
    overrides: Overrides,
    overview: review.Overview,
    writer: _Writer,
) -> None:
    """Write the reports of the class, and an empty overrides file if it has none."""
    most = most_by_lab(graded)
    sheets = [Sheet.of(roster.submissions[name], graded[name], overrides, most) for name in graded]
    sheets.sort(key=lambda sheet: sheet.submission.name)
    overrides_file = overrides.path or out / "overrides.csv"
    if not overrides_file.exists():  # with a byte order mark, Excel saves it as UTF-8 again
        write(overrides_file, f"\ufeff{','.join(REQUIRED + OPTIONAL)}\n")
    page = render_encoded(
        "index.html",
        heading=describe_class(sheets),
        sheets=sheets,
        labs=labs_of(sheets),
        strays=roster.strays,
        overview=overview,
        review=overview.to_review(sheets),
        by_name={sheet.submission.name: sheet for sheet in sheets},
        packages=review.undecided_packages(sheets),
        rates=review.failure_rates(sheets),
        searched=simulations.of_class(sheets),
        overrides_file=overrides_file.name,
    )
    writer(out / "junit.xml", formats.junit(sheets))
    writer(out / "summary.csv", formats.as_csv(formats.summary(sheets)))
    writer(out / "gradebook.csv", overview.gradebook)
    writer(out / "index.html", page)
