# Shared, so that each lab runs alone: edit lab05_chord/chord_client/thread.py, run `make copies`.
"""The library's thread. Its event loop runs the operations of all clients that are in use.

    a thread of the program --- calls, by the inbox --->  the library's thread: a task for each
                            <------- outcomes ----------

Calls begin in the order in which they are put. The thread starts with the first call, and ends when
the last client is closed. One thread serves them all, since each event of gRPC's wakes every loop
that uses gRPC. To wake a thread costs about as much as an operation, so calls and outcomes cross in
batches.

A signal handler may raise any exception at any point of a program's thread. So the code for that
thread takes no lock, swallows nothing, and leaves a valid state wherever it stops. That rules out
Thread.start(), and loop.call_soon_threadsafe(), which would swallow a handler's TimeoutError.
"""

import _thread
import asyncio
import atexit
import concurrent.futures
import contextlib
import gc
import math
import os
import socket
import threading
import time
import weakref
from collections import defaultdict, deque
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Any

import grpc

_FORKED = (
    "this process was forked while gRPC was in use: close all clients before the fork and make "
    'new ones after it, or use multiprocessing.get_context("spawn")'
)
_TICK = 0.25  # s between two checks that the event loop runs

# gRPC shuts down when its last channel is freed, and only then can a child of fork() use it.
channels: weakref.WeakSet[grpc.aio.Channel] = weakref.WeakSet()


class _Clock:
    """The time for timeouts. It stands still while the event loop is held up.

    After Ctrl-Z, or while it starts 200,000 tasks, the loop reads nothing. No server is late then.
    """

    def __init__(self) -> None:
        self._stops_at = math.inf  # when the next tick is overdue
        self._lost = 0.0  # s for which it has stood still

    def now(self) -> float:
        return min(time.monotonic(), self._stops_at) - self._lost

    def tick(self) -> None:
        self._lost += max(0.0, time.monotonic() - self._stops_at)
        self._stops_at = time.monotonic() + 2 * _TICK


_clock = _Clock()
now = _clock.now


@dataclass
class Call[T]:
    """An operation on its way to the thread, and its outcome on the way back."""

    operation: Callable[[], Awaitable[T]]
    on_end: Callable[[], object]
    loop: asyncio.AbstractEventLoop | None = None  # that calls on_end; else the thread does
    is_cancelled: bool = False
    task: asyncio.Task[None] | None = None  # while it runs
    result: T = field(init=False)
    error: Exception | None = None

    def outcome(self) -> T:
        """Return the result of a call that has ended, or raise its error."""
        if self.error:
            raise self.error
        return self.result


type Calls = list[Call[Any]]


