"""How a client finds the leader.

A follower names the leader by its address in config.conf. The client may know that server under
another address, such as that of a tunnel. So it looks among the addresses that it was given,
and takes a new one only if that leads to the same cluster (see identity.py).

An address may also lead to more than one server. A load balancer chooses one for each connection,
and a connection outlasts a change in the meaning of a name, as when containers swap IP addresses.
So the client connects anew where a connection has not led to the leader that it expects.
"""

import asyncio
import contextlib
from collections import deque
from collections.abc import Coroutine
from dataclasses import dataclass, field
from typing import Any

import grpc

from .calls import Attempts, Connections, check_address
from .contract import PUT_OFF
from .identity import Server, identify, is_balanced, is_peer

TUNNEL_ADVICE = "If you use a tunnel, forward the leader's port too, and give the client that one"
_STALE_HINT = 0.5  # s for which followers may still name a leader that has died
_HINT_INTERVAL = 0.25  # s until the first check that a follower still names the same leader


def is_put_off(error: grpc.RpcError) -> bool:
    """Tell whether a running server has put a command off, which has then had no effect."""
    return PUT_OFF in tuple(error.trailing_metadata() or ())


@dataclass
class _Hint:
    """The leader that a server has named."""

    leader_id: int
    address: str  # as that server knows it
    problem: str = field(default="", compare=False)  # why the client cannot use that address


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

    async def replace(
        self, address: str, attempts: Attempts, error: grpc.RpcError | None = None
    ) -> None:
        """Move on from a server that has failed: to the leader that it names, else to the next.

        Args:
            error: that of the failed call, or None if the server has replied without success.
        """
        if not error:
            problem = self._problems.get(address, "it does not lead a majority")
            attempts.note_problem(f"{address}: {problem}")
        await attempts.pause()
        if self.address != address or self._connections.is_closed:
            return
        if not self._search or self._search.done():
            if error and not is_put_off(error):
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

    def _spawn[T](self, work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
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
        if not hint:
            await self._try_next(follower, attempts)
            return
        # A leader that hangs is silent for seconds, but the others elect a new one much sooner.
        locating = self._spawn(self._locate(hint, follower, attempts))
        watching = self._spawn(self._watch_hint(hint, follower, attempts, locating))
        await asyncio.wait([locating, watching], return_when=asyncio.FIRST_COMPLETED)
        if not locating.done():
            return  # The next attempt goes to the same server, which knows the new leader.
        if found := locating.result():
            self._adopt(found)
            return
        if hint.problem:
            self._problems[follower] = hint.problem
            await self._connections.drop(follower)  # A new connection may lead to the leader.
        await self._try_next(follower, attempts)

    async def _try_next(self, follower: str, attempts: Attempts) -> None:
        """Leave a server that answers only for another that does.

        During an election no server knows the leader, and the next may be the old one, which hangs.
        """

        async def move_to(address: str) -> None:
            has_answered = await identify(self._connections, address, attempts)
            if has_answered and self.address == follower:
                self.address = address

        address = self._next_after(follower)
        if address != follower:
            await asyncio.wait([self._spawn(move_to(address))], timeout=_HINT_INTERVAL)

    def _adopt(self, address: str) -> None:
        self._problems.pop(address, None)
        if address not in self._known:
            self._known.append(address)
        self.address = address

    async def _watch_hint(
        self, hint: _Hint, follower: str, attempts: Attempts, locating: asyncio.Task[str]
    ) -> None:
        """Return when the follower names another leader, or when `locating` has ended."""
        interval = _HINT_INTERVAL
        while True:
            await asyncio.wait([locating], timeout=interval)
            interval *= 2  # The servers may be slow because they are overloaded.
            if locating.done():
                return
            latest = await self._ask_hint(follower, attempts)
            if latest and latest != hint:
                return

    async def _ask_hint(self, address: str, attempts: Attempts) -> _Hint | None:
        """Return the leader that a server names, or None."""
        request = self._connections.messages.GetLeaderRequest()
        with contextlib.suppress(grpc.aio.AioRpcError, ValueError):
            async with self._connections.to(address, attempts) as server:
                reply = await server.call("GetLeader", request, attempts)
                return _Hint(reply.leader_id, check_address(reply.address))
        return None

    async def _locate(self, hint: _Hint, follower: str, attempts: Attempts) -> str:
        """Return the client's address of the leader that a follower has named, or ""."""
        if hint.address in self._known and hint.address != follower:
            return hint.address
        ours = await identify(self._connections, follower, attempts)
        if not ours:
            return ""
        if ours.status.addresses and hint.leader_id == ours.status.id:
            return await self._locate_behind_balancer(hint, ours, attempts)
        if hint.address == follower:
            # The connection may be from a time when the leader's name meant another server.
            await self._connections.drop(follower)
            return ""
        if not ours.status.addresses:
            return await self._locate_unchecked(hint, follower, attempts)
        questions = self._ask_given(hint.leader_id, attempts)
        if len(self._given) < len(ours.status.addresses):
            check = self._spawn(self._check_hint(hint, ours, attempts, needs_proof=False))
            return await _first_address([*questions, check])
        if given := await _first_address(questions):
            return given
        # The client has enough addresses, but a server may have moved.
        return await self._check_hint(hint, ours, attempts, needs_proof=True)

    async def _locate_behind_balancer(self, hint: _Hint, ours: Server, attempts: Attempts) -> str:
        """Do as `_locate` for a server that names itself: the failed call may have got to another.

        Listings and large values go by a second channel, for which a load balancer chooses anew.
        """
        if not await is_balanced(self._connections, ours, attempts):
            return ""  # The leader itself has failed, as it does without a majority.
        await self._connections.reopen_channel(ours.address)
        has_all_addresses = len(self._given) >= len(ours.status.addresses)
        if has_all_addresses or hint.address == ours.address:
            return ours.address
        # A balancer that prefers idle servers would never choose the leader for that channel.
        direct = await self._check_hint(hint, ours, attempts, needs_proof=False)
        return direct or ours.address

    async def _check_hint(
        self, hint: _Hint, ours: Server, attempts: Attempts, needs_proof: bool
    ) -> str:
        """Return the address of a hint if it leads to the cluster of `ours`; else note why not."""
        reason = "no server answers there"
        if other := await identify(self._connections, hint.address, attempts):
            has_its_id = not other.status.addresses or other.status.id == hint.leader_id
            if has_its_id and await is_peer(self._connections, ours, other, attempts, needs_proof):
                return hint.address
            reason = "the server there may be of another cluster"
        hint.problem = f"it names the leader {hint.address}, but {reason}. {TUNNEL_ADVICE}"
        return ""

    async def _locate_unchecked(self, hint: _Hint, follower: str, attempts: Attempts) -> str:
        """Do as `_locate` for plain solutions, which lack Status and do not tell their number."""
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
        # A plain solution does not tell its id, but only a leader confirms a read.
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
