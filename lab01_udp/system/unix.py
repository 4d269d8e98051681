"""Sockets and folders on Linux and macOS."""

import contextlib
import errno
import fcntl
import os
import socket
import stat
import struct
import sys
from typing import BinaryIO

# --- Sockets ---

DONT_WAIT = socket.MSG_DONTWAIT
HAS_PKTINFO = True  # see endpoint.py
IPV6_RECVPKTINFO = socket.IPV6_RECVPKTINFO
IPV6_PKTINFO = socket.IPV6_PKTINFO
receive_from = socket.socket.recvfrom


def set_receive_timeout(sock: socket.socket, seconds: float) -> None:
    """Limit the wait for a datagram. settimeout() would cost one more system call for each."""
    timeval = struct.pack("ll", int(seconds), int(seconds % 1 * 1e6))
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, timeval)


# --- Files and folders ---

READ_FLAGS = os.O_RDONLY | os.O_NONBLOCK  # some files in /proc wait for data
FolderHandle = int  # a file descriptor: it follows a folder that is renamed
_ACCESS_LIST = "system.posix_acl_access"  # the extended attribute in which Linux keeps it


def open_folder(path: str) -> FolderHandle:
    """Open a folder; raise OSError if it cannot be read and written."""
    folder = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
    if not os.access(".", os.W_OK | os.X_OK, dir_fd=folder):
        os.close(folder)
        raise PermissionError(errno.EACCES, os.strerror(errno.EACCES))
    return folder


duplicate_folder = os.dup
close_folder = os.close


def check_name(folder: FolderHandle, name: str) -> None:
    """Raise OSError if no file can get this name."""
    try:
        mode = os.stat(name, dir_fd=folder).st_mode
    except OSError:  # there is nothing of this name
        return
    if stat.S_ISDIR(mode):
        raise IsADirectoryError(errno.EISDIR, os.strerror(errno.EISDIR))


def file_at(folder: FolderHandle, name: str) -> os.stat_result | None:
    """Return the status of the regular file of this name, if there is one."""
    try:
        status = os.stat(name, dir_fd=folder)
    except OSError:
        return None
    return status if stat.S_ISREG(status.st_mode) else None


def access_list_at(folder: FolderHandle, name: str) -> bytes | None:
    """Return the POSIX access list of a file: empty if it has none, None if that is unknown."""
    if sys.platform != "linux":
        return b""
    try:  # getxattr() takes no dir_fd, and the server may not be allowed to open the file.
        return os.getxattr(f"/proc/self/fd/{folder}/{name}", _ACCESS_LIST)
    except OSError as error:
        return b"" if error.errno in (errno.ENODATA, errno.ENOTSUP) else None


def _set_access_list(fd: int, access_list: bytes) -> bool:
    """Replace the access list that a file has inherited from its folder; tell whether it worked."""
    if sys.platform != "linux":
        return True
    try:
        if access_list:
            os.setxattr(fd, _ACCESS_LIST, access_list)
        else:
            os.removexattr(fd, _ACCESS_LIST)
    except OSError as error:
        return not access_list and error.errno in (errno.ENODATA, errno.ENOTSUP)
    return True


def copy_access(old: os.stat_result, fd: int, access_list: bytes | None = b"") -> None:
    """Give a file the permissions, access list, group and owner of the one that it replaces.

    Where the server may not set one of them, the file gets fewer rights, never more.
    """
    mode = old.st_mode & 0o777  # without set-user-id, since the content is new
    try:
        os.fchown(fd, -1, old.st_gid)
    except OSError:  # Users move between group and others, so each class gets what both had.
        both = (mode >> 3) & mode & stat.S_IRWXO
        mode = (mode & stat.S_IRWXU) | (both << 3) | both
        if access_list:
            access_list = None  # Its entry for the file's group was meant for another group.
    if access_list is None or not _set_access_list(fd, access_list):
        mode &= stat.S_IRWXU  # Without its list, the mode does not tell which users had access.
    with contextlib.suppress(OSError):  # this file system has no permissions
        os.fchmod(fd, mode)
    with contextlib.suppress(OSError):  # only root may give a file away
        os.fchown(fd, old.st_uid, -1)


def create_locked(folder: FolderHandle, name: str, mode: int = 0o666) -> int:
    """Create a file that remove_unlocked() spares while it is open; return its descriptor."""
    while True:
        fd = os.open(name, os.O_WRONLY | os.O_CREAT | os.O_EXCL, mode, dir_fd=folder)
        with contextlib.suppress(OSError):  # this file system has no locks
            fcntl.flock(fd, fcntl.LOCK_EX)
        if os.fstat(fd).st_nlink:
            return fd
        os.close(fd)  # A starting server has removed the file before it was locked: try again.


def remove_unlocked(folder: FolderHandle, name: str) -> None:
    """Remove a regular file; raise OSError if a process has locked it."""
    # Open it for writing: NFS gives no exclusive lock on a file that is open only for reading.
    fd = os.open(name, os.O_RDWR | os.O_NONBLOCK | os.O_NOFOLLOW, dir_fd=folder)
    with open(fd):
        fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
        if stat.S_ISREG(os.fstat(fd).st_mode):
            remove(folder, name)


def remove(folder: FolderHandle, name: str) -> None:
    os.unlink(name, dir_fd=folder)


def rename(folder: FolderHandle, file: BinaryIO, old: str, new: str) -> None:
    """Rename and close a file; return when the new name is on disk."""
    os.replace(old, new, src_dir_fd=folder, dst_dir_fd=folder)
    file.close()
    try:
        sync(folder)
    except OSError as error:
        if error.errno != errno.EINVAL:  # this file system cannot sync folders
            raise


def sync(fd: int) -> None:
    """Return when a file is on disk."""
    if hasattr(fcntl, "F_FULLFSYNC"):  # macOS, whose fsync() leaves the data in the disk's cache
        try:
            fcntl.fcntl(fd, fcntl.F_FULLFSYNC)
            return
        except OSError as error:
            if error.errno not in (errno.ENOTSUP, errno.ENOTTY, errno.EINVAL):  # a network folder
                raise
    os.fsync(fd)
