# Shared, so that each lab runs alone: edit lab05_chord/chord_client/_process.py, run `make copies`.
"""A client in its program's process: its clock, a thread for blocking use, forks, and the exit.

A child of fork() can use gRPC only if gRPC was not running in the parent (doc/fork_support.md of
grpc/grpc). So a client gets its thread, its channels and its id only with its first operation.
"""

import asyncio
import concurrent.futures
import gc
import math
import os
import sys
import threading
import time
import weakref
from collections.abc import Callable, Coroutine
from typing import Any, TypeVar

import grpc

T = TypeVar("T")
Closer = Callable[[], Coroutine[Any, Any, None]]

CLOSED = "the client is closed"
_FORKED = (
    "this process was forked while gRPC was in use: close all clients before the fork and make "
    'new ones after it, or use multiprocessing.get_context("spawn")'
)
_UNDER_GEVENT = (
    "gevent has replaced the threads of this process, and gRPC would hang: "
    "use the client in a process that gevent has not patched"
)
_TICK = 0.25  # s between two checks that the event loop runs
_IDLE_TICKS = 40  # after the last reading of the clock; then the checks end
_grpc_pid: int | None = None  # of the process in which grpc.aio was running at the last fork


def _is_grpc_running() -> bool:
    """Tell whether grpc.aio has its thread, as it does until its last channel object is freed.

    gRPC has no public way to ask. A count of our channels would miss those of the program.
    """
    return any("_poll_wrapper" in thread.name for thread in threading.enumerate())


def _is_patched_by_gevent() -> bool:
    """Tell whether each thread is a greenlet. That of grpc.aio would then block all others."""
    monkey = sys.modules.get("gevent.monkey")
    return bool(monkey and monkey.is_module_patched("threading"))


def _before_fork() -> None:
    global _grpc_pid
    if _grpc_pid in (None, os.getpid()):
        if _is_grpc_running():
            gc.collect()  # Cancelled calls keep their closed channels in reference cycles.
        _grpc_pid = os.getpid() if _is_grpc_running() else None


if sys.platform != "win32":
    # gRPC's own fork handlers do not cover grpc.aio: beside an open channel, the threads that they
    # restart often crash the child, even one that makes no call.
    os.environ.setdefault("GRPC_ENABLE_FORK_SUPPORT", "0")
    os.register_at_fork(before=_before_fork)


class _Clock(threading.local):
    """The time for timeouts. It stands still while the thread's event loop is held up.

    A loop that starts 200,000 tasks sends and reads nothing for seconds. No server is late then.
    """

    def __init__(self) -> None:
        self._loop: asyncio.AbstractEventLoop | None = None  # in which it ticks
        self._stops_at = math.inf  # when the next tick is overdue, and the clock stops
        self._lost = 0.0  # s for which it has stood still
        self._ticks_left = 0

    def now(self) -> float:
        """Return the time in seconds."""
        self._ticks_left = _IDLE_TICKS
        loop = asyncio.get_running_loop()
        if loop is not self._loop:
            self._loop = loop
            self._tick(loop)
        return min(time.monotonic(), self._stops_at) - self._lost

    def _tick(self, loop: asyncio.AbstractEventLoop) -> None:
        if loop is not self._loop:
            return
        self._lost += max(0.0, time.monotonic() - self._stops_at)
        self._ticks_left -= 1
        if self._ticks_left:
            self._stops_at = time.monotonic() + 2 * _TICK
            loop.call_later(_TICK, self._tick, loop)
        else:
            self._loop = None
            self._stops_at = math.inf


now = _Clock().now


class Ownership:
    """Binds an object to the process that uses it first."""

    def __init__(self) -> None:
        self._pid: int | None = None

    @property
    def is_inherited(self) -> bool:
        return self._pid not in (None, os.getpid())

    def claim(self) -> None:
        """Raise RuntimeError under gevent, or if the object or gRPC belongs to a parent."""
        pid = os.getpid()
        if pid != self._pid:
            if self.is_inherited or _grpc_pid not in (None, pid):
                raise RuntimeError(_FORKED)
            if _is_patched_by_gevent():
                raise RuntimeError(_UNDER_GEVENT)
            self._pid = pid


class Background:
    """An event loop in a thread of its own, for callers that block."""

    def __init__(self) -> None:
        self._ownership = Ownership()
        self._lock = threading.RLock()  # A __del__ may call close() in the middle of submit().
        self._thread: threading.Thread | None = None
        self._is_closed = False

    def submit(self, work: Coroutine[Any, Any, T]) -> concurrent.futures.Future[T]:
        """Begin work, in the order of these calls; raise ConnectionError after close()."""
        try:
            self._ownership.claim()
            with self._lock:
                if self._is_closed or sys.is_finalizing():
                    raise ConnectionError(CLOSED)
                if not self._thread:
                    self._start()
                return asyncio.run_coroutine_threadsafe(work, self._loop)
        except Exception:
            work.close()
            raise

    def wait_for(self, work: Coroutine[Any, Any, T]) -> T:
        """Do work, and return its result."""
        future = self.submit(work)
        try:
            return future.result()
        except KeyboardInterrupt:
            future.cancel()
            raise

    def close(self, last: Closer, wait: bool = True) -> None:
        """Do a last piece of work, which makes all other work end; then end the thread."""
        if self._ownership.is_inherited or sys.is_finalizing():
            return  # The thread runs neither in a child process nor while Python exits.
        with self._lock:
            was_closed, self._is_closed = self._is_closed, True
        if self._thread and not was_closed:
            self._loop.call_soon_threadsafe(self._last.set_result, last)
        if wait and self._thread and self._thread is not threading.current_thread():
            self._thread.join()

    def close_with(self, client: object, last: Closer) -> None:
        """Close when a client is garbage. That may be found in any thread, so it does not wait."""
        finalizer = weakref.finalize(client, self.close, last, wait=False)
        finalizer.atexit = False

    def _start(self) -> None:
        self._loop = asyncio.new_event_loop()
        self._loop.set_exception_handler(_report)
        self._last: asyncio.Future[Closer] = self._loop.create_future()
        hold = self._loop.create_task(_hold_grpc())  # The thread keeps its result until it ends.
        thread = threading.Thread(target=self._run, args=[hold], daemon=True)
        thread.start()
        self._thread = thread

    def _run(self, hold: asyncio.Task[grpc.aio.Channel]) -> None:
        self._loop.run_until_complete(hold)
        last = self._loop.run_until_complete(self._last)
        self._loop.run_until_complete(last())
        if unfinished := asyncio.all_tasks(self._loop):
            self._loop.run_until_complete(asyncio.wait(unfinished))
        self._loop.close()


async def _hold_grpc() -> grpc.aio.Channel:
    """Return a channel that never connects, and keeps gRPC running as long as it exists.

    The thread that frees the last channel shuts gRPC down, and takes gRPC's socket out of the loops
    of all other threads without a lock. That is safe only for a loop that is closed.
    """
    async with grpc.aio.insecure_channel("127.0.0.1:0") as channel:
        return channel


def _report(loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
    """Log an error, but not that another loop has taken gRPC's wake-up (grpc/grpc issue 25364)."""
    if not isinstance(context.get("exception"), BlockingIOError):
        loop.default_exception_handler(context)
