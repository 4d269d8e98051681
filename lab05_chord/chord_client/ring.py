"""A client of the whole ring: it keeps the registry's view, and asks the owner of each key.

It calls the owner as a node does at the end of a lookup (core/lookup.py): by `route`, and under a
request id, so that a retry is applied once. A stale view costs only time, since a node answers for
no key but its own. So the client asks for a new view only when an attempt fails.
"""

import asyncio
import contextlib
import itertools
import math
import secrets
import time
import zlib
from bisect import bisect_left
from collections.abc import Awaitable
from types import SimpleNamespace

import grpc

from .batches import LARGE_REQUEST, Message
from .calls import (
    ATTEMPT_TIMEOUT,
    Attempts,
    Connection,
    Connections,
    check_address,
    check_texts,
    compiled,
    give_up,
    open_channel,
    within,
)
from .runner import Runner
from .thread import now
from .window import Window, back_off

TIMEOUT = 10.0  # s; the registry drops a dead node after 3
REFRESH_INTERVAL = 0.05  # s between two requests to the registry
TOMBSTONE_TIMEOUT = (
    300.0  # s for which a ring remembers the requests on a free key, as in core/store.py
)
FIRST_WRITES = 4  # in flight to a node whose speed is not known yet
FEWEST_GETS = 16  # that may be in flight to a node: large replies must not hold up small ones
WATCH_INTERVAL = 0.25  # s between two checks that a node with a large save is still in the ring
FORGOTTEN = "the ring can no longer recognise a retry"

# Values of Operation.kind
GET = 1
SAVE = 2
REMOVE = 3

# Values of Outcome.status
DONE = 0
NEXT = 1


class _Ring:
    """The last view that the registry has given, and how much each node can take."""

    def __init__(self, registry: str, messages: SimpleNamespace) -> None:
        self._registry = registry
        self._messages = messages
        self.view = self._messages.View()
        self.problem = ""  # what went wrong with the last request to the registry
        self._windows: dict[tuple[str, int, bool], Window] = {}
        self._nodes: list[tuple[int, str]] = []  # (id, address), in the order of the circle
        self._task: asyncio.Task[None] | None = None

    def install(self, view: Message) -> None:
        self.view = view
        self._nodes = sorted((node.id, node.address) for node in view.members)

    def owner(self, key: str) -> tuple[int, str] | None:
        """Return the id and address of a key's owner, as core/chord.py defines it."""
        return self.successor(zlib.adler32(key.encode()) % 2**self.view.m)

    def successor(self, id: int) -> tuple[int, str] | None:
        if not self._nodes:
            return None
        index = bisect_left(self._nodes, (id,))
        return self._nodes[index % len(self._nodes)]

    def window(self, address: str, kind: int, is_large: bool) -> Window:
        """Return a node's window. No get waits behind a write, which may wait for a replica."""
        key = address, kind, is_large
        if key not in self._windows:
            if kind == GET:
                self._windows[key] = Window(FEWEST_GETS, smallest=FEWEST_GETS)
            else:
                self._windows[key] = Window(FIRST_WRITES, smallest=1)
        return self._windows[key]

    def has(self, address: str) -> bool:
        return any(address == other for _, other in self._nodes)

    def refresh(self) -> None:
        """Ask for the view in the background: the nodes serve also while the registry hangs."""
        if not self._task or self._task.done():
            self._task = asyncio.create_task(self._ask())

    async def close(self) -> None:
        if self._task and self._task.cancel():
            await asyncio.wait([self._task])
        self._task = None  # Its traceback would keep a channel alive.

    async def _ask(self) -> None:
        # Only the reply to a heartbeat has the ring's identity. No node has the id -1.
        request = self._messages.Heartbeat(id=-1, epoch=self.view.epoch, ring=self.view.ring)
        began = now()
        async with open_channel(self._registry) as channel:
            ask: Message = channel.unary_unary(
                "/chord.RegistryService/populate_finger_table",
                self._messages.Heartbeat.SerializeToString,
                self._messages.HeartbeatReply.FromString,
            )
            try:
                reply = await ask(request, timeout=ATTEMPT_TIMEOUT)
            except grpc.aio.AioRpcError as error:
                self.problem = f"no registry answers at {self._registry} ({error.code().name})"
            else:
                self._adopt(reply or self._messages.HeartbeatReply())
        # A registry that is slow to answer needs its time for the heartbeats of the nodes.
        pause = min(now() - began, ATTEMPT_TIMEOUT / 2)
        await asyncio.sleep(max(REFRESH_INTERVAL, pause))

    def _adopt(self, reply: Message) -> None:
        """Take the view of a reply, unless a restarted registry has not heard of its ring yet."""
        view = reply.view
        if view.members and (view.ring != self.view.ring or view.epoch > self.view.epoch):
            self.install(view)
        is_empty = (reply.HasField("view") and not view.members) or not self._nodes
        self.problem = f"the registry at {self._registry} knows no node" if is_empty else ""


