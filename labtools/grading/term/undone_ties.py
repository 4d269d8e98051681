"""Remember across --undo which submission each row of the overrides was written for.

The teacher's file keeps its rows. If an appeal is taken back and graded again, its row would look
new, and so would be tied to the submission before the appeal. The notes are hashes, which keep
nothing of a student who is removed later.
"""

from labtools.grading import reports
from labtools.grading.submissions.tables import Row
from labtools.grading.term.basis import hashed
from labtools.grading.term.override_files import normalized
from labtools.grading.term.record import Account, Term, Work


class UndoneTies:
    """The ties that the records had before --undo replaced them."""

    def __init__(self, term: Term) -> None:
        self._path = term.folder / "undo" / "ties"
        text = self._path.read_text("ascii", "replace") if self._path.exists() else ""
        self._hashes = set(text.split())

    def has(self, account: Account, work: Work, row: Row) -> bool:
        return _hash(account, work, row) in self._hashes

    def note(self, accounts: list[Account]) -> None:
        for account in accounts:
            for work in account.works:
                for rows in work.rows_by_file.values():
                    self._hashes.update(_hash(account, work, row) for row in rows)
        if self._hashes:
            reports.write(self._path, "\n".join(sorted(self._hashes)), durable=True)


def _hash(account: Account, work: Work, row: Row) -> str:
    return hashed(account.name, work.lab, work.digest, sorted(normalized(row).items()))
