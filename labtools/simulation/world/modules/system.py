"""The modules through which a process reaches its operating system."""

import atexit
import faulthandler
import io
import multiprocessing
import os
import pickle
import signal
import sys
from collections.abc import Callable
from types import ModuleType
from typing import Any, NoReturn

from labtools.simulation.world import streams
from labtools.simulation.world.modules import locks
from labtools.simulation.world.modules.overlays import changed, guarded, ignore, picked, refused
from labtools.simulation.world.modules.randomness import urandom
from labtools.simulation.world.process import Process
from labtools.simulation.world.scheduler import Killed, running

_SYNC_TIME = 0.0003  # s
_CORES = 8


def wait_for_ever(*arguments: object) -> Any:
    """Wait for a key or a signal, of which none comes."""
    running().wait(None)


def sys_module(process: Process) -> ModuleType:
    own: dict[str, object] = {
        "argv": process.argv,
        "path": [process.directory],
        "get_asyncgen_hooks": lambda: (None, None),  # The real ones may be another process's.
        "set_coroutine_origin_tracking_depth": ignore,
        "setswitchinterval": ignore,
        "setrecursionlimit": _set_recursion_limit,
    }
    for name, terminal in zip(streams.NAMES, process.terminals, strict=True):
        own |= dict.fromkeys((name, f"__{name}__"), terminal.as_text())
    return changed(sys, own)


def _set_recursion_limit(limit: int) -> None:
    """Raise it until the end of the run. A lower one would stop our own code, on the same stack."""
    sys.setrecursionlimit(max(limit, sys.getrecursionlimit()))


def open_file(file: Any, mode: str = "r", *arguments: Any, **options: Any) -> Any:
    """The built-in `open`, with which programs also give a standard stream other settings."""
    if terminal := _terminal_at(file):
        return terminal if "b" in mode else terminal.as_text()
    return open(file, mode, *arguments, **options)  # noqa: SIM115


def _terminal_at(descriptor: object) -> streams.Terminal | None:
    terminals = running().process.terminals
    is_standard = isinstance(descriptor, int) and 0 <= descriptor < len(terminals)
    return terminals[descriptor] if is_standard else None  # type: ignore[call-overload]


def io_module() -> ModuleType:
    return changed(io, {"open": open_file})


def os_module(process: Process) -> ModuleType:
    environment = dict(os.environ, TMPDIR=str(process.around.folder))
    pid = 1000 + process.identity(process) % 30000
    replacements = {
        "environ": environment,
        "getenv": lambda key, default=None: environment.get(key, default),
        "getpid": lambda: pid,
        "cpu_count": lambda: _CORES,
        "urandom": urandom,
        "register_at_fork": ignore,
        "_exit": _exit,
        "abort": _exit,
        "open": _open,
        "fdopen": open_file,
        "read": _read,
        "write": _write,
        "dup2": refused("os.dup2"),
        "fsync": fsync,
        "fdatasync": fsync,
        "sync": _sync_all,
        "pipe": refused("os.pipe"),
    }
    return changed(os, replacements)


def _exit(status: int = 1) -> NoReturn:
    process = running().process
    process.exit(process.program.stack(sys._getframe()))
    raise Killed


def _open(*arguments: Any, **options: Any) -> int:
    descriptor = os.open(*arguments, **options)
    running().process.around.descriptors.add(descriptor)
    return descriptor


def _read(descriptor: int, size: int) -> bytes:
    terminal = _terminal_at(descriptor)
    return terminal.read(size) if terminal else os.read(descriptor, size)


def _write(descriptor: int, data: bytes) -> int:
    terminal = _terminal_at(descriptor)
    return terminal.write(data) if terminal else os.write(descriptor, data)


def fsync(file: Any) -> None:
    descriptor = file if isinstance(file, int) else file.fileno()
    task = running()
    task.process.begin_save(task, _SYNC_TIME)
    if task.process.disk:
        task.process.disk.sync(descriptor)


def _sync_all() -> None:
    if disk := running().process.disk:
        disk.sync_all()


def signal_module() -> ModuleType:
    harmless = picked(signal, "Signals Handlers getsignal strsignal default_int_handler")
    waits = dict.fromkeys(("pause", "sigwait"), wait_for_ever)
    handlers = {"signal": lambda number, handler: signal.SIG_DFL}
    return guarded(signal, harmless | waits | handlers)


def atexit_module() -> ModuleType:
    return changed(atexit, {"register": lambda function, *_, **__: function})


def faulthandler_module() -> ModuleType:
    """The real one would act on the whole worker, whose watchdog needs it."""
    functions = [name for name in vars(faulthandler) if not name.startswith("_")]
    return changed(faulthandler, dict.fromkeys(functions, ignore))


def multiprocessing_module(load: Callable[[str], Any]) -> ModuleType:
    """Return the queues and locks of `multiprocessing`, for use among threads."""
    queue = load("queue")

    class Queue(queue.Queue):  # type: ignore[name-defined]
        is_closed = False

        def put(self, item: object, block: bool = True, timeout: float | None = None) -> None:
            if self.is_closed:
                raise ValueError("Queue is closed")
            super().put(pickle.loads(pickle.dumps(item)), block, timeout)

        def close(self) -> None:
            self.is_closed = True

        join_thread = ignore
        cancel_join_thread = ignore

    queues = dict.fromkeys(("Queue", "SimpleQueue", "JoinableQueue"), Queue)
    others = picked(locks, "Condition Event Barrier") | {"cpu_count": lambda: _CORES}
    kinds = locks.Lock, locks.RLock, locks.Semaphore, locks.BoundedSemaphore
    return guarded(multiprocessing, queues | others | dict(map(_with_block_argument, kinds)))


def _with_block_argument(kind: Any) -> tuple[str, type]:
    """Return a lock's name, and a class whose `acquire` has the arguments of `multiprocessing`."""

    def acquire(lock: Any, block: bool = True, timeout: float | None = None) -> bool:
        if block and timeout is not None:
            return kind.acquire(lock, timeout=max(timeout, 0))
        return kind.acquire(lock, block)

    return kind.__name__, type(kind.__name__, (kind,), {"acquire": acquire})
