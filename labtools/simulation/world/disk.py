"""What a crash leaves of a program's data directory.

The files are real, so every way to write them works. A kill leaves them as they are, without what
was still in the program's buffers. A power cut also takes away what was not synced:

- A file has the content of its last `fsync`. If it has only grown since, the first part of what
  was appended may stay too (a torn write).
- Files have the names that they had at the last `fsync` of anything. POSIX promises less, but file
  systems with a journal do this.

Only files that were written from Python lose anything: a library in C is not seen to sync. Files
outside the data directory are followed too, since a program may move one into it.
"""

import contextlib
import os
import shutil
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

_SYNCS_EACH_WRITE = getattr(os, "O_SYNC", 0) | getattr(os, "O_DSYNC", 0)


@dataclass(eq=False)
class _File:
    synced: bytes


class Loss(NamedTuple):
    """What a power cut has done to a file."""

    file: str
    kept: int = 0  # bytes that a torn write has left
    appended: int = 0  # of so many


class Disk:
    """Is told of each change to a file just before it is made. Paths are absolute."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.operations = 0  # so far; a crash after each of them leaves other files
        self._prefix = f"{folder}{os.sep}"
        self._names: dict[str, _File] = {}
        self._synced_names: dict[str, _File] = {}
        self._exempt: set[str] = set()

    def write(self, path: str, flags: int = 0) -> None:
        self.operations += 1
        if flags & _SYNCS_EACH_WRITE:
            self.exempt(path)
        self._follow(path)
        if path not in self._exempt and not os.path.isdir(path):
            self._names.setdefault(path, _File(b""))

    def remove(self, path: str) -> None:
        self.operations += 1
        self._follow(path)
        self._names.pop(path, None)

    def rename(self, old: str, new: str) -> None:
        self.operations += 1
        if os.path.isdir(old):
            self._rename_folder(old, new)
        elif old != new:
            self.link(old, new)
            self._names.pop(old, None)

    def link(self, old: str, new: str) -> None:
        """Give a file a further name. Its content is as durable as before."""
        self._follow(old)
        self._follow(new)
        if old in self._exempt:
            self.exempt(new)
        elif old in self._names and new not in self._exempt:
            self._names[new] = self._names[old]

    def _rename_folder(self, old: str, new: str) -> None:
        """A power cut undoes nothing to a folder, so the new names of its files last too."""

        def moved(path: str) -> str:
            is_inside = path.startswith(f"{old}{os.sep}")
            return new + path.removeprefix(old) if is_inside else path

        self._exempt = set(map(moved, self._exempt))
        self._names = {moved(path): file for path, file in self._names.items()}
        self._synced_names = dict(self._names)

    def exempt(self, path: str) -> None:
        """Never take anything from this file."""
        self._exempt.add(path)
        self._names.pop(path, None)
        self._synced_names.pop(path, None)

    def sync(self, descriptor: int) -> None:
        self.operations += 1
        opened = os.fstat(descriptor)
        for path, file in list(self._names.items()):
            try:
                if os.path.samestat(opened, os.stat(path)):
                    file.synced = Path(path).read_bytes()
            except FileNotFoundError:  # Opening it has failed, or its folder was removed.
                del self._names[path]
        self._synced_names = dict(self._names)

    def sync_all(self) -> None:
        self._names.clear()
        self._synced_names.clear()

    def after_crash(self, copy: Path, loses_power: bool, kept_share: float = 0.0) -> list[Loss]:
        """Write what a crash leaves into a new folder; return the files that lose something.

        The old folder still gets what the killed program's file objects flush as they are freed.

        Args:
            kept_share: of each unsynced append, the part that outlasts a power cut; less than 1.
        """
        if not self.folder.is_dir():
            return []
        shutil.copytree(self.folder, copy, copy_function=_copy_with_times)
        if not loses_power:
            return []
        # Windows cannot sync a folder, so there a program can do no more for a name than give it.
        lasting = self._synced_names if os.name == "posix" else self._names
        losses = []
        for path in sorted({*self._names, *lasting}):
            name = path.removeprefix(self._prefix)
            if name == path:
                continue
            file = lasting.get(path)
            is_in_place = file is not None and file is self._names.get(path)
            appended = _appended(copy / name, file) if file and is_in_place else b""
            kept = appended[: int(len(appended) * kept_share)]
            if _put_back(copy / name, file.synced + kept if file else None):
                losses.append(Loss(name, len(kept), len(appended)))
        return losses

    def _follow(self, path: str) -> None:
        """Begin to follow a file that is there. What it has so far counts as synced."""
        is_new = path not in self._names and path not in self._exempt
        if is_new and os.path.isfile(path):
            self._names[path] = _File(Path(path).read_bytes())
            self._synced_names.setdefault(path, self._names[path])


def _copy_with_times(source: str, target: str) -> None:
    """As `shutil.copy2`, which needs a call of Windows that Wine lacks."""
    shutil.copyfile(source, target)
    shutil.copystat(source, target)


def _appended(path: Path, file: _File) -> bytes:
    """Return what a file has got since its last sync, if it has changed in no other way."""
    content = path.read_bytes() if path.is_file() else b""
    return content[len(file.synced) :] if content.startswith(file.synced) else b""


def _put_back(path: Path, content: bytes | None) -> bool:
    """Give a path this content, or no file; return whether that is a change."""
    before = path.read_bytes() if path.is_file() else None
    if content is None:
        path.unlink(missing_ok=True)
    elif before != content:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)
    return before != content


class Descriptors:
    """What `os.open` has returned in a run. A real process would close them as it ends."""

    def __init__(self) -> None:
        self._opened: dict[int, os.stat_result] = {}

    def add(self, descriptor: int) -> None:
        self._opened[descriptor] = os.fstat(descriptor)

    def close(self) -> None:
        """Close those that are still open. A file object may own one, so free these first."""
        for descriptor, opened in self._opened.items():
            with contextlib.suppress(OSError):
                if os.path.samestat(opened, os.fstat(descriptor)):
                    os.close(descriptor)
        self._opened.clear()
