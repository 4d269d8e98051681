# Shared, so that each lab runs alone: edit lab05_chord/chord_client/process.py, run `make copies`.
"""A client in its program's process: its clock, a thread for blocking use, forks, and the exit.

A child of fork() can use gRPC only if gRPC was not running in the parent (doc/fork_support.md of
grpc/grpc). So a client gets its thread, its channels and its id only with its first operation.
"""

import _thread
import asyncio
import concurrent.futures
import contextlib
import gc
import logging
import math
import os
import sys
import threading
import time
import traceback
import weakref
from collections.abc import Callable, Coroutine
from typing import Any

import grpc

from .inbox import BlockingCall, Inbox

Closer = Callable[[], Coroutine[Any, Any, None]]

CLOSED = "the client is closed"
_FORKED = (
    "this process was forked while gRPC was in use: close all clients before the fork and make "
    'new ones after it, or use multiprocessing.get_context("spawn")'
)
_GREEN_THREADS = (
    "gevent, eventlet or a similar library has replaced the threads of this process, and gRPC "
    "would hang: use Client and AsyncClient in a process whose threads are not patched"
)
_THREAD_EXIT = 0.05  # s for which a fork waits for a thread that is about to end
_CLOSING = "closing client"  # the name of a closed client's thread, by which both libraries find it
_TICK = 0.25  # s between two checks that the event loop runs
_IDLE_TICKS = 40  # after the last reading of the clock; then the checks end
_grpc_pid: int | None = None  # of the process in which grpc.aio was running at the last fork
_grpc_objects: weakref.WeakSet[object] = weakref.WeakSet()  # found by an earlier fork


def _grpc_threads() -> list[threading.Thread]:
    """Return the thread of grpc.aio, which runs until its last channel object is freed.

    gRPC has no public way to ask. A count of our channels would miss those of the program.
    """
    return [thread for thread in threading.enumerate() if "_poll_wrapper" in thread.name]


def _has_grpc_objects() -> bool:
    """Tell whether a channel or a server of grpc.aio exists, whichever code has made it."""
    if not _grpc_objects:  # The search visits every object of the program.
        kinds = (*grpc.aio.Channel.__subclasses__(), *grpc.aio.Server.__subclasses__())
        referrers = gc.get_referrers(*kinds)
        _grpc_objects.update(referrer for referrer in referrers if type(referrer) in kinds)
    return bool(_grpc_objects)


def _in_new_thread[T](function: Callable[[], T]) -> T:
    """Call a function in a thread of its own, where no signal handler can interrupt it.

    A handler's exception within Thread.start() may kill the new thread, or turn into another one.
    """
    outcome = concurrent.futures.Future[T]()
    unfinished = threading.Lock()
    unfinished.acquire()

    def run() -> None:
        try:
            outcome.set_result(function())
        except Exception as error:
            outcome.set_exception(error)
        finally:
            unfinished.release()

    _thread.start_new_thread(run, ())
    unfinished.acquire()  # The wait of a future is no safer than Thread.start().
    return outcome.result()


def _has_green_threads() -> bool:
    """Tell whether threads share one of the system. That of grpc.aio would then block them all."""
    return _in_new_thread(threading.get_native_id) == threading.get_native_id()


def _join(threads: list[threading.Thread]) -> None:
    for thread in threads:
        with contextlib.suppress(RuntimeError):  # It is just being started, or it is this thread.
            thread.join(_THREAD_EXIT)


def _let_grpc_end() -> None:
    """Wait for the thread of grpc.aio to end, unless something still keeps it running."""
    gc.collect()  # Cancelled calls keep their closed channels in reference cycles.
    # A client that was dropped without close() frees its channels in its own thread.
    closing = [thread for thread in threading.enumerate() if thread.name == _CLOSING]
    if closing:
        _join(closing)
        gc.collect()
    if not _has_grpc_objects():
        _join(_grpc_threads())  # gRPC's shutdown does not always wait for its thread.


def _before_fork() -> None:
    global _grpc_pid
    if _grpc_pid in (None, os.getpid()):
        if _grpc_threads():
            _let_grpc_end()
        _grpc_pid = os.getpid() if _grpc_threads() else None


if sys.platform != "win32":
    # gRPC's own fork handlers do not cover grpc.aio: beside an open channel, the threads that they
    # restart often crash the child, even one that makes no call.
    os.environ.setdefault("GRPC_ENABLE_FORK_SUPPORT", "0")
    os.register_at_fork(before=_before_fork)


