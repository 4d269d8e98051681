"""The event loop. asyncio's `BaseEventLoop` does all but wait for events."""

import asyncio
import inspect
import math
import re
import sys
from collections.abc import Callable
from functools import partial
from types import ModuleType
from typing import Any

from labtools.simulation.world.modules.aio.tasks import AsyncTask
from labtools.simulation.world.modules.overlays import ignore, refused
from labtools.simulation.world.scheduler import Activity, Task, Waiters, running, running_or_none

_Event = Callable[[], object]
_STEPS_OF_A_TURN = 4  # A turn of a loop is about as much work as so many steps of the scheduler.
_RETRY = 0.001  # s after which a task that is held tries again
_NEEDS_THE_SYSTEM = re.compile(  # the methods of a loop for sockets, pipes and processes
    r"sock_|connect_|subprocess_|create_(?!task|future)|\w+_(reader|writer)|sendfile|start_tls"
)


class Selector:
    """Where a loop waits for the events of gRPC. It is also the obstacle of an unread request."""

    wanted = "the event loop"
    is_certain = True

    def __init__(self) -> None:
        self.taken = math.inf
        self._thread: Task | None = None
        self._events: list[_Event] = []
        self._waiters = Waiters()

    def holders(self) -> list[Activity]:
        return [self._thread] if self._thread else []

    def post(self, event: _Event) -> None:
        """Let the loop call this soon. The caller need not be a simulated thread."""
        self._events.append(event)
        self.wake()

    def wake(self) -> None:
        self._waiters.wake_all()

    def select(self, timeout: float | None) -> list[_Event]:
        self._thread = running()
        self._thread.scheduler.steps += _STEPS_OF_A_TURN
        if timeout == 0 or self._events:
            self._thread.process.count_round(1.0)  # A loop that never waits would stop the clock.
        else:
            self.taken = math.inf
            self._waiters.wait(timeout)
        self.taken = self._thread.scheduler.now
        events = self._events
        self._events = []
        return events


class _EventLoop:
    """Goes before the library's class `BaseEventLoop`, and has the methods that it leaves open."""

    _ready: Any
    __hash__ = object.__hash__  # It is looked up at each step of a task, and never put in order.
    __del__ = ignore  # Nothing needs to be closed.

    def __init__(self, selector: object = None) -> None:
        super().__init__()
        self._process = running().process
        self._current_task = self._process.import_module("asyncio.tasks").current_task
        self._selector = Selector()
        self._signals: set[int] = set()
        # The real gRPC needs any number of turns of the loop for a request or a reply.
        self._takes_events_first = self._process.order.random() < 2 / 3

    # What the simulation calls

    @property
    def selector(self) -> Selector:
        return self._selector

    def activity(self) -> AsyncTask | None:
        """Return the task that the loop is running."""
        task = self._current_task(self)
        return AsyncTask.of(task, self._process) if task else None

    def enter(self) -> None:
        """Its thread is about to go on. All loops share the one real thread that has these."""
        loop: Any = self
        sys.set_asyncgen_hooks(loop._asyncgen_firstiter_hook, loop._asyncgen_finalizer_hook)

    def hold_tasks(self, must_wait: Callable[[Activity], bool]) -> None:
        """From now on, ask this before each step of a task, and put the step off if it says so."""
        loop: Any = self
        call_soon = loop.call_soon

        def run_or_retry(callback: Any, *arguments: object) -> None:
            activity = getattr(getattr(callback, "__self__", None), "_activity", None)
            if activity and must_wait(activity):
                loop.call_later(_RETRY, run_or_retry, callback, *arguments)
            else:
                callback(*arguments)

        loop.call_soon = partial(call_soon, run_or_retry)

    # What asyncio calls

    def _write_to_self(self) -> None:
        self._selector.wake()

    def _process_events(self, events: list[_Event]) -> None:
        """Let events act before the tasks that are ready, or else after them and due timers."""
        if not self._takes_events_first:
            for event in events:
                self.call_soon(event)  # type: ignore[attr-defined]
        elif events:
            earlier = len(self._ready)
            for event in events:
                event()
            self._ready.rotate(-earlier)

    def call_exception_handler(self, context: dict[str, Any]) -> None:
        thread = running_or_none()  # A finalizer calls this too, wherever its future is freed.
        if not thread or thread.process is not self._process or self._process.is_dead:
            return
        if "handle" in context:
            self._process.around.observer.raised(thread, context["exception"], is_fatal=False)
        super().call_exception_handler(context)  # type: ignore[misc]

    # What the program calls

    def run_forever(self) -> None:
        thread = running()
        before = thread.loop  # If it has one, asyncio raises an error.
        thread.loop = self
        try:
            super().run_forever()  # type: ignore[misc]
        finally:
            thread.loop = before

    def create_task(self, coro: Any, **options: Any) -> Any:
        task = super().create_task(coro, **options)  # type: ignore[misc]
        AsyncTask.of(task, self._process)
        return task

    def add_signal_handler(self, sig: int, callback: object, *args: object) -> None:
        """No signal ever comes."""
        if sys.platform == "win32":
            raise NotImplementedError
        if asyncio.iscoroutine(callback) or inspect.iscoroutinefunction(callback):
            raise TypeError("coroutines cannot be used with add_signal_handler()")
        if running() is not self._process.main:
            raise RuntimeError("set_wakeup_fd only works in main thread of the main interpreter")
        self._signals.add(sig)

    def remove_signal_handler(self, sig: int) -> bool:
        had_handler = sig in self._signals
        self._signals.discard(sig)
        return had_handler


def loop_class(base_events: ModuleType) -> type:
    """Return the class of a process's loops, for its own copy of `asyncio.base_events`."""
    return type("EventLoop", (_EventLoop, base_events.BaseEventLoop), dict(_REFUSED))


_REFUSED = {
    name: refused(f"loop.{name}")
    for name in vars(asyncio.AbstractEventLoop)
    if _NEEDS_THE_SYSTEM.match(name)
}
