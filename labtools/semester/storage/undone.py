"""What --undo must not forget, since it changes neither the teacher's files nor the LMS.

ties     The overrides keep their rows. If an appeal is taken back and graded again, its row would
         look new, and so would be tied to the submission before the appeal.
exports  The LMS may have imported a grade of the run, which would look like a tutor's.

Only hashes tell whose these are, so they name no student who is removed later.
"""

import json
import time
from dataclasses import replace

import msgspec

from labtools.grading import reports
from labtools.grading.submissions import Unusable
from labtools.grading.submissions.tables import Row
from labtools.semester.inputs.exports import MOODLE
from labtools.semester.overrides.override_files import normalized
from labtools.semester.storage.basis import hashed
from labtools.semester.storage.record import Account, Exported, Semester, Work


class Undone:
    """What the records had before --undo replaced them."""

    def __init__(self, semester: Semester) -> None:
        self._ties_file = semester.folder / "undo" / "ties"
        self._exports_file = semester.folder / "undo" / "exports"
        text = self._ties_file.read_text("ascii", "replace") if self._ties_file.exists() else ""
        self._ties = set(text.split())
        self._exports: dict[str, list[Exported]] = {}
        try:
            stored = json.loads(self._exports_file.read_bytes())
            self._exports = msgspec.convert(stored, dict[str, list[Exported]])
        except FileNotFoundError:
            pass
        except ValueError:
            raise Unusable(f"{self._exports_file} is damaged: delete it") from None

    def was_tied(self, account: Account, work: Work, row: Row) -> bool:
        return _tie(account, work, row) in self._ties

    def exports(self, account: Account, cell_name: str) -> list[Exported]:
        """Return the grades for a cell that are later than all in a student's record."""
        dates = [exported.date for exported in account.exported.get(cell_name, [])]
        noted = self._exports.get(_cell(account, cell_name), [])
        return [exported for exported in noted if exported.date > max(dates, default=0)]

    def note(self, accounts: list[Account]) -> None:
        for account in accounts:
            for work in account.works:
                for rows in work.rows_by_file.values():
                    self._ties.update(_tie(account, work, row) for row in rows)
            for cell_name, grades in account.exported.items():
                withdrawn = [replace(exported, withdrawn=time.time()) for exported in grades]
                later = self.exports(account, cell_name)
                self._exports[_cell(account, cell_name)] = withdrawn + later
        if self._ties:
            reports.write(self._ties_file, "\n".join(sorted(self._ties)), durable=True)
        if self._exports:
            text = json.dumps(msgspec.to_builtins(self._exports))
            reports.write(self._exports_file, text, durable=True)


def _tie(account: Account, work: Work, row: Row) -> str:
    return hashed(account.name, work.lab, work.digest, sorted(normalized(row).items()))


def _cell(account: Account, cell_name: str) -> str:
    student = account.student
    # Moodle's id changes with each assignment, and is in the cell's name.
    return hashed(student.name, "" if account.lms == MOODLE else student.id, cell_name)
