"""A client of the whole cluster: how it finds the leader, and keeps its writes in order.

A client is one session (see state_machine.py), and has one request with writes in flight. Writes
that come meanwhile go with the next. The leader appends those of a request in one step, so a log
never has one of them without those before it, and the commit of the last proves that of all.
A retry repeats their sequence numbers: what is done is skipped, and gets its first result.

The servers keep only the latest sessions. To tell a new session from a forgotten one, a request
names an index that was committed before its first attempt.
"""

import asyncio
import contextlib
import math
import secrets
from collections import deque
from collections.abc import Awaitable, Callable, Iterator
from dataclasses import dataclass, field
from functools import partial
from typing import Any, TypeVar

import grpc

from ._batches import Message
from ._calls import Attempts, Connection, Connections, check_address, check_texts, give_up, within
from ._process import CLOSED, Background, now
from ._status import ServerStatus, ask_status, survey

T = TypeVar("T")

TIMEOUT = 10.0  # s
REQUEST_SIZE = 32_000  # bytes of keys and values after which a request ends
REQUEST_WRITES = 500  # in one request at most: a session keeps as many results
MAX_LISTINGS = 4  # in flight: the leader keeps a list of the keys of each
UPGRADE_TIMEOUT = 2.0  # s for which a refusal is retried: a server may just be starting
SINCE_INTERVAL = 1.0  # s after which a session asks for the commit index again

# The server and the prompt import these from here, since the library imports nothing of theirs.
MAX_COMMAND = 1_000_000  # bytes of key and value; gRPC refuses messages of 4 MB
PAGE_SIZE = 32_000  # bytes after which a page of a listing ends
NEEDS_UPGRADE = "compare-and-set, delete and list need release 1.5.0 on all servers"
TOO_OLD = f"{NEEDS_UPGRADE}: this one is older"
NOT_ANSWERED = ", or has not answered yet"  # the end of a refusal that a retry may cure


class _Refused(Exception):
    """The cluster may have a server that knows only plain writes. Nothing was appended."""


@contextlib.contextmanager
def _refusals() -> Iterator[None]:
    """Raise _Refused in place of the errors that mean it."""
    try:
        yield
    except grpc.aio.AioRpcError as error:
        if error.code() is grpc.StatusCode.UNIMPLEMENTED:
            raise _Refused(TOO_OLD) from None
        if error.code() is grpc.StatusCode.FAILED_PRECONDITION:
            raise _Refused(error.details()) from None
        raise


def _size(key: str, value: str) -> int:
    """Return the bytes of a key and its value; raise TypeError or ValueError for invalid ones."""
    if (size := check_texts(key, value)) > MAX_COMMAND:
        raise ValueError(f"a key and its value together have at most {MAX_COMMAND} bytes")
    return size


class _Leader:
    """The server that is taken for the leader, and the search for a better one."""

    def __init__(self, addresses: list[str], connections: Connections) -> None:
        self.address = addresses[0]
        self._known = deque(addresses)  # the first is the one whose turn it was last
        self._connections = connections

    @property
    def addresses(self) -> list[str]:
        """All servers that the client was given, or has heard of."""
        return sorted(self._known)

    async def replace(self, address: str, attempts: Attempts, has_answered: bool) -> None:
        """Move on from a server that has failed: to the leader that it names, else to the next."""
        if has_answered:
            attempts.problem = f"{address}: it does not lead a majority"
        await attempts.pause()
        async with self._connections.limit("searches", 1):
            if self.address != address or (has_answered and attempts.left <= 0):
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
        request = self._connections.messages.GetLeaderRequest()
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
    more: dict[str, object]  # the further fields of its Entry; a plain write has none
    done: asyncio.Future[bool]
    called: float = field(default_factory=now)
    may_be_done: bool = False
    timer: asyncio.TimerHandle | None = None

    def fail(self, problem: str) -> None:
        if not self.done.done():
            self.done.set_exception(give_up(problem, self.may_be_done))


