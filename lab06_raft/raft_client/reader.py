"""The reads of a client. All but `list_at` count only if a majority has confirmed the leader."""

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any

import grpc

from .batches import Message, failure
from .calls import Attempts, Connection, Connections, within
from .contract import PAGE_SIZE, PUT_OFF
from .leader import Leader
from .session import Refused, refusals

MAX_LISTINGS = 4  # in flight: the leader keeps a list of the keys of each


class Reader:
    """Asks the leader for one value, or for a listing."""

    def __init__(self, leader: Leader, connections: Connections) -> None:
        self._leader = leader
        self._connections = connections
        self._messages = connections.messages
        self._listings = asyncio.Semaphore(MAX_LISTINGS)

    async def get(self, key: str) -> str | None:
        ask = partial(self._get, key)
        reply = await self._connections.retry(partial(self._read, ask))
        return reply.value if reply.success else None

    async def list(self, prefix: str) -> dict[str, str]:
        ask = partial(self._list, self._messages.ListRequest(prefix=prefix))
        return await self._connections.retry(partial(self._read, ask))

    async def list_at(self, address: str, prefix: str, uncommitted: bool) -> dict[str, str]:
        request = self._messages.ListRequest(
            prefix=prefix, unconfirmed=True, uncommitted=uncommitted
        )
        return await self._connections.retry(partial(self._list_once, address, request))

    async def _list_once(
        self, address: str, request: Message, attempts: Attempts
    ) -> dict[str, str]:
        """Make the only attempt at `list_at`: no other server could take this one's place."""
        attempts.timed_out.add(address)  # So it gets the time of a retry.
        try:
            async with self._connections.to(address, attempts) as server:
                values = await self._list(request, server, attempts)
        except grpc.aio.AioRpcError:
            raise ConnectionError(attempts.problem) from attempts.cause
        except Refused as reason:
            raise ConnectionError(f"{address}: {reason}") from None
        if values is None:
            raise ConnectionError(f"{address}: it has sent no listing, so it may be older")
        return values

    async def _read[T](
        self, ask: Callable[[Connection, Attempts], Awaitable[T | None]], attempts: Attempts
    ) -> T | None:
        """Make one attempt at a read; `ask` returns None unless a majority has confirmed it."""
        address = self._leader.address
        try:
            async with self._connections.to(address, attempts) as server:
                answer = await ask(server, attempts)
        except grpc.aio.AioRpcError as error:
            await self._leader.replace(address, attempts, error)
            return None
        except Refused as reason:
            raise ConnectionError(f"{address}: {reason}") from None
        if answer is None:
            await self._leader.replace(address, attempts)
        return answer

    async def _get(self, key: str, server: Connection, attempts: Attempts) -> Message:
        reply = await server.call("GetVal", self._messages.GetValRequest(key=key), attempts)
        if reply.wait:
            raise failure(grpc.StatusCode.UNAVAILABLE, reply.wait, [PUT_OFF])
        return reply if reply.confirmed else None

    async def _list(
        self, request: Message, server: Connection, attempts: Attempts
    ) -> dict[str, str] | None:
        page = self._messages.ListPage
        async with self._listings:
            if server.is_closed:
                return None
            begin: Any = server.channel.unary_stream(
                "/raft.Raft/List", type(request).SerializeToString, page.FromString
            )
            pages = begin(request)
            since = attempts.since
            try:
                with refusals():  # The first page is empty, but the channel may have to connect.
                    has_begun = await within(attempts.countdown(PAGE_SIZE), pages.read())
                return await self._collect(pages, attempts) if has_begun else None
            finally:
                pages.cancel()
                attempts.since = since  # Else one that always breaks off would be retried for ever.

    async def _collect(self, pages: Any, attempts: Attempts) -> dict[str, str]:
        """Read a listing to its end. Each page restarts the timeout, as there may be any number."""
        values: dict[str, str] = {}
        while page := await within(attempts.countdown(PAGE_SIZE), pages.read()):
            values.update((pair.key, pair.value) for pair in page.values)
            self._connections.note_progress(attempts)
        return {key: values[key] for key in sorted(values)}
