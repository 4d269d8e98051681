"""The copies that OUT keeps of the files that the options name.

A copy lies in a folder that is named after its content, so no run replaces one that a lab needs.
"""

import contextlib
import os
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from labtools.grading.submissions import Unusable
from labtools.semester.storage.basis import hashed
from labtools.semester.storage.journal import Journal
from labtools.semester.storage.record import FOLDER
from labtools.semester.storage.saved_settings import SavedFile

COPIES = Path(FOLDER, "copies")
ALL_COPIES = f"{COPIES.as_posix()}/*/*"


@dataclass(frozen=True)
class _Original:
    path: Path  # where this run can read it
    date: float
    contents: dict[Path, bytes]  # by the path of each file's copy


class Copies:
    """Holds the content of this run's files until the run may write to OUT."""

    def __init__(self, out: Path, scratch: Path) -> None:
        self._folder = out / COPIES
        self._scratch = scratch
        self._originals: dict[SavedFile, _Original] = {}

    def entry(self, path: Path) -> SavedFile:
        """Read a file, a pipe or a rubric's folder."""
        is_pipe = not (path.is_file() or path.is_dir())
        files = sorted(path.glob("*.json")) if path.is_dir() else [path]
        try:
            contents = [file.read_bytes() for file in files]
            date = max((file.stat().st_mtime for file in files), default=0)
        except OSError as error:
            raise Unusable(f"{path} cannot be read: {error.strerror}") from error
        copy = self._folder / hashed(*contents) / ("piped" if is_pipe else path.resolve().name)
        entry = SavedFile((copy if is_pipe else path).resolve(), copy.resolve())
        copied = dict(zip((copy / file.relative_to(path) for file in files), contents, strict=True))
        readable = self.spool(path.name, contents[0]) if is_pipe else path
        self._originals[entry] = _Original(readable, date, copied)
        return entry

    def newest(self, file: SavedFile) -> SavedFile:
        """Return a saved file with the teacher's edits, unless it is gone."""
        is_unread = file not in self._originals and file.path.exists()
        return self.entry(as_typed(file.path)) if is_unread else file

    def to_read(self, file: SavedFile) -> Path:
        """Return the teacher's file if this run has found that version in it, or else its copy."""
        if file in self._originals:
            return self._originals[file].path
        if not file.copy.exists():
            raise Unusable(f"{as_typed(file.path)} has changed or is gone, and OUT lacks its copy")
        return as_typed(file.copy)

    def has(self, path: Path) -> bool:
        """Tell whether a file is one of the copies, and not the teacher's own."""
        return path.resolve().is_relative_to(self._folder.resolve())

    def spool(self, name: str, content: bytes) -> Path:
        """Write a temporary file that lasts as long as this run; return its path."""
        self._scratch.mkdir(parents=True, exist_ok=True)
        spooled = Path(tempfile.mkdtemp(dir=self._scratch), name)
        spooled.write_bytes(content)
        return spooled

    def save(self, file: SavedFile, journal: Journal) -> int | None:
        """Write the copy of a file, if this run has read that version; return the file's date."""
        original = self._originals.get(file)
        if not original:
            return None
        for path, content in original.contents.items():
            journal.store(path, content)
            # The date of Moodle's worksheet decides whether its grades replace those in Moodle.
            os.utime(path, (original.date, original.date))
        return int(original.date)


@contextlib.contextmanager
def reading(option: str, is_remembered: bool) -> Iterator[None]:
    """Name the option in an error about a file that this run's command line does not name."""
    try:
        yield
    except Unusable as error:
        if not is_remembered:
            raise
        advice = f"correct it, give another --{option}, or --reset {option}"
        raise Unusable(f"{error}\nThat is the --{option} of an earlier run: {advice}") from error


def as_typed(path: Path) -> Path:
    """Return an absolute path without the current folder at its start."""
    return Path(os.path.relpath(path)) if path.is_relative_to(Path.cwd()) else path
