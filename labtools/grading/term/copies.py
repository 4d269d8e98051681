"""The copies that OUT keeps of the files that the options name.

A copy lies in a folder that is named after its content, so no run replaces one that a lab needs.
"""

import tempfile
from pathlib import Path

from labtools.grading.submissions import Unusable
from labtools.grading.term.basis import hashed
from labtools.grading.term.record import Term
from labtools.grading.term.saved_settings import SavedFile


class Copies:
    """Holds the content of this run's files until the run may write to OUT."""

    def __init__(self, term: Term, scratch: Path) -> None:
        self._term = term
        self._scratch = scratch
        self._unsaved: dict[Path, bytes] = {}

    def add(self, path: Path) -> tuple[SavedFile, Path]:
        """Read a file, or a rubric's folder; return its entry, and where to parse it."""
        files = sorted(path.glob("*.json")) if path.is_dir() else [path]
        try:
            contents = {file.relative_to(path): file.read_bytes() for file in files}
        except OSError as error:
            raise Unusable(f"{path} cannot be read: {error.strerror}") from error
        is_pipe = not (path.is_file() or path.is_dir())
        copy_name = "piped" if is_pipe else path.resolve().name
        copy = self._term.folder / "copies" / hashed(*contents.values()) / copy_name
        self._unsaved |= {copy / name: content for name, content in contents.items()}
        if not is_pipe:
            return SavedFile(path.resolve(), copy.resolve()), path
        # A pipe cannot be read a second time.
        self._scratch.mkdir(parents=True, exist_ok=True)
        spooled = Path(tempfile.mkdtemp(dir=self._scratch), path.name)
        spooled.write_bytes(self._unsaved[copy])
        return SavedFile(copy.resolve(), copy.resolve()), spooled

    def save(self) -> None:
        for path, content in self._unsaved.items():
            self._term.journal.store(path, content)


def have_same_content(one: SavedFile, other: SavedFile) -> bool:
    return one.copy.parent.name == other.copy.parent.name
