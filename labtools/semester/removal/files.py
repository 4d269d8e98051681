"""Find each file that may name a student, in OUT and in the journal, and read who is in them."""

import re
from collections.abc import Iterator
from pathlib import Path

from labtools.catalog import slug
from labtools.grading.loader import known
from labtools.semester.removal import sheets
from labtools.semester.removal.census import REMOVED, Census
from labtools.semester.removal.mentions import classmate_in
from labtools.semester.similarity import comparison
from labtools.semester.storage.copies import ALL_COPIES
from labtools.semester.storage.journal import Version
from labtools.semester.storage.record import Semester

MATCHES = f"{comparison.FOLDER}/*.json"


class Files:
    """The files of OUT, with their earlier versions. Nothing here writes to them."""

    def __init__(self, semester: Semester) -> None:
        self._semester = semester
        self.labs = {*semester.labs, *known.ids()}
        self.slugs = set(map(slug, self.labs))  # Files of other names are the teacher's.
        self._present = Version(semester.out)
        self.older_graders = [Version(folder) for folder in _older_graders(semester.out)]
        self.versions = [*self.older_graders, *semester.journal.versions(), self._present]

    def find(self, pattern: str) -> Iterator[Path]:
        for version in self.versions:
            yield from version.files(pattern).values()

    def take_census(self, census: Census) -> None:
        """Tell a census of all students in these files."""
        for version in reversed(self.versions):
            for path in version.files("summary.csv").values():
                for row in sheets.read_summary(path):
                    is_current = version is self._present
                    census.note_folder(row["submission"], row.get("name", ""), is_current)
                    self.slugs.update(list(row)[1 : list(row).index("points")])
        # A killed run may have noted a new record without writing it. Reports come after records.
        pattern = "*/report.md" if census.was_interrupted else "record/*.json"
        for name in self._semester.journal.names(pattern):
            census.note_folder(owner(name))
        matches = [match for path in self.find(MATCHES) for match in comparison.read(path)[1]]
        for match in matches:
            census.note_folder(match.name)
        for path in self.find(ALL_COPIES):
            sheets.note_students(path, census)
        self._note_likes(census, {match.other for match in matches})
        for path in self.teachers_tables():  # A removal in format 10 has left only these.
            census.note_removed(filter(census.is_removed_word, sheets.named_in(path, self.labs)))

    def teachers_tables(self) -> list[Path]:
        """Return the copies that we have made of the teacher's files."""
        paths = list(self.find(ALL_COPIES))
        for version in self.versions[:-1]:  # The present one is the teacher's own.
            paths += version.files("overrides.csv").values()
        return paths

    def _note_likes(self, census: Census, compared: set[str]) -> None:
        """Note the classmates of whom a record tells, and whom no comparison has any more."""
        for account in self._semester:
            for work in account.works:
                classmate = classmate_in(work.like)
                is_compared = classmate in compared or work.like in compared
                if classmate != REMOVED and not is_compared:
                    census.note_removed(filter(census.is_removed_word, [classmate]))


def owner(name: Path) -> str:
    """Return the student to whom a file belongs, or its first folder. `name` is relative to OUT."""
    record = re.fullmatch(r"record/([^/]+)\.(json|\d+\.damaged)", name.as_posix())
    return record[1] if record else name.parts[0]


def _older_graders(out: Path) -> list[Path]:
    """Return the folders that `results_files.keep_older` has made."""
    return [folder for folder in sorted(out.glob("grader-version-[0-9]")) if folder.is_dir()]
