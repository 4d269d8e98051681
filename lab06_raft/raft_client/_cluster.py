"""A client of the whole cluster: how it finds the leader, and keeps its writes in order.

A client is one session (see state_machine.py), and has one request with writes in flight. Writes
that come meanwhile go with the next. The leader appends those of a request in one step, so a log
never has one of them without those before it, and the commit of the last proves that of all.
A retry repeats their sequence numbers: what is done already is skipped.
"""

import asyncio
import contextlib
import math
import secrets
import time
from collections import deque
from dataclasses import dataclass, field

import grpc

from ._batches import Message
from ._calls import (
    CLOSED,
    Attempts,
    Background,
    Connection,
    Connections,
    check_address,
    check_texts,
    compiled,
    give_up,
)

TIMEOUT = 10.0  # s
MAX_COMMAND = 1_000_000  # bytes of key and value, as in service.py
REQUEST_SIZE = 32_000  # bytes of keys and values after which a request ends
REQUEST_WRITES = 500  # in one request at most


class _Leader:
    """The server that is taken for the leader, and the search for a better one."""

    def __init__(self, addresses: list[str], connections: Connections) -> None:
        self.address = addresses[0]
        self._known = deque(addresses)  # the first is the one whose turn it was last
        self._connections = connections
        self._searching = asyncio.Lock()

    async def replace(self, address: str, attempts: Attempts, has_answered: bool) -> None:
        """Move on from a server that has failed: to the leader that it names, else to the next."""
        if has_answered:
            attempts.problem = f"{address}: it does not lead a majority"
        await attempts.pause()
        async with self._searching:
            if self.address != address or attempts.left <= 0:
                return
            named = await self._ask(address, attempts) if has_answered else ""
            if named in ("", address):
                self._known.rotate(-1)
                if self._known[0] == address:
                    self._known.rotate(-1)
                named = self._known[0]
            elif named not in self._known:
                self._known.append(named)
            self.address = named

    async def _ask(self, address: str, attempts: Attempts) -> str:
        request = compiled("raft.proto").GetLeaderRequest()
        with contextlib.suppress(grpc.aio.AioRpcError, ValueError):  # ValueError: it names none
            async with self._connections.to(address, attempts) as server:
                return check_address((await server.call("GetLeader", request, attempts)).address)
        return ""


@dataclass
class _Write:
    """A write, until it is committed or given up."""

    key: str
    value: str
    size: int
    done: asyncio.Future[None]
    called: float = field(default_factory=time.monotonic)
    may_be_done: bool = False
    timer: asyncio.TimerHandle | None = None

    def fail(self, problem: str) -> None:
        if not self.done.done():
            self.done.set_exception(give_up(problem, self.may_be_done))


class _Session:
    """The writes of a client, which are committed in the order of their calls."""

    def __init__(self, leader: _Leader, connections: Connections) -> None:
        self._leader, self._connections = leader, connections
        self._messages = compiled("raft.proto")
        self._id = secrets.randbits(62) + 1
        self._sent: deque[_Write] = deque()  # a leader may have appended them
        self._sequence = 1  # of the first of those; the others follow without a gap
        self._unsent: deque[_Write] = deque()
        self._attempts = Attempts(math.inf)  # each write has its own deadline
        self._task: asyncio.Task[None] | None = None

    async def write(self, key: str, value: str, size: int) -> None:
        """Queue a write, and wait for its commit."""
        if self._connections.is_closed:
            raise ConnectionError(CLOSED)
        write = _Write(key, value, size, asyncio.get_running_loop().create_future())
        self._unsent.append(write)
        self._watch(write)
        if not self._task or self._task.done():
            self._task = asyncio.create_task(self._run())
        try:
            await write.done
        finally:
            if write.timer:
                write.timer.cancel()

    async def close(self) -> None:
        """Give up all writes."""
        for write in (*self._sent, *self._unsent):
            write.fail(CLOSED)
        if self._task:
            self._task.cancel()
            await asyncio.wait([self._task])

    def _watch(self, write: _Write) -> None:
        """Give a write up at its deadline, which moves while earlier writes are committed."""
        if (left := self._connections.deadline(write.called) - time.monotonic()) > 0:
            write.timer = write.done.get_loop().call_later(left, self._watch, write)
        else:
            write.fail(self._attempts.problem)

    async def _run(self) -> None:
        while self._drop_finished():
            address, reply = self._leader.address, None
            with contextlib.suppress(grpc.aio.AioRpcError):
                async with self._connections.to(address, self._attempts) as server:
                    if not self._drop_finished():
                        return
                    send = self._send_one if server.stream.is_missing else self._send_all
                    reply = await send(server)
            if reply and reply.success:
                self._commit()
            else:
                await self._leader.replace(address, self._attempts, reply is not None)

    def _drop_finished(self) -> bool:
        """Forget the first writes as far as no caller waits for them; tell whether any is left."""
        while self._sent and self._sent[0].done.done():
            self._sent.popleft()
            self._sequence += 1
        while self._unsent and self._unsent[0].done.done():
            self._unsent.popleft()
        return bool(self._sent or self._unsent)

    def _take(self, count: int) -> int:
        """Add unsent writes to the request until it has `count`; return how many it had before."""
        before, size = len(self._sent), sum(write.size for write in self._sent)
        while self._unsent and len(self._sent) < count and size < REQUEST_SIZE:
            if not (write := self._unsent.popleft()).done.done():
                write.may_be_done = True
                self._sent.append(write)
                size += write.size
        return before

    async def _send_all(self, server: Connection) -> Message:
        before = self._take(REQUEST_WRITES)
        request = self._messages.SetValsRequest(client_id=self._id, sequence=self._sequence)
        for write in self._sent:
            request.values.add(key=write.key, value=write.value)
        reply = await server.call("SetVals", request, self._attempts)
        while not reply.asked_as_leader and len(self._sent) > before:  # it has appended nothing
            self._unsent.appendleft(self._sent.pop())
            self._unsent[0].may_be_done = False
        return reply

    async def _send_one(self, server: Connection) -> Message:
        """Write to a server of 1.3.0 or earlier, which knows only a session's last write."""
        while len(self._sent) > 1:
            self._sent.popleft().fail("the new leader is of an earlier release, and cannot tell")
            self._sequence += 1
        self._take(1)
        write = self._sent[0]
        request = self._messages.SetValRequest(
            key=write.key, value=write.value, client_id=self._id, sequence=self._sequence
        )
        request.forwarded = True  # so that a follower refuses it, and the client finds the leader
        return await server.call("SetVal", request, self._attempts)

    def _commit(self) -> None:
        self._connections.note_progress()
        self._attempts = Attempts(math.inf)
        for write in self._sent:
            if not write.done.done():
                write.done.set_result(None)