def _is_worth_logging(record: logging.LogRecord) -> bool:
    """Tell whether asyncio logs more than that gRPC has woken up a loop for nothing.

    All loops wait on one socket of gRPC's. Another thread may read it first (grpc/grpc issue
    25364), or close it with the last channel. No event is lost in either case.
    """
    error = record.exc_info and record.exc_info[1]
    if not isinstance(error, OSError):
        return True
    functions = (frame.f_code.co_name for frame, _ in traceback.walk_tb(error.__traceback__))
    return not any(name.endswith("PollerCompletionQueue._handle_events") for name in functions)


logging.getLogger("asyncio").addFilter(_is_worth_logging)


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
        """Raise RuntimeError with green threads, or if the object or gRPC belongs to a parent."""
        pid = os.getpid()
        if pid != self._pid:
            if self.is_inherited or _grpc_pid not in (None, pid):
                raise RuntimeError(_FORKED)
            if _has_green_threads():
                raise RuntimeError(_GREEN_THREADS)
            self._pid = pid


class Background:
    """An event loop in a thread of its own, for callers that block or whose loop may not last."""

    def __init__(self) -> None:
        self._ownership = Ownership()
        self._lock = threading.RLock()  # A __del__ may call close() in the middle of submit().
        self._starting = threading.Lock()  # A start goes on when its caller is interrupted.
        self._thread: threading.Thread | None = None
        self._loop: asyncio.AbstractEventLoop | None = None
        self._inbox: Inbox | None = None
        self._last: Closer | None = None  # once it is closed

    @property
    def is_running(self) -> bool:
        return bool(self._thread and self._thread.is_alive() and not sys.is_finalizing())

    def submit[T](self, work: Coroutine[Any, Any, T]) -> concurrent.futures.Future[T]:
        """Begin work, in the order of these calls; raise ConnectionError after close()."""
        is_handed_over = False
        try:
            self._ownership.claim()
            with self._lock:
                self._open_inbox()
                assert self._loop
                is_handed_over = True
                return asyncio.run_coroutine_threadsafe(work, self._loop)
        finally:
            if not is_handed_over:  # Otherwise it may be running in the other thread.
                work.close()

    def call_soon(self, callback: Callable[[], None]) -> None:
        """Call a function in the loop, in the order of these calls; raise as `submit` does."""
        self._ownership.claim()
        with self._lock:
            self._open_inbox().put(callback)

    def wait_for[T](self, work: Coroutine[Any, Any, T]) -> T:
        """Do work, and return its result. Any exception in the calling thread cancels the work."""
        call = BlockingCall(work)
        try:
            self.call_soon(call.begin)
            call.wait()
        except BaseException:
            call.cancel()
            raise
        return call.result()

    def close(self, last: Closer, wait: bool = True) -> None:
        """Do a last piece of work, which makes all other work end; then end the thread."""
        if self._ownership.is_inherited or sys.is_finalizing():
            return  # The thread runs neither in a child process nor while Python exits.
        if self._thread:
            self._thread.name = _CLOSING
        with self._lock:
            self._last = self._last or last
            if self._inbox:
                self._inbox.close()
        if wait and self._thread and self._thread is not threading.current_thread():
            self._thread.join()

    def close_with(self, client: object, last: Closer) -> None:
        """Close when a client is garbage. That may be found in any thread, so it does not wait."""
        finalizer = weakref.finalize(client, self.close, last, wait=False)
        finalizer.atexit = False

    def _open_inbox(self) -> Inbox:
        if self._last or sys.is_finalizing():
            raise ConnectionError(CLOSED)
        if not self._inbox:
            self._inbox = Inbox()
        if not self._loop:
            _in_new_thread(self._start)
        return self._inbox

    def _start(self) -> None:
        with self._starting:
            if self._loop:
                return
            started = concurrent.futures.Future[asyncio.AbstractEventLoop]()
            thread = threading.Thread(target=self._run, args=[started], daemon=True)
            thread.start()
            self._thread = thread
            self._loop = started.result()

    def _run(self, started: concurrent.futures.Future[asyncio.AbstractEventLoop]) -> None:
        try:
            loop = asyncio.new_event_loop()  # gevent's selector works only in its first thread.
        except Exception as error:
            started.set_exception(error)
            return
        hold = loop.create_task(_hold_grpc())  # The thread keeps its result until it ends.
        started.set_result(loop)
        loop.run_until_complete(hold)
        assert self._inbox
        loop.run_until_complete(self._inbox.serve())
        assert self._last
        loop.run_until_complete(self._last())
        if unfinished := asyncio.all_tasks(loop):
            loop.run_until_complete(asyncio.wait(unfinished))
        loop.close()


async def _hold_grpc() -> grpc.aio.Channel:
    """Return a channel that never connects, and keeps gRPC running as long as it exists.

    The thread that frees the last channel shuts gRPC down, and takes gRPC's socket out of the loops
    of all other threads without a lock. That is safe only for a loop that is closed.
    """
    async with grpc.aio.insecure_channel("127.0.0.1:0") as channel:
        return channel
