"""Asks each server of a cluster for its state, and tells which have all that the leader has.

A follower hears of a commit only with the next heartbeat, and under load it is always a little
behind. So the end of the leader's log is noted first, and the servers get a moment to reach it.
"""

import asyncio
from collections.abc import Iterable
from typing import Any, NamedTuple

import grpc

from ._batches import Message
from ._calls import Attempts, Connection, Connections, within

_INTERVAL = 0.1  # s between two rounds of questions
_ROUNDS = 10  # in which a server may reach the mark


class ServerStatus(NamedTuple):
    """The state of one server. What is not known is None."""

    id: int | None  # Servers before 1.6.0 tell neither their own nor those of the others.
    address: str
    answers: bool = False
    role: str | None = None  # "leader", "follower", "candidate", "recovering" or "foreign"
    term: int | None = None
    behind: int | None = None  # entries of the leader's log that it has not applied

    @property
    def is_level(self) -> bool:
        """Whether it has all of the leader's entries, and votes."""
        return self.behind == 0 and self.role != "recovering"


async def survey(connections: Connections, given: Iterable[str]) -> list[ServerStatus]:
    """Return the state of all servers that these know; raise ConnectionError if none answers."""
    attempts, given = Attempts(), list(given)

    async def ask(addresses: Iterable[str]) -> dict[str, Message]:
        addresses = list(addresses)
        replies = await asyncio.gather(*(_ask(connections, it, attempts) for it in addresses))
        return {it: reply for it, reply in zip(addresses, replies, strict=True) if reply}

    if not (replies := await ask(given)):
        raise ConnectionError(attempts.problem)
    members = _members(replies) or [ServerStatus(None, it) for it in given]
    replies |= await ask(it.address for it in members if it.address not in given)
    asked = {*given, *(it.address for it in members)}
    replies |= await ask({it for reply in replies.values() for _, it in _peers(reply)} - asked)
    members = _mark_foreign(members, replies)
    own = {it.address for it in members if it.role != "foreign"}
    replies = {address: reply for address, reply in replies.items() if address in own}
    leaders = [reply.state for reply in replies.values() if reply.state.role == "leader"]
    leader = max(leaders, key=lambda state: state.term, default=None)
    for _ in range(_ROUNDS if leader else 1):
        await asyncio.sleep(_INTERVAL)
        replies = await ask(replies)
        found = [_judge(it, replies.get(it.address), leader) for it in members]
        if all(it.is_level for it in found if it.answers):
            break
    return found


def _members(replies: dict[str, Message]) -> list[ServerStatus]:
    """Return the servers that the replies name; prefer an address at which one has answered."""
    addresses = {id: it for reply in replies.values() for id, it in reply.addresses.items()}
    addresses |= {reply.id: it for it, reply in replies.items() if reply.addresses}
    return [ServerStatus(*member) for member in sorted(addresses.items())]


def _peers(reply: Message) -> list[tuple[int, str]]:
    return [(id, address) for id, address in reply.addresses.items() if id != reply.id]


def _mark_foreign(members: list[ServerStatus], replies: dict[str, Message]) -> list[ServerStatus]:
    """Mark the members at whose address a server with another id, or with other peers, answers.

    A peer may have two addresses, as behind NAT. So it is recognised by its own config.conf.
    """
    replies = {address: reply for address, reply in replies.items() if reply.addresses}
    found = {it.id: replies[it.address] for it in members if it.address in replies}
    first: Message = next(iter(replies.values()), None)  # from a server that the user has named

    def is_foreign(member: ServerStatus) -> bool:
        if not (reply := found.get(member.id)):
            return False
        if reply.id != member.id or set(reply.addresses) != set(first.addresses):
            return True
        peers = [(id, replies[it]) for id, it in _peers(reply) if it in replies and id in found]
        return any(peer.addresses != found[id].addresses for id, peer in peers)

    return [it._replace(role="foreign") if is_foreign(it) else it for it in members]


def _judge(member: ServerStatus, reply: Message, leader: Message) -> ServerStatus:
    if not reply:
        return member
    state, role = reply.state, "recovering" if reply.recovering else reply.state.role
    follows = leader and state.term == leader.term and state.HasField("leader_id")
    follows = follows and state.leader_id == leader.leader_id  # Two clusters may have one term.
    behind = max(0, leader.last_index - state.commit_index) if follows else None
    return member._replace(answers=True, role=role, term=state.term, behind=behind)


async def _ask(connections: Connections, address: str, attempts: Attempts) -> Message:
    """Return a server's StatusReply, or None."""
    messages = connections.messages
    try:
        async with connections.to(address, attempts) as server:
            if reply := await ask_status(server, messages.StatusRequest(), attempts):
                return reply
            # An older server tells its state only as it does to the live page.
            watch: Any = server.channel.unary_stream(
                "/raft.Raft/Watch", response_deserializer=messages.WatchReport.FromString
            )
            reports = watch(b"")
            try:
                state = (await within(attempts.countdown(), reports.read())).states[-1]
            finally:
                reports.cancel()
            return None if state.suspended else messages.StatusReply(state=state)
    except grpc.aio.AioRpcError:
        return None


async def ask_status(server: Connection, request: Message, attempts: Attempts) -> Message:
    """Call Status; return None if the server is too old to have it."""
    try:
        return await server.call("Status", request, attempts)
    except grpc.aio.AioRpcError as error:
        if error.code() is not grpc.StatusCode.UNIMPLEMENTED:
            raise
        return None
