"""The clients of a whole cluster, and their reads. Writes go through _session.py."""

from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any, TypeVar

import grpc

from ._batches import Message
from ._calls import Attempts, Connection, Connections, check_address, check_texts, within
from ._contract import MAX_COMMAND, NOT_ANSWERED, PAGE_SIZE
from ._process import CLOSED, Background, now
from ._session import Leader, Refused, Session, refusals
from ._status import ServerStatus, survey

T = TypeVar("T")

TIMEOUT = 10.0  # s
# A first attempt ends soon, to get past a server that hangs. An operation that comes back to that
# server has found no other leader, so the server is probably overloaded and needs more time.
RETRY_TIMEOUT = 5.0  # s
MAX_LISTINGS = 4  # in flight: the leader keeps a list of the keys of each
UPGRADE_TIMEOUT = 2.0  # s for which a refusal is retried: a server may just be starting


def _size(key: str, value: str) -> int:
    """Return the bytes of a key and its value; raise TypeError or ValueError for invalid ones."""
    size = check_texts(key, value)
    if size > MAX_COMMAND:
        raise ValueError(f"a key and its value together have at most {MAX_COMMAND} bytes")
    return size


class AsyncClient:
    """A client of a Raft cluster, for any number of tasks of one event loop.

    Args:
        addresses: "host:port" of the servers. One is enough for as long as it runs.
        timeout: s for which an operation is retried.
    """

    def __init__(self, *addresses: str, timeout: float = TIMEOUT) -> None:
        if not addresses:
            raise ValueError("expected the address of at least one server")
        self._connections = Connections("raft.proto", timeout, RETRY_TIMEOUT)
        self._messages = self._connections.messages
        checked = [check_address(address) for address in addresses]
        distinct = list(dict.fromkeys(checked))
        self._leader = Leader(distinct, self._connections)
        # Plain writes that are queued behind a refused one must have time left.
        self._upgrade_timeout = min(UPGRADE_TIMEOUT, timeout / 2)
        self._session = Session(self._leader, self._connections, self._upgrade_timeout)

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
        size = _size(key, "" if expected is None else expected)
        size += _size(key, "" if value is None else value)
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
        ask = partial(self._get, key)
        reply = await self._connections.retry(partial(self._read, ask))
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
        ask = partial(self._list, prefix)
        values = await self._connections.retry(partial(self._read, ask))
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
        except Refused as reason:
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
        request = self._messages.ListRequest
        page = self._messages.ListPage
        async with self._connections.limit("listings", MAX_LISTINGS):
            if server.is_closed:
                return None
            begin: Any = server.channel.unary_stream(
                "/raft.Raft/List", request.SerializeToString, page.FromString
            )
            pages = begin(request(prefix=prefix))
            since = attempts.since
            try:
                with refusals():
                    is_confirmed = await within(attempts.countdown(), pages.read())
                return await self._collect(pages, attempts) if is_confirmed else None
            finally:
                pages.cancel()
                attempts.since = since  # Else one that always breaks off would be retried for ever.

    async def _collect(self, pages: Any, attempts: Attempts) -> dict[str, str]:
        """Read a listing to its end. Each page restarts the timeout, as there may be any number."""
        values: dict[str, str] = {}
        while page := await within(attempts.countdown(PAGE_SIZE), pages.read()):
            values.update((pair.key, pair.value) for pair in page.values)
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
