"""What each task of asyncio waits for, so that a finding can name it as it names a thread."""

import contextlib
import math
from collections.abc import Iterator
from typing import Any

from labtools.simulation.world.process import Process
from labtools.simulation.world.program import Place
from labtools.simulation.world.scheduler import Activity, Obstacle, running


class AsyncTask:
    """The `Activity` of an `asyncio.Task`. A handler has it before its task is created."""

    noun = "task"
    is_looping = False  # An endless loop shows in the thread, which it blocks.

    def __init__(self, process: Process, name: str) -> None:
        self.process = process
        self.name = name
        self.serves: Any = None
        self.last_call: Any = None
        self.obstacle: Obstacle | None = None
        self._since = process.around.scheduler.now
        self._task: Any = None
        process.async_tasks.append(self)
        process.around.observer.started(self)

    @classmethod
    def of(cls, task: Any, process: Process) -> AsyncTask:
        if "_activity" not in vars(task):
            function = getattr(task.get_coro(), "__name__", "")
            cls(process, f"the task {function}".strip()).attach(task)
        return task._activity

    def attach(self, task: Any) -> None:
        self._task = task
        task._activity = self

    @property
    def is_done(self) -> bool:
        return self._task is not None and self._task.done()

    @property
    def since(self) -> float:
        # gRPC cancels a handler when its caller gives up, so none waits for long. What counts is
        # for how long the same holder has been in the way.
        return min(self._since, self.obstacle.taken) if self.obstacle else self._since

    def stack(self) -> list[Place]:
        frames = []
        coroutine = self._task.get_coro() if self._task else None
        while frame := getattr(coroutine, "cr_frame", None):
            frames.append((frame, frame.f_lineno))
            coroutine = coroutine.cr_await  # type: ignore[union-attr]
        return self.process.program.own_places(frames)


@contextlib.contextmanager
def awaiting(obstacle: Obstacle | None) -> Iterator[None]:
    """A context in which the running task waits for this."""
    task = running().activity
    if not isinstance(task, AsyncTask):  # The program drives a coroutine itself.
        yield
        return
    task._since = task.process.around.scheduler.now
    task.obstacle = obstacle
    try:
        yield
    finally:
        task.obstacle = None


class HeldLock:
    """Goes before the library's class `Lock`, to learn which task holds it."""

    wanted = "a lock"
    # Any task may release it, so if it was taken without `async with`, it may be a signal.
    is_certain = False
    taken = math.inf
    _holder: Activity | None = None

    def holders(self) -> list[Activity]:
        return [self._holder] if self._holder else []

    async def acquire(self) -> bool:
        with awaiting(self):
            await super().acquire()  # type: ignore[misc]
        thread = running()
        self._holder = thread.activity
        self.taken = thread.scheduler.now
        return True

    async def __aenter__(self) -> None:
        await self.acquire()
        self.is_certain = True

    def release(self) -> None:
        super().release()  # type: ignore[misc]
        self._holder = None
        self.taken = math.inf
        self.is_certain = False
