"""Take into the record what OUT has only as NAME/results.json.

Formats 1 and 2 have nothing else. In later ones, a student's record may be lost or damaged.
"""

import contextlib
import csv
import io
import json
import re
import shutil
from collections.abc import Iterator
from pathlib import Path

from labtools.catalog import label, labs_in_order
from labtools.datatypes.results import NOT_FOUND, VERSION, LabResult, from_json
from labtools.grading.marks import rounded
from labtools.grading.submissions import Student, Submission, Unusable
from labtools.grading.submissions.submission import Receipt
from labtools.grading.submissions.tables import unescape_formulas
from labtools.semester.inputs import exports
from labtools.semester.inputs.exports import GRADESCOPE
from labtools.semester.migrations import recovered_rows
from labtools.semester.storage.basis import GRADER, NEW_WORK, OVERRIDE
from labtools.semester.storage.formats.accounts import spared_files
from labtools.semester.storage.formats.results import upgrade
from labtools.semester.storage.history import Entry
from labtools.semester.storage.record import NOTHING, PROGRAMS, Account, Semester, Work
from labtools.semester.students.accounts import Directory

SUMMARIES = "index.html", "summary.csv", "gradebook.csv", "junit.xml"
_RECORDED = 3  # the first format that has a record


def _read(semester: Semester) -> dict[str, list[LabResult]]:
    """Return the results in each folder that has no account; raise Unusable if they are too new."""
    found = {}
    for path in sorted(semester.out.glob("*/results.json")):
        if path.parent.name in semester.accounts:
            continue
        try:
            stored = json.loads(path.read_bytes())["extra_data"]
            for lab in stored["labs"]:
                upgrade(lab)
            if stored["labs"][0]["version"] > VERSION:
                raise Unusable(f"{path} is from a newer grader: update, or give another folder")
            found[path.parent.name] = from_json(stored)
        except OSError, ValueError, LookupError, TypeError, AttributeError:
            continue  # damaged, so it is graded again
    return found


def keep_older(out: Path, older: dict[str, int]) -> Path:
    """Copy the files of formats 1 and 2 to a folder in OUT, which is returned; replace nothing.

    Args:
        older: the format of each student's folder.
    """
    kept = out / f"grader-version-{min(older.values())}"
    files = [out / name for name in (*SUMMARIES, "overrides.csv")]
    files += [file for name in older for file in (out / name).iterdir()]
    for file in files:
        copy = kept / file.relative_to(out)
        if file.is_file() and not copy.exists():
            copy.parent.mkdir(parents=True, exist_ok=True)
            Path(shutil.copy2(file, kept / ".partial")).replace(copy)
    return kept


def adopt(semester: Semester) -> dict[str, int]:
    """Enter the results that the record lacks; return those of formats 1 and 2 for `keep_older`."""
    stored = _read(semester)
    if not stored:
        return {}
    known = {word for account in semester for word in account.aliases}
    known |= {word for account in semester for work in account.works for word in work.receipt.group}
    download = _as_download(semester.out, [name for name in stored if name not in known])
    results = (result for of_folder in stored.values() for result in of_folder)
    labs = {result.lab for result in results if _was_found(result)}
    members = Directory(semester).of_download([submission for _, submission in download], ())
    for (name, _), [(account, receipt)] in zip(download, members, strict=True):
        account.aliases.append(name)
        for result in stored[name]:
            if result.lab in labs and (_was_found(result) or result.lab not in account.current):
                _enter(account, receipt, result, semester.out / name / "results.json")
    for name in stored.keys() - semester.accounts.keys():
        semester.drop(name)
    formats = {name: of_folder[0].version for name, of_folder in stored.items()}
    return {name: number for name, number in formats.items() if number < _RECORDED}


def notices(works: list[Work]) -> Iterator[str]:
    """Yield a line if some of the submissions that count have their marks from formats 1 or 2."""
    if labs := labs_in_order(work.lab for work in works if work.result.version < _RECORDED):
        yield (
            f"Lab {', '.join(map(label, labs))} has marks of an older version of the grader: "
            "they count until you give their download again with --new-marks"
        )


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
    work.has_own_scale = result.version <= 14
    lacking = set(account.mark(result.lab).lacking)
    is_spared = result.version <= 14 and lacking <= set(spared_files(result))
    has_comment = result.version <= 15 and work.override.findings
    work.override.accepts = bool(lacking and (is_spared or has_comment))
    if not account.mark(result.lab).judged:
        return
    count = len(account.works_on(result.lab))
    basis = {NEW_WORK: str(count), OVERRIDE: "unknown", **basis}
    entry = Entry(
        result.lab, count, points, result.most, receipt.date, basis, release=result.release
    )
    account.history.append(entry)
