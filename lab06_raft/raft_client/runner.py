# Shared, so that each lab runs alone: edit lab05_chord/chord_client/runner.py, run `make copies`.
"""The ways into the library's thread: await an operation, block for it, or get a Future of it."""

import _thread
import asyncio
import inspect
import os
import sys
import threading
import weakref
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from functools import partial

from .calls import CLOSED
from .thread import Call, Calls, LibraryThread, library_thread

type Operation[*Arguments, T] = Callable[[*Arguments], Awaitable[T]]

_GREEN_THREADS = (
    "gevent, eventlet or a similar library has replaced the threads of this process, and gRPC "
    "would hang: use Client and AsyncClient in a process whose threads are not patched"
)


class Runner:
    """Runs the operations of one client. Those from one thread begin in the order of their calls.

    Args:
        client: it is closed when it becomes garbage.
        close: ends the client's tasks and connections, and makes its operations fail.
    """

    def __init__(self, client: object, close: Callable[[], Awaitable[None]]) -> None:
        self._close_state = close
        self._is_closed = False
        self._pid: int | None = None  # of the process in which the client is in use
        self._unsent: dict[asyncio.AbstractEventLoop, Calls] = {}  # of each loop's present round
        weakref.finalize(client, self._begin_close, on_end=lambda: None).atexit = False

    async def run[*A, T](self, operation: Operation[*A, T], *arguments: *A) -> T:
        """Return the result of an operation, in any event loop."""
        thread = self._use_thread()
        if thread.is_current:  # A Client has called a method of its AsyncClient.
            return await self._operate(thread, operation, *arguments)
        loop = asyncio.get_running_loop()
        has_ended = asyncio.Event()
        call = Call(partial(self._operate, thread, operation, *arguments), has_ended.set, loop)
        if loop not in self._unsent:
            self._unsent[loop] = []
            loop.call_soon(self._send, thread, loop)
        self._unsent[loop].append(call)
        try:
            await has_ended.wait()
        except asyncio.CancelledError:
            thread.cancel(call)
            raise
        return call.outcome()

    def wait_for[*A, T](self, operation: Operation[*A, T], *arguments: *A) -> T:
        """Block for the result of an operation. Any exception in the calling thread cancels it."""
        thread = self._use_thread()
        if thread.is_current:
            raise RuntimeError("a __del__ has called a client in the library's own thread")
        unfinished = _held_lock()
        call = Call(partial(self._operate, thread, operation, *arguments), unfinished.release)
        try:
            thread.put([call])
            unfinished.acquire()
        except BaseException:
            thread.cancel(call)
            raise
        return call.outcome()

    def submit[*A, T](self, operation: Operation[*A, T], *arguments: *A) -> Future[T]:
        """Begin an operation."""

        def on_end() -> None:
            if call.error:
                future.set_exception(call.error)
            else:
                future.set_result(call.result)

        thread = self._use_thread()
        future = Future[T]()
        future.set_running_or_notify_cancel()
        call = Call(partial(self._operate, thread, operation, *arguments), on_end)
        thread.put([call])
        return future

    async def aclose(self) -> None:
        has_ended = asyncio.Event()
        if self._begin_close(has_ended.set, asyncio.get_running_loop()):
            await has_ended.wait()

    def close(self) -> None:
        unfinished = _held_lock()
        if self._begin_close(unfinished.release) and not library_thread().is_current:
            unfinished.acquire()

    def _use_thread(self) -> LibraryThread:
        if self._is_closed or sys.is_finalizing():  # No other thread runs while Python exits.
            raise ConnectionError(CLOSED)
        if not inspect.isbuiltin(_thread.get_ident):
            raise RuntimeError(_GREEN_THREADS)
        thread = library_thread()
        self._pid = os.getpid()
        return thread

    def _send(self, thread: LibraryThread, loop: asyncio.AbstractEventLoop) -> None:
        calls = self._unsent.pop(loop)
        try:
            thread.put(calls)
        except RuntimeError as error:  # The thread cannot start.
            for call in calls:
                call.is_cancelled = True
                call.error = error
                call.on_end()

    def _begin_close(
        self, on_end: Callable[[], None], loop: asyncio.AbstractEventLoop | None = None
    ) -> bool:
        """Refuse further operations; tell whether the thread has anything to close."""
        self._is_closed = True
        if self._pid != os.getpid() or sys.is_finalizing():
            return False
        thread = library_thread()
        thread.put([Call(partial(self._close, thread), on_end, loop)])
        return True

    # --- in the library's thread ---

    async def _operate[*A, T](
        self, thread: LibraryThread, operation: Operation[*A, T], *arguments: *A
    ) -> T:
        if self._is_closed:
            raise ConnectionError(CLOSED)
        thread.clients.add(self)
        return await operation(*arguments)

    async def _close(self, thread: LibraryThread) -> None:
        try:
            await self._close_state()
        finally:
            thread.clients.discard(self)
            self._pid = None


def _held_lock() -> threading.Lock:
    """Return a lock to wait on. An Event is not safe from signals, and gevent replaces queues."""
    lock = threading.Lock()
    lock.acquire()
    return lock