class _Operation:
    """The attempts at one operation."""

    def __init__(self, request: Message, ring: _Ring, connections: Connections) -> None:
        self._request = request
        self._ring = ring
        self._connections = connections
        self._view: Message = None  # in which the node was chosen
        self._node: tuple[int, str] | None = None
        self._sent = 0.0  # when the first attempt that may have taken effect began
        self._pauses = back_off()

    async def attempt(self, attempts: Attempts) -> Message:
        """Ask one node; return its outcome, or None if the operation is not done."""
        ring = self._ring
        if not self._node or self._view is not ring.view or not ring.problem:
            self._view = ring.view
            self._node = ring.owner(self._request.key)
        if self._node:
            node_id, address = self._node
            outcome = await self._ask(address, attempts)
            if outcome and outcome.status == DONE:
                return outcome
            if outcome and outcome.busy:
                return None
            if outcome and outcome.HasField("ticket"):  # see core/store.py
                if attempts.may_be_done:
                    raise give_up(FORGOTTEN, may_be_done=True)
                self._request.ticket = outcome.ticket
                return None
            # Choose the node for the next attempt. That matters only while the registry gives no
            # view: otherwise the next attempt looks up the owner again.
            if outcome and outcome.status == NEXT:
                self._node = outcome.node.id, outcome.node.address
            else:
                self._node = ring.successor(node_id + 1)
        if not self._connections.is_closed:
            ring.refresh()
        await attempts.pause()
        if ring.problem:
            attempts.note_problem(ring.problem)
        return None

    async def _ask(self, address: str, attempts: Attempts) -> Message:
        """Wait for room at a node, and call it; return None if it does not answer."""
        is_large = self._request.ByteSize() > LARGE_REQUEST
        window = self._ring.window(address, self._request.kind, is_large)
        with contextlib.suppress(grpc.aio.AioRpcError):
            async with self._connections.to(address, attempts) as node:
                await window.enter(attempts.queued)
                if attempts.left <= 0 or not self._connections.is_current(address, node):
                    window.leave()
                    return None
                began = now()
                least_load = 1.0  # Only an operation that is done widens the window.
                try:
                    call = self._call(address, node, attempts)
                    if is_large:
                        call = self._while_in_ring(address, call)
                    outcome = await call
                    if outcome.busy:
                        least_load = math.inf
                        await self._back_off(attempts)
                    elif outcome.status == DONE:
                        least_load = 0.0
                    elif self._is_from_another_node(address, outcome):
                        await self._connections.drop(address)
                    return outcome
                finally:
                    load = (now() - began) / (ATTEMPT_TIMEOUT / 2)
                    window.leave(max(load, least_load))
        return None

    async def _call(self, address: str, node: Connection, attempts: Attempts) -> Message:
        request = self._request
        request.ring = self._view.ring
        request.fresh = not attempts.may_be_done
        if request.fresh:
            self._sent = time.monotonic()
        elif time.monotonic() - self._sent > TOMBSTONE_TIMEOUT:
            raise give_up(FORGOTTEN, may_be_done=True)
        attempts.may_be_done = request.kind != GET
        try:
            outcome = await node.call("route", request, attempts)
        except grpc.aio.AioRpcError as error:
            if error.code() is grpc.StatusCode.FAILED_PRECONDITION:  # a node of another ring
                attempts.may_be_done = not request.fresh
            raise
        if outcome.status == NEXT or outcome.untouched:
            attempts.may_be_done = not request.fresh
        attempts.note_problem(f"{address}: it cannot serve the key now")
        return outcome

    def _is_from_another_node(self, address: str, outcome: Message) -> bool:
        """Tell whether a connection leads to the wrong node, as after a swap of IP addresses.

        No node names itself as the next hop, and none passes on a key that it owns in its view.
        """
        if outcome.status != NEXT:
            return False
        if outcome.node.address == address:
            return True
        is_owner = self._node == self._ring.owner(self._request.key)
        return is_owner and outcome.epoch == self._ring.view.epoch

    async def _back_off(self, attempts: Attempts) -> None:
        """Pause for a busy node. Its queue moves, so the timeouts restart."""
        self._connections.note_progress(attempts)
        await asyncio.sleep(min(next(self._pauses), attempts.left / 2))

    async def _while_in_ring(self, address: str, call: Awaitable[Message]) -> Message:
        """Await a call that has a long timeout, unless the registry drops its node."""
        ring = self._ring
        began = now()
        was_in_ring = ring.has(address)

        def left() -> float:
            if now() - began > ATTEMPT_TIMEOUT and not self._connections.is_closed:
                ring.refresh()
            return 0 if was_in_ring and not ring.has(address) else WATCH_INTERVAL

        return await within(left, call)


