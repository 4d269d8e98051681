"""Find each file that may have a removed student, in OUT and in the journal, and cut it."""

import re
import shutil
from collections.abc import Callable, Iterator
from pathlib import Path

from labtools.catalog import slug
from labtools.grading.loader import known
from labtools.grading.reports.review import some
from labtools.grading.term import cache, similarity
from labtools.grading.term.copies import COPIES
from labtools.grading.term.journal import Version
from labtools.grading.term.record import Term
from labtools.grading.term.removal import pages, sheets
from labtools.grading.term.removal.census import REMOVED, Census
from labtools.grading.term.removal.mentions import Mentions, classmate_in
from labtools.grading.term.removal.pairs import Pairs

_COPIES = f"{COPIES.as_posix()}/*/*"
_MATCHES = f"{similarity.FOLDER}/*.json"


def erase_removed_students(term: Term, say: Callable[[str], None]) -> None:
    """Cut the students whom the teacher has removed out of OUT. This cannot be taken back."""
    if not term.folder.is_dir():  # Without a record, OUT is not locked.
        return
    if folders := _Eraser(term).erase():
        say(f"erased from the rest of {term.out}, since their records are deleted: {some(folders)}")


class _Eraser:
    def __init__(self, term: Term) -> None:
        self._term = term
        self._census = Census(term)
        self._labs = {*term.labs, *known.ids()}
        self._slugs = set(map(slug, self._labs))  # Files of other names are the teacher's.
        self._present = Version(term.out)
        self._older_graders = [Version(folder) for folder in _older_graders(term.out)]
        self._versions = [*self._older_graders, *term.journal.versions(), self._present]

    def erase(self) -> list[str]:
        """Return the folders that the erased students had."""
        self._take_census()
        if not self._census.removed_words:
            self._cut_copies()  # After a removal under 1.11.0, nothing else may be left.
            return []
        for path in self._files("gradebook.csv"):
            sheets.note_students(path, self._census)
        # Its students are not removed but taken back, so it must not count in the census.
        self._versions[:0] = self._term.journal.undone_versions()
        cache.clear(self._term)
        self._cut_mentions()
        self._cut_reports()
        # The census is taken from the files below. They go last, so that a killed run is continued.
        self._cut_comparisons()
        self._cut_copies()
        self._delete_own_files()
        self._cut("summary.csv", sheets.cut_summary)
        return sorted(self._census.removed)

    def _take_census(self) -> None:
        census = self._census
        for version in reversed(self._versions):
            for path in version.files("summary.csv").values():
                for row in sheets.read_summary(path):
                    is_current = version is self._present
                    census.note_folder(row["submission"], row.get("name", ""), is_current)
                    self._slugs.update(list(row)[1 : list(row).index("points")])
        # A killed run may have noted a new record without writing it. Reports come after records.
        pattern = "*/report.md" if census.was_interrupted else "record/*.json"
        for name in self._term.journal.names(pattern):
            census.note_folder(_owner(name))
        matches = [match for path in self._files(_MATCHES) for match in similarity.read(path)[1]]
        for match in matches:
            census.note_folder(match.name)
        for path in self._files(_COPIES):
            sheets.note_students(path, census)
        self._note_likes({match.other for match in matches})

    def _note_likes(self, compared: set[str]) -> None:
        """Note the classmates of whom a record tells, and whom no comparison has any more."""
        for account in self._term:
            for work in account.works:
                classmate = classmate_in(work.like)
                is_compared = classmate in compared or work.like in compared
                if classmate != REMOVED and not is_compared:
                    self._census.note_removed(filter(self._census.is_removed_word, [classmate]))

    def _cut_mentions(self) -> None:
        named: set[str] = set()
        for path in *self._files(_COPIES), self._term.out / "overrides.csv":
            named |= sheets.named_in(path, self._labs)
        mentions = Mentions(self._term, self._census, named)
        mentions.cut_accounts()
        for path in self._files("record/*.json"):
            self._rewrite(path, mentions.cut_record(path))
        for path in self._files("settings.json"):
            self._rewrite(path, mentions.cut_settings(path))
        self._term.journal.edit_commands(self._census.masked)

    def _cut_reports(self) -> None:
        self._cut("index.html", pages.cut_index)
        self._cut("junit.xml", pages.cut_junit)
        self._cut("feedback.zip", pages.cut_feedback)
        self._cut("gradebook.csv", sheets.cut_gradebook)
        for version in self._versions:
            for name, path in version.files("gradebooks/*.csv").items():
                if name.stem in self._slugs:
                    self._rewrite(path, sheets.cut_gradebook(path, self._census))

    def _cut_comparisons(self) -> None:
        for version in self._versions:
            stored = {name.stem: path for name, path in version.files(_MATCHES).items()}
            for name, page in version.files(f"{similarity.FOLDER}/*.html").items():
                if name.stem in stored or name.stem in self._slugs:
                    self._rewrite(page, self._pairs(stored.get(name.stem)).cut_page(page))
            for path in stored.values():
                self._rewrite(path, self._pairs(path).cut_matches())

    def _pairs(self, path: Path | None) -> Pairs:
        _, matches = similarity.read(path) if path else ("", [])
        return Pairs(self._term, self._census, matches)

    def _cut_copies(self) -> None:
        paths = list(self._files(_COPIES))
        for version in self._older_graders:
            paths += version.files("overrides.csv").values()
        for path in paths:
            self._rewrite(path, sheets.cut_copy(path, self._census, self._labs))

    def _delete_own_files(self) -> None:
        removed = self._census.removed
        for version in self._older_graders:
            for folder in version.top.iterdir():
                if folder.name in removed and folder.is_dir():
                    shutil.rmtree(folder)
        for temporary in self._term.folder.glob(".*.new"):  # A killed run has left it.
            temporary.unlink()
        self._term.journal.forget(lambda name: _owner(name) in removed)

    def _files(self, pattern: str) -> Iterator[Path]:
        for version in self._versions:
            yield from version.files(pattern).values()

    def _cut(self, pattern: str, cut: Callable[[Path, Census], str | bytes | None]) -> None:
        for path in self._files(pattern):
            self._rewrite(path, cut(path, self._census))

    def _rewrite(self, path: Path, content: str | bytes | None) -> None:
        if content is not None:
            self._term.journal.rewrite(path, content)


def _older_graders(out: Path) -> list[Path]:
    """Return the folders that `migration.keep_older` has made."""
    return [folder for folder in sorted(out.glob("grader-version-[0-9]")) if folder.is_dir()]


def _owner(name: Path) -> str:
    """Return the student to whom a file belongs, or its first folder. `name` is relative to OUT."""
    record = re.fullmatch(r"record/([^/]+)\.(json|\d+\.damaged)", name.as_posix())
    return record[1] if record else name.parts[0]
