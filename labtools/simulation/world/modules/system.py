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
from labtools.simulation.world.modules.overlays import changed, guarded, ignore, picked, refusals
from labtools.simulation.world.modules.randomness import urandom
from labtools.simulation.world.process import Process
from labtools.simulation.world.scheduler import Killed, running

_SYNC_TIME = 0.0003  # s
_CORES = 8
# These would act on the real process, and so on all simulated ones and on later runs.
_REFUSED_IN_SYS = """
    activate_stack_trampoline deactivate_stack_trampoline remote_exec set_lazy_imports
    set_lazy_imports_filter
"""
# So would these, or they would read a real clock, or wait in real time.
_REFUSED_IN_OS = """
    dup2 eventfd eventfd_read eventfd_write forkpty grantpt login_tty mkfifo openpty pidfd_open pipe
    pipe2 posix_openpt ptsname reload_environ setns timerfd_create timerfd_gettime
    timerfd_gettime_ns timerfd_settime timerfd_settime_ns times unlockpt unshare
"""


def wait_for_ever(*arguments: object) -> Any:
    """Wait for a key or a signal, of which none comes."""
    running().wait(None)


def leave(code: Any = None) -> NoReturn:
    """The built-in `exit` and `quit`. The usual two close the real stdin."""
    sys.exit(code)


def sys_module(process: Process) -> ModuleType:
    own: dict[str, object] = {
        "argv": process.argv,
        "path": [process.directory],
        "get_asyncgen_hooks": lambda: (None, None),  # The real ones may be another process's.
        "set_coroutine_origin_tracking_depth": ignore,
        "setswitchinterval": ignore,
        "monitoring": guarded(sys.monitoring, {}),
        "setrecursionlimit": _set_recursion_limit,
    }
    for name, terminal in zip(streams.NAMES, process.terminals, strict=True):
        own |= dict.fromkeys((name, f"__{name}__"), terminal.as_text())
    return changed(sys, own | refusals(sys, _REFUSED_IN_SYS))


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
        "process_cpu_count": lambda: _CORES,
        "urandom": urandom,
        "getrandom": lambda size, flags=0: urandom(size),
        "register_at_fork": ignore,
        "_exit": _exit,
        "abort": _exit,
        "open": _open,
        "fdopen": lambda fd, *arguments, **options: open_file(fd, *arguments, **options),
        "read": _read,
        "readinto": _readinto,
        "write": _write,
        "fsync": fsync,
        "fdatasync": fsync,
        "sync": _sync_all,
    }
    return changed(os, replacements | refusals(os, _REFUSED_IN_OS))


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


def _readinto(descriptor: int, buffer: Any) -> int:
    terminal = _terminal_at(descriptor)
    return terminal.readinto(buffer) if terminal else os.readinto(descriptor, buffer)


def _write(descriptor: int, data: bytes) -> int:
    terminal = _terminal_at(descriptor)
    return terminal.write(data) if terminal else os.write(descriptor, data)


def fsync(fd: Any) -> None:
    descriptor = fd if isinstance(fd, int) else fd.fileno()
    task = running()
    task.process.begin_save(task, _SYNC_TIME)
    if task.process.disk:
        task.process.disk.sync(descriptor)


def _sync_all() -> None:
    if disk := running().process.disk:
        disk.sync_all()


def signal_module() -> ModuleType:
    harmless = picked(signal, "Signals Handlers getsignal strsignal default_int_handler")
    waits = {"pause": wait_for_ever, "sigwait": lambda sigset: wait_for_ever()}
    handlers = {"signal": lambda signalnum, handler: signal.SIG_DFL}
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

        def put(self, obj: object, block: bool = True, timeout: float | None = None) -> None:
            if self.is_closed:
                raise ValueError("Queue is closed")
            super().put(pickle.loads(pickle.dumps(obj)), block, timeout)

        def put_nowait(self, obj: object) -> None:
            self.put(obj, False)

        def close(self) -> None:
            self.is_closed = True

        join_thread = ignore
        cancel_join_thread = ignore

    queues = dict.fromkeys(("Queue", "SimpleQueue", "JoinableQueue"), Queue)
    others = picked(locks, "Condition Event Barrier") | {"cpu_count": lambda: _CORES}
    kinds = locks.Lock, locks.RLock, locks.Semaphore, locks.BoundedSemaphore
    return guarded(multiprocessing, queues | others | dict(map(_as_in_multiprocessing, kinds)))


def _as_in_multiprocessing(kind: Any) -> tuple[str, type]:
    """Return a lock's name, and a class with the methods that it has in `multiprocessing`."""

    def acquire(lock: Any, block: bool = True, timeout: float | None = None) -> bool:
        if block and timeout is not None:
            return kind.acquire(lock, timeout=max(timeout, 0))
        return kind.acquire(lock, block)

    methods: dict[str, object] = {"acquire": acquire}
    if issubclass(kind, locks.Semaphore):
        methods["get_value"] = lambda semaphore: semaphore._value
        methods["locked"] = lambda semaphore: semaphore._value == 0
    return kind.__name__, type(kind.__name__, (kind,), methods)
