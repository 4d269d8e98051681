"""Asks each server of a cluster for its state, and tells which have all that the leader has.

A follower hears of a commit only with the next heartbeat, and under load it is always a little
behind. So the end of the leader's log is noted first, and the servers get a moment to reach it.
"""

import asyncio
from collections.abc import Iterable
from typing import NamedTuple

import grpc

from .batches import Message
from .calls import CLOSED, Attempts, Connections
from .identity import Server, is_peer
from .thread import now

_INTERVAL = 0.1  # s between two rounds of questions
_ROUNDS = 10  # in which a server may catch up


class ServerStatus(NamedTuple):
    """The state of one server. What is not known is None."""

    id: int
    address: str
    answers: bool = False
    role: str | None = None  # "leader", "follower", "candidate", "recovering" or "foreign"
    term: int | None = None
    behind: int | None = None  # entries of the leader's log that it has not applied
    is_caretaker: bool = False  # a leader that takes no commands, since it waits for a server

    @property
    def is_caught_up(self) -> bool:
        """Whether it has all of the leader's entries, and votes."""
        return self.behind == 0 and self.role != "recovering"

    @property
    def is_level(self) -> bool:
        """The same as `is_caught_up`; the manual offers both names."""
        return self.is_caught_up


async def survey(connections: Connections, given: list[str], retries: bool) -> list[ServerStatus]:
    """Return the state of all servers that these know; raise ConnectionError if none answers."""
    attempts = _new_attempts(connections)
    while not (replies := await _ask_all(connections, given, attempts)):
        if not retries or attempts.left <= 0:
            raise ConnectionError(attempts.problem) from attempts.cause
        await attempts.pause()
    members, replies = await _discover(connections, given, replies)
    leaders = [reply.state for reply in replies.values() if reply.state.role == "leader"]
    leader = max(leaders, key=lambda state: state.term, default=None)
    for _ in range(_ROUNDS if leader else 1):
        await asyncio.sleep(_INTERVAL)
        replies = await _ask_all(connections, replies, _new_attempts(connections))
        statuses = [_judge(member, replies.get(member.address), leader) for member in members]
        have_caught_up = all(status.is_caught_up for status in statuses if status.answers)
        if have_caught_up or attempts.left <= 0:
            break
    return statuses


def _new_attempts(connections: Connections) -> Attempts:
    """Give a round of questions its own time, or a server that hangs would leave others none."""
    return Attempts(connections.timeout, now())


async def _discover(
    connections: Connections, given: list[str], replies: dict[str, Message]
) -> tuple[list[ServerStatus], dict[str, Message]]:
    """Return the members of the cluster, and by address the replies of all but foreign ones."""
    members = _members(replies)
    ours = next(Server(address, reply) for address, reply in replies.items())
    others = [member.address for member in members if member.address not in given]
    answers = await _ask_all(connections, others, _new_attempts(connections))
    foreign = await _not_peers(connections, ours, answers)
    replies |= {address: reply for address, reply in answers.items() if address not in foreign}
    foreign |= _with_other_ids(members, replies, ours)

    # If their config.conf differs, the members may know each other under further addresses.
    if any(reply.addresses != ours.status.addresses for reply in replies.values()):
        named = {address for reply in replies.values() for _, address in _peers(reply)}
        further = named - {*given, *others}
        replies |= await _ask_all(connections, further, _new_attempts(connections))
        foreign |= _with_other_peers(members, replies)

    own = {member.address for member in members} - foreign
    marked = [
        member if member.address in own else member._replace(role="foreign") for member in members
    ]
    return marked, {address: reply for address, reply in replies.items() if address in own}


def _members(replies: dict[str, Message]) -> list[ServerStatus]:
    """Return the servers that the replies name; prefer an address at which one has answered."""
    addresses: dict[int, str] = {}
    for reply in replies.values():
        addresses.update(reply.addresses)
    for address, reply in replies.items():
        addresses[reply.id] = address
    return [ServerStatus(id, address) for id, address in sorted(addresses.items())]


def _peers(reply: Message) -> list[tuple[int, str]]:
    return [(id, address) for id, address in reply.addresses.items() if id != reply.id]


async def _not_peers(
    connections: Connections, ours: Server, answers: dict[str, Message]
) -> set[str]:
    """Return the addresses that `ours` has named, but that lead to another cluster from here."""
    attempts = _new_attempts(connections)
    checks = [
        is_peer(connections, ours, Server(address, reply), attempts, needs_proof=False)
        for address, reply in answers.items()
    ]
    verdicts = await asyncio.gather(*checks)
    return {address for address, is_ours in zip(answers, verdicts, strict=True) if not is_ours}


def _with_other_ids(
    members: list[ServerStatus], replies: dict[str, Message], ours: Server
) -> set[str]:
    """Return the addresses at which a server with another id, or another set of ids, answers."""
    foreign = set()
    for member in members:
        reply = replies.get(member.address)
        if not reply:
            continue
        if reply.id != member.id or set(reply.addresses) != set(ours.status.addresses):
            foreign.add(member.address)
    return foreign


def _with_other_peers(members: list[ServerStatus], replies: dict[str, Message]) -> set[str]:
    """Return the addresses at which a server answers whose peers are not these members.

    A peer may have two addresses, as behind NAT. So it is recognised by its own config.conf.
    """
    answering = [member for member in members if member.address in replies]
    by_id = {member.id: replies[member.address] for member in answering}
    foreign = set()
    for member in answering:
        for id, address in _peers(by_id[member.id]):
            have_both_answered = address in replies and id in by_id
            if have_both_answered and replies[address].addresses != by_id[id].addresses:
                foreign.add(member.address)
    return foreign


def _judge(member: ServerStatus, reply: Message, leader: Message) -> ServerStatus:
    """Return a member with the state that it has replied, compared with the leader's state."""
    if not reply:
        return member
    state = reply.state
    role = "recovering" if reply.recovering else state.role
    behind = None
    if leader and _follows(state, leader):
        behind = max(0, leader.last_index - state.commit_index)
    return member._replace(
        answers=True, role=role, term=state.term, behind=behind, is_caretaker=state.is_caretaker
    )


def _follows(state: Message, leader: Message) -> bool:
    if state.term != leader.term or not state.HasField("leader_id"):
        return False
    return state.leader_id == leader.leader_id  # Two clusters may have one term.


async def _ask_all(
    connections: Connections, addresses: Iterable[str], attempts: Attempts
) -> dict[str, Message]:
    """Ask the servers at once; return the replies of those that answer, by address."""
    asked = list(addresses)
    replies = await asyncio.gather(*(_ask(connections, address, attempts) for address in asked))
    if connections.is_closed:
        raise ConnectionError(CLOSED)
    return {address: reply for address, reply in zip(asked, replies, strict=True) if reply}


async def _ask(connections: Connections, address: str, attempts: Attempts) -> Message:
    """Return a server's StatusReply, or None."""
    reply = await _ask_once(connections, address, attempts)
    if reply and any(address == peer_address for _, peer_address in _peers(reply)):
        # The connection may be from a time when this name meant the server that has answered.
        await connections.drop(address)
        return await _ask_once(connections, address, attempts)
    return reply


async def _ask_once(connections: Connections, address: str, attempts: Attempts) -> Message:
    request = connections.messages.StatusRequest()
    try:
        async with connections.to(address, attempts) as server:
            reply = await server.call("Status", request, attempts)
    except grpc.aio.AioRpcError:
        return None
    return reply if reply.addresses else None  # A student's server may have a Status of its own.
