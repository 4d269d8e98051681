# Shared, so that each lab runs alone: edit lab05_chord/chord_client/_loops.py, run `make copies`.
"""In which event loop the operations of an AsyncClient run.

Connections, tasks and semaphores work only in the loop that has made them, and only that loop can
close them. So one object, a `LoopState`, owns all that a client has in a loop, and ends with it.

An operation is fastest in its caller's loop. The client works there if it will hear of that loop's
end in time: from asyncio.run(), or at the end of `async with`. A loop that the program runs by hand
may be closed or dropped after any call, without notice. The operations of such a loop run in a
thread of the client's own, and so do those of a second loop beside the first.
"""

import asyncio
import inspect
import threading
from collections.abc import AsyncGenerator, Awaitable, Callable
from typing import Generic, Protocol, TypeVar

from ._bridge import Bridge
from ._process import CLOSED, Background, Ownership

T = TypeVar("T")
State = TypeVar("State", bound="LoopState")

_POLL_INTERVAL = 0.005  # s between two checks that work has ended


class LoopState(Protocol):
    """All that a client has in one event loop. Its first operation binds it to that loop."""

    def successor(self: State, has_ended: bool) -> State:
        """Return the state for another loop, with what this one has learned of the servers.

        If this one has ended, the successor also goes on with its id and its request numbers.
        """

    async def close(self) -> None:
        """End the tasks and connections; operations that are in flight fail."""


class _CallerLoop(Generic[State]):
    """A loop of the program in which the client works, and the client's state there."""

    def __init__(self, state: State) -> None:
        self.loop = asyncio.get_running_loop()
        self.state = state
        self.in_flight = 0
        self.is_aborted = False  # The client is closed, so no operation is waited for.
        self.is_ending = False
        self.has_ended = False

    async def until_end(self) -> AsyncGenerator[None, None]:
        """Close the state with this generator.

        asyncio closes a generator in its own loop: at the end of run(), or when it is garbage.
        """
        try:
            yield
        finally:
            try:
                await self.end()
            except asyncio.CancelledError:  # by the end of run(), which waits for this task
                await self.end()
                raise

    async def end(self) -> None:
        if self.has_ended:
            return
        self.is_ending = True
        # The program's generators are closed beside ours, and may still use the client.
        while self.in_flight and not self.is_aborted:
            await asyncio.sleep(_POLL_INTERVAL)
        await self.state.close()
        self.has_ended = True


class Loops(Generic[State]):
    """Runs the operations of a client, whichever event loops and threads they come from."""

    def __init__(self, first_state: State) -> None:
        self._first_state = first_state
        self._ownership = Ownership()
        self._lock = threading.RLock()  # A __del__ may close the client while the lock is held.
        self._entered_in: asyncio.AbstractEventLoop | None = None
        self._caller: _CallerLoop[State] | None = None
        self._caller_end: AsyncGenerator[None, None] | None = None
        self._background = Background()
        self._background_state: State | None = None
        self._bridge: Bridge | None = None  # of the loop that has used the thread last
        self._is_closed = False

    def expect_close(self) -> None:
        """Note that close() will be called before the running loop ends."""
        self._entered_in = asyncio.get_running_loop()

    async def run(self, operation: Callable[[State], Awaitable[T]]) -> T:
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
            caller = self._running_caller()
            caller_end = self._caller_end if caller else None
            if self._caller:
                self._caller.is_aborted = True
            self._caller_end = None  # If it belongs to another loop, that loop closes it now.
        if self._background_state:
            self._background.close(self._background_state.close, wait=False)
        if caller and caller_end:
            await caller.end()  # Not in the generator, which asyncio may close at the same time.
            await caller_end.aclose()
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
        self._caller = _CallerLoop(self._new_state())
        self._caller_end = self._caller.until_end()
        await anext(self._caller_end)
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
    while frame:
        if frame.f_globals.get("__name__") in managers:
            return True
        frame = frame.f_back
    return False
