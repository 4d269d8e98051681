"""What every sandbox has: a copy of the submission, and a way to start and signal its programs."""

import contextlib
import os
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

import psutil

from labtools.common import system
from labtools.datatypes.files import is_library, lost_links, work_paths
from labtools.datatypes.jobs import Job
from labtools.sandbox import python
from labtools.sandbox.helpers import is_tracker

MAX_COPY = 64 << 20  # bytes of a submission's folder
_CLEAN_UP_TIME = 5.0  # s for a resource tracker, which may still be starting on a busy machine


class Sandbox:
    """Runs programs as plain processes. The other kinds add their isolation to it."""

    isolated = False  # whether it has a network of its own
    overrun = ""  # the limit that the programs have exceeded
    _before_exec: Callable[[], None] | None = None  # runs in each new process

    def __init__(self, job: Job) -> None:
        self.home = Path(job.home)  # programs may write here
        self.folder = self.home / "submission"
        self.left_out: list[str] = []  # what the copy lacks
        if job.folder:
            # Only a lab with tools beside Python can use Node's packages.
            self.left_out = copy_work(Path(job.folder), self.folder, libraries=bool(job.tools))
        self.environment = python.environment(self.home, job.site)

    def seal(self) -> None:
        """Finish the isolation; called once, before the first program starts."""

    def give(self, top: Path) -> None:
        """Let the programs write in a folder that the check has made."""

    def command(self, cwd: Path) -> list[str]:
        """Return the command that runs Python in this directory."""
        return [*self._confinement(cwd), str(python.executable())]

    def _confinement(self, cwd: Path) -> list[str]:
        """Return the words before any command that is to run in this directory."""
        return []

    def start(self, arguments: list[str], cwd: Path) -> subprocess.Popen[bytes]:
        """Start Python with these arguments and three unbuffered pipes."""
        return self._spawn([*self.command(cwd), *arguments], cwd)

    def start_command(
        self, words: list[str], cwd: Path, unbuffered: bool = False
    ) -> subprocess.Popen[bytes]:
        """Start any command as `start` does Python.

        Args:
            unbuffered: C's library holds back what a program prints into a pipe; ask it not to.
        """
        if sys.platform == "win32":  # It would look for ./server in the grader's own directory.
            if "/" in words[0]:
                words = [str(cwd / words[0]), *words[1:]]
        elif unbuffered:
            stdbuf = shutil.which("stdbuf", path=os.defpath)
            if stdbuf:
                words = [stdbuf, "-o0", *words]
        return self._spawn([*self._confinement(cwd), *words], cwd)

    def _spawn(self, words: list[str], cwd: Path) -> subprocess.Popen[bytes]:
        return subprocess.Popen(
            words,
            cwd=cwd,
            env=self.environment,
            bufsize=0,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            preexec_fn=self._before_exec,
            **system.OWN_GROUP,
        )

    def interrupt(self, pid: int) -> None:
        """Press Ctrl-C in a program."""
        if sys.platform == "win32":
            for process in family(pid):
                (self.home / f"ctrl-c-{process.pid}").touch()  # see startup.py
        else:
            with contextlib.suppress(ProcessLookupError, PermissionError):
                os.killpg(pid, signal.SIGINT)

    def kill(self, pid: int) -> None:
        """End a program with its children."""
        if sys.platform == "win32":
            kill_all(family(pid))
            return
        if not self.isolated:  # Otherwise its shared memory ends with the sandbox.
            let_trackers_clean_up(_group(pid))
        with contextlib.suppress(ProcessLookupError, PermissionError):
            os.killpg(pid, signal.SIGKILL)


def family(pid: int) -> list[psutil.Process]:
    """Return a process and its descendants; nothing if it is gone."""
    try:
        process = psutil.Process(pid)
        return [process, *process.children(recursive=True)]
    except psutil.Error:
        return []


def _group(leader: int) -> list[psutil.Process]:
    """Return the processes of a process group."""
    members = []
    for pid in psutil.pids():
        with contextlib.suppress(OSError, psutil.Error):
            if os.getpgid(pid) == leader:
                members.append(psutil.Process(pid))
    return members


def descendants() -> list[psutil.Process]:
    """Return the descendants of this process."""
    return family(os.getpid())[1:]


def processor_time_of(pid: int) -> float:
    """Return the seconds that one process has computed; 0 if it is gone."""
    try:
        times = psutil.Process(pid).cpu_times()
    except psutil.Error:
        return 0.0
    return times.user + times.system


def kill_all(processes: list[psutil.Process]) -> None:
    for process in processes:
        with contextlib.suppress(psutil.Error):
            process.kill()


def let_trackers_clean_up(processes: list[psutil.Process]) -> None:
    """Kill all processes but the resource trackers among them, and wait for those to end.

    A tracker that is killed with its program leaves the program's semaphores until the next boot.
    """
    trackers = list(filter(is_tracker, processes))
    if not trackers:
        return
    kill_all([process for process in processes if process not in trackers])
    deadline = time.monotonic() + _CLEAN_UP_TIME
    while any(map(is_tracker, trackers)) and time.monotonic() < deadline:
        time.sleep(0.005)


def copy_work(
    source: Path, target: Path, with_modes: bool = False, libraries: bool = True
) -> list[str]:
    """Copy a lab's folder without links, up to MAX_COPY bytes; return what is left out.

    The student's own files come first, and of those the smallest.
    """
    left_out = lost_links(source) if libraries else []
    sizes = {}
    for path in work_paths(source, libraries):
        if path.is_dir():
            (target / path.relative_to(source)).mkdir(exist_ok=True)
        else:
            sizes[path] = path.stat().st_size
    in_order = sorted(sizes, key=lambda path: (is_library(path.relative_to(source)), sizes[path]))
    room = MAX_COPY
    copy = shutil.copy if with_modes else shutil.copyfile
    for path in in_order:
        room -= sizes[path]
        if room >= 0:
            with contextlib.suppress(PermissionError):
                copy(path, target / path.relative_to(source))
        else:
            left_out.append(path.relative_to(source).as_posix())
    return left_out
