# Shared, so that each lab runs alone: edit lab05_chord/chord_client/_inbox.py, run `make copies`.
"""How work crosses from the threads of a program to the event loop in the client's thread.

asyncio.run_coroutine_threadsafe() wakes the loop with a system call for each operation, and passes
each result through a second future. With many threads that costs about as much as the operation.
"""

import asyncio
import concurrent.futures
import contextvars
import queue
from collections import deque
from collections.abc import Callable, Coroutine
from typing import Any, Generic, TypeVar

T = TypeVar("T")


class Inbox:
    """Callbacks for a loop, in order. All that come until the loop is awake share one wake-up."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._callbacks: deque[tuple[contextvars.Context, Callable[[], None]]] = deque()
        self._is_waking = False

    def put(self, callback: Callable[[], None]) -> None:
        """Do as loop.call_soon_threadsafe(); only one thread at a time may call this."""
        self._callbacks.append((contextvars.copy_context(), callback))
        if self._is_waking:
            return
        try:
            self._is_waking = True
            self._loop.call_soon_threadsafe(self._run)
        except BaseException:  # After a Ctrl-C here, later callbacks would wait for ever.
            self._is_waking = False
            raise

    def _run(self) -> None:
        self._is_waking = False  # First, so that no callback is left behind.
        while self._callbacks:
            context, callback = self._callbacks.popleft()
            context.run(callback)


class BlockingCall(Generic[T]):
    """Work that a loop begins and may cancel, while another thread waits for its result."""

    def __init__(self, work: Coroutine[Any, Any, T]) -> None:
        self._work = work
        self._task: asyncio.Task[T] | None = None
        self._ended: queue.SimpleQueue[asyncio.Task[T]] = queue.SimpleQueue()

    def begin(self) -> None:
        self._task = asyncio.create_task(self._work)
        self._task.add_done_callback(self._ended.put)

    def cancel(self) -> None:
        if self._task:
            self._task.cancel()

    def result(self) -> T:
        """Block until the work has ended; return its result, or raise its error."""
        task = self._ended.get()
        if task.cancelled():  # asyncio's error would get past the caller's `except Exception`.
            raise concurrent.futures.CancelledError
        return task.result()
