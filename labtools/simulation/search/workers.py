"""The real processes in which runs take place.

A run needs a process of its own kind: with a fixed seed for the hashes of strings, and with the
generated messages of one program. And a program that hangs or crashes it must not end the search.
"""

import contextlib
import gc
import io
import multiprocessing
import os
import signal
import subprocess
import sys
import threading
import traceback
import warnings
from collections.abc import Callable, Iterator
from multiprocessing import connection as connections
from pathlib import Path
from typing import Any

from labtools.simulation.world.watchdog import Watchdog

_FILES = 10240  # open at once; macOS allows no more
_LONGEST_EXIT = 2.0  # s
_MAIN = f"import sys; sys.path[:] = sys.argv[3:]; import {__name__} as workers; workers.serve()"


class WorkerEnded(Exception):
    """A worker has hung or crashed in a job. Its stack trace is empty if it is not known."""

    def __init__(self, job: object, stack: str) -> None:
        self.job = job
        self.stack = stack


class JobFailed(Exception):
    """A job has raised an exception. The argument is its stack trace."""


class Workers:
    """A context with some workers. A job is a picklable function of a worker's state.

    Args:
        make: is called once in each worker, with a folder of its own and its watchdog, and returns
            that state.
    """

    def __init__(self, count: int, spare: Path, make: Callable[[Path, Watchdog], object]) -> None:
        self.idle: list[Any] = []  # their connections
        self.busy: dict[Any, object] = {}  # the job of each
        self._abandoned: set[Any] = set()  # of those, the ones whose results are dropped
        self._folders: dict[Any, Path] = {}
        self._processes = []
        self._lifelines: list[Any] = []  # see `_end_with_parent`
        for number in range(count):
            ours, theirs = multiprocessing.Pipe()
            their_lifeline, our_lifeline = multiprocessing.Pipe()
            folder = spare / f"worker-{number}"
            folder.mkdir()
            with theirs, their_lifeline, _ctrl_c_blocked():
                self._processes.append(_start([theirs.fileno(), their_lifeline.fileno()]))
            self._lifelines.append(our_lifeline)
            self._folders[ours] = folder
            self.idle.append(ours)
        for connection, folder in self._folders.items():
            with contextlib.suppress(OSError):  # Its first job tells how it has ended.
                connection.send((folder, make))

    def __enter__(self) -> Workers:
        return self

    def __exit__(self, *exception: object) -> None:
        for process in self._processes:
            process.kill()
            process.wait()
        for connection in self._folders:
            # In a venv on Windows, that process was a launcher, whose Python ends just after it.
            with contextlib.suppress(OSError):
                connections.wait([connection], _LONGEST_EXIT)
            connection.close()
        for lifeline in self._lifelines:
            lifeline.close()

    @property
    def has_jobs(self) -> bool:
        """Whether a result is still to come."""
        return bool(self.busy.keys() - self._abandoned)

    def abandon(self) -> None:
        """Drop the results of the jobs that are running."""
        self._abandoned = set(self.busy)

    def give(self, job: Callable[[Any], object]) -> Any:
        """Hand a job to an idle worker; return its connection."""
        connection = self.idle.pop()
        self.busy[connection] = job
        with contextlib.suppress(OSError):  # Taking the result tells how it has ended.
            connection.send(job)
        return connection

    def take(self, timeout: float | None = None) -> list[Any]:
        """Wait until a job is done, but no longer than this; return the results that are there."""
        results = []
        for connection in connections.wait(list(self.busy), timeout):
            result = self._result_of(connection)
            if connection not in self._abandoned:
                results.append(result)
            self._abandoned.discard(connection)
        return results

    def do(self, job: Callable[[Any], object]) -> Any:
        """Return the result of a job. Those of earlier jobs may be dropped."""
        if not self.idle:
            self.take()
        return self._result_of(self.give(job))

    def _result_of(self, connection: Any) -> Any:
        try:
            result, error = connection.recv()
        except EOFError, OSError:
            report = self._folders[connection] / "stack.txt"
            text = report.read_text("utf-8", "replace") if report.exists() else ""
            raise WorkerEnded(self.busy[connection], text) from None
        del self.busy[connection]
        self.idle.append(connection)
        if error:
            raise JobFailed(error)
        return result


def _start(handles: list[int]) -> subprocess.Popen[bytes]:
    """Start a worker on its ends of two pipes: one for its jobs, and its lifeline.

    A `multiprocessing.Process` would not do in a user's test. It cannot have an environment of its
    own, it runs the main script once more, and it leaves a helper process behind.
    """
    command = [sys.executable, "-c", _MAIN, *map(str, handles), *map(str, sys.path)]
    environment = os.environ | {"PYTHONHASHSEED": "0"}
    if sys.platform == "win32":
        for handle in handles:
            os.set_handle_inheritable(handle, True)
        inherited = subprocess.STARTUPINFO(lpAttributeList={"handle_list": handles})
        return subprocess.Popen(command, env=environment, startupinfo=inherited)
    return subprocess.Popen(command, env=environment, pass_fds=handles)


@contextlib.contextmanager
def _ctrl_c_blocked() -> Iterator[None]:
    """A context in which Ctrl-C is put off, also for a new process until it is ready for that."""
    if sys.platform == "win32":
        yield
        return
    before = signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGINT])
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)


def serve() -> None:
    """Be a worker."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # The parent ends its workers.
    connection = _connection_of(int(sys.argv[1]))
    lifeline = _connection_of(int(sys.argv[2]))
    # This thread starts while Ctrl-C is blocked, so that signal goes to the main thread.
    threading.Thread(target=_end_with_parent, args=[lifeline], daemon=True).start()
    if sys.platform != "win32":
        signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGINT])  # The debugger needs it.
    sys.stdin = io.StringIO()  # Only the debugger may read the keyboard.
    sys.breakpointhook = lambda *arguments, **options: None
    sys.unraisablehook = lambda unraisable: None  # The finalizers of killed programs fail.
    warnings.simplefilter("ignore")
    _allow_many_files()
    gc.disable()
    with contextlib.suppress(EOFError, OSError):  # The parent has ended.
        folder, make = connection.recv()
        with (folder / "stack.txt").open("w") as report:
            watchdog = Watchdog(report)
            _do_jobs(connection, make(folder, watchdog), watchdog)


def _connection_of(handle: int) -> Any:
    if sys.platform == "win32":
        return connections.PipeConnection(handle)
    return connections.Connection(handle)


def _end_with_parent(lifeline: Any) -> None:
    """Wait until the system closes the parent's end, on which nothing is ever sent.

    A parent that is killed cannot end its workers, and a job may take hours.
    """
    with contextlib.suppress(EOFError, OSError):
        lifeline.recv()
    os._exit(1)


def _do_jobs(connection: Any, state: object, watchdog: Watchdog) -> None:
    gc.freeze()  # Each run ends with a collection, which need not look at all this again.
    while True:
        job = connection.recv()
        try:
            answer = job(state), ""
        except Exception:
            answer = None, traceback.format_exc()
        watchdog.rest()
        connection.send(answer)


def _allow_many_files() -> None:
    """All servers share this process's descriptors, and no garbage is collected during a run."""
    if sys.platform != "win32":
        import resource

        soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        most = _FILES if hard == resource.RLIM_INFINITY else min(hard, _FILES)
        with contextlib.suppress(ValueError, OSError):
            resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, most), hard))
