"""The students of whom OUT has neither a folder nor a record, though its other files name them.

The teacher may have removed them. But their files may also be away for a moment, or may have been
deleted by mistake. So only `erase` loses anything of them.
"""

from pathlib import Path

from labtools.semester.removal import sheets
from labtools.semester.removal.census import Census
from labtools.semester.removal.erasing import Eraser
from labtools.semester.removal.files import Files, owner
from labtools.semester.storage.journal import Step
from labtools.semester.storage.record import Semester, read_account


class MissingStudents:
    """Make it before anything is entered into the semester."""

    def __init__(self, semester: Semester) -> None:
        self._semester = semester
        self._accounts_at_start = set(semester)
        self._files = Files(semester)
        self._at_start = Census(semester)
        self._files.take_census(self._at_start)

    def folders(self) -> list[str]:
        """Return the folders that were missing at the start."""
        return sorted(self._at_start.removed)

    def entered_anew(self) -> list[str]:
        """Return those of `folders` whose students this run has met, so they are not removed."""
        names = set()
        for account in set(self._semester) - self._accounts_at_start:
            names |= {account.name, account.student.name, *account.aliases}
        removed = self._at_start.removed
        return [folder for folder in self.folders() if names & {folder, *removed[folder]}]

    def to_erase(self) -> list[str]:
        """Return who is still missing: the folders, or else the names that are left of them."""
        if not self._at_start.removed_words:
            return []
        return _names_in(self._census_now(Files(self._semester)))

    def erase(self) -> list[str]:
        """Erase those who are still missing, and return them. All accounts must be saved."""
        files = Files(self._semester)
        census = self._census_now(files)
        names = _names_in(census)
        if names:
            Eraser(self._semester, files, census).erase()
        return names

    def left_out_of(self, copy: Path) -> str | None:
        """Return our copy of a teacher's table without the missing students, if it has any."""
        if not self._at_start.removed_words:
            return None
        return sheets.cut_copy(copy, self._at_start, self._files.labs)

    def set_aside(self, step: Step) -> None:
        """Keep what a step has of the missing students, so that taking it back leaves them out."""
        self._semester.journal.set_aside(step, lambda name: owner(name) in self._at_start.removed)

    def how_to_bring_back(self, folder: str) -> str:
        """Keep the best version that is left of a missing record, and say how to restore it."""
        record = self._semester.file_of(folder)
        advice = f"To bring {folder} back, restore {self._semester.out / folder} and {record}."
        regrade = "grade the student's downloads again"
        if version := self._keep_latest_version(record):
            copy = f"copy the earlier version {version} to {record}"
            return f"{advice} If you have no backup, {copy}. Then {regrade}"
        return f"{advice} If you have no backup, {regrade}, which gives the marks anew"

    def _keep_latest_version(self, record: Path) -> Path | None:
        """Keep the journal's version with the most marks, since a record only gains them.

        This very run may delete the step that has it, as the oldest.
        """
        journal = self._semester.journal
        name = record.relative_to(self._semester.out)
        counts = {}
        for version in reversed(journal.versions()):
            path = version.path_of(name)
            if path.exists() and (account := read_account(path)):
                counts[path] = len(account.history)
        return journal.keep_aside(max(counts, key=counts.__getitem__), name) if counts else None

    def _census_now(self, files: Files) -> Census:
        census = Census(self._semester, self._at_start)
        census.spare(self.entered_anew())
        files.take_census(census)
        return census


def _names_in(census: Census) -> list[str]:
    return sorted(census.removed or filter(census.is_removed_word, census.removed_words))