class _Session:
    """The writes of a client, which are committed in the order of their calls."""

    def __init__(self, leader: _Leader, connections: Connections, upgrade_timeout: float) -> None:
        self._upgrade_timeout = upgrade_timeout
        self._leader, self._connections = leader, connections
        self._messages = connections.messages
        self._id = 0  # The first write draws it, so that forks of an unused client differ.
        self._sent: deque[_Write] = deque()  # a leader may have appended them
        self._sequence = 1  # of the first of those; the others follow without a gap
        self._since = 0  # an index that was committed before they were sent
        self._since_from = "", 0.0  # which server has told it, and when
        self._refused_from = math.inf  # when the refusals began
        self._unsent: deque[_Write] = deque()
        self._attempts = Attempts()  # each write has its own deadline
        self._task: asyncio.Task[None] | None = None

    async def write(self, key: str, value: str, size: int, **more: object) -> bool:
        """Queue a write, wait for its commit, and return its result."""
        if self._connections.is_closed:
            raise ConnectionError(CLOSED)
        self._connections.ownership.claim()
        self._id = self._id or secrets.randbits(62) + 1
        write = _Write(key, value, size, more, asyncio.get_running_loop().create_future())
        self._unsent.append(write)
        self._watch(write)
        if not self._task or self._task.done():
            self._task = asyncio.create_task(self._run())
        try:
            return await write.done
        finally:
            if write.timer:
                write.timer.cancel()

    async def close(self) -> None:
        """Give up all writes."""
        for write in (*self._sent, *self._unsent):
            write.fail(CLOSED)
        if self._task and self._task.cancel():
            await asyncio.wait([self._task])
        self._task = None  # Its traceback would keep a channel alive.

    def _watch(self, write: _Write) -> None:
        """Give a write up at its deadline, which moves while earlier writes are committed."""
        if (left := self._connections.deadline(write.called) - now()) > 0:
            write.timer = write.done.get_loop().call_later(left, self._watch, write)
        else:
            write.fail(self._attempts.problem)

    async def _run(self) -> None:
        while self._drop_finished():
            address, reply = self._leader.address, None
            try:
                async with self._connections.to(address, self._attempts) as server:
                    await self._renew_since(address, server)
                    if not self._drop_finished():
                        return
                    send = self._send_one if server.stream.is_missing else self._send_all
                    reply = await send(server)
            except grpc.aio.AioRpcError:
                pass
            except _Refused as reason:
                await self._on_refusal(f"{address}: {reason}")
                continue
            if reply and reply.success:
                self._commit(reply)
            else:
                await self._leader.replace(address, self._attempts, reply is not None)

    async def _renew_since(self, address: str, server: Connection) -> None:
        asked, when = self._since_from
        if not self._sent and (asked != address or now() - when > SINCE_INTERVAL):
            reply = await ask_status(server, self._messages, self._attempts)
            self._since = reply.state.commit_index if reply else 0
            self._since_from = address, now()

    async def _on_refusal(self, problem: str) -> None:
        """Pause before a retry, or give up the refused writes.

        Plain writes cannot overtake them. So these wait for a starting server only once, and not
        again behind each further refused write.
        """
        self._attempts.problem = problem
        refused = [write for write in self._unsent if write.more]
        if any(write.more for write in self._sent):
            refused += self._sent  # Their numbers have no gap, so none can be retried alone.
        self._refused_from = min(self._refused_from, now())
        began = [write.called for write in refused]
        if not all(write.more for write in self._unsent):
            began.append(self._refused_from)
        if NOT_ANSWERED in problem and all(now() - it < self._upgrade_timeout for it in began):
            await self._attempts.pause()
        else:
            for write in refused:
                write.fail(problem)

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

    def _put_back(self, before: int) -> None:
        """Undo `_take`, because the server has appended nothing."""
        while len(self._sent) > before:
            self._unsent.appendleft(self._sent.pop())
            self._unsent[0].may_be_done = False

    async def _send_all(self, server: Connection) -> Message:
        before = self._take(REQUEST_WRITES)
        is_plain = not any(write.more for write in self._sent)
        kind = self._messages.SetValsRequest if is_plain else self._messages.ExecuteRequest
        request = kind(
            client_id=self._id, sequence=self._sequence, retry=before > 0, since=self._since
        )
        for write in self._sent:
            request.values.add(key=write.key, value=write.value, **write.more)
        try:
            with contextlib.nullcontext() if is_plain else _refusals():
                method = "SetVals" if is_plain else "Execute"
                reply = await server.call(method, request, self._attempts)
        except _Refused:
            self._put_back(before)
            raise
        if not reply.asked_as_leader:
            self._put_back(before)
        if reply.forgotten:
            for write in self._sent:
                write.fail("the cluster can no longer recognise a retry")
        return reply

    async def _send_one(self, server: Connection) -> Message:
        """Write to a server of 1.3.0 or earlier, which knows only a session's last write."""
        while len(self._sent) > 1:
            self._sent.popleft().fail("the new leader is of an earlier release, and cannot tell")
            self._sequence += 1
        before = self._take(1)
        write = self._sent[0]
        if write.more:
            self._put_back(before)
            raise _Refused(TOO_OLD)
        request = self._messages.SetValRequest(
            key=write.key, value=write.value, client_id=self._id, sequence=self._sequence
        )
        request.forwarded = True  # so that a follower refuses it, and the client finds the leader
        return await server.call("SetVal", request, self._attempts)

    def _commit(self, reply: Message) -> None:
        self._connections.note_progress(self._attempts)
        self._attempts = Attempts()
        for write in self._sent:
            result = True
            if write.more:
                result, self._refused_from = reply.swapped.pop(0), math.inf
            if not write.done.done():
                write.done.set_result(result)