class LibraryThread:
    """The thread, whether or not it runs at present."""

    def __init__(self) -> None:
        self.clients: set[object] = set()  # that keep it running; only the thread uses this
        self._inbox: deque[Call[Any]] = deque()
        self._sender, self._receiver = socket.socketpair()  # A byte wakes the loop.
        self._is_woken = False
        self._running = threading.Lock()  # held by the thread
        self._ident = 0  # of the thread that holds it
        self._ended: Calls = []  # whose callers have not been told yet
        self._is_round_ending = False

    # --- in any thread ---

    @property
    def is_in_use(self) -> bool:
        return bool(self._inbox or channels) or self._running.locked()

    @property
    def is_current(self) -> bool:
        return self._ident == threading.get_ident()

    def put(self, calls: Calls) -> None:
        self._inbox.extend(calls)
        if not self._running.locked():
            _thread.start_new_thread(self._run, ())
        elif not self._is_woken:
            self._is_woken = True
            self._sender.send(b"\0")  # If a signal comes first, the next tick takes the calls.

    def cancel(self, call: Call[Any]) -> None:
        call.is_cancelled = True
        self.put([call])

    def close(self) -> None:
        self._sender.close()
        self._receiver.close()

    # --- in the thread ---

    def _run(self) -> None:
        # Two callers may each start a thread, and a call may come just before the lock is released.
        while self._inbox and self._running.acquire(blocking=False):
            self._ident = threading.get_ident()
            try:
                self._serve()
            except Exception as error:  # The process has too many files or threads.
                self._refuse_calls(error)
            if channels:
                gc.collect()  # Failed calls keep closed channels in reference cycles.
            ended = self._take_ended()
            self._ident = 0
            self._running.release()
            _report(ended)

    def _serve(self) -> None:
        """Run an event loop until no client is in use."""
        self._loop = asyncio.SelectorEventLoop()  # The default loop of Windows has no add_reader().
        with contextlib.closing(self._loop):
            hold = self._loop.run_until_complete(_hold_grpc())
            self._loop.add_reader(self._receiver, self._wake_up)
            self._loop.call_soon(self._tick)
            while self._inbox or self.clients or asyncio.all_tasks(self._loop):
                self._loop.run_forever()
        del hold

    def _wake_up(self) -> None:
        self._receiver.recv(64)
        self._take_calls()

    def _tick(self) -> None:
        self._loop.call_later(_TICK, self._tick)
        _clock.tick()
        self._take_calls()
        self._end_round()

    def _take_calls(self) -> None:
        self._is_woken = False
        while self._inbox:
            call = self._inbox.popleft()
            if not call.is_cancelled:
                self._loop.create_task(self._carry_out(call), eager_start=True)
            elif call.task:
                call.task.cancel()

    def _refuse_calls(self, error: Exception) -> None:
        while self._inbox:
            call = self._inbox.popleft()
            call.error = error
            self._ended.append(call)

    async def _carry_out(self, call: Call[Any]) -> None:
        call.task = asyncio.current_task()
        try:
            call.result = await call.operation()
        except asyncio.CancelledError:  # It would get past a caller's `except Exception`.
            call.error = concurrent.futures.CancelledError()
        except Exception as error:
            call.error = error
        call.task = None
        self._ended.append(call)
        if not self._is_round_ending:
            self._is_round_ending = True
            self._loop.call_soon(self._end_round)

    def _end_round(self) -> None:
        self._is_round_ending = False
        if self.clients:
            _report(self._take_ended())
        else:
            self._loop.stop()  # The last close() returns only when gRPC has shut down.

    def _take_ended(self) -> Calls:
        ended = self._ended
        self._ended = []
        return ended


def _report(ended: Calls) -> None:
    """Tell the callers that their calls have ended; wake each of their loops once."""
    by_loop: dict[asyncio.AbstractEventLoop | None, Calls] = defaultdict(list)
    for call in ended:
        by_loop[call.loop].append(call)
    for loop, calls in by_loop.items():
        if loop:
            with contextlib.suppress(RuntimeError):  # The program has closed its loop.
                loop.call_soon_threadsafe(_end_all, calls)
        else:
            _end_all(calls)


def _end_all(calls: Calls) -> None:
    for call in calls:
        if not call.is_cancelled:
            call.on_end()


async def _hold_grpc() -> grpc.aio.Channel:
    """Return a channel that never connects, and keeps gRPC running as long as it exists.

    The thread that frees the last channel shuts gRPC down, and takes gRPC's socket out of the loops
    of all other threads without a lock. That is safe only for a loop that is closed.
    """
    async with grpc.aio.insecure_channel("127.0.0.1:0") as channel:
        return channel


_by_process: dict[int, LibraryThread] = {}  # also those of the parents, after a fork


def library_thread() -> LibraryThread:
    """Return the thread of this process; raise RuntimeError if gRPC belongs to a parent."""
    pid = os.getpid()
    if pid not in _by_process:
        of_parents = [thread for other, thread in _by_process.copy().items() if other != pid]
        if any(thread.is_in_use for thread in of_parents):
            raise RuntimeError(_FORKED)
        new_thread = LibraryThread()
        if _by_process.setdefault(pid, new_thread) is not new_thread:  # Another caller was faster.
            new_thread.close()
    return _by_process[pid]


@atexit.register
def _close_unused_sockets() -> None:
    """Spare a program that has closed its clients a ResourceWarning at its exit."""
    thread = _by_process.get(os.getpid())
    if thread and not thread.is_in_use:
        _by_process.pop(os.getpid()).close()
