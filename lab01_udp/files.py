"""The server's files: each gets its name only when it is complete and on disk.

`Folder` is the folder for the files. `FileUpload` is one file that the server is receiving, with a
temporary name until it is saved. `Pace` decides how often an unfinished file is synced to disk.
"""

import contextlib
import errno
import os
import re
import secrets
import shutil
import time
from collections.abc import Callable
from pathlib import Path

import system
from sources import Sources

TEMPORARY = ".upload-"  # how the name of an unfinished file begins
UNFINISHED = re.compile(re.escape(TEMPORARY) + "[0-9a-f]{64}")  # the whole name
WRITE_BUFFER = 64 << 10  # bytes written at a time: the page cache takes aligned blocks faster
WRITE_BACK_EVERY = 1 << 20  # bytes
FIRST_LIMIT = 2 << 20  # bytes of all uploads together that may be unsynced; Pace adapts it
MIN_LIMIT, MAX_LIMIT = 128 << 10, 8 << 20  # bytes; a disk may become slow suddenly
SYNC_TIME = 0.2  # s: far less than the 3 s after which a client gives up
MAX_LATENCY = 0.03  # s of a sync: on a hard disk, or in a folder on another machine

Saved = Callable[[str, int], None]  # called with the name and the size of each saved file


class Pace:
    """Adapts the amount of unsynced data to the speed of the disk.

    The last message of an upload is acknowledged only when the whole file is on disk, and the
    client waits 3 s for that ack. So the server syncs each file often enough that the rest of all
    files together takes the disk about SYNC_TIME: all uploads may end at the same time.
    """

    def __init__(self):
        self.uploads = 0  # unfinished ones
        self._limit = FIRST_LIMIT  # unsynced bytes of all uploads together
        self._latency = MAX_LATENCY  # s that a sync takes, however little there is to write

    @property
    def sync_every(self) -> int:
        """How many unsynced bytes one upload may have."""
        return max(MIN_LIMIT, self._limit // self.uploads)

    def adapt(self, seconds: float) -> None:
        """Adapt the limit to the time that the sync of one upload has taken."""
        self._latency = min(self._latency, seconds)
        seconds_for_all = (seconds - self._latency) * self.uploads
        if seconds_for_all > SYNC_TIME:
            self._limit = max(MIN_LIMIT, self._limit // 2)
        elif seconds_for_all < SYNC_TIME / 2:
            self._limit = min(MAX_LIMIT, self._limit * 2)


class FileUpload:
    """A file that the server is receiving: an Upload of stop_and_wait.py.

    The temporary file is locked as long as the server's process runs. So the next server can remove
    the files that a killed server has left, and leave those of a running server alone.
    """

    def __init__(self, folder: system.FolderHandle, filename: str, pace: Pace, saved: Saved):
        self._name = filename
        self._pace = pace
        self._saved = saved
        self._size = self._synced = 0  # bytes written, bytes on disk
        self._unwritten = bytearray()
        self._next_write_back = MIN_LIMIT  # the size at which it is due
        self._temporary = TEMPORARY + secrets.token_hex(32)
        self._folder = system.duplicate_folder(folder)  # Folder may close its handle meanwhile.
        with contextlib.ExitStack() as cleanup:
            cleanup.callback(system.close_folder, self._folder)
            self._first_access = self._old_access()
            mode = 0o600 if self._first_access else 0o666  # that file may be private
            fd = system.create_locked(folder, self._temporary, mode)
            self._cleanup = cleanup.pop_all()
        self._file = open(fd, "wb", buffering=0)  # noqa: SIM115
        pace.uploads += 1

    def _old_access(self) -> tuple[os.stat_result, bytes | None] | None:
        """Return the status and the access list of the file that has the name now, if any."""
        old = system.file_at(self._folder, self._name)
        return (old, system.access_list_at(self._folder, self._name)) if old else None

    def write(self, data: bytes) -> None:
        self._unwritten += data
        while len(self._unwritten) >= WRITE_BUFFER:
            self._write_block()

    def _write_block(self) -> None:
        block = memoryview(self._unwritten)[:WRITE_BUFFER]
        self._unwritten = self._unwritten[WRITE_BUFFER:]
        self._size += len(block)
        while block:  # a disk that becomes full takes a part, and then fails
            block = block[self._file.write(block) :]
        if self._size >= self._next_write_back:
            self._write_back()
            self._next_write_back = self._size + min(WRITE_BACK_EVERY, self._pace.sync_every)

    def _write_back(self) -> None:
        """Have the disk work while the server receives; wait for it if too much is unsynced."""
        unsynced = self._size - self._synced
        if unsynced >= self._pace.sync_every:
            begun = time.monotonic()
            self._sync()
            self._pace.adapt(time.monotonic() - begun)
        elif hasattr(os, "posix_fadvise"):  # not on macOS and Windows
            # Linux starts to write these bytes to disk and returns at once.
            advice = os.POSIX_FADV_DONTNEED
            os.posix_fadvise(self._file.fileno(), self._synced, unsynced, advice)

    def _sync(self) -> None:
        system.sync(self._file.fileno())
        self._synced = self._size

    def save(self) -> None:
        self._write_block()  # the rest
        if access := self._old_access() or self._first_access:
            old, access_list = access
            system.copy_access(old, self._file.fileno(), access_list)
        self._sync()
        try:
            system.rename(self._folder, self._file, self._temporary, self._name)
        except FileNotFoundError as error:
            reason = "the unfinished file or its folder was removed during the upload"
            raise OSError(error.errno, f"{reason}: send it again") from error
        self._pace.uploads -= 1
        self._saved(self._name, self._size)
        self._cleanup.close()

    def discard(self) -> None:
        self._pace.uploads -= 1
        with contextlib.suppress(OSError):  # a network folder may report a full disk only now
            self._file.close()
        with contextlib.suppress(OSError):  # another program has removed it
            system.remove(self._folder, self._temporary)
        self._cleanup.close()


class Folder:
    """The folder for the server's files. Raise OSError if it cannot be read and written.

    An upload goes into the folder that has this path when the upload begins. If there is none, on
    Unix it goes into the last one, which may have been renamed.
    """

    def __init__(self, path: str, saved: Saved):
        self._handle = system.open_folder(path)
        self._path = os.fspath(path)
        with contextlib.suppress(FileNotFoundError):  # A removed current directory has no path.
            self._path = str(Path(path).absolute())  # "." would never name a new folder.
        self._sources = Sources()
        self._pace = Pace()
        self._saved = saved
        for name in os.listdir(self._handle):
            if UNFINISHED.fullmatch(name):
                with contextlib.suppress(OSError):  # its server still runs
                    system.remove_unlocked(self._handle, name)

    def create(self, filename: str, total_size: int) -> FileUpload:
        """Return a new upload; raise OSError if the file must not or could not be saved."""
        if UNFINISHED.fullmatch(filename):
            raise OSError(errno.EPERM, "the name is reserved")
        try:
            self._reopen()
            return self._create(filename, total_size)
        except FileNotFoundError as error:
            reason = f"the folder {self._path!r} was removed: make it again"
            raise OSError(error.errno, reason) from error
        except PermissionError as error:
            reason = f"cannot use the folder {self._path!r}: {error.strerror}"
            raise OSError(error.errno, reason) from error

    def _reopen(self) -> None:
        if os.path.isdir(self._path):
            last, self._handle = self._handle, system.open_folder(self._path)
            system.close_folder(last)

    def _create(self, filename: str, total_size: int) -> FileUpload:
        system.check_name(self._handle, filename)
        self._sources.check_name(self._handle, filename)
        disk = shutil.disk_usage(self._handle)
        if disk.total and total_size > disk.free:  # some file systems do not tell their size
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        return FileUpload(self._handle, filename, self._pace, self._saved)