class AsyncClient:
    """A client of a Raft cluster, for any number of tasks of one event loop.

    Args:
        addresses: "host:port" of the servers. One is enough for as long as it runs.
        timeout: s for which an operation is retried.
    """

    def __init__(self, *addresses: str, timeout: float = TIMEOUT) -> None:
        if not addresses:
            raise ValueError("expected the address of at least one server")
        self._messages = compiled("raft.proto")
        self._connections = Connections(self._messages.DESCRIPTOR, timeout)
        self._leader = _Leader([*dict.fromkeys(map(check_address, addresses))], self._connections)
        self._session = _Session(self._leader, self._connections)

    async def set(self, key: str, value: str) -> None:
        """Give a key a value, once; return when that is committed.

        Writes of one client take effect in the order in which they begin.

        Raises:
            ConnectionError: no leader has got the write. OutcomeUnknown: one may have got it.
        """
        if (size := check_texts(key, value)) > MAX_COMMAND:
            raise ValueError(f"a key and its value together have at most {MAX_COMMAND} bytes")
        await self._session.write(key, value, size)

    async def get(self, key: str) -> str | None:
        """Return the value of a key, or None; the read is linearizable.

        Raises:
            ConnectionError: no leader has confirmed the read with a majority.
        """
        if check_texts(key) > MAX_COMMAND:
            return None
        request = self._messages.GetValRequest(key=key)
        reply = await self._connections.retry(lambda attempts: self._read(request, attempts))
        return reply.value if reply.success else None

    async def _read(self, request: Message, attempts: Attempts) -> Message:
        address, reply = self._leader.address, None
        with contextlib.suppress(grpc.aio.AioRpcError):
            async with self._connections.to(address, attempts) as server:
                reply = await server.call("GetVal", request, attempts)
        if reply and reply.confirmed:
            return reply
        await self._leader.replace(address, attempts, reply is not None)
        return None

    async def close(self) -> None:
        """Close the connections; operations that are in flight fail."""
        self._connections.is_closed = True
        await self._session.close()
        await self._connections.close()

    async def __aenter__(self) -> "AsyncClient":
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.close()


class Client:
    """The blocking form of AsyncClient, for any number of threads."""

    def __init__(self, *addresses: str, timeout: float = TIMEOUT) -> None:
        self._client = AsyncClient(*addresses, timeout=timeout)
        self._background = Background()

    def set(self, key: str, value: str) -> None:
        """Give a key a value, once; see AsyncClient.set."""
        self._background.wait_for(self._client.set(key, value))

    def get(self, key: str) -> str | None:
        """Return the value of a key, or None; see AsyncClient.get."""
        return self._background.wait_for(self._client.get(key))

    def close(self) -> None:
        """Close the connections; operations that are in flight fail."""
        self._background.close(self._client.close)

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()
