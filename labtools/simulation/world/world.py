"""The processes of one run, and the guard that keeps them inside it."""

import contextlib
import functools
import gc
import io
import os
import sys
import urllib.parse
import urllib.request
import warnings
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from labtools.simulation.world.disk import Disk
from labtools.simulation.world.modules.importer import Importer
from labtools.simulation.world.network import Network, Router
from labtools.simulation.world.process import Observer, Process, Surroundings
from labtools.simulation.world.program import Program
from labtools.simulation.world.replacing import replaced
from labtools.simulation.world.scheduler import Scheduler, running_or_none
from labtools.simulation.world.streams import Terminal

# Python's audit events for what would leave the simulation, by whichever module it is done.
_ESCAPES = {
    "socket.__new__": "opens a socket",
    "_thread.start_new_thread": "starts a real thread",
    "_thread.start_joinable_thread": "starts a real thread",
    "subprocess.Popen": "starts another program",
    "os.exec": "starts another program",
    "os.fork": "starts another process",
    "os.kill": "sends a signal",
    "os.killpg": "sends a signal",
    "os.posix_spawn": "starts another program",
    "os.spawn": "starts another program",
    "os.system": "starts another program",
}
_FILE_EVENTS = {  # with the number of arguments that are paths to be changed
    "open": 1,
    "os.link": 2,
    "os.mkdir": 1,
    "os.remove": 1,
    "os.rename": 2,
    "os.rmdir": 1,
    "os.truncate": 1,
    "sqlite3.connect": 1,
}
_NEVER_AWAITED = "coroutine .* was never awaited"
_WATCHED = {*_ESCAPES, *_FILE_EVENTS, "os.chdir"}


class World(Surroundings):
    """A run. Its processes may run only within `entered`.

    Args:
        folder: a copy of the program's folder, as an absolute path without links.
    """

    def __init__(self, program: Program, folder: Path, router: Router, observer: Observer) -> None:
        scheduler = Scheduler()
        super().__init__(program, folder, scheduler, Network(scheduler, router), observer)
        self.processes: list[Process] = []
        self.has_changed_folder = False
        self.read_files: set[Path] = set()  # of the folder, that a process has opened to read

    def add(self, name: str, seed: str, arguments: list[str], data: Path | None = None) -> Process:
        """Return a new process without threads. `data` is the folder that a crash can damage."""
        process = Process(self, name, seed, arguments, Disk(data) if data else None)
        self.processes.append(process)
        return process

    def start(self, process: Process) -> None:
        """Let a process run the program's script."""
        process.main = process.spawn("MainThread", Importer(process).run_script)
        process.main.is_daemon = False

    @contextlib.contextmanager
    def entered(self) -> Iterator[None]:
        """Lend this real process to the run, and end all simulated ones afterwards."""
        _install_guard()
        with contextlib.ExitStack() as undo:
            undo.callback(os.chdir, os.getcwd())
            undo.callback(self._restore_modules, dict(sys.modules))
            undo.enter_context(contextlib.redirect_stdout(_SharedOutput("stdout")))
            undo.enter_context(contextlib.redirect_stderr(_SharedOutput("stderr")))
            undo.callback(sys.setrecursionlimit, sys.getrecursionlimit())
            undo.callback(sys.set_asyncgen_hooks, *sys.get_asyncgen_hooks())
            undo.enter_context(replaced(sys, "argv", sys.argv))
            undo.enter_context(replaced(sys, "dont_write_bytecode", True))
            undo.enter_context(warnings.catch_warnings())
            warnings.filterwarnings("always", _NEVER_AWAITED, RuntimeWarning)
            warnings.showwarning = _show_warning
            if gc.isenabled():  # When it calls finalizers depends on earlier runs.
                undo.callback(gc.enable)
                gc.disable()
            undo.callback(self._end_all)
            yield

    def _end_all(self) -> None:
        self.scheduler.stop()
        for process in self.processes:
            process.is_dead = True
            process.watch_all()
        for process in self.processes:
            while process.tasks:
                next(iter(process.tasks)).resume()
        self.scheduler.close()

    def _restore_modules(self, before: dict[str, Any]) -> None:
        names = {name for process in self.processes for name in process.own_modules}
        for name in names:
            sys.modules.pop(name, None)
            if name in before:
                sys.modules[name] = before[name]

    def read_file(self, path: Path) -> None:
        """Take note of a file that a process is about to read."""
        if path.is_relative_to(self.folder):
            self.read_files.add(path)

    def change_files(self, process: Process, event: str, paths: list[str], flags: int) -> None:
        """Take note of a change that a process is about to make."""
        for path in paths:
            if not f"{path}{os.sep}".startswith(f"{self.folder}{os.sep}"):
                process.refuse(f"changes {path}, which is outside of its folder")
        self.has_changed_folder = True
        if process.disk:
            with self.unguarded():
                _tell_disk(process.disk, event, paths, flags)


