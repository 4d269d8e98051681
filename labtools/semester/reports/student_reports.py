"""Keep each student's folder in OUT up to date, and render only the reports that would change."""

import json
import zlib
from collections.abc import Callable, Mapping
from dataclasses import replace
from pathlib import Path

from labtools.catalog import LabId
from labtools.grading.marks import Sheet
from labtools.grading.reports import results_json
from labtools.grading.reports.pages import render
from labtools.semester.storage import cache
from labtools.semester.storage.record import STUDENT_FILES, Account, Semester, overrides_of

Writer = Callable[[Path, str | bytes], None]
_CACHE = "reports"


class StudentReports:
    """Knows by a digest which reports were made from the record that a student has now."""

    def __init__(self, semester: Semester) -> None:
        self._semester = semester
        # By student: that digest, and the points of the class's labs that the headings show.
        self._written = cache.load(semester, _CACHE)

    def update(self, account: Account, most: Mapping[LabId, float]) -> None:
        """Bring the reports of a saved account up to date. `most` has the points of each lab."""
        if not account.works:  # It may have had points for a lab that was not handed in.
            self._semester.remove_reports(account.name)
            return
        digest, most_before = self._written.get(account.name, ("", []))
        if digest != self._digest(account):
            write_reports_of(self._semester, account, most)
        elif dict(most_before) != most:
            before = _sheet(account, dict(most_before))
            now = _sheet(account, most)
            replace_headings(self._semester.out, before, now, self._semester.journal.write)
        else:
            return
        self._written[account.name] = self._digest(account), list(most.items())

    def remember(self, most: Mapping[LabId, float]) -> None:
        """Tell the next run that all reports are up to date with the records as they are now."""
        points = list(most.items())
        written = {account.name: (self._digest(account), points) for account in self._semester}
        cache.save(self._semester, _CACHE, written)
        cache.clear_outdated(self._semester)  # They may have the tokens of a removed student.

    def _digest(self, account: Account) -> str:
        """Return the checksums of a student's record and reports, as they are on the disk."""
        paths = [self._semester.file_of(account.name)]
        paths += [self._semester.out / account.name / name for name in STUDENT_FILES]
        return " ".join(f"{zlib.crc32(path.read_bytes()):x}" for path in paths if path.is_file())


def write_reports_of(
    semester: Semester, account: Account, most: Mapping[LabId, float] = {}
) -> None:
    """Write a student's folder. `most` has the points of the labs that the class has had."""
    if account.works:
        write_sheet(semester.out, _sheet(account, most), semester.journal.write)


def _sheet(account: Account, most: Mapping[LabId, float]) -> Sheet:
    results = [work.result for work in account.current.values()]
    return Sheet.of(account.as_submission(), results, overrides_of([account]), most)


def write_sheet(out: Path, sheet: Sheet, writer: Writer) -> None:
    folder = out / sheet.submission.name
    # The teacher may hand out the whole folder, so no file in it tells of a hidden check.
    marks = {lab: mark.without_secrets() for lab, mark in sheet.marks.items()}
    content = json.dumps(results_json.gradescope(replace(sheet, marks=marks)), indent=1)
    writer(folder / "results.json", content + "\n")
    for name in ("report.md", "report.html"):
        writer(folder / name, render(name, sheet=sheet))


def replace_headings(out: Path, before: Sheet, now: Sheet, writer: Writer) -> None:
    """Update a student's reports if nothing has changed but the labs that classmates have."""
    for kind in "md", "html":
        path = out / now.submission.name / f"report.{kind}"
        old = render(f"heading.{kind}", sheet=before).encode()
        new = render(f"heading.{kind}", sheet=now).encode()
        writer(path, path.read_bytes().replace(old, new, 1))
