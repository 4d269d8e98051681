"""A node's first contact with the registry: how long it waits, and when it asks again.

If a script starts many nodes at once, the registry is slow, and the nodes queue for their turn. So
a node gives up soon only if nothing listens. Otherwise it keeps asking while the ring grows.
"""

import asyncio
import time

import cli
from core.chord import View
from core.member import Member
from core.messages import NOT_OPEN, TOO_BUSY, WAITS_FOR_NODES, Unreachable
from network import contact, rpc
from network.codec import protobuf
from network.connections import Link, Links
from network.rpc import grpc

_SLOW_TIMEOUT = 30.0  # s for a registry that has accepted the connection to answer
_STANDSTILL_TIMEOUT = 60.0  # s without a new node in the ring, after which this one stops asking
_NOTICE_DELAY = 5.0  # s of waiting for an answer, after which the node says so
_RETRY_INTERVAL = 0.1  # s


class _NoRegistry(Exception):
    """No registry answers; the text is the line for the user."""


async def join(member: Member, links: Links, listen_timeout: float) -> str:
    """Join the ring; return why that is not possible, or "".

    Args:
        listen_timeout: the seconds for which connections to the registry may fail.
    """
    most_nodes = -1
    deadline = 0.0
    problem = ""
    has_told = False
    while not member.place.told_to_leave:
        try:
            nodes = await _count_nodes(links.to(member.registry), listen_timeout)
        except _NoRegistry as reason:
            return str(reason)
        if nodes > most_nodes:
            most_nodes = nodes
            deadline = time.monotonic() + _STANDSTILL_TIMEOUT
        elif time.monotonic() > deadline:
            return problem
        try:
            problem = (await member.join()).reason
            if problem == NOT_OPEN:
                return (
                    f"{problem}, which ran before the registry was started. Read the registry's"
                    " stderr, or stop those nodes, and then start this node again"
                )
            if not problem.startswith((TOO_BUSY, WAITS_FOR_NODES)):
                return problem
        except Unreachable:
            problem = f"the registry at {member.registry} does not answer the call `register`"
        if not has_told:
            has_told = True
            cli.complain(cli.printable(f"{problem}; retrying"))
        await asyncio.sleep(_RETRY_INTERVAL)
    return ""


def assigned(id: int, view: View) -> str:
    """Return the line that a node and the registry print when the node has joined."""
    successor = view.successor(id + 1)
    predecessor = view.predecessor(id)
    return f"assigned node_id={id}, successor_id={successor.id}, predecessor_id={predecessor.id}"


async def _count_nodes(link: Link, listen_timeout: float) -> int:
    """Connect to the registry, and return the size of its ring; raise _NoRegistry."""
    address = link.address
    deadline = time.monotonic() + min(listen_timeout, _SLOW_TIMEOUT)
    patient_options: list[tuple[str, int]] = []
    while True:
        is_last_try = time.monotonic() >= deadline
        loop = asyncio.get_running_loop()
        notice = loop.call_later(_NOTICE_DELAY, contact.announce_wait, address, _SLOW_TIMEOUT)
        try:
            time_left = await link.resolve(_SLOW_TIMEOUT)
            if not time_left:
                raise _NoRegistry(f"no registry answers at {address} within {_SLOW_TIMEOUT:g} s")
            if link.resolver.target:
                return await _ask_size(link, patient_options, time_left)
            if is_last_try:
                raise _NoRegistry(f"no registry answers at {address}")
        except grpc.RpcError as error:
            if contact.is_slow(error) and not patient_options:
                patient_options = [rpc.connect_timeout(_SLOW_TIMEOUT)]
            elif (
                is_last_try or contact.is_slow(error) or error.code() != grpc.StatusCode.UNAVAILABLE
            ):
                raise _NoRegistry(_describe(error, address)) from None
        finally:
            notice.cancel()
        await asyncio.sleep(_RETRY_INTERVAL)


async def _ask_size(link: Link, options: list[tuple[str, int]], timeout: float) -> int:
    """Ask for the size of the ring on a new channel, as an old one repeats its last error."""
    channel = link.reopen(False, *options)
    try:
        reply = await channel.registry.get_chord_info(protobuf.Empty(), timeout=timeout)
    except grpc.RpcError:
        link.give_up(channel)
        raise
    return len(reply.nodes)


def _describe(error: grpc.RpcError, address: str) -> str:
    problem = f"no registry answers at {address}"
    if error.code() == grpc.StatusCode.UNIMPLEMENTED:
        return f"{problem}: the server there is a node, or has another .proto than our chord.proto"
    if contact.is_slow(error) or error.code() == grpc.StatusCode.DEADLINE_EXCEEDED:
        return f"{problem} within {_SLOW_TIMEOUT:g} s"
    return problem
