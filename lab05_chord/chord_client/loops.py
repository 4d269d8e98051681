# Shared, so that each lab runs alone: edit lab05_chord/chord_client/loops.py, run `make copies`.
"""In which event loop the operations of an AsyncClient run.

Connections, tasks and semaphores work only in the loop that has made them, and only that loop can
close them. So one object, a `LoopState`, owns all that a client has in a loop, and ends with it.

An operation is fastest in its caller's loop. The client works there if it will hear of that loop's
end in time: from asyncio.run(), or at the end of `async with`. A loop that the program runs by hand
may be closed or dropped after any call, without notice. The operations of such a loop run in a
thread of the client's own, and so do those of a second loop beside the first.
"""

import asyncio
import contextlib
import inspect
import threading
import weakref
from collections.abc import AsyncGenerator, Awaitable, Callable
from typing import Protocol, Self

from .bridge import Bridge
from .process import CLOSED, Background, Ownership

_POLL_INTERVAL = 0.005  # s between two checks that work has ended
# asyncio refers to generators and tasks only weakly, and a client may be garbage before they end.
_in_use: set[object] = set()


class LoopState(Protocol):
    """All that a client has in one event loop. Its first operation binds it to that loop."""

    def successor(self, has_ended: bool) -> Self:
        """Return the state for another loop, with what this one has learned of the servers.

        If this one has ended, the successor also goes on with its id and its request numbers.
        """

    async def close(self) -> None:
        """End the tasks and connections; operations that are in flight fail."""


class _CallerLoop[State: LoopState]:
    """A loop of the program in which the client works, and the client's state there."""

    def __init__(self, state: State, owner: object) -> None:
        self.loop = asyncio.get_running_loop()
        self.state = state
        self.in_flight = 0
        self.is_ending = False
        self.has_ended = False
        self._is_closed = False
        self._is_loop_ending = False
        self._generator = self._end_with_loop()
        self._finalizer = weakref.finalize(owner, self.close_soon)
        self._finalizer.atexit = False

    async def begin(self) -> None:
        _in_use.add(self)
        await anext(self._generator)

    async def close(self) -> None:
        """Close the state at once; call this in its loop."""
        self._is_closed = True
        await self._end()
        if not self._is_loop_ending:
            await self._generator.aclose()

    def close_soon(self) -> None:
        """Have the loop call close(); any thread may ask for that."""

        def start() -> None:
            if not self.is_ending:
                task = self.loop.create_task(self.close())
                _in_use.add(task)
                task.add_done_callback(_in_use.discard)

        with contextlib.suppress(RuntimeError):  # The loop is closed.
            self.loop.call_soon_threadsafe(start)

    async def _end_with_loop(self) -> AsyncGenerator[None]:
        """Close the state with this generator, which asyncio.run() closes before it returns."""
        try:
            yield
        finally:
            self._is_loop_ending = True
            await self._end()

    async def _end(self) -> None:
        if self.has_ended:
            return
        self.is_ending = True
        # The program's generators are closed beside ours, and may still use the client.
        while self.in_flight and not self._is_closed:
            await asyncio.sleep(_POLL_INTERVAL)
        await self.state.close()
        self.has_ended = True
        self._finalizer.detach()
        _in_use.discard(self)


class Loops[State: LoopState]:
    """Runs the operations of a client, whichever event loops and threads they come from."""

    def __init__(self, first_state: State) -> None:
        self._first_state = first_state
        self._ownership = Ownership()
        self._lock = threading.RLock()  # A __del__ may close the client while the lock is held.
        self._entered_in: asyncio.AbstractEventLoop | None = None
        self._caller: _CallerLoop[State] | None = None
        self._background = Background()
        self._background_state: State | None = None
        self._bridge: Bridge | None = None  # of the loop that has used the thread last
        self._is_closed = False

    def expect_close(self) -> None:
        """Note that close() will be called before the running loop ends."""
        self._entered_in = asyncio.get_running_loop()

    async def run[T](self, operation: Callable[[State], Awaitable[T]]) -> T:
        """Carry out an operation. Those from one loop begin in the order of these calls."""
        self._ownership.claim()
        with self._lock:
            if self._is_closed:
                raise ConnectionError(CLOSED)
            caller = self._running_caller() or await self._adopt_running_loop()
            state = caller.state if caller else self._state_in_background()
        if not caller:
            return await self._running_bridge().run(lambda: operation(state))
        caller.in_flight += 1
        try:
            return await operation(state)
        finally:
            caller.in_flight -= 1

    async def close(self) -> None:
        """Close the state of each loop; operations that are in flight fail."""
        if self._ownership.is_inherited:
            return
        with self._lock:
            self._is_closed = True
        if self._background_state:
            self._background.close(self._background_state.close, wait=False)
        if self._caller and self._caller.loop is asyncio.get_running_loop():
            await self._caller.close()
        elif self._caller:
            self._caller.close_soon()  # That loop may be waiting for this one.
        while self._background.is_running:
            await asyncio.sleep(_POLL_INTERVAL)

    def _running_caller(self) -> _CallerLoop[State] | None:
        """Return the running loop, if the client works in it."""
        caller = self._caller
        if caller and caller.loop is asyncio.get_running_loop() and not caller.is_ending:
            return caller
        return None

    async def _adopt_running_loop(self) -> _CallerLoop[State] | None:
        """Begin to work in the running loop, if that is safe. This never yields to the loop."""
        if self._background_state:  # Else a write could overtake one that is in flight there.
            return None
        loop = asyncio.get_running_loop()
        if self._caller and (self._caller.loop is loop or not self._caller.has_ended):
            return None
        if loop is not self._entered_in and not _is_managed_loop():
            return None
        self._caller = _CallerLoop(self._new_state(), owner=self)
        await self._caller.begin()
        return self._caller

    def _running_bridge(self) -> Bridge:
        bridge = self._bridge
        if not bridge or bridge.loop is not asyncio.get_running_loop():
            bridge = Bridge(self._background)
            self._bridge = bridge
        return bridge

    def _state_in_background(self) -> State:
        if not self._background_state:
            self._background_state = self._new_state()
            self._background.close_with(self, self._background_state.close)
        return self._background_state

    def _new_state(self) -> State:
        if not self._caller:
            return self._first_state
        return self._caller.state.successor(self._caller.has_ended)


def _is_managed_loop() -> bool:
    """Tell whether asyncio.run(), an asyncio.Runner or a Background runs the running loop.

    A loop does not tell who runs it, but the stack does. A wrong "no" only costs some speed.
    """
    managers = asyncio.runners.__name__, Background.__module__
    frame = inspect.currentframe()
    while frame and frame.f_globals.get("__name__") not in managers:
        is_start_of_loop = frame.f_code.co_name == "run_until_complete"
        frame = frame.f_back
        if is_start_of_loop:  # Only its caller counts: nest_asyncio runs one loop inside another.
            break
    return frame is not None and frame.f_globals.get("__name__") in managers
