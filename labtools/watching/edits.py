"""Bring the user's edits into the copies of their folder, in which the watched programs run."""

import shutil
from pathlib import Path

from labtools.datatypes.files import sources, work_files
from labtools.grading.runner import stray_imports


class Edits:
    """The user's own folder, from the start of a run on."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._first_protos = self._protos()

    def _protos(self) -> set[bytes]:
        return {path.read_bytes() for path in work_files(self._folder) if path.suffix == ".proto"}

    def copy_to(self, copy: Path) -> None:
        """Replace the Python files of a copy. Files that its program has written stay."""
        try:
            if self._protos() != self._first_protos:  # The relays and the peers have the old one.
                raise ValueError("the .proto has changed: press Ctrl-C, and run the command again")
            for path in sources(self._folder):
                target = copy / path.relative_to(self._folder)
                target.parent.mkdir(parents=True, exist_ok=True)
                shutil.copyfile(path, target)
        except OSError as error:
            raise ValueError(f"cannot copy your files: {error}") from None
        stray_imports.remove(sources(copy))
