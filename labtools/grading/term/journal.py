"""A rollback journal for OUT: before a run changes a file, it keeps the file's old state.

Each run that changes the record or the settings is a numbered step. A run that only writes pages
again joins the step before it, so repeating a mistaken command does not hide it from `--undo`.

    record/undo/7/run                    the command of step 7, and whether it has ended
    record/undo/7/files/index.html.old   the file as it was before that step
    record/undo/7/files/cy/report.md.none    there was no such file
    record/undo/undoing/                 the step that is being taken back
    record/undo/undone/                  that step afterwards, with what it had written as *.undone

A step changes its state by one rename, and all work in between can be repeated after a kill.
"""

import contextlib
import json
import os
import shutil
import time
from dataclasses import asdict, dataclass
from pathlib import Path

from labtools.grading import reports
from labtools.grading.common.files import Unusable

KEPT_STEPS = 5
_OLD = ".old"
_NONE = ".none"
_UNDONE = ".undone"


@dataclass
class Step:
    """A run that has changed the semester."""

    number: int
    command: str
    key: str  # the same for a run that continues this one
    date: float
    has_ended: bool = False


class Journal:
    """Changes the files in OUT, and takes the changes back. The caller must hold OUT's lock."""

    def __init__(self, out: Path, folder: Path) -> None:
        self._out = out
        self._folder = folder
        self._undoing = folder / "undoing"
        self.undone = folder / "undone"
        self._command = "a program's own run"
        self._key = ""
        self._step: Step | None = None  # this run's, once it has one

    def begin(self, command: str, key: str) -> None:
        """Name this run. If it continues an interrupted run, both are one step."""
        self._command = command
        self._key = key
        last = self.last_step()
        if last and last.key == key and not last.has_ended and not self.has_undone:
            self._step = last

    def end(self) -> None:
        """Close this run's step, and delete the oldest steps."""
        if not self._step:
            return
        self._step.has_ended = True
        self._save(self._step)
        for folder in self._steps()[:-KEPT_STEPS]:
            self._delete(folder)

    def store(self, path: Path, content: str | bytes) -> None:
        """Write a file of the record or the settings. A change makes this run a step."""
        data = reports.encoded(content)
        if not reports.has_content(path, data):
            self._open_step()
            self._keep(path)
            reports.write(path, data, durable=True)

    def write(self, path: Path, content: str | bytes) -> None:
        """Write a file that is derived from the record."""
        data = reports.encoded(content)
        if not reports.has_content(path, data):
            self._keep(path)
            reports.write(path, data)

    def remove(self, path: Path) -> None:
        if path.exists():
            self._keep(path)
            path.unlink()

    def last_step(self) -> Step | None:
        """Return the step that `undo` would take back."""
        folders = [self._undoing] if self.is_undoing else self._steps()
        return _read_step(folders[-1]) if folders else None

    @property
    def has_undone(self) -> bool:
        """Whether a step was taken back, and no run has changed anything since."""
        return self.undone.exists()

    @property
    def is_undoing(self) -> bool:
        """Whether an interrupted `undo` has left OUT between two states."""
        return self._undoing.exists()

    def undo(self) -> dict[Path, Path]:
        """Take the last step back; return its files, each with where its discarded version is."""
        if not self.is_undoing:
            self._steps()[-1].replace(self._undoing)
        self._delete(self.undone)
        top = self._undoing / "files"
        discarded = {}
        for kept in [*top.rglob(f"*{_NONE}"), *top.rglob(f"*{_OLD}")]:
            if kept.is_file():
                name = kept.relative_to(top).with_suffix("")
                _restore(kept, self._out / name)
                discarded[self._out / name] = self.undone / "files" / f"{name}{_UNDONE}"
        self._undoing.replace(self.undone)
        return discarded

    def _steps(self) -> list[Path]:
        """Return the folders of the steps, the oldest first."""
        folders = (path.parent for path in self._folder.glob("*/run"))
        numbered = [folder for folder in folders if folder.name.isdecimal()]
        return sorted(numbered, key=lambda folder: int(folder.name))

    def _open_step(self) -> None:
        if self._step:
            return
        last = self.last_step()
        number = last.number + 1 if last else 1
        self._step = Step(number, self._command, self._key, time.time())
        self._save(self._step)
        self._delete(self.undone)

    def _save(self, step: Step) -> None:
        path = self._folder / str(step.number) / "run"
        reports.write(path, json.dumps(asdict(step)), durable=True)

    def _keep(self, path: Path) -> None:
        """Note a file's state in the last step, unless that step has changed it before."""
        step = self._step or self.last_step()
        if not step:
            return
        top = self._folder / str(step.number) / "files"
        name = path.relative_to(self._out)
        old = top / f"{name}{_OLD}"
        none = top / f"{name}{_NONE}"
        if old.exists() or none.exists():
            return
        if path.exists():
            _copy(path, old)
        else:
            reports.write(none, "")

    def _delete(self, folder: Path) -> None:
        """Delete a step. It is renamed first, since half a step must never be taken back."""
        trash = self._folder / "trash"
        shutil.rmtree(trash, ignore_errors=True)
        if folder.exists():
            folder.replace(trash)
            shutil.rmtree(trash)


def _read_step(folder: Path) -> Step:
    path = folder / "run"
    try:
        return Step(**json.loads(path.read_bytes()))
    except (FileNotFoundError, ValueError, TypeError):
        raise Unusable(
            f"{path} is damaged: delete {folder.parent}, which only --undo needs"
        ) from None


def _restore(kept: Path, path: Path) -> None:
    """Give a file the state that the journal has for it, and keep its present content."""
    discarded = kept.with_suffix(_UNDONE)
    if path.exists() and not discarded.exists():
        _copy(path, discarded)
    if kept.suffix == _OLD:
        _copy(kept, path)
        return
    path.unlink(missing_ok=True)
    with contextlib.suppress(OSError):  # The folder has other files, perhaps the teacher's.
        path.parent.rmdir()


def _copy(source: Path, target: Path) -> None:
    """Copy a file atomically. A hard link will do, since no run writes into an existing file."""
    target.parent.mkdir(parents=True, exist_ok=True)
    temporary = target.with_name(f".{target.name}.new")
    temporary.unlink(missing_ok=True)
    try:
        os.link(source, temporary)
    except OSError:  # FAT and some network drives have no hard links.
        shutil.copy2(source, temporary)
    os.replace(temporary, target)
    temporary.unlink(missing_ok=True)  # It stays if both were links to one file already.
