"""The sandbox of a user who may make no namespaces: Linux's Landlock allows only the needed paths.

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
from labtools.datatypes.jobs import Job
from labtools.sandbox import python
from labtools.sandbox.limited import LIMITS, Limited, within_limits
from labtools.sandbox.view import DEVICES, View, real

# Versions of Landlock's interface. Before the first of these, a program could empty any file.
OLDEST_ABI = 3
ABI_WITH_SIGNALS = 6
ABI_WITH_UNIX_SOCKETS = 9
READ_FILE = AccessFS.READ_FILE | AccessFS.EXECUTE
READ_FOLDER = READ_FILE | AccessFS.READ_DIR
USE_FILE = AccessFS.READ_FILE | AccessFS.WRITE_FILE | AccessFS.TRUNCATE
SHARED_MEMORY = Path("/dev/shm").resolve()  # multiprocessing has its semaphores there
THREADS_PER_PROCESSOR = 2000  # of all checks that run at a time
_CAPABILITY_VERSION = 0x20080522  # <linux/capability.h>


class Landlock(Limited):
    """Restricts the judge, which must have no threads yet, and each program still further."""

    def __init__(self, job: Job) -> None:
        if landlockpy.abi_version() < OLDEST_ABI:
            raise OSError("Landlock needs Linux 6.2 or later, and must be switched on")
        if Path(tempfile.gettempdir()).resolve().is_relative_to(SHARED_MEMORY):
            raise OSError(f"Landlock cannot hide TMPDIR: use a folder outside of {SHARED_MEMORY}")
        super().__init__(job)
        self._limits = LIMITS | {"nproc": _most_threads()}
        view = View.of(tuple(job.tools), job.site)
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


def leaves_sockets_open() -> bool:
    """Tell whether a program can ask the user's D-Bus or tmux to start any command for it."""
    return landlockpy.abi_version() < ABI_WITH_UNIX_SOCKETS


def warning() -> str:
    """Return what this kernel's Landlock leaves open."""
    abilities = ["use the network", "change the permissions and dates of your files"]
    if landlockpy.abi_version() < ABI_WITH_SIGNALS:
        abilities.append("end your processes")
    if leaves_sockets_open():
        abilities.append("leave the sandbox through a Unix socket, such as that of your D-Bus")
    listed = f"{', '.join(abilities[:-1])}, and {abilities[-1]}"
    return f"no namespaces here: programs run under Landlock, but can {listed}"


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
    holders = {parent for path in view.hidden for parent in path.parents}
    for top in view.shown | real("/proc"):
        for path in _parts_without(top, view.hidden, holders):
            with contextlib.suppress(OSError):  # A dead mount, for example, stays closed.
                rules.allow_path(path, READ_FOLDER if path.is_dir() else READ_FILE)
    # Python lists a folder to import from it.
    for folder in {*python.packages().values(), *(view.shown & holders)}:
        rules.allow_path(folder, AccessFS.READ_DIR)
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