class _State:
    """A client's connections, view and request ids. Only the library's thread uses them."""

    def __init__(self, registry: str, messages: SimpleNamespace, timeout: float) -> None:
        self._connections = Connections(messages, timeout)
        self._ring = _Ring(registry, messages)
        self._process = 0  # The first write draws it, so that forks of an unused client differ.
        self._counters = itertools.count(1)
        self._in_flight: dict[str, dict[int, None]] = {}  # key -> counters of its writes, in order

    async def write(self, request: Message) -> bool:
        if not self._process:
            self._process = secrets.randbits(62) + 1
        counter = next(self._counters)
        in_flight = self._in_flight.setdefault(request.key, {})
        in_flight[counter] = None
        request_id = request.request_id
        request_id.process = self._process
        request_id.counter = counter
        request_id.oldest = next(iter(in_flight))
        request.ticket = 0
        try:
            outcome = await self.operate(request)
            return bool(outcome.success)
        finally:
            del in_flight[counter]
            if not in_flight:
                del self._in_flight[request.key]

    async def operate(self, request: Message) -> Message:
        operation = _Operation(request, self._ring, self._connections)
        return await self._connections.retry(operation.attempt)

    async def close(self) -> None:
        self._connections.is_closed = True
        await self._ring.close()
        await self._connections.close()


class AsyncClient:
    """A client of a Chord ring, for any number of tasks and event loops.

    Each operation raises ConnectionError if it gets no answer and has had no effect. A save or
    removal that may have one raises OutcomeUnknown instead.

    Args:
        registry: its "host:port". timeout: s for which an operation is retried.
    """

    def __init__(self, registry: str, *, timeout: float = TIMEOUT) -> None:
        self._messages = compiled("chord.proto")
        self._state = _State(check_address(registry), self._messages, timeout)
        self._runner = Runner(self, self._state.close)

    async def save(self, key: str, text: str) -> bool:
        """Store a text under a key; return False, and change nothing, if the key is taken."""
        check_texts(key, text)
        request = self._messages.Operation(kind=SAVE, key=key, text=text)
        return await self._runner.run(self._state.write, request)

    async def get(self, key: str) -> str | None:
        """Return the text of a key, or None."""
        check_texts(key)
        request = self._messages.Operation(kind=GET, key=key)
        outcome = await self._runner.run(self._state.operate, request)
        return outcome.text if outcome.success else None

    async def remove(self, key: str) -> bool:
        """Free a key; return False if it was free."""
        check_texts(key)
        request = self._messages.Operation(kind=REMOVE, key=key)
        return await self._runner.run(self._state.write, request)

    async def close(self) -> None:
        """Close the connections; operations that are in flight fail."""
        await self._runner.aclose()

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.close()


class Client:
    """The blocking form of AsyncClient, for any number of threads."""

    def __init__(self, registry: str, *, timeout: float = TIMEOUT) -> None:
        self._client = AsyncClient(registry, timeout=timeout)
        self._runner = self._client._runner

    def save(self, key: str, text: str) -> bool:
        """Store a text under a key; return False, and change nothing, if the key is taken."""
        return self._runner.wait_for(self._client.save, key, text)

    def get(self, key: str) -> str | None:
        """Return the text of a key, or None."""
        return self._runner.wait_for(self._client.get, key)

    def remove(self, key: str) -> bool:
        """Free a key; return False if it was free."""
        return self._runner.wait_for(self._client.remove, key)

    def close(self) -> None:
        """Close the connections; operations that are in flight fail."""
        self._runner.close()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()
