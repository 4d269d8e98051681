"""Carry the grades that formats 13 to 15 have exported over to today's list.

Formats up to 12 have only the history of marks, which gradebook/cells.py reads in its place.
"""

import json
from collections.abc import Iterator

from labtools.catalog import LabId, slug
from labtools.grading import reports
from labtools.semester.inputs.exports import CANVAS, MOODLE
from labtools.semester.storage.basis import hashed
from labtools.semester.storage.exported import Exported, Sent, moodle_cell
from labtools.semester.storage.formats.accounts import date_of
from labtools.semester.storage.record import Account, Semester


def carry_over(semester: Semester, exported: Exported) -> None:
    """Add the grades that the records have."""
    for account in semester:
        for cell, grade, date in account.older_grades:
            exported.add(_todays_name(cell, account), Sent(date, grade, account.name))
        account.older_grades = []


def carry_over_undone(semester: Semester) -> None:
    """Save the grades of the runs that format 15 has taken back.

    It has kept them by a hash of student and cell. So a grade has to wait until a download brings
    back the student, the lab or Moodle's id that was taken back with it.
    """
    journal = semester.folder / "undo"
    (journal / "ties").unlink(missing_ok=True)
    path = journal / "exports"
    try:
        waiting = json.loads(path.read_bytes())
    except FileNotFoundError, ValueError:  # Without it, those grades look like a tutor's.
        return
    exported = Exported(semester)
    labs = semester.labs
    for account in semester:
        for cell, key in _keys_of(account, labs):
            for grade in waiting.pop(key, []):
                sent = Sent(date_of(grade), grade["grade"], account.name)
                exported.add(_todays_name(cell, account), sent)
    exported.save()
    if waiting:
        reports.write(path, json.dumps(waiting), durable=True)
    else:
        path.unlink()


def _keys_of(account: Account, labs: list[LabId]) -> Iterator[tuple[str, str]]:
    """Yield each cell that a student may have had, with its hash."""
    student = account.student
    cells = [f"{lms} {slug(lab)}".strip() for lab in labs for lms in ("", CANVAS)]
    cells += map(moodle_cell, {student.id, *account.aliases})
    for cell in cells:
        yield cell, hashed(student.name, "" if account.lms == MOODLE else student.id, cell)


def _todays_name(cell: str, account: Account) -> str:
    """Those formats have the grades in a student's record, so most names lack the student."""
    if cell.startswith(f"{MOODLE} "):
        return cell
    return f"{cell} {account.student.id if cell.startswith(f'{CANVAS} ') else account.name}"
