# Shared, so that each lab runs alone: edit lab05_chord/chord_client/inbox.py, run `make copies`.
"""How work crosses from the threads of a program to the event loop in the client's thread.

asyncio.run_coroutine_threadsafe() wakes the loop with a system call for each operation, and passes
each result through a second future. With many threads that costs about as much as the operation.

A signal handler may raise any exception at any point of the calling thread. So the code for that
thread catches none, and leaves a valid state wherever it stops. It cannot wake the loop with
loop.call_soon_threadsafe(), which would swallow an OSError such as a handler's TimeoutError.
"""

import asyncio
import concurrent.futures
import contextlib
import contextvars
import socket
import threading
from collections import deque
from collections.abc import Callable, Coroutine
from typing import Any


class Inbox(asyncio.BufferedProtocol):
    """Callbacks for a loop, in order. All that come until the loop is awake share one wake-up."""

    def __init__(self) -> None:
        self._sender, self._receiver = socket.socketpair()  # Each byte is a wake-up.
        self._sender.setblocking(False)
        self._buffer = bytearray(64)
        self._has_ended = asyncio.Event()
        self._callbacks: deque[tuple[contextvars.Context, Callable[[], None]]] = deque()
        self._begun_runs = 0  # of buffer_updated()
        self._requested_run = 0  # the number of the last run for which the loop was woken

    # --- in any thread, one at a time ---

    def put(self, callback: Callable[[], None]) -> None:
        """Have the loop call a function, in the caller's context."""
        self._callbacks.append((contextvars.copy_context(), callback))
        next_run = self._begun_runs + 1
        if self._requested_run != next_run:
            # A wake-up is noted only after it is made. So Ctrl-C or a signal handler in between
            # can cause one too many, but never one too few.
            self._sender.send(b"\0")
            self._requested_run = next_run

    def close(self) -> None:
        """Have serve() return after the callbacks so far. This may be called again."""
        if self._sender.fileno() != -1:
            with self._sender:
                self._sender.shutdown(socket.SHUT_WR)  # A child process may have the socket too.

    # --- in the loop ---

    async def serve(self) -> None:
        """Run the callbacks until close()."""
        # On Windows the loop has no add_reader().
        await asyncio.get_running_loop().connect_accepted_socket(lambda: self, self._receiver)
        await self._has_ended.wait()

    def get_buffer(self, sizehint: int) -> bytearray:
        return self._buffer

    def buffer_updated(self, nbytes: int) -> None:
        self._begun_runs += 1
        while self._callbacks:
            context, callback = self._callbacks.popleft()
            context.run(callback)

    def connection_lost(self, error: Exception | None) -> None:
        self._has_ended.set()


class BlockingCall[T]:
    """Work that runs in an event loop, while another thread waits for its result."""

    def __init__(self, work: Coroutine[Any, Any, T]) -> None:
        self._work = work
        self._task: asyncio.Task[None] | None = None  # while it runs
        self._taken = threading.Lock()  # by the loop to run the work, or by cancel() to close it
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
            if not self._taken.acquire(blocking=False):
                raise asyncio.CancelledError
            self._result = await self._work
        except asyncio.CancelledError:  # It would get past the caller's `except Exception`.
            self._error = concurrent.futures.CancelledError()
        except Exception as error:
            self._error = error
        finally:
            # The caller must not free the task: Python ignores an exception in a weakref callback.
            self._task = None
            self._unfinished.release()

    # --- in the thread that waits ---

    def wait(self) -> None:
        """Block until the work has ended."""
        self._unfinished.acquire()

    def result(self) -> T:
        """Return the result of work that has ended, or raise its error."""
        if self._error is not None:
            raise self._error
        return self._result

    def cancel(self) -> None:
        """Cancel the work, whether or not it has begun."""
        if self._taken.acquire(blocking=False):
            self._work.close()
        elif task := self._task:
            # The caller is raising an exception already, so only a second one could get lost here.
            with contextlib.suppress(RuntimeError):  # The loop is closed.
                task.get_loop().call_soon_threadsafe(task.cancel)
