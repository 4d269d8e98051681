"""Tells whether an address that a server names leads to the same cluster from the client's side.

The addresses in config.conf hold where the servers run. At the other end of a tunnel, 127.0.0.1 or
a container's name may belong to another cluster with the same config.conf. A cluster has no name,
but each server's process has a random id. So the client lets the server that it trusts ask its peer
for that id, and compares it with the id that it gets at the peer's address itself.

If that server cannot reach its peer, or the peer is a plain solution, the client checks the way
back:

    client --(tunnel)--> server 0     "server 1 is at A"
    client ----(A)-----> server 1     "server 0 is at B"
    client ----(B)-----> server 0     Is this the process that has answered first?
"""

import ipaddress
from typing import NamedTuple

import grpc

from .batches import Message
from .calls import Attempts, Connection, Connections


class Server(NamedTuple):
    """A server that has answered."""

    address: str  # at which the client has reached it
    status: Message  # its StatusReply, which is empty for a plain solution


async def ask_status(server: Connection, request: Message, attempts: Attempts) -> Message:
    """Call Status; return None if the server lacks it, as a plain solution does."""
    try:
        return await server.call("Status", request, attempts)
    except grpc.aio.AioRpcError as error:
        if error.code() is not grpc.StatusCode.UNIMPLEMENTED:
            raise
        return None


async def identify(
    connections: Connections, address: str, attempts: Attempts, peer_id: int | None = None
) -> Server | None:
    """Return the server at an address, or None if none answers."""
    request = connections.messages.StatusRequest(at_once=True, peer_id=peer_id)
    try:
        async with connections.to(address, attempts) as server:
            status = await ask_status(server, request, attempts)
    except grpc.aio.AioRpcError:
        return None
    return Server(address, status or connections.messages.StatusReply())


async def is_balanced(connections: Connections, ours: Server, attempts: Attempts) -> bool:
    """Tell whether the second channel to an address leads to another server than its stream."""
    request = connections.messages.StatusRequest(at_once=True)
    try:
        async with connections.to(ours.address, attempts) as server:
            status = await server.call_alone("Status", request, attempts)
    except grpc.aio.AioRpcError:
        return False
    return status.id != ours.status.id


async def is_peer(
    connections: Connections, ours: Server, other: Server, attempts: Attempts, needs_proof: bool
) -> bool:
    """Tell whether the server at an address that `ours` has named is of the same cluster.

    Args:
        needs_proof: say no, instead of judging by signs, where the way back proves nothing.
    """
    members = other.status.addresses or ours.status.addresses
    if set(members) != set(ours.status.addresses):
        return False
    if other.status.process:
        asked = await identify(connections, ours.address, attempts, other.status.id)
        if asked and asked.status.peer_process:
            return asked.status.peer_process == other.status.process
        needs_proof = True
    way_back = members[ours.status.id]
    if way_back == ours.address:
        return True
    found = await identify(connections, way_back, attempts)
    if not (found and found.status.addresses and found.status.id == ours.status.id):
        return not needs_proof and _is_plausible(ours, other)
    return found.status.process == ours.status.process


def _is_plausible(ours: Server, other: Server) -> bool:
    """Judge a plain solution if the way back is closed to the client, as behind a firewall."""
    is_direct = ours.address == ours.status.addresses[ours.status.id]
    is_on_this_machine = is_direct and _is_loopback(ours.address)
    return is_on_this_machine or not _is_loopback(other.address)


def _is_loopback(address: str) -> bool:
    """Tell whether an address means "this machine" on every machine."""
    host = address.rpartition(":")[0].strip("[]")
    try:
        ip = ipaddress.ip_address(host)
    except ValueError:
        return host.lower() == "localhost"
    return ip.is_loopback or ip.is_unspecified
