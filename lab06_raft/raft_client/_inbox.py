# Shared, so that each lab runs alone: edit lab05_chord/chord_client/_inbox.py, run `make copies`.
"""How work crosses from the threads of a program to the event loop in the client's thread.

asyncio.run_coroutine_threadsafe() wakes the loop with a system call for each operation, and passes
each result through a second future. With many threads that costs about as much as the operation.
"""

import asyncio
import concurrent.futures
import contextlib
import contextvars
import threading
from collections import deque
from collections.abc import Callable, Coroutine
from typing import Any, Generic, TypeVar

T = TypeVar("T")


class Inbox:
    """Callbacks for a loop, in order. All that come until the loop is awake share one wake-up."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.loop = loop
        self._callbacks: deque[tuple[contextvars.Context, Callable[[], None]]] = deque()
        self._begun_runs = 0  # of _run()
        self._requested_run = 0  # the number of the last run for which the loop was woken

    def put(self, callback: Callable[[], None]) -> None:
        """Do as loop.call_soon_threadsafe()."""
        self._callbacks.append((contextvars.copy_context(), callback))
        next_run = self._begun_runs + 1
        if self._requested_run != next_run:
            # A wake-up is noted only after it is made. So Ctrl-C or a signal handler in between
            # can cause one too many, but never one too few.
            self.loop.call_soon_threadsafe(self._run)
            self._requested_run = next_run

    def _run(self) -> None:
        self._begun_runs += 1
        while self._callbacks:
            context, callback = self._callbacks.popleft()
            context.run(callback)


class BlockingCall(Generic[T]):
    """Work that runs in an event loop, while another thread waits for its result."""

    def __init__(self, work: Coroutine[Any, Any, T]) -> None:
        self._work = work
        self._task: asyncio.Task[T] | None = None
        self._is_cancelled = False
        # It is held until the work has ended. gevent would replace a queue, even with thread=False.
        self._unfinished = threading.Lock()
        self._unfinished.acquire()

    # --- in the loop ---

    def begin(self) -> None:
        self._task = asyncio.create_task(self._work)
        self._task.add_done_callback(self._end)
        if self._is_cancelled:
            self._task.cancel()

    def _end(self, task: asyncio.Task[T]) -> None:
        if not task.cancelled():
            task.exception()  # Otherwise asyncio would log an error whose caller has gone.
        self._unfinished.release()

    # --- in the thread that waits ---

    def result(self) -> T:
        """Block until the work has ended; return its result, or raise its error."""
        self._unfinished.acquire()
        assert self._task
        if self._task.cancelled():  # asyncio's error would get past `except Exception`.
            raise concurrent.futures.CancelledError
        return self._task.result()

    def cancel(self) -> None:
        """Cancel the work, whether or not it has begun."""
        self._is_cancelled = True
        if self._task:
            with contextlib.suppress(RuntimeError):  # The loop is closed.
                self._task.get_loop().call_soon_threadsafe(self._task.cancel)
