"""The gradebook of results that are in no term's record. Today's writer makes its rows."""

from dataclasses import replace
from pathlib import Path

from labtools.catalog import LabId
from labtools.grading.common.results import LabResult
from labtools.grading.reports import write_class
from labtools.grading.reports.formats import Table, as_csv
from labtools.grading.reports.marks import Entry, Sheet
from labtools.grading.reports.review import Overview
from labtools.grading.submissions import Overrides, Roster, Student
from labtools.grading.submissions.exports import Receipt
from labtools.grading.term import gradebook as writer
from labtools.grading.term.feedback import make_feedback
from labtools.grading.term.record import Account, Work


def write_all(
    out: Path,
    roster: Roster,
    graded: dict[str, list[LabResult]],
    overrides: Overrides | None = None,
    overview: Overview | None = None,
) -> None:
    """Write the reports of the class, with a gradebook of all marks unless the overview has one."""
    overview = overview or Overview()
    if not overview.gradebook:
        sheets = [Sheet.of(roster.submissions[name], graded[name], overrides) for name in graded]
        sheets.sort(key=lambda sheet: sheet.submission.name)
        overview = replace(overview, gradebook=as_csv(gradebook(sheets)))
    write_class(out, roster, graded, overrides, overview)


def gradebook(sheets: list[Sheet], labs: list[LabId] | None = None) -> Table:
    """Yield the marks of some labs, or of all, in the form that the class's LMS imports."""
    accounts = [
        _account(sheet, student)
        for sheet in sheets
        for student in sheet.submission.students or [Student(sheet.submission.name)]
    ]
    return writer.new_table(accounts, writer.labs_with_marks(accounts) if labs is None else labs)


def feedback_zip(sheets: list[Sheet], labs: list[LabId]) -> bytes | None:
    """Return the zip with the final reports on these labs; None if no LMS would take any."""
    archive, _ = make_feedback(sheets, labs, None)
    return archive


def _account(sheet: Sheet, student: Student) -> Account:
    """Return what the record would hold for one student of a submission."""
    submission = sheet.submission
    account = Account(submission.name, student, submission.lms)
    for lab, mark in sheet.marks.items():
        receipt = submission.receipts.get(lab, Receipt(id=student.id))
        account.works.append(Work(receipt, mark.graded, override=mark.override))
        if date := submission.marked.get(lab):
            account.history.append(Entry(lab, 1, mark.score, mark.lab.most, date, {}))
    return account
