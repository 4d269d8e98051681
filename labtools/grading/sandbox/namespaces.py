"""The full sandbox: a check has its own network, process and mount namespaces.

The network is only a loopback, so every port is free. The programs run in a further process and
mount namespace. There they cannot see, signal or trace the judge, and the hidden paths are empty.
"""

import os
import signal
import stat
import subprocess
import sys
import tempfile
from pathlib import Path

from labtools.common.libc import libc
from labtools.grading.common.jobs import Job
from labtools.grading.sandbox import mounts
from labtools.grading.sandbox.limited import Limited, spare_uid, tool
from labtools.grading.sandbox.mounts import MS_BIND, MS_NODEV, MS_NOSUID, MS_REC, mount
from labtools.grading.sandbox.view import TEMPORARY, View, real

# <linux/sched.h>
CLONE_NEWNS = 0x20000
CLONE_NEWIPC = 0x8000000
CLONE_NEWUSER = 0x10000000
CLONE_NEWPID = 0x20000000
CLONE_NEWNET = 0x40000000


class Namespaces(Limited):
    """Moves the judge into new namespaces, which takes a fork: it must have no threads yet."""

    isolated = True

    def __init__(self, job: Job) -> None:
        self.uid = spare_uid()
        _enter_namespaces()
        mounts.bring_loopback_up()
        mount("tmpfs", job.home, "tmpfs", MS_NOSUID | MS_NODEV, "size=1g,mode=755")
        mounts.make_read_only([job.home])
        tempfile.tempdir = job.home
        super().__init__(job)
        self._outer = os.open("/proc/self/ns/pid", os.O_RDONLY)
        self._init = _start_init(job)
        self._inner = os.open(f"/proc/{self._init}/ns/pid", os.O_RDONLY)
        libc("setns", self._outer, CLONE_NEWPID)

    def _confinement(self, cwd: Path) -> list[str]:
        view = f"--mount=/proc/{self._init}/ns/mnt"
        return [tool("nsenter"), view, "--", *super()._confinement(cwd)]

    def _spawn(self, words: list[str], cwd: Path) -> subprocess.Popen[bytes]:
        libc("setns", self._inner, CLONE_NEWPID)
        try:
            return super()._spawn(words, cwd)
        finally:
            libc("setns", self._outer, CLONE_NEWPID)  # or no thread could be started


def become_root() -> None:
    """Get the right to make namespaces: any other user becomes root of a new user namespace."""
    uid = os.geteuid()
    gid = os.getegid()
    if uid != 0:
        libc("unshare", CLONE_NEWUSER)
        Path("/proc/self/setgroups").write_text("deny")
        Path("/proc/self/uid_map").write_text(f"0 {uid} 1")
        Path("/proc/self/gid_map").write_text(f"0 {gid} 1")


def _enter_namespaces() -> None:
    """Go on as the first process of new namespaces; the kernel ends all others with it."""
    become_root()
    libc("unshare", CLONE_NEWNS | CLONE_NEWIPC | CLONE_NEWPID | CLONE_NEWNET)
    mount(None, "/", None, MS_REC | mounts.MS_PRIVATE)
    if child := os.fork():
        os.waitpid(child, 0)
        os._exit(0)
    mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV)


def _start_init(job: Job) -> int:
    """Start the first process of the programs' namespaces; return its id."""
    libc("unshare", CLONE_NEWPID)
    reading, writing = os.pipe()
    init = os.fork()
    if init == 0:
        try:
            libc("unshare", CLONE_NEWNS)
            mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV)
            _arrange_view(job)
            os.chdir("/")
            os.write(writing, b"ready")
            signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # no orphan becomes a zombie
            while True:
                signal.pause()
        except Exception as error:
            os.write(writing, str(error).encode())
        finally:
            os._exit(1)
    os.close(writing)
    answer = os.read(reading, 1000)
    if answer != b"ready":
        raise OSError(f"the inner namespace could not be made: {answer.decode()}")
    return init


def _arrange_view(job: Job) -> None:
    """Cover what is hidden, and show what programs need, from the outside in."""
    view = View.of(job)
    shown = view.shown
    writable = real(*TEMPORARY)  # a private one each
    parents = {parent for path in shown for parent in path.parents}
    closed = {parent for parent in parents if not parent.stat().st_mode & stat.S_IXOTH}
    covered = view.hidden | closed
    handles = {path: _open_to_mount(path) for path in shown}
    for path in sorted(shown | covered):
        if path in shown:
            path.mkdir(parents=True, exist_ok=True)
            mount(f"/proc/self/fd/{handles[path]}", str(path), None, MS_BIND | MS_REC)
        elif path.is_dir():
            options = "size=1g,mode=1777" if path in writable else "size=4k,mode=755"
            mount("tmpfs", str(path), "tmpfs", MS_NOSUID | MS_NODEV, options)
        elif path.exists():
            mount(os.devnull, str(path), None, MS_BIND)


def _open_to_mount(path: Path) -> int:
    """Return a descriptor through which a path can be mounted after its parent is covered."""
    if sys.platform != "linux":  # This also tells mypy where O_PATH exists.
        raise OSError("only Linux has mount namespaces")
    return os.open(path, os.O_PATH)
