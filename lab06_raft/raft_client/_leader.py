"""How a client finds the leader.

A follower names the leader by its address in config.conf. The client may know that server under
another address, such as that of a tunnel. So it looks among the addresses that it was given,
and takes a new one only if that leads to the same cluster (see _identity.py).
"""

import asyncio
import contextlib
from collections import deque
from collections.abc import Coroutine
from typing import Any, TypeVar

import grpc

from ._batches import Message
from ._calls import Attempts, Connections, check_address
from ._identity import Server, identify, is_peer

T = TypeVar("T")

TUNNEL_ADVICE = "If you use a tunnel, forward the leader's port too, and give the client that one"
_STALE_HINT = 0.5  # s for which followers may still name a leader that has died


class Leader:
    """The server that is taken for the leader, and the search for a better one."""

    def __init__(self, addresses: list[str], connections: Connections) -> None:
        self.address = addresses[0]
        self._given = addresses
        self._known = deque(addresses)  # the first is the one whose turn it was last
        self._connections = connections
        self._search: asyncio.Task[None] | None = None
        self._tasks: set[asyncio.Task[Any]] = set()  # the search, and its questions
        self._problems: dict[str, str] = {}  # by address: why its last hint was not followed

    @property
    def addresses(self) -> list[str]:
        """All servers that the client was given, or has found."""
        return sorted(self._known)

    @property
    def is_out_of_reach(self) -> bool:
        """Whether the server at `address` has last named a leader that the client cannot use."""
        return self.address in self._problems

    def learn_from(self, other: "Leader") -> None:
        """Take over what the client has found out in another event loop."""
        self.address = other.address
        self._known = other._known.copy()

    async def replace(self, address: str, attempts: Attempts, has_answered: bool) -> None:
        """Move on from a server that has failed: to the leader that it names, else to the next."""
        if has_answered:
            problem = self._problems.get(address, "it does not lead a majority")
            attempts.problem = f"{address}: {problem}"
        await attempts.pause()
        if self.address != address or self._connections.is_closed:
            return
        if not self._search or self._search.done():
            if not has_answered:
                self.address = self._next_after(address)
                return
            self._search = self._spawn(self._follow_hint(address, attempts.timed_out))
        # All operations share one search, but each waits for it only as long as it has time.
        await asyncio.wait([self._search], timeout=attempts.left)

    async def close(self) -> None:
        self._search = None  # Its traceback would keep a channel alive.
        for task in self._tasks:
            task.cancel()
        if self._tasks:
            await asyncio.wait(self._tasks)

    def _spawn(self, work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    def _next_after(self, address: str) -> str:
        self._known.rotate(-1)
        if self._known[0] == address:
            self._known.rotate(-1)
        return self._known[0]

    async def _follow_hint(self, follower: str, timed_out: set[str]) -> None:
        attempts = Attempts()
        attempts.timed_out = timed_out
        self._problems.pop(follower, None)
        hint = await self._ask_hint(follower, attempts)
        found = await self._locate(hint, follower, attempts) if hint else ""
        self._problems.pop(found, None)
        if found in ("", follower):
            found = self._next_after(follower)
        elif found not in self._known:
            self._known.append(found)
        self.address = found

    async def _ask_hint(self, address: str, attempts: Attempts) -> Message:
        """Return a server's GetLeaderReply, or None if it names no leader."""
        request = self._connections.messages.GetLeaderRequest()
        with contextlib.suppress(grpc.aio.AioRpcError, ValueError):
            async with self._connections.to(address, attempts) as server:
                reply = await server.call("GetLeader", request, attempts)
                check_address(reply.address)
                return reply
        return None

    async def _locate(self, hint: Message, follower: str, attempts: Attempts) -> str:
        """Return the client's address of the leader that a follower has named, or ""."""
        if hint.address in self._known:
            return hint.address
        ours = await identify(self._connections, follower, attempts)
        if not ours:
            return ""
        if not ours.status.addresses:
            return await self._locate_unchecked(hint, follower, attempts)
        if hint.leader_id == ours.status.id:
            return ""
        questions = self._ask_given(hint.leader_id, attempts)
        if len(self._given) < len(ours.status.addresses):
            check = self._spawn(self._check_hint(hint, ours, attempts, needs_proof=False))
            return await _first_address([*questions, check])
        if given := await _first_address(questions):
            return given
        # The client has enough addresses, but a server may have moved.
        return await self._check_hint(hint, ours, attempts, needs_proof=True)

    async def _check_hint(
        self, hint: Message, ours: Server, attempts: Attempts, needs_proof: bool
    ) -> str:
        """Return the address of a hint if it leads to the cluster of `ours`; else note why not."""
        reason = "no server answers there"
        if other := await identify(self._connections, hint.address, attempts):
            has_its_id = not other.status.addresses or other.status.id == hint.leader_id
            if has_its_id and await is_peer(self._connections, ours, other, attempts, needs_proof):
                return hint.address
            reason = "the server there may be of another cluster"
        self._problems[ours.address] = (
            f"it names the leader {hint.address}, but {reason}. {TUNNEL_ADVICE}"
        )
        return ""

    async def _locate_unchecked(self, hint: Message, follower: str, attempts: Attempts) -> str:
        """Do as `_locate` for servers without Status, which cannot tell how many they are."""
        if len(self._given) == 1:
            return hint.address
        if given := await _first_address(self._ask_given(hint.leader_id, attempts)):
            return given
        await asyncio.sleep(_STALE_HINT)
        if given := await _first_address(self._ask_given(hint.leader_id, attempts)):
            return given
        still_holds = await self._ask_hint(follower, attempts) == hint
        return hint.address if still_holds else ""

    def _ask_given(self, leader_id: int, attempts: Attempts) -> list[asyncio.Task[str]]:
        """Start a task for each given address, which returns it if it is the leader's."""

        async def ask(address: str) -> str:
            return address if await self._is_leader(address, leader_id, attempts) else ""

        return [self._spawn(ask(address)) for address in self._given]

    async def _is_leader(self, address: str, leader_id: int, attempts: Attempts) -> bool:
        server = await identify(self._connections, address, attempts)
        if not server:
            return False
        if server.status.addresses:
            return server.status.id == leader_id
        # This server does not tell its id, but only a leader confirms a read.
        request = self._connections.messages.GetValRequest()
        with contextlib.suppress(grpc.aio.AioRpcError):
            async with self._connections.to(address, attempts) as connection:
                reply = await connection.call("GetVal", request, attempts)
                return reply.confirmed
        return False


async def _first_address(questions: list[asyncio.Task[str]]) -> str:
    """Return the first address that a task finds, or "". A server that hangs delays no other.

    The other tasks run to their end, since a cancelled call would count as its server's silence.
    """
    for answer in asyncio.as_completed(questions):
        if address := await answer:
            return address
    return ""
