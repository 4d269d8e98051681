"""What nodes and the registry say to each other, and how long they wait for it.

Each class has the name and the fields of a message of chord.proto; Node and View are in chord.py.
The rules know only these *values*. network/codec.py turns them into protobuf messages and back.
"""

import enum
from typing import NamedTuple

from .chord import MAX_EPOCH, Node, View

HEARTBEAT_INTERVAL = 1.0  # s between two heartbeats of a node
LEASE_TIMEOUT = 2.5  # s that a lease lasts, from the sending of the heartbeat
SILENCE_TIMEOUT = 3.0  # s without a heartbeat, more than a lease: then the registry drops the node
# s after its start in which a registry only listens and changes nothing. Before a node calls it, a
# call to the last registry may have to time out.
LISTEN_TIMEOUT = 1.4
CALL_TIMEOUT = 1.0  # s for the reply to a call that needs no further call
VERSIONS_PER_EPOCH = 2**32
LARGEST_VERSION = MAX_EPOCH * VERSIONS_PER_EPOCH - 1
# How the refusals begin that overload can cause. A newcomer then asks again.
TOO_BUSY = "the ring is too busy to admit a node"
WAITS_FOR_NODES = "the ring waits for nodes that do not answer"
NOT_OPEN = "the registry waits for the nodes of an earlier ring"  # A newcomer gives up at this.


class Unreachable(Exception):
    """No answer: the other is dead, hangs, or is cut off. It may have done what it was asked."""


class Refused(Unreachable):
    """The peer is gone for certain: its address is vacant, or a process of another ring has it.

    A connection that another machine refuses is only Unreachable, since a firewall may do that.
    """


class WrongRing(Unreachable):
    """The node at this address is of another ring."""


class WrongNode(Unreachable):
    """Another node has answered than the one that was called."""


class Kind(enum.IntEnum):
    FIND = 0
    GET = 1
    SAVE = 2
    REMOVE = 3


WRITES = Kind.SAVE, Kind.REMOVE


class Status(enum.IntEnum):
    DONE = 0  # by its owner, with success or not
    NEXT = 1  # the key is not mine: ask `node`
    RETRY = 2  # no node can tell just now


# --- between a node and the registry ---


class Registration(NamedTuple):
    """Admit the node at this address."""

    ipaddr: str = ""
    port: int = 0
    wish: int | None = None  # the id to give it, if that is free
    prepare: bool = False  # only reserve an id
    process: int = 0  # drawn at the start of the node; 0: unknown


class Registered(NamedTuple):
    """The node's id and ring; or the id -1, and the reason."""

    id: int = 0
    m: int = 0
    reason: str = ""
    view: View | None = None


class Departure(NamedTuple):
    """Take a node out of the ring."""

    id: int = 0
    address: str = ""
    epoch: int = 0  # only if the view is still that of this epoch; 0: in any view


class Departed(NamedTuple):
    """The reply to deregister, and to restore."""

    success: bool = False
    message: str = ""
    view: View | None = None


class Heartbeat(NamedTuple):
    """The sender lives, and asks for a lease."""

    id: int = 0
    address: str = ""
    epoch: int = 0  # of the sender's view
    in_sync_epoch: int = 0  # the last in which it was in sync
    ring: int = 0


class HeartbeatReply(NamedTuple):
    """Where the node stands. If it is known, the reply is its lease."""

    predecessor: Node | None = None
    finger_table: tuple[Node, ...] = ()
    known: bool = False
    epoch: int = 0
    all_in_sync: bool = False
    view: View | None = None  # if the node has another one


class Probe(NamedTuple):
    """Call the node at this address, and pass its answer on."""

    address: str = ""
    ring: int = 0


# --- between two nodes ---


class RequestId(NamedTuple):
    """The identity of an operation: however often it is sent, it is done once."""

    process: int = 0  # of the node that asks
    counter: int = 0  # of that node's operations
    oldest: int = 0  # its oldest operation on this key that is still in flight


class Operation(NamedTuple):
    """Carry this out, or name the next node."""

    kind: int = Kind.FIND
    key: str = ""
    text: str = ""
    request_id: RequestId | None = None
    avoid: tuple[int, ...] = ()  # ids of nodes that do not answer
    ring: int = 0
    fresh: bool = False  # no earlier attempt has taken effect, or still can
    ticket: int | None = 0  # 0, or that of an Outcome (see store.py); only a read may have None


class Outcome(NamedTuple):
    """The reply to an operation."""

    status: int = Status.DONE
    success: bool = False
    node: Node | None = None  # the owner, or the next node to ask
    text: str = ""
    epoch: int = 0  # of the node that answers
    untouched: bool = False  # with RETRY: this attempt has had no effect
    ticket: int | None = None  # with RETRY: the owner may have forgotten an earlier attempt
    busy: bool = False  # with `untouched`: the owner works, but has too many operations
    sender: str = ""  # as in Ack; empty if an overloaded node refuses the operation


class Record(NamedTuple):
    """The newest state of a key."""

    key: str
    version: int
    text: str | None = None  # None: a tombstone
    request_ids: tuple[RequestId, ...] = ()  # that made it, newest last


class DigestRequest(NamedTuple):
    """List the versions that node `to` has on the arc (after, upto]."""

    to: int = 0
    view: View | None = None
    after: int = 0
    upto: int = 0
    generation: int = 0  # if its store is still of this generation,
    since: int = 0  # list only what has changed after this change
    leaving: bool = False  # the sender leaves, and counts on what is listed
    size: int = 0  # about so many bytes in the reply, at most; 0: any


class Digest(NamedTuple):
    """One page of that list, complete up to change number `since`."""

    accepted: bool = False
    view: View | None = None
    keys: tuple[str, ...] = ()
    versions: tuple[int, ...] = ()
    generation: int = 0
    since: int = 0
    more: bool = False
    sender: str = ""  # as in Ack


class FetchRequest(NamedTuple):
    """Send the records of these keys, or of the first of them."""

    keys: tuple[str, ...] = ()
    ring: int = 0
    size: int = 0  # about so many bytes in the reply, at most; 0: any


class Copies(NamedTuple):
    """Records for node `to` to keep, if it is in the sender's epoch."""

    to: int = 0
    epoch: int = 0
    records: tuple[Record, ...] | None = None
    ring: int = 0
    sender: str = ""  # in the reply to fetch; as in Ack


class Ack(NamedTuple):
    """Whether a request was accepted; if not, the view of the node that refused."""

    accepted: bool = False
    view: View | None = None
    process: int = 0  # in the reply to install: that of the node
    sender: str = ""  # the address of the node that replies


class LeaseRequest(NamedTuple):
    """Let the sender, which cannot reach the registry, serve by the view of this epoch."""

    epoch: int = 0
    ring: int = 0
    addressee: str = ""  # the address of the node that is asked; no other one grants it
