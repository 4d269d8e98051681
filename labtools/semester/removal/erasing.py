"""Cut the removed students of a census out of each file, in OUT and in the journal."""

import shutil
from collections.abc import Callable
from pathlib import Path

from labtools.semester.removal import pages, sheets
from labtools.semester.removal.census import Census
from labtools.semester.removal.files import MATCHES, Files, owner
from labtools.semester.removal.mentions import Mentions
from labtools.semester.removal.pairs import Pairs
from labtools.semester.similarity import comparison
from labtools.semester.storage import cache, saved_settings
from labtools.semester.storage.copies import ALL_COPIES
from labtools.semester.storage.exported import Exported
from labtools.semester.storage.record import Semester


class Eraser:
    def __init__(self, semester: Semester, files: Files, census: Census) -> None:
        self._semester = semester
        self._files = files
        self._census = census

    def erase(self) -> None:
        """Change the files for good. This cannot be taken back."""
        for path in self._files.find("gradebook.csv"):
            sheets.note_students(path, self._census)
        # Its students are not removed but taken back, so it must not count in the census.
        self._files.versions[:0] = self._semester.journal.undone_versions()
        cache.clear(self._semester)
        self._cut_exported_grades()
        self._cut_mentions()
        self._cut_reports()
        # The census is taken from the files below. They go last, so that a killed run is continued.
        self._cut_comparisons()
        self._cut_copies()
        self._delete_own_files()
        self._cut("summary.csv", sheets.cut_summary)

    def _cut_exported_grades(self) -> None:
        census = self._census
        exported = Exported(self._semester)
        exported.forget(lambda name: name in census.removed or census.is_removed_word(name))
        exported.save()

    def _cut_mentions(self) -> None:
        out = self._semester.out
        saved = saved_settings.read(out)
        overrides = [out / saved_settings.OVERRIDES, *(saved.overrides if saved else [])]
        named: set[str] = set()
        for path in *self._files.find(ALL_COPIES), *overrides:
            named |= sheets.named_in(path, self._files.labs)
        mentions = Mentions(self._semester, self._census, named)
        mentions.cut_accounts()
        for path in self._files.find("record/*.json"):
            self._rewrite(path, mentions.cut_record(path))
        for path in self._files.find("settings.json"):
            self._rewrite(path, mentions.cut_settings(path))
        self._semester.journal.edit_commands(self._census.masked)

    def _cut_reports(self) -> None:
        self._cut("index.html", pages.cut_index)
        self._cut("junit.xml", pages.cut_junit)
        self._cut("feedback.zip", pages.cut_feedback)
        self._cut("gradebook.csv", sheets.cut_gradebook)
        for version in self._files.versions:
            for name, path in version.files("gradebooks/*.csv").items():
                if name.stem in self._files.slugs:
                    self._rewrite(path, sheets.cut_gradebook(path, self._census))

    def _cut_comparisons(self) -> None:
        for version in self._files.versions:
            stored = {name.stem: path for name, path in version.files(MATCHES).items()}
            for name, page in version.files(f"{comparison.FOLDER}/*.html").items():
                if name.stem in stored or name.stem in self._files.slugs:
                    self._rewrite(page, self._pairs(stored.get(name.stem)).cut_page(page))
            for path in stored.values():
                self._rewrite(path, self._pairs(path).cut_matches())

    def _pairs(self, path: Path | None) -> Pairs:
        _, matches = comparison.read(path) if path else ("", [])
        return Pairs(self._semester, self._census, matches)

    def _cut_copies(self) -> None:
        for path in self._files.teachers_tables():
            self._rewrite(path, sheets.cut_copy(path, self._census, self._files.labs))

    def _delete_own_files(self) -> None:
        removed = self._census.removed
        for version in self._files.older_graders:
            for folder in version.top.iterdir():
                if folder.name in removed and folder.is_dir():
                    shutil.rmtree(folder)
        for temporary in self._semester.folder.glob(".*.new"):  # A killed run has left it.
            temporary.unlink()
        self._semester.journal.forget(lambda name: owner(name) in removed)

    def _cut(self, pattern: str, cut: Callable[[Path, Census], str | bytes | None]) -> None:
        for path in self._files.find(pattern):
            self._rewrite(path, cut(path, self._census))

    def _rewrite(self, path: Path, content: str | bytes | None) -> None:
        if content is not None:
            self._semester.journal.rewrite(path, content)
