"""A rollback journal for OUT: before a run changes a file, it keeps the file's old state.

Each run that changes the record or the settings is a numbered step. A run that only writes pages
again joins the step before it, so repeating a mistaken command does not hide it from `--undo`.

    record/undo/7/run                    the command of step 7, and whether it has ended
    record/undo/7/seal                   how that step has left OUT; see seals.py
    record/undo/7/files/index.html.old   the file as it was before that step
    record/undo/7/files/cy/report.md.none    there was no such file
    record/undo/undoing/                 the step that is being taken back
    record/undo/undone/                  that step afterwards, with what it had written as *.undone
    record/undo/missing/files/           earlier files of students who were missing from OUT

A step changes its state by one rename, and all work in between can be repeated after a kill.
"""

import contextlib
import json
import os
import shutil
import time
from collections.abc import Callable
from dataclasses import asdict, dataclass
from pathlib import Path

from labtools.datatypes.files import Unusable
from labtools.grading import reports
from labtools.semester.storage import seals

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


@dataclass(frozen=True)
class Version:
    """A folder with files of OUT as they were at one time. Their names may have a suffix."""

    top: Path
    suffix: str = ""

    def path_of(self, name: Path) -> Path:
        """Return where it would have a file, which is given by its path within OUT."""
        return self.top / f"{name}{self.suffix}"

    def files(self, pattern: str) -> dict[Path, Path]:
        """Return the files that fit a pattern, by the path that each has within OUT."""
        found = {}
        for path in sorted(self.top.glob(pattern + self.suffix)):
            if path.is_file():
                name = path.relative_to(self.top).as_posix().removesuffix(self.suffix)
                found[Path(name)] = path
        return found


class Journal:
    """Changes the files in OUT, and takes the changes back. The caller must hold OUT's lock."""

    def __init__(self, out: Path, folder: Path) -> None:
        self._out = out
        self._folder = folder
        self._undoing = folder / "undoing"
        self.undone = folder / "undone"
        self._missing = folder / "missing"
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
        seals.make(self._folder_of(self._step) / "seal", self._out)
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
            if not self._step and path == self._out / seals.PAGE and path.exists():
                self._extend_seals(path, data)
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

    def set_aside(self, step: Step, is_chosen: Callable[[Path], bool]) -> None:
        """Move files out of a step, so that `undo` leaves them out. Only `forget` deletes them.

        Args:
            is_chosen: it gets the path that a file has within OUT.
        """
        top = self._folder_of(step) / "files"
        for path in list(filter(Path.is_file, top.rglob("*"))):
            name = path.relative_to(top)
            if is_chosen(name.with_suffix("")):
                _copy(path, self._missing / "files" / name)
                path.unlink()

    def keep_aside(self, version: Path, name: Path) -> Path:
        """Copy a step's version of a file to where it outlasts that step; return the copy."""
        copy = Version(self._missing / "files", _OLD).path_of(name)
        _copy(version, copy)
        return copy

    def seal_of(self, step: Step) -> Path | None:
        """Return a step's seal. It has none if it was interrupted, or if it has format 10."""
        seal = self._folder_of(step) / "seal"
        return seal if step.has_ended and seal.exists() else None

    def names(self, pattern: str, step: Step | None = None) -> set[Path]:
        """Return the files within OUT that fit a pattern, and that this or any step has changed."""
        names: set[Path] = set()
        for folder in [self._folder_of(step)] if step else [self._missing, *self._steps()]:
            for suffix in _OLD, _NONE:
                names.update(Version(folder / "files", suffix).files(pattern))
        return names

    def version_before(self, step: Step) -> Version:
        return Version(self._folder_of(step) / "files", _OLD)

    def versions(self) -> list[Version]:
        """Return what each step has replaced, the oldest first, and then what was set aside."""
        return [Version(folder / "files", _OLD) for folder in [*self._steps(), self._missing]]

    def undone_versions(self) -> list[Version]:
        """Return what the last `undo` has restored, and what it has discarded."""
        return [Version(self.undone / "files", suffix) for suffix in (_OLD, _UNDONE)]

    def rewrite(self, path: Path, content: str | bytes) -> None:
        """Change a file of OUT or of the journal for good, as if it had always had this content."""
        data = reports.encoded(content)
        if not reports.has_content(path, data):
            before = path.stat()
            self._extend_seals(path, data)
            reports.write(path, data, durable=True)
            # The date of Moodle's worksheet decides whether its grades replace those in Moodle.
            os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))

    def forget(self, is_unwanted: Callable[[Path], bool]) -> None:
        """Delete all states of some files, given by their paths within OUT, and what kills left."""
        shutil.rmtree(self._folder / "trash", ignore_errors=True)
        for top in self._folder.glob("*/files"):
            for path in sorted(top.rglob("*"), reverse=True):  # A folder comes after its files.
                if path.is_dir():
                    with contextlib.suppress(OSError):  # It is not empty.
                        path.rmdir()
                elif path.suffix == ".new" or is_unwanted(path.relative_to(top).with_suffix("")):
                    path.unlink()

    def edit_commands(self, edit: Callable[[str], str]) -> None:
        for path in self._folder.glob("*/run"):
            with contextlib.suppress(Unusable):  # Only taking it back needs a damaged step.
                step = _read_step(path.parent)
                step.command = edit(step.command)
                reports.write(path, json.dumps(asdict(step)), durable=True)

    def _extend_seals(self, path: Path, data: bytes) -> None:
        """Keep the seals whole when a file gets new content outside of a step."""
        old = seals.checksum(path.read_bytes())
        new = seals.checksum(data)
        for seal in self._folder.glob("*/seal"):
            seals.extend(seal, old, new)

    def _folder_of(self, step: Step) -> Path:
        return self._folder / str(step.number)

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
        path = self._folder_of(step) / "run"
        reports.write(path, json.dumps(asdict(step)), durable=True)

    def _keep(self, path: Path) -> None:
        """Note a file's state in the last step, unless that step has changed it before."""
        step = self._step or self.last_step()
        if not step:
            return
        top = self._folder_of(step) / "files"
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
    except FileNotFoundError, ValueError, TypeError:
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
