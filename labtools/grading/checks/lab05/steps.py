"""The steps of a walk, and what the driver sees of each. Nodes are named by their ids."""

from dataclasses import dataclass, field
from typing import Any, NamedTuple

CROSSING, LATE = "crossing calls", "late calls"
LOSSES = LOST_CALL, LOST_REPLY = "a lost call", "a lost reply"


class Key(NamedTuple):
    """A key. The driver spells it anew in each run, so that runs can share a ring."""

    id: int
    number: int


class Ask(NamedTuple):
    """Give a command to a node. Of one that `is_traced`, the route must be seen."""

    command: str  # save, remove, find or get
    key: Key
    node: int
    is_traced: bool = False


class Table(NamedTuple):
    """Read a node's finger table."""

    node: int


class Join(NamedTuple):
    """Start a node, and wait until all know of it."""

    number: int  # of the joins and leaves before it


class Leave(NamedTuple):
    """Press Ctrl-C in a node, give `probe` to a neighbour at once, and wait until all know."""

    number: int
    node: int
    probe: Ask | None = None


class Together(NamedTuple):
    """Rounds of requests for new keys. In a round, each node has a client, and all work at once."""

    fault: str  # CROSSING, LATE, LOST_CALL or LOST_REPLY
    rounds: list[list[Ask]]


@dataclass
class Answer:
    """The answer to an Ask. `success` is None if there was none."""

    step: Ask
    key: str  # as it was spelled
    success: bool | None
    text: str = ""  # what a save has sent, or all values of the reply
    ids: frozenset[int] = frozenset()  # the numbers in the reply that may name a node
    route: tuple[int, ...] = ()  # the nodes that got it, up to the first that got it twice
    # Calls from node to node, but for those to a node that a peer has named in an earlier lookup.
    hops: tuple[tuple[int, int], ...] = ()
    asked_registry: bool = False
    is_doubtful: bool = False  # This False may stand for a call that has failed.
    is_proof: bool = True  # `success` was read from a field, in a steady ring.
    has_flag: bool = True  # `success` was read from a field.
    has_error: bool = False  # The call has ended with an error, or not at all.
    has_raised: bool = False  # It has ended at once, since a handler has raised an exception.
    called: float = 0.0
    returned: float = 0.0
    words: str = ""  # the reply, for a report

    @property
    def has_looped(self) -> bool:
        return len(set(self.route)) < len(self.route)


@dataclass
class Seen:
    """What a step has shown."""

    answers: list[Answer] = field(default_factory=list)
    # The ids in a table, or that of a new node. None stands for a finger with a wrong address.
    ids: list[Any] = field(default_factory=list)
    # The text with which each key came to its new owner, where the handoff could be read.
    texts: dict[Key, str] = field(default_factory=dict)
    # The nodes that the registry has last named to a node as its predecessor, if a field says so.
    predecessors: set[int] | None = None
    words: str = ""  # the table for a report, or what went wrong in a join or a leave
    is_steady: bool = True  # All nodes are proven to have learned of the last join or leave.
    skipped_the_proof: bool = False  # The run has not waited until they are.
    has_raised: bool = False  # A program has printed an exception that no delay explains.