class AsyncClient:
    """A client of a Raft cluster, for any number of tasks of one event loop.

    Args:
        addresses: "host:port" of the servers. One is enough for as long as it runs.
        timeout: s for which an operation is retried.
    """

    def __init__(self, *addresses: str, timeout: float = TIMEOUT) -> None:
        if not addresses:
            raise ValueError("expected the address of at least one server")
        self._connections = Connections("raft.proto", timeout)
        self._messages = self._connections.messages
        self._leader = _Leader([*dict.fromkeys(map(check_address, addresses))], self._connections)
        # Plain writes that are queued behind a refused one must have time left.
        self._upgrade_timeout = min(UPGRADE_TIMEOUT, timeout / 2)
        self._session = _Session(self._leader, self._connections, self._upgrade_timeout)

    async def set(self, key: str, value: str) -> None:
        """Give a key a value, once; return when that is committed.

        Writes of one client take effect in the order in which they begin.

        Raises:
            ConnectionError: no leader has got the write. OutcomeUnknown: one may have got it.
        """
        await self._session.write(key, value, _size(key, value))

    async def compare_and_set(self, key: str, expected: str | None, value: str | None) -> bool:
        """Give a key a value if it has the expected one; tell whether it had. See `set`.

        None means absent: as `expected` it asks for a free key, and as `value` it deletes the key.
        """
        size = sum(_size(key, "" if text is None else text) for text in (expected, value))
        return await self._session.write(
            key, value or "", size, compares=True, expected=expected, deletes=value is None
        )

    async def delete(self, key: str) -> bool:
        """Remove a key; tell whether it was there. See `set`."""
        return await self._session.write(key, "", _size(key, ""), deletes=True)

    async def get(self, key: str) -> str | None:
        """Return the value of a key, or None; the read is linearizable.

        Raises:
            ConnectionError: no leader has confirmed the read with a majority.
        """
        if check_texts(key) > MAX_COMMAND:
            return None
        reply = await self._connections.retry(partial(self._read, partial(self._get, key)))
        return reply.value if reply.success else None

    async def status(self) -> list[ServerStatus]:
        """Return the state of each server of the cluster.

        Raises:
            ConnectionError: no server has answered.
        """
        self._connections.ownership.claim()
        if self._connections.is_closed:
            raise ConnectionError(CLOSED)
        return await survey(self._connections, self._leader.addresses)

    async def list(self, prefix: str = "") -> dict[str, str]:
        """Return the keys that begin with a prefix, sorted, and their values, all of one instant.

        Raises:
            ConnectionError: no leader has confirmed the read with a majority.
        """
        if prefix != "" and check_texts(prefix) > MAX_COMMAND:
            return {}
        values = await self._connections.retry(partial(self._read, partial(self._list, prefix)))
        return {key: values[key] for key in sorted(values)}

    async def _read(
        self, ask: Callable[[Connection, Attempts], Awaitable[T | None]], attempts: Attempts
    ) -> T | None:
        """Make one attempt at a read; `ask` returns None unless a majority has confirmed it."""
        address = self._leader.address
        try:
            async with self._connections.to(address, attempts) as server:
                answer = await ask(server, attempts)
        except grpc.aio.AioRpcError:
            await self._leader.replace(address, attempts, has_answered=False)
            return None
        except _Refused as reason:
            attempts.problem = f"{address}: {reason}"
            is_late = now() - attempts.queued >= self._upgrade_timeout
            if is_late or NOT_ANSWERED not in attempts.problem:
                raise ConnectionError(attempts.problem) from None
            await attempts.pause()
            return None
        if answer is None:
            await self._leader.replace(address, attempts, has_answered=True)
        return answer

    async def _get(self, key: str, server: Connection, attempts: Attempts) -> Message:
        reply = await server.call("GetVal", self._messages.GetValRequest(key=key), attempts)
        return reply if reply.confirmed else None

    async def _list(
        self, prefix: str, server: Connection, attempts: Attempts
    ) -> dict[str, str] | None:
        request, page = self._messages.ListRequest, self._messages.ListPage
        async with self._connections.limit("listings", MAX_LISTINGS):
            if server.is_closed:
                return None
            begin: Any = server.channel.unary_stream(
                "/raft.Raft/List", request.SerializeToString, page.FromString
            )
            pages, since = begin(request(prefix=prefix)), attempts.since
            try:
                with _refusals():
                    is_confirmed = await within(attempts.countdown(), pages.read())
                return await self._collect(pages, attempts) if is_confirmed else None
            finally:
                pages.cancel()
                attempts.since = since  # Else one that always breaks off would be retried for ever.

    async def _collect(self, pages: Any, attempts: Attempts) -> dict[str, str]:
        """Read a listing to its end. Each page restarts the timeout, as there may be any number."""
        values: dict[str, str] = {}
        while page := await within(attempts.countdown(PAGE_SIZE), pages.read()):
            values.update((it.key, it.value) for it in page.values)
            self._connections.note_progress(attempts)
        return values

    async def close(self) -> None:
        """Close the connections; operations that are in flight fail."""
        if self._connections.ownership.is_inherited:
            return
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
        self._background.close_with(self, self._client.close)

    def set(self, key: str, value: str) -> None:
        """Give a key a value, once; see AsyncClient.set."""
        self._background.wait_for(self._client.set(key, value))

    def compare_and_set(self, key: str, expected: str | None, value: str | None) -> bool:
        """Give a key a value if it has the expected one; see AsyncClient.compare_and_set."""
        return self._background.wait_for(self._client.compare_and_set(key, expected, value))

    def delete(self, key: str) -> bool:
        """Remove a key; tell whether it was there. See AsyncClient.delete."""
        return self._background.wait_for(self._client.delete(key))

    def get(self, key: str) -> str | None:
        """Return the value of a key, or None; see AsyncClient.get."""
        return self._background.wait_for(self._client.get(key))

    def status(self) -> list[ServerStatus]:
        """Return the state of each server of the cluster; see AsyncClient.status."""
        return self._background.wait_for(self._client.status())

    def list(self, prefix: str = "") -> dict[str, str]:
        """Return the keys that begin with a prefix, and their values; see AsyncClient.list."""
        return self._background.wait_for(self._client.list(prefix))

    def close(self) -> None:
        """Close the connections; operations that are in flight fail."""
        self._background.close(self._client.close)

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()
