"""Mounts and the loopback of a sandbox, on Linux."""

import contextlib
import ctypes
import fcntl
import os
import socket
import struct
from collections.abc import Collection
from pathlib import Path

from labtools.common.libc import libc

MS_RDONLY, MS_NOSUID, MS_NODEV, MS_REMOUNT, MS_BIND, MS_REC = 1, 2, 4, 32, 4096, 16384
MS_PRIVATE = 1 << 18
MNT_DETACH = 2
KEPT_FLAGS = {"nosuid": 2, "nodev": 4, "noexec": 8, "noatime": 1024, "relatime": 1 << 21}
SIOCSIFFLAGS, IFF_UP = 0x8914, 1


def bring_loopback_up() -> None:
    """Let this network namespace reach itself at 127.0.0.1."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        fcntl.ioctl(sock, SIOCSIFFLAGS, struct.pack("16sH14x", b"lo", IFF_UP))


def make_read_only(kept: Collection[str]) -> None:
    """Make every mount read-only, except those at the places in `kept`."""
    for line in Path("/proc/self/mountinfo").read_text().splitlines():
        fields = line.split()
        place = os.fsdecode(os.fsencode(fields[4]).decode("unicode_escape").encode("latin-1"))
        if place in kept or place == "/proc" or place.startswith("/proc/"):
            continue
        flags = sum(KEPT_FLAGS.get(option, 0) for option in fields[5].split(","))
        with contextlib.suppress(OSError) if place != "/" else contextlib.nullcontext():
            mount(None, place, None, MS_REMOUNT | MS_BIND | MS_RDONLY | flags)


def mount_tmpfs(place: Path, options: str) -> None:
    """Put an empty folder, which is kept in memory, at this place."""
    place.mkdir(exist_ok=True)
    mount("tmpfs", str(place), "tmpfs", MS_NOSUID | MS_NODEV, options)


def bind(source: Path, place: Path) -> None:
    """Show a file or a folder at a further place."""
    if source.is_dir():
        place.mkdir(exist_ok=True)
    elif not place.exists():
        place.touch()
    mount(str(source), str(place), None, MS_BIND | MS_REC)


def make_root(folder: Path) -> None:
    """Make a mounted folder the read-only root of this mount namespace, and drop the old root."""
    os.chdir(folder)
    libc("pivot_root", b".", b".")  # The old root now lies on top of the new one.
    libc("umount2", b".", MNT_DETACH)
    os.chdir("/")
    mount(None, "/", None, MS_REMOUNT | MS_BIND | MS_RDONLY | MS_NOSUID | MS_NODEV)


def mount(source, target: str, kind, flags: int, data: str | None = None) -> None:
    """Call mount(2); raise OSError if it fails."""
    encoded = [
        os.fsencode(value) if isinstance(value, str) else value for value in (source, target, kind)
    ]
    libc("mount", *encoded, ctypes.c_ulong(flags), data.encode() if data else None)
