"""The module `threading`."""

import _thread
import contextvars
import math
import sys
import threading
from collections.abc import Callable, Iterable, Mapping
from functools import partial
from types import ModuleType
from typing import Any

from labtools.simulation.world.modules import locks
from labtools.simulation.world.modules.overlays import Identified, guarded, stands_for
from labtools.simulation.world.scheduler import Task, running

_LOCKS = "Lock", "RLock", "Condition", "Semaphore", "BoundedSemaphore", "Event", "Barrier"


class _End:
    """The obstacle of a thread that joins another."""

    wanted = "the end of a thread"
    is_certain = True
    taken = math.inf

    def __init__(self, task: Task) -> None:
        self._task = task

    def holders(self) -> list[Task]:
        return [self._task]


@stands_for(threading.Thread)
class Thread(Identified):
    """Its own attributes have two underscores, so that those of a subclass do not replace them."""

    def __init__(
        self,
        group: None = None,
        target: Callable[..., object] | None = None,
        name: str | None = None,
        args: Iterable[object] = (),
        kwargs: Mapping[str, object] | None = None,
        *,
        daemon: bool | None = None,
        context: contextvars.Context | None = None,
    ) -> None:
        if not name:
            name = f"Thread-{running().process.next_number('Thread')}"
            if target and hasattr(target, "__name__"):
                name += f" ({target.__name__})"
        self.name = str(name)
        self._target = target
        self._args = args
        self._kwargs = kwargs or {}
        self.__is_daemon = running().is_daemon if daemon is None else daemon
        self.__context = context
        self.__task: Task | None = None
        self.__ident: int | None = None

    @classmethod
    def _of(cls, task: Task) -> Thread:
        """Return the object for a thread that the program has not started itself."""
        thread = cls(name=task.name, daemon=task.is_daemon)
        thread.__attach(task)
        return thread

    def __attach(self, task: Task) -> None:
        task.thread = self
        task.is_daemon = self.__is_daemon
        self.__task = task

    def start(self) -> None:
        if "_kwargs" not in vars(self):
            raise RuntimeError("thread.__init__() not called")
        if self.__task:
            raise RuntimeError("threads can only be started once")
        starter = running()
        starter.process.check_for_flood()
        if self.__context is None and sys.flags.thread_inherit_context:
            self.__context = contextvars.copy_context()
        work = self.run if self.__context is None else partial(self.__context.run, self.run)
        self.__attach(starter.process.spawn(self.name, work))
        starter.hold(0)  # Either of the two may go on first.

    def run(self) -> None:
        if self._target is not None:
            self._target(*self._args, **self._kwargs)

    def join(self, timeout: float | None = None) -> None:
        if not self.__task:
            raise RuntimeError("cannot join thread before it is started")
        if self.__task is running():
            raise RuntimeError("cannot join current thread")
        if not self.__task.is_done:
            self.__task.joiners.wait(timeout, _End(self.__task))

    def is_alive(self) -> bool:
        return self.__task is not None and not self.__task.is_done

    @property
    def ident(self) -> int | None:
        if self.__task and self.__ident is None:
            self.__ident = self.__task.process.next_number("ident")
        return self.__ident

    native_id = ident

    @property
    def daemon(self) -> bool:
        return self.__is_daemon

    @daemon.setter
    def daemon(self, is_daemon: bool) -> None:
        if self.__task:
            raise RuntimeError("cannot set daemon status of active thread")
        self.__is_daemon = is_daemon

    def isDaemon(self) -> bool:
        return self.daemon

    def setDaemon(self, daemonic: bool) -> None:
        self.daemon = daemonic

    def getName(self) -> str:
        return self.name

    def setName(self, name: str) -> None:
        self.name = name

    def __repr__(self) -> str:
        return f"<{type(self).__name__}({self.name})>"


class Timer(Thread):
    def __init__(
        self,
        interval: float,
        function: Callable[..., object],
        args: Iterable[object] | None = None,
        kwargs: Mapping[str, object] | None = None,
    ) -> None:
        Thread.__init__(self)
        self.interval = interval
        self.function = function
        self.args = [] if args is None else args
        self.kwargs = {} if kwargs is None else kwargs
        self.finished = locks.Event()

    def cancel(self) -> None:
        self.finished.set()

    def run(self) -> None:
        self.finished.wait(self.interval)
        if not self.finished.is_set():
            self.function(*self.args, **self.kwargs)
        self.finished.set()


class Local:
    """`threading.local`: before each use, it takes on the attributes of the running thread."""

    __slots__ = "_arguments", "__dict__"

    def __new__(cls, *arguments: Any, **options: Any) -> Local:
        local = object.__new__(cls)
        object.__setattr__(local, "_arguments", (arguments, options))
        running().locals[id(local)] = local, object.__getattribute__(local, "__dict__")
        return local

    def __getattribute__(self, name: str) -> Any:
        _switch(self)
        return object.__getattribute__(self, name)

    def __setattr__(self, name: str, value: object) -> None:
        _switch(self)
        object.__setattr__(self, name, value)

    def __delattr__(self, name: str) -> None:
        _switch(self)
        object.__delattr__(self, name)


def _switch(local: Local) -> None:
    thread_locals = running().locals
    is_new = id(local) not in thread_locals
    _, attributes = thread_locals.setdefault(id(local), (local, {}))
    object.__setattr__(local, "__dict__", attributes)
    if is_new:
        arguments, options = object.__getattribute__(local, "_arguments")
        type(local).__init__(local, *arguments, **options)


def _thread_of(task: Task) -> Thread:
    return task.thread or Thread._of(task)


def _current_thread() -> Thread:
    return _thread_of(running())


def _all_threads() -> list[Thread]:
    process = running().process
    return [_thread_of(task) for task in {process.main: None, **process.tasks}]


_NAMES = {
    **{name: getattr(locks, name) for name in _LOCKS},
    "Thread": Thread,
    "Timer": Timer,
    "local": Local,
    "current_thread": _current_thread,
    "currentThread": _current_thread,
    "main_thread": lambda: _thread_of(running().process.main),
    "enumerate": _all_threads,
    "active_count": lambda: len(_all_threads()),
    "activeCount": lambda: len(_all_threads()),
    "stack_size": lambda size=0: 0,
    "get_ident": lambda: _current_thread().ident,
    "get_native_id": lambda: _current_thread().ident,
}


def threading_module() -> ModuleType:
    return guarded(threading, _NAMES)


def low_level_module() -> ModuleType:
    """Return `_thread`, from which `tempfile` takes its lock."""
    return guarded(_thread, {"allocate_lock": locks.Lock, "get_ident": _NAMES["get_ident"]})
