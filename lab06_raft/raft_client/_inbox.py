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
        self._task: asyncio.Task[None] | None = None  # once it runs
        self._is_cancelled = False
        self._result: T
        self._error: BaseException | None = None
        # It is held until the work has ended. gevent would replace a queue, even with thread=False.
        self._unfinished = threading.Lock()
        self._unfinished.acquire()

    # --- in the loop ---

    def begin(self) -> None:
        asyncio.create_task(self._run())

    async def _run(self) -> None:
        self._task = asyncio.current_task()
        try:
            if self._is_cancelled:
                self._work.close()
                raise asyncio.CancelledError
            self._result = await self._work
        except asyncio.CancelledError:  # It would get past the caller's `except Exception`.
            self._error = concurrent.futures.CancelledError()
        except Exception as error:
            self._error = error
        finally:
            self._unfinished.release()

    # --- in the thread that waits ---

    def result(self) -> T:
        """Block until the work has ended; return its result, or raise its error."""
        self._unfinished.acquire()
        if self._error is not None:
            raise self._error
        return self._result

    def cancel(self) -> None:
        """Cancel the work, whether or not it has begun."""
        self._is_cancelled = True
        if self._task:
            with contextlib.suppress(RuntimeError):  # The loop is closed.
                self._task.get_loop().call_soon_threadsafe(self._task.cancel)
