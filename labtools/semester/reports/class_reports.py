"""Write index.html, and the other files of OUT that are about the whole class."""

from pathlib import Path

from labtools.datatypes.results import LabResult
from labtools.grading.marks import Overrides, Sheet
from labtools.semester.inputs.splitting import Roster
from labtools.semester.recorded_marks.sheets import describe_class, labs_of, most_by_lab
from labtools.semester.reports import class_simulations, review, summaries
from labtools.semester.reports.class_pages import render_encoded
from labtools.semester.reports.student_reports import Writer


def write_class(
    out: Path,
    roster: Roster,
    graded: dict[str, list[LabResult]],
    overrides: Overrides,
    overview: review.Overview,
    writer: Writer,
) -> None:
    """Write the reports of the class."""
    most = most_by_lab(graded)
    sheets = [Sheet.of(roster.submissions[name], graded[name], overrides, most) for name in graded]
    sheets.sort(key=lambda sheet: sheet.submission.name)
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
        searched=class_simulations.of_class(sheets),
    )
    writer(out / "junit.xml", summaries.junit(sheets))
    writer(out / "summary.csv", summaries.as_csv(summaries.summary(sheets)))
    writer(out / "gradebook.csv", overview.gradebook)
    writer(out / "index.html", page)