def _tell_disk(disk: Disk, event: str, paths: list[str], flags: int) -> None:
    match event:
        case "open" | "os.truncate":
            disk.write(paths[0], flags)
        case "os.remove":
            disk.remove(paths[0])
        case "os.rename":
            disk.rename(*paths)
        case "os.link":
            disk.link(*paths)
        case "sqlite3.connect":
            disk.exempt(paths[0])


class _SharedOutput(io.TextIOBase):
    """The real stdout or stderr during a run: what a simulated thread writes is its process's."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._real = getattr(sys, name)

    def write(self, text: str) -> int:
        stream = self._stream()
        if stream is not None:
            stream.write(text)
        is_buffered = isinstance(stream, io.TextIOWrapper) and not stream.write_through
        if is_buffered and isinstance(stream.buffer, Terminal):
            stream.flush()  # A print is shown at its time, even if the program buffers it.
        return len(text)

    def flush(self) -> None:
        if running_or_none() and (stream := self._stream()):
            stream.flush()

    def fileno(self) -> int:
        return self._stream().fileno()

    def _stream(self) -> Any:
        task = running_or_none()
        if task and task.process.around.is_guarded:
            return getattr(task.process.import_module("sys"), self._name)
        return self._real


def _show_warning(message: Warning | str, *details: object, **more: object) -> None:
    task = running_or_none()
    if task and not task.process.is_dead:
        stack = task.process.program.stack(sys._getframe())
        if stack:
            task.process.around.observer.warned(task.process, stack[-1], str(message))


@functools.cache  # An audit hook stays for good.
def _install_guard() -> None:
    sys.addaudithook(_guard)


def _guard(event: str, arguments: tuple[Any, ...]) -> None:
    if event not in _WATCHED:
        return
    task = running_or_none()
    if not task or not task.process.around.is_guarded:
        return
    if event in _ESCAPES:
        task.process.refuse(_ESCAPES[event])
    elif event == "os.chdir":
        task.process.change_directory(arguments[0])
    else:
        _guard_files(task.process, event, arguments)


def _guard_files(process: Any, event: str, arguments: tuple[Any, ...]) -> None:
    flags = arguments[2] if event == "open" else 0
    if event == "open" and arguments[0] in range(len(process.terminals)):
        process.refuse("opens the descriptor of a standard stream")
    names = [name for name in arguments[: _FILE_EVENTS[event]] if not isinstance(name, int)]
    paths = [_path_of(os.fsdecode(name)) for name in names if name != os.devnull]
    if paths and event in ("open", "sqlite3.connect") and not flags & (os.O_WRONLY | os.O_TRUNC):
        process.around.read_file(Path(paths[0]))
    if event == "open" and not flags & (os.O_WRONLY | os.O_RDWR):
        return
    is_idle = event == "os.mkdir" and all(map(os.path.isdir, paths))
    if paths and not is_idle:
        process.around.change_files(process, event, paths, flags)


def _path_of(name: str) -> str:
    if name.startswith("file:"):  # sqlite3 takes a URI too.
        name = urllib.request.url2pathname(urllib.parse.urlsplit(name).path)
    return os.path.abspath(name)
