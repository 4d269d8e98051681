"""Take into the record what OUT has only as NAME/results.json, as earlier releases stored it."""

import contextlib
import csv
import io
import json
import re
import shutil
from collections.abc import Container
from dataclasses import dataclass
from pathlib import Path

from labtools.catalog import LabId, label
from labtools.grading.common.results import NOT_FOUND, VERSION, LabResult, from_json
from labtools.grading.reports.marks import Entry, rounded
from labtools.grading.submissions import Student, Submission, Unusable, exports
from labtools.grading.submissions.exports import GRADESCOPE, Receipt
from labtools.grading.submissions.tables import unescape_formulas
from labtools.grading.term import recovered_rows
from labtools.grading.term.basis import GRADER, NEW_WORK, OVERRIDE
from labtools.grading.term.record import NOTHING, PROGRAMS, Account, Term, Work
from labtools.grading.term.students import Directory

SUMMARIES = "index.html", "summary.csv", "gradebook.csv", "junit.xml"
RECORDED = 3  # the first version of the grader that had a record


@dataclass
class Earlier:
    """The stored results of a submission."""

    results: list[LabResult]
    fingerprint: str

    @property
    def version(self) -> int:
        return self.results[0].version

    def holds(self, fingerprint: str) -> bool:
        """Tell whether they are complete, and nothing has changed that they depend on."""
        return self.fingerprint == fingerprint and all(lab.judged for lab in self.results)


def read(
    out: Path, labs: list[LabId] | None = None, skipped: Container[str] = ()
) -> dict[str, Earlier]:
    """Return the results by folder; raise Unusable for a newer grader's, or other `labs`."""
    found = {}
    for path in sorted(out.glob("*/results.json")):
        if path.parent.name in skipped:
            continue
        try:
            stored = json.loads(path.read_bytes())["extra_data"]
            if stored["labs"][0].get("version", 1) > VERSION:
                raise Unusable(f"{path} is from a newer grader: update, or give another folder")
            earlier = Earlier(from_json(stored), stored["fingerprint"])
        except (OSError, ValueError, LookupError, TypeError, AttributeError):
            continue  # damaged, so it is graded again
        graded = [result.lab for result in earlier.results]
        if labs and graded != labs:
            there = ", ".join(map(label, graded))
            wanted = ", ".join(map(label, labs))
            raise Unusable(
                f"{out} has results of the labs {there}: give another folder for the labs {wanted}"
            )
        found[path.parent.name] = earlier
    return found


def keep_older(out: Path, older: dict[str, Earlier]) -> Path:
    """Copy what an older grader wrote to a folder in OUT, which is returned; replace nothing."""
    kept = out / f"grader-version-{min(earlier.version for earlier in older.values())}"
    files = [out / name for name in (*SUMMARIES, "overrides.csv")]
    files += [file for name in older for file in (out / name).iterdir()]
    for file in files:
        copy = kept / file.relative_to(out)
        if file.is_file() and not copy.exists():
            copy.parent.mkdir(parents=True, exist_ok=True)
            Path(shutil.copy2(file, kept / ".partial")).replace(copy)
    return kept


def adopt(term: Term) -> dict[str, Earlier]:
    """Enter the results that the record lacks; return those of an older grader, by folder."""
    stored = read(term.out, skipped=term.accounts)
    known = {word for account in term for word in account.aliases}
    known |= {word for account in term for work in account.works for word in work.receipt.group}
    download = _as_download(term.out, [name for name in stored if name not in known])
    results = (result for old in stored.values() for result in old.results)
    labs = {result.lab for result in results if _was_found(result)}
    members = Directory(term).of_download([submission for _, submission in download], ())
    for (name, _), [(account, receipt)] in zip(download, members, strict=True):
        account.aliases.append(name)
        for result in stored[name].results:
            if result.lab in labs and (_was_found(result) or result.lab not in account.current):
                _enter(account, receipt, result, term.out / name / "results.json")
    for name in stored.keys() - term.accounts.keys():
        term.drop(name)
    return {name: old for name, old in stored.items() if old.version < RECORDED}


def _was_found(result: LabResult) -> bool:
    return result.found != result.fault and not result.found.startswith(NOT_FOUND)


def _as_download(out: Path, folders: list[str]) -> list[tuple[str, Submission]]:
    """Return the submissions that folders of OUT were written for, the earlier uploads first."""
    # Format 1 named a folder after the archive, and so after Canvas's upload.
    entries = {name: re.sub(r" \(\d+\)$", "", name) for name in folders}
    uploads = exports.by_name(list(entries.values()))
    summary, lms = _summary(out)
    download = []
    for name, entry in entries.items():
        submission = Submission(name, Path(name))
        serial = 0
        late = False
        if upload := uploads.get(entry):
            submission.name = upload.owner if upload.lms == exports.CANVAS else entry
            submission.students = upload.students
            submission.lms = upload.lms
            serial = upload.serial
            late = upload.late
        elif name in summary:
            submission.name = entry
            submission.students = (summary[name],)
            submission.lms = lms
        date = (out / name / "results.json").stat().st_mtime
        submission.receipt = Receipt(
            submission.lms, submission.name, serial=serial, late=late, date=date
        )
        download.append((name, submission))
    return sorted(download, key=lambda pair: pair[1].receipt.serial)


def _summary(out: Path) -> tuple[dict[str, Student], str]:
    """Return the students that summary.csv names, and the LMS that the gradebook was for."""
    with contextlib.suppress(OSError, ValueError, KeyError, csv.Error):
        first = (out / "gradebook.csv").read_text("utf-8-sig").partition(",")[0]
        lms = {"Identifier": exports.MOODLE, "Student": exports.CANVAS}.get(first, GRADESCOPE)
        text = (out / "summary.csv").read_text("utf-8-sig")
        students = {}
        for row in csv.DictReader(io.StringIO(text)):
            if row["id"]:
                folder = unescape_formulas(row["submission"])
                name = unescape_formulas(row["name"])
                students[folder] = Student(name, unescape_formulas(row["id"]))
        return students, lms
    return {}, ""


def _enter(account: Account, receipt: Receipt, result: LabResult, path: Path) -> None:
    """Enter a result with the mark that was given for it, which includes the overrides."""
    basis = {GRADER: f"version {result.version}"}
    content = PROGRAMS if _was_found(result) else NOTHING
    work = Work(receipt, result, content, basis=basis, adopted=True)
    account.works.append(work)
    stored = json.loads(path.read_bytes())
    rows = stored.get("tests", [])
    own = [row for row in rows if row["name"].partition(":")[0] == f"Lab {label(result.lab)}"]
    scores = [row["score"] for row in own]
    points = rounded(sum(scores)) if scores else result.score
    recovered_rows.recover(work, stored, points)
    if not account.mark(result.lab).judged:
        return
    count = len(account.works_on(result.lab))
    basis = {NEW_WORK: str(count), OVERRIDE: "unknown", **basis}
    entry = Entry(
        result.lab, count, points, result.most, receipt.date, basis, release=result.release
    )
    account.history.append(entry)
