"""Carry the grades that formats 13 to 15 have exported over to today's list.

Formats up to 12 have only the history of marks, which gradebook/cells.py reads in its place.
"""

import json
from collections.abc import Iterator
from pathlib import Path

from labtools.catalog import slug
from labtools.semester.inputs.exports import CANVAS, MOODLE
from labtools.semester.storage.basis import hashed
from labtools.semester.storage.exported import Exported, Sent, moodle_cell
from labtools.semester.storage.formats.accounts import date_of
from labtools.semester.storage.record import Account, Semester


def carry_over(semester: Semester, exported: Exported) -> None:
    undone = _read_undone(semester)
    for account in semester:
        for cell, grade, date in *account.older_grades, *_undone_of(account, semester, undone):
            exported.add(_todays_name(cell, account), Sent(date, grade, account.name))
        account.older_grades = []


def remove_unused_files(semester: Semester) -> None:
    """Delete what --undo has kept in format 15. The journal would keep a removed student's part."""
    for name in "exports", "ties":
        _in_journal(semester, name).unlink(missing_ok=True)


def _in_journal(semester: Semester, name: str) -> Path:
    return semester.folder / "undo" / name


def _read_undone(semester: Semester) -> dict[str, list[tuple[float, float]]]:
    """Return the grades and dates of runs that were taken back, by a hash of student and cell."""
    try:
        stored = json.loads(_in_journal(semester, "exports").read_bytes())
    except FileNotFoundError, ValueError:  # Without it, those grades look like a tutor's.
        return {}
    return {key: [(one["grade"], date_of(one)) for one in grades] for key, grades in stored.items()}


def _undone_of(
    account: Account, semester: Semester, undone: dict[str, list[tuple[float, float]]]
) -> Iterator[tuple[str, float, float]]:
    if not undone:
        return
    student = account.student
    cells = [f"{lms} {slug(lab)}".strip() for lab in semester.labs for lms in ("", CANVAS)]
    cells += map(moodle_cell, {student.id, *account.aliases})
    for cell in cells:
        key = hashed(student.name, "" if account.lms == MOODLE else student.id, cell)
        yield from ((cell, grade, date) for grade, date in undone.get(key, []))


def _todays_name(cell: str, account: Account) -> str:
    """Those formats have the grades in a student's record, so most names lack the student."""
    if cell.startswith(f"{MOODLE} "):
        return cell
    return f"{cell} {account.student.id if cell.startswith(f'{CANVAS} ') else account.name}"
