"""Sockets and folders on Windows; unix.py says what each function does."""

import errno
import os
import re
import socket
from typing import BinaryIO

# --- Sockets ---

DONT_WAIT = 0  # there is no such flag; the socket's timeout limits the wait
HAS_PKTINFO = False  # Python has no recvmsg() here
IPV6_RECVPKTINFO = 0
IPV6_PKTINFO = 0
ANY_DATAGRAM = 1 << 16  # bytes
# A receive reports the ICMP error that an earlier send has caused, perhaps to another peer.
ICMP_ERRORS = errno.ECONNRESET, errno.ENETRESET


def receive_from(sock: socket.socket, size: int) -> tuple[bytes, tuple]:
    """Act as recvfrom() on Unix: cut a long datagram; raise BlockingIOError if none has come."""
    try:
        datagram, address = sock.recvfrom(ANY_DATAGRAM)  # one that does not fit would be an error
    except OSError as error:
        if isinstance(error, TimeoutError) or error.errno in ICMP_ERRORS:
            raise BlockingIOError from error
        raise
    return datagram[:size], address


def set_receive_timeout(sock: socket.socket, seconds: float) -> None:
    sock.settimeout(seconds)  # after SO_RCVTIMEO has expired, the state of a socket is undefined


# --- Files and folders ---

BINARY = getattr(os, "O_BINARY", 0)  # without it, each \n would be written as \r\n
READ_FLAGS = os.O_RDONLY | BINARY
FolderHandle = str  # a path: os.open() opens no folder

# See Microsoft's "Naming Files, Paths, and Namespaces".
NO_FILE_NAME = re.compile(
    r"""
      [<>:"/\\|?*]  # C:x is on another drive, and x:y is a hidden stream of x
    | [. ]$         # would be dropped
    | ^(CON|CONIN\$|CONOUT\$|PRN|AUX|NUL|(COM|LPT)[\d¹²³])[ ]*(\.|$)  # devices, in every folder
    """,
    re.VERBOSE | re.IGNORECASE,
)


def open_folder(path: str) -> FolderHandle:
    folder = os.path.abspath(path)
    probe = f".probe-{os.urandom(8).hex()}"
    os.close(create_locked(folder, probe))  # os.access() ignores the permissions of a folder
    remove(folder, probe)
    return folder


def duplicate_folder(folder: FolderHandle) -> FolderHandle:
    return folder


def close_folder(folder: FolderHandle) -> None:
    pass


def check_name(folder: FolderHandle, name: str) -> None:
    if NO_FILE_NAME.search(name):
        raise OSError(
            errno.EINVAL,
            "not a plain file name on Windows, which forbids device names such as AUX, the"
            ' characters <>:"|?* and a final dot or space; choose another name',
        )
    if os.path.isdir(os.path.join(folder, name)):
        raise IsADirectoryError(errno.EISDIR, os.strerror(errno.EISDIR))


def file_at(folder: FolderHandle, name: str) -> os.stat_result | None:
    path = os.path.join(folder, name)
    return os.stat(path) if os.path.isfile(path) else None


def access_list_at(folder: FolderHandle, name: str) -> bytes | None:
    return None


def copy_access(old: os.stat_result, fd: int, access_list: bytes | None = b"") -> None:
    pass  # a new file inherits the access list of its folder, and Python cannot set another


def create_locked(folder: FolderHandle, name: str, mode: int = 0o666) -> int:
    return os.open(os.path.join(folder, name), os.O_WRONLY | os.O_CREAT | os.O_EXCL | BINARY, mode)


def remove(folder: FolderHandle, name: str) -> None:
    os.unlink(os.path.join(folder, name))


remove_unlocked = remove  # an open file is locked: it can be neither removed nor renamed


def rename(folder: FolderHandle, file: BinaryIO, old: str, new: str) -> None:
    file.close()
    os.replace(os.path.join(folder, old), os.path.join(folder, new))
    with open(os.path.join(folder, new), "r+b") as renamed:
        sync(renamed.fileno())  # a folder cannot be synced; this writes the file's metadata


sync = os.fsync
