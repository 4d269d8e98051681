"""The server's files: each gets its name only when it is complete and on disk."""

import contextlib
import errno
import functools
import inspect
import ntpath
import os
import random
import re
import shutil
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

import disk

LAB = Path(__file__).parent
UNFINISHED = re.compile(r"\.upload-[0-9a-f]{64}")  # the name of a file until it is saved
WRITE_BUFFER = 256 << 10  # bytes
WRITE_BACK_EVERY = 1 << 20  # bytes
MAX_UNSYNCED = 8 << 20  # bytes of one upload: a disk of 5 MB/s writes them in under 2 s

type Saved = Callable[[str, int], None]  # called with the name and the size of each saved file


class FileUpload:
    """A file that the server is receiving: an Upload of stop_and_wait.py."""

    def __init__(self, path: Path, saved: Saved) -> None:
        self._path = path
        self._saved = saved
        self._size = 0  # bytes
        self._plan_sync()
        self._temporary = path.with_name(f".upload-{os.urandom(32).hex()}")
        mode = 0o600 if os.path.isfile(path) else 0o666  # The older file may be private.
        opener = functools.partial(os.open, mode=mode)
        self._file = open(self._temporary, "xb", WRITE_BUFFER, opener=opener)  # noqa: SIM115
        with contextlib.suppress(OSError):  # This file system has no locks.
            disk.lock(self._file)  # A server that starts in this folder then spares the file.

    def _plan_sync(self) -> None:
        """Choose the size at which the file is synced next.

        A client waits only 3 s for its last ack, so most of a large file must be on disk before.
        The size is random, because uploads advance in step. If hundreds of them synced in the same
        round, the server would be deaf for so long that all of its clients would give up.
        """
        self._sync_due = self._size + random.randint(MAX_UNSYNCED // 2, MAX_UNSYNCED)

    def write(self, data: bytes | memoryview) -> None:
        self._size += self._file.write(data)
        if self._size >= self._sync_due:
            disk.sync(self._file.fileno())
            self._plan_sync()
        elif self._size % WRITE_BACK_EVERY < len(data):  # The size has passed a multiple of it.
            disk.start_writing(self._file.fileno())

    def save(self) -> None:
        self._file.flush()
        if os.path.isfile(self._path):
            disk.copy_access(self._path, self._file.fileno())
        disk.sync(self._file.fileno())
        self._file.close()
        try:
            disk.rename(self._temporary, self._path)
        except FileNotFoundError as error:
            reason = "the unfinished file or its folder was removed during the upload"
            raise OSError(error.errno, f"{reason}: send it again") from error
        self._saved(self._path.name, self._size)

    def discard(self) -> None:
        with contextlib.suppress(OSError):  # The disk is full.
            self._file.close()
        with contextlib.suppress(OSError):  # Another program has removed the file.
            self._temporary.unlink()


class Folder:
    """The folder for the server's files. Raise OSError if it cannot be read and written."""

    def __init__(self, path: str, saved: Saved) -> None:
        names = os.listdir(path)
        tempfile.TemporaryFile(dir=path).close()  # Fail now, and not at the first upload.
        self._path = Path(path).resolve()
        self._saved = saved
        self._is_lab = self._path.samefile(LAB)
        self._is_subfolder = self._path.parent.samefile(LAB) and self._path.name in ("cli", "plain")
        for name in filter(UNFINISHED.fullmatch, names):
            with contextlib.suppress(OSError):  # Its server still runs.
                remove_leftover(self._path / name)

    def create(self, filename: str, total_size: int) -> FileUpload:
        """Return a new upload; raise OSError if the file must not or could not be saved."""
        if reason := self._objection(filename):
            raise OSError(errno.EINVAL, reason)
        space = shutil.disk_usage(self._path)
        if space.total and total_size > space.free:  # Some file systems do not tell their size.
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        return FileUpload(self._path / filename, self._saved)

    def _objection(self, filename: str) -> str | None:
        """Return why no file can get this name here, if there is a reason."""
        if UNFINISHED.fullmatch(filename):
            return "the name is reserved"
        # Without the "./", isreserved() would take the "C:" of "C:x" for a drive, and allow it.
        if sys.platform == "win32" and ntpath.isreserved(f"./{filename}"):
            return 'not a plain file name on Windows, which forbids AUX, <>:"|?* and a final dot'
        if self._changes_lab(filename):
            return (
                "the file could replace or hide a module of the lab or of Python; choose another"
                " name, or give the server another folder with --dir"
            )
        if not os.path.isdir(self._path):
            return f"the folder '{self._path}' was removed: make it again"
        if os.path.isdir(self._path / filename):
            return os.strerror(errno.EISDIR)
        return None

    def _changes_lab(self, filename: str) -> bool:
        """Tell whether the file could replace a source of the lab, or hide a standard module.

        Python looks beside the script first, so a socket.py there would run at the next start.
        """
        module = inspect.getmodulename(filename.lower())  # Server.py is server.py on macOS.
        if module and self._is_lab:
            return module in {"server", "client", *sys.modules, *sys.stdlib_module_names}
        return bool(module) and self._is_subfolder


def remove_leftover(path: Path) -> None:
    """Remove the unfinished file of a server that was killed; raise OSError if it is in use."""
    with open(path, "r+b") as file:  # NFS locks only a file that is open for writing.
        disk.lock(file)
    path.unlink()
