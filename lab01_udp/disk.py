"""Syncs, locks and permissions of files: the calls that differ between Linux, macOS and Windows."""

import contextlib
import errno
import os
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import BinaryIO

if sys.platform != "win32":
    import fcntl

ACCESS_LIST = "system.posix_acl_access"  # the extended attribute in which Linux keeps it


@contextlib.contextmanager
def _if_available() -> Iterator[None]:
    """Ignore that a file lacks an attribute, or its file system a feature, as network drives do."""
    try:
        yield
    except OSError as error:
        if error.errno not in (errno.ENODATA, errno.ENOTSUP, errno.ENOTTY, errno.EINVAL):
            raise


def sync(fd: int) -> None:
    """Return when a file is on disk."""
    os.fsync(fd)
    if sys.platform == "darwin":  # There fsync() leaves the data in the disk's cache.
        with _if_available():
            fcntl.fcntl(fd, fcntl.F_FULLFSYNC)


def start_writing(fd: int) -> None:
    """Let the disk begin to write a file, and return at once. This shortens the next sync."""
    if sys.platform == "linux":
        os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)


def rename(old: Path, new: Path) -> None:
    """Rename a file in one step; return when the new name is on disk."""
    old.replace(new)
    # The name is a part of the folder. Windows cannot open that, and syncs the name with the file.
    fd = os.open(new, os.O_RDWR) if sys.platform == "win32" else os.open(new.parent, os.O_RDONLY)
    try:
        with _if_available():
            sync(fd)
    finally:
        os.close(fd)


def lock(file: BinaryIO) -> None:
    """Lock a file until it is closed; raise OSError if another process has the lock."""
    if sys.platform != "win32":  # There an open file cannot be removed anyway.
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)


def copy_access(old: Path, fd: int) -> None:
    """Give a file the group, access list, permissions and owner of the one that it replaces."""
    if sys.platform != "win32":  # There Python cannot set them.
        status = old.stat()
        mode = status.st_mode & 0o777  # without set-user-id, since the content is new
        try:
            os.fchown(fd, -1, status.st_gid)
            _copy_access_list(old, fd)
        except OSError:  # The same mode could let other users in, so only the owner keeps access.
            mode &= 0o700
        with contextlib.suppress(OSError):  # This file system has no permissions.
            os.fchmod(fd, mode)
        with contextlib.suppress(OSError):  # Only root may give a file away.
            os.fchown(fd, status.st_uid, -1)


def _copy_access_list(old: Path, fd: int) -> None:
    if sys.platform == "linux":
        access_list = None
        with _if_available():
            access_list = os.getxattr(old, ACCESS_LIST)
        if access_list:
            os.setxattr(fd, ACCESS_LIST, access_list)
        else:
            with _if_available():
                os.removexattr(fd, ACCESS_LIST)  # which the file may have from its folder
