"""The reports on one submission: for the student, and for other programs.

docs/teachers/reports.md describes them.

console       the report on a terminal
pages         fills the HTML and Markdown files of templates/
results_json  results.json, in Gradescope's format
words         the wording that all reports share
own_lines     shows the student's code behind a failure
examples      shows a failed doctest, with its function
simulations   describes the result of `labs grade --simulate`
"""

import os
from pathlib import Path
from typing import Any

from labtools.common.words import number, plain
from labtools.datatypes.results import LabResult
from labtools.grading.marks import Sheet
from labtools.grading.reports import results_json
from labtools.grading.reports.console import line, terminal
from labtools.grading.reports.pages import render
from labtools.grading.reports.words import explain, submissions
from labtools.grading.submissions import Submission

__all__ = [
    "explain",
    "gradescope",
    "html",
    "line",
    "markdown",
    "number",
    "plain",
    "submissions",
    "terminal",
    "write",
]


def html(name: str, results: list[LabResult]) -> str:
    """Return the student's report as a page that needs no other file."""
    return render("report.html", sheet=Sheet.of(Submission(name, Path()), results))


def markdown(name: str, results: list[LabResult]) -> str:
    """Return the student's report as Markdown."""
    return render("report.md", sheet=Sheet.of(Submission(name, Path()), results))


def gradescope(results: list[LabResult]) -> dict[str, Any]:
    """Return the content of results.json, in Gradescope's format."""
    return results_json.gradescope(Sheet.of(Submission("", Path()), results))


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
