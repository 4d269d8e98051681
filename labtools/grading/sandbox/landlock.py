"""The sandbox of a user who may make no namespaces: Linux's Landlock denies the hidden paths.

Programs run as the grader's user, on its network. They may write only in their check's folder and
in /dev/shm. Landlock also keeps them from tracing other processes, and from their files in /proc.
"""

import contextlib
import ctypes
import os
import tempfile
from collections.abc import Iterator
from pathlib import Path

import landlockpy
from landlockpy import AccessFS, AccessNet, Ruleset, Scope

from labtools.common.libc import libc
from labtools.common.ports import free_port
from labtools.grading.common.jobs import Job
from labtools.grading.sandbox.limited import LIMITS, Limited, within_limits
from labtools.grading.sandbox.view import View, real

# Versions of Landlock's interface. Before the first of these, a program could empty any file.
OLDEST_ABI = 3
ABI_WITH_SIGNALS = 6
ABI_WITH_UNIX_SOCKETS = 9
READ_FILE = AccessFS.READ_FILE | AccessFS.EXECUTE
READ_FOLDER = READ_FILE | AccessFS.READ_DIR
USE_FILE = AccessFS.READ_FILE | AccessFS.WRITE_FILE | AccessFS.TRUNCATE
DEVICES = "/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom"
RESOLVER_FILES = "/etc/hosts", "/etc/resolv.conf"  # They may be links into /run.
SHARED_MEMORY = Path("/dev/shm").resolve()  # multiprocessing has its semaphores there
THREADS_PER_PROCESSOR = 2000  # of all checks that run at a time
_CAPABILITY_VERSION = 0x20080522  # <linux/capability.h>


class Landlock(Limited):
    """Restricts the judge, which must have no threads yet, and each program still further."""

    def __init__(self, job: Job) -> None:
        if landlockpy.abi_version() < OLDEST_ABI:
            raise OSError("Landlock needs Linux 6.2 or later, and must be switched on")
        view = View.of(job)
        _require_none_in_shared_memory(real(*job.hidden))
        super().__init__(job)
        self._limits = LIMITS | {"nproc": _most_threads()}
        self._rules = _rules_of_programs(view, self.home)
        self._before_exec = self._confine
        self._restrict_judge()

    def _restrict_judge(self) -> None:
        """Let the judge write only where programs may, since they may plant links."""
        free_port()  # opens the file in which ports are reserved
        tempfile.tempdir = str(self.home)
        with _rules_for_writing(self.home, Scope.NONE) as rules:
            rules.allow_path("/", READ_FOLDER)
            rules.restrict()

    def _confine(self) -> None:
        """Restrict a new process. Once that is done, root regains no capability by an exec."""
        header = (ctypes.c_uint32 * 2)(_CAPABILITY_VERSION, 0)
        no_capabilities = (ctypes.c_uint32 * 6)()
        libc("capset", header, no_capabilities)
        self._rules.restrict()

    def _confinement(self, cwd: Path) -> list[str]:
        return within_limits(self._limits, cwd)


def warning() -> str:
    """Return what this kernel's Landlock leaves open."""
    abi = landlockpy.abi_version()
    abilities = ["use the network", "change the permissions and dates of your files"]
    if abi < ABI_WITH_SIGNALS:
        abilities.append("end your processes")
    if abi < ABI_WITH_UNIX_SOCKETS:
        abilities.append("leave the sandbox through a Unix socket, such as that of your D-Bus")
    listed = f"{', '.join(abilities[:-1])}, and {abilities[-1]}"
    return f"no namespaces here: programs run under Landlock, but can {listed}"


def _require_none_in_shared_memory(hidden: set[Path]) -> None:
    """Raise OSError for a path that cannot be hidden: a rule holds for all below its folder."""
    for path in hidden:
        if path.is_relative_to(SHARED_MEMORY):
            raise OSError(f"Landlock cannot hide {path}: use a folder outside of {SHARED_MEMORY}")


def _most_threads() -> int:
    """Return a limit for the user as a whole: Linux counts a desktop's threads towards it too."""
    running_and_all = Path("/proc/loadavg").read_text().split()[3]
    present = int(running_and_all.partition("/")[2])
    return present + THREADS_PER_PROCESSOR * (os.cpu_count() or 1)


def _rules_for_writing(home: Path, scope: Scope) -> Ruleset:
    """Return rules that deny all access to files, except where programs may write."""
    rules = Ruleset(handled_net=AccessNet.NONE, scoped=scope)
    rules.allow_path(home, rules.handled_fs)
    for device in real(*DEVICES):
        rules.allow_path(device, USE_FILE)
    if SHARED_MEMORY.is_dir():
        # Without READ_DIR, a program does not learn the names of other processes' files.
        rules.allow_path(SHARED_MEMORY, USE_FILE | AccessFS.MAKE_REG | AccessFS.REMOVE_FILE)
    return rules


def _rules_of_programs(view: View, home: Path) -> Ruleset:
    rules = _rules_for_writing(home, Scope.SIGNAL | Scope.ABSTRACT_UNIX_SOCKET)
    hidden = view.hidden | {Path("/dev")}  # It has the teacher's terminals.
    holders = {parent for path in hidden for parent in path.parents}
    for top in {Path("/")} | view.shown | real(*RESOLVER_FILES):
        for path in _parts_without(top, hidden, holders):
            with contextlib.suppress(OSError):  # A dead mount, for example, stays closed.
                rules.allow_path(path, READ_FOLDER if path.is_dir() else READ_FILE)
    for folder in view.shown & holders:
        rules.allow_path(folder, AccessFS.READ_DIR)  # Python lists a folder to import from it.
    return rules


def _parts_without(top: Path, hidden: set[Path], holders: set[Path]) -> Iterator[Path]:
    """Yield the largest parts of `top` that hold nothing hidden. Landlock's rules can only allow.

    Args:
        holders: the folders above the hidden paths.
    """
    if top not in holders:
        yield top
        return
    with contextlib.suppress(OSError):
        for path in top.iterdir():
            # A rule on a link would hold for its target, which may be hidden.
            if path not in hidden and not os.path.islink(path):
                yield from _parts_without(path, hidden, holders)
