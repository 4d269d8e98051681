"""Tells whether an address that a registry names leads to a node of its own ring.

The registry's addresses hold where the ring runs. At the other end of a tunnel, 127.0.0.1:5001 may
be a node of another ring. The calls of a client carry no identity, so that node would serve them.
"""

from .codec import protobuf, services
from .contact import insist
from .rpc import grpc, open_channel

_TIMEOUT = 1.5  # s; TCP sends a lost SYN again after 1 s


def ring_of(registry: str) -> int:
    """Return the identity of a registry's ring, or 0 if it tells none."""
    with open_channel(registry) as channel:
        heartbeat = services.RegistryServiceStub(channel).populate_finger_table
        try:
            view = insist(heartbeat, protobuf.Heartbeat(id=-1), _TIMEOUT).view  # no node's id
        except grpc.RpcError:
            return 0
    return view.ring if view.members else 0  # A restarted one has not heard of its ring yet.


def why_foreign(address: str, ring: int) -> str:
    """Return a line if the node at an address says that it is not of this ring, else ""."""
    if not ring:
        return ""
    with open_channel(address) as channel:
        install = services.NodeServiceStub(channel).install
        try:
            insist(install, protobuf.View(ring=ring), _TIMEOUT)  # An empty view changes nothing.
        except grpc.RpcError as error:
            if error.code() is grpc.StatusCode.FAILED_PRECONDITION:
                return f"{address} is a node of another ring: is the registry behind a tunnel?"
    return ""
