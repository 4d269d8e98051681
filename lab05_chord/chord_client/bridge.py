# Shared, so that each lab runs alone: edit lab05_chord/chord_client/bridge.py, run `make copies`.
"""Carries operations from an event loop of the program to the client's thread, and results back.

asyncio.run_coroutine_threadsafe() wakes the other thread for each operation and for each result,
which halves the throughput. Here all that come in one round of a loop cross together.
"""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any

from .process import Background


@dataclass
class _Job:
    operation: Callable[[], Awaitable[Any]]
    caller: asyncio.Future[Any]  # of the program's loop
    task: asyncio.Task[None] | None = None  # of the thread's loop
    result: Any = None
    error: BaseException | None = None

    def cancel(self) -> None:
        if self.task:
            self.task.cancel()

    def deliver(self) -> None:
        if self.caller.cancelled():
            return
        if self.error:
            self.caller.set_exception(self.error)
        else:
            self.caller.set_result(self.result)


class Bridge:
    """The link between the running loop and a Background."""

    def __init__(self, background: Background) -> None:
        self.loop = asyncio.get_running_loop()
        self._background = background
        self._unsent: list[_Job] = []  # Only the program's loop uses this list,
        self._finished: list[_Job] = []  # and only the thread uses this one.

    # --- in the program's loop ---

    async def run[T](self, operation: Callable[[], Awaitable[T]]) -> T:
        """Carry out an operation in the thread. Operations begin in the order of these calls."""
        job = _Job(operation, self.loop.create_future())
        if not self._unsent:
            self.loop.call_soon(self._send_jobs)
        self._unsent.append(job)
        try:
            return await job.caller
        except asyncio.CancelledError:
            with contextlib.suppress(ConnectionError):  # The client is closed.
                self._background.call_soon(job.cancel)
            raise

    def _send_jobs(self) -> None:
        jobs = [job for job in self._unsent if not job.caller.cancelled()]
        self._unsent = []
        try:
            self._background.call_soon(lambda: self._begin(jobs))
        except Exception as error:  # The client is closed, or its thread cannot start.
            for job in jobs:
                job.caller.set_exception(error)

    def _deliver(self, jobs: list[_Job]) -> None:
        for job in jobs:
            job.deliver()

    # --- in the thread ---

    def _begin(self, jobs: list[_Job]) -> None:
        for job in jobs:
            job.task = asyncio.create_task(self._carry_out(job))

    async def _carry_out(self, job: _Job) -> None:
        try:
            job.result = await job.operation()
        except (Exception, asyncio.CancelledError) as error:
            job.error = error
        if not self._finished:
            asyncio.get_running_loop().call_soon(self._send_results)
        self._finished.append(job)

    def _send_results(self) -> None:
        jobs = self._finished
        self._finished = []
        with contextlib.suppress(RuntimeError):  # The program has closed its loop.
            self.loop.call_soon_threadsafe(self._deliver, jobs)
