"""The full sandbox: a check has its own network, process and mount namespaces.

The network is only a loopback, so every port is free. The programs run in a further process and
mount namespace. There they cannot see, signal or trace the judge, and their root folder has only
what they need.
"""

import functools
import os
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from labtools.common.libc import libc
from labtools.datatypes.jobs import Job
from labtools.sandbox import mounts
from labtools.sandbox.limited import Limited, spare_uid, tool
from labtools.sandbox.mounts import MS_NODEV, MS_NOSUID, MS_REC, mount
from labtools.sandbox.view import DEVICES, View, real

# <linux/sched.h>
CLONE_NEWNS = 0x20000
CLONE_NEWIPC = 0x8000000
CLONE_NEWUSER = 0x10000000
CLONE_NEWPID = 0x20000000
CLONE_NEWNET = 0x40000000
TEMPORARY = Path("/tmp"), Path("/var/tmp"), Path("/dev/shm")  # Each check has its own.
STREAMS = {  # the usual links in /dev
    Path("/dev/fd"): Path("/proc/self/fd"),
    Path("/dev/stdin"): Path("/proc/self/fd/0"),
    Path("/dev/stdout"): Path("/proc/self/fd/1"),
    Path("/dev/stderr"): Path("/proc/self/fd/2"),
}


class Namespaces(Limited):
    """Moves the judge into new namespaces, which takes a fork: it must have no threads yet."""

    isolated = True

    def __init__(self, job: Job) -> None:
        self.uid = spare_uid()
        _enter_namespaces()
        mounts.bring_loopback_up()
        mounts.mount_tmpfs(Path(job.home), "size=1g,mode=755")
        mounts.make_read_only([job.home])
        tempfile.tempdir = job.home
        super().__init__(job)
        if self.uid is not None:
            self._before_exec = functools.partial(_give_streams, self.uid)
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


def _give_streams(uid: int) -> None:
    """Let a new process of this user open its pipes by name, as in /dev/stderr."""
    for descriptor in 0, 1, 2:
        os.fchown(descriptor, uid, uid)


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
            _enter_new_root(job)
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


def _enter_new_root(job: Job) -> None:
    """Replace the root folder by one in which only the needed paths exist."""
    view = View.of(tuple(job.tools), job.site)
    handles = {path: _open_to_mount(path) for path in view.shown | real(job.home, *DEVICES)}
    root = Path(job.home).parent  # Any folder would do; this one is sure to exist.

    def inside(path: Path) -> Path:
        """Return the place of a path in the new root, whose folder now exists."""
        place = root / path.relative_to("/")
        place.parent.mkdir(parents=True, exist_ok=True)
        return place

    mounts.mount_tmpfs(root, "size=1m,mode=755")
    for path in TEMPORARY:
        mounts.mount_tmpfs(inside(path), "size=1g,mode=1777")
    for link, target in (view.links | STREAMS).items():
        if not os.path.lexists(inside(link)):
            inside(link).symlink_to(target)
    for path, handle in sorted(handles.items()):
        mounts.bind(Path(f"/proc/self/fd/{handle}"), inside(path))
    for path in view.hidden:
        mounts.mount_tmpfs(inside(path), "size=4k,mode=755")
    (root / "proc").mkdir()
    mount("proc", str(root / "proc"), "proc", MS_NOSUID | MS_NODEV)
    mounts.make_root(root)


def _open_to_mount(path: Path) -> int:
    """Return a descriptor through which a path can be mounted after its parent is covered."""
    if sys.platform != "linux":  # This also tells mypy where O_PATH exists.
        raise OSError("only Linux has mount namespaces")
    return os.open(path, os.O_PATH)
