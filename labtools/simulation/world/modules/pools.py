"""Pools of threads: `ThreadPoolExecutor`, and those for the handlers and callbacks of gRPC."""

import math
import sys
from collections import deque
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any

from labtools.simulation.world.modules.overlays import refused, stands_for
from labtools.simulation.world.process import Process
from labtools.simulation.world.scheduler import Activity, Killed, Task, Waiters, running

_DEFAULT_WORKERS = 12  # as on a machine with eight cores
_RETRIEVAL_TIMEOUT = 1.0  # s after which an exception in a Future counts as never retrieved


class Pool:
    """Runs jobs in their order, in at most so many threads. A thread ends when no job is left."""

    wanted = "a free thread of a pool"
    is_certain = True
    taken = math.inf

    def __init__(self, process: Process, size: int, name: str) -> None:
        self.prepare: Callable[[], object] | None = None  # runs first in each thread
        self.is_daemon = True
        self.jobs: deque[Callable[[], object]] = deque()
        self.process = process
        self._size = size
        self._name = name
        self._workers: dict[int, Task] = {}
        self._locals: dict[int, dict] = {}  # by number: what a real thread would keep while idle
        self._drained = Waiters()

    @property
    def is_full(self) -> bool:
        return len(self._workers) == self._size

    def add(self, job: Callable[[], object]) -> None:
        if self.process.is_dead:
            return
        if self.is_full:
            self.jobs.append(job)
            return
        number = next(number for number in range(self._size) if number not in self._workers)
        work = partial(self._work, number, job)
        self._workers[number] = self.process.spawn(f"{self._name}_{number}", work)
        self._workers[number].is_daemon = self.is_daemon

    def holders(self) -> list[Task]:
        return list(self._workers.values())

    def drain(self) -> None:
        """Wait until all jobs are done."""
        if running() in self._workers.values():
            raise RuntimeError("cannot join current thread")
        while self._workers:
            self._drained.wait(obstacle=self)

    def _work(self, number: int, first_job: Callable[[], object]) -> None:
        is_new = number not in self._locals
        running().locals = self._locals.setdefault(number, {})
        try:
            if self.prepare and is_new:
                self.prepare()
            first_job()
            while self.jobs:
                self.jobs.popleft()()
        finally:
            del self._workers[number]
            if not self._workers:
                self._drained.wake_all()


class WatchedFuture:
    """Goes before a library's class `Future`, to learn of exceptions that are never retrieved."""

    _is_seen = False

    def result(self, *arguments: Any, **options: Any) -> Any:
        self.exception(*arguments, **options)
        return super().result()  # type: ignore[misc]

    def exception(self, *arguments: Any, **options: Any) -> BaseException | None:
        error = super().exception(*arguments, **options)  # type: ignore[misc]
        self._is_seen = True
        return error

    def set_exception(self, exception: BaseException) -> None:
        thread = running()
        is_caught = thread.process.program.owns(sys._getframe(1))
        if not isinstance(exception, BaseException) or not exception.__traceback__:
            thread.process.made_errors.append(exception)
        elif not is_caught and not isinstance(exception, SystemExit):
            report = partial(self._report, thread.activity, exception)
            thread.scheduler.after(_RETRIEVAL_TIMEOUT, report)
        super().set_exception(exception)  # type: ignore[misc]

    def _report(self, raiser: Activity, error: BaseException) -> None:
        if not self._is_seen:
            raiser.process.around.observer.raised(raiser, error, False, _RETRIEVAL_TIMEOUT)


class _Future(WatchedFuture):
    """Goes before the class `Future` of `concurrent.futures`."""

    def add_done_callback(self, fn: Callable[[Any], object]) -> None:
        super().add_done_callback(partial(call_back, fn))  # type: ignore[misc]


@stands_for(ThreadPoolExecutor)
class _Executor:
    """Goes before the library's class `Executor`."""

    future_class: type
    prepare_context = refused("ThreadPoolExecutor.prepare_context")

    def __init__(
        self,
        max_workers: int | None = None,
        thread_name_prefix: str = "",
        initializer: Callable[..., object] | None = None,
        initargs: tuple = (),
        **ctxkwargs: object,
    ) -> None:
        if self.prepare_context is not _Executor.prepare_context:  # A subclass has its own.
            _Executor.prepare_context()
        if ctxkwargs:
            raise TypeError(f"got an unexpected keyword argument {next(iter(ctxkwargs))!r}")
        self._max_workers = _DEFAULT_WORKERS if max_workers is None else max_workers
        if self._max_workers <= 0:
            raise ValueError("max_workers must be greater than 0")
        process = running().process
        name = thread_name_prefix or f"ThreadPoolExecutor-{process.next_number('pool') - 1}"
        self._shutdown = False
        self.simulated_pool = Pool(process, self._max_workers, name)
        self.simulated_pool.is_daemon = False
        if initializer:
            self.simulated_pool.prepare = partial(initializer, *initargs)

    def submit(self, function: Callable[..., object], /, *args: Any, **kwargs: Any) -> Any:
        if self._shutdown:
            raise RuntimeError("cannot schedule new futures after shutdown")
        running().process.check_for_flood()
        future = self.future_class()
        self.simulated_pool.add(_Job(future, partial(function, *args, **kwargs)))
        return future

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        self._shutdown = True
        if cancel_futures:
            for job in list(self.simulated_pool.jobs):
                if isinstance(job, _Job):
                    job.future.cancel()
        if wait:
            self.simulated_pool.drain()


def future_classes(futures: Any) -> dict[str, type]:
    """Return `Future` and `ThreadPoolExecutor`, for a module that waits in virtual time."""
    future = type("Future", (_Future, futures.Future), {})
    executor = type("ThreadPoolExecutor", (_Executor, futures.Executor), {"future_class": future})
    return {"Future": future, "ThreadPoolExecutor": executor}


def call_back(callback: Callable[..., object], *arguments: object) -> None:
    """Run a callback. The real libraries only log its exception."""
    try:
        callback(*arguments)
    except Exception as error:
        raiser = running().activity
        raiser.process.around.observer.raised(raiser, error, is_fatal=False)


class _Job:
    def __init__(self, future: Any, function: Callable[[], object]) -> None:
        self.future = future
        self._function = function

    def __call__(self) -> None:
        if not self.future.set_running_or_notify_cancel():
            return
        try:
            result = self._function()
        except Killed:
            raise
        except BaseException as error:
            self.future.set_exception(error)
        else:
            self.future.set_result(result)
