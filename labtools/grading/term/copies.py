"""The copies that OUT keeps of the files that the options name.

A copy lies in a folder that is named after its content, so no run replaces one that a lab needs.
"""

import tempfile
from pathlib import Path

from labtools.grading.submissions import Unusable
from labtools.grading.term.basis import hashed
from labtools.grading.term.journal import Journal
from labtools.grading.term.record import FOLDER
from labtools.grading.term.saved_settings import SavedFile

COPIES = Path(FOLDER, "copies")
ALL_COPIES = f"{COPIES.as_posix()}/*/*"


class Copies:
    """Holds the content of this run's files until the run may write to OUT."""

    def __init__(self, out: Path, scratch: Path) -> None:
        self.folder = out / COPIES
        self._scratch = scratch
        self._entries: dict[Path, SavedFile] = {}
        self.dates: dict[str, int] = {}  # when the teacher has saved each file, by its checksum
        self._unsaved: dict[SavedFile, dict[Path, bytes]] = {}

    def entry(self, path: Path) -> SavedFile:
        """Return the entry of a file or a rubric's folder. Read it once, since it may be a pipe."""
        if path not in self._entries:
            self._entries[path] = self._read(path)
        return self._entries[path]

    def has(self, path: Path) -> bool:
        """Tell whether a file is one of the copies, and not the teacher's own."""
        return path.resolve().is_relative_to(self.folder.resolve())

    def to_parse(self, path: Path) -> Path:
        """Return this path, or a temporary file with what its pipe has given."""
        if not _is_pipe(path):
            return path
        [content] = self._unsaved[self.entry(path)].values()
        return self.spool(path.name, content)

    def spool(self, name: str, content: bytes) -> Path:
        """Write a temporary file that lasts as long as this run; return its path."""
        self._scratch.mkdir(parents=True, exist_ok=True)
        spooled = Path(tempfile.mkdtemp(dir=self._scratch), name)
        spooled.write_bytes(content)
        return spooled

    def save(self, file: SavedFile, journal: Journal) -> None:
        """Write the copy of a file, if this run has read that version."""
        for path, content in self._unsaved.get(file, {}).items():
            journal.store(path, content)

    def _read(self, path: Path) -> SavedFile:
        files = sorted(path.glob("*.json")) if path.is_dir() else [path]
        try:
            contents = {file.relative_to(path): file.read_bytes() for file in files}
            date = max((file.stat().st_mtime for file in files), default=0)
        except OSError as error:
            raise Unusable(f"{path} cannot be read: {error.strerror}") from error
        copy_name = "piped" if _is_pipe(path) else path.resolve().name
        copy = self.folder / hashed(*contents.values()) / copy_name
        original = copy if _is_pipe(path) else path
        entry = SavedFile(original.resolve(), copy.resolve())
        self._unsaved[entry] = {copy / name: content for name, content in contents.items()}
        self.dates[entry.checksum] = int(date)
        return entry


def _is_pipe(path: Path) -> bool:
    return not (path.is_file() or path.is_dir())
