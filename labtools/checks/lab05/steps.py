"""The steps of a scenario, and what the driver sees of each. Nodes are named by their ids."""

from dataclasses import dataclass, field
from typing import NamedTuple

from labtools.author import Call

CROSSING = "crossing calls"
MEETING = "overlapping calls"
LATE = "late calls"
LOST_CALL = "a lost call"
LOST_REPLY = "a lost reply"
LOSSES = LOST_CALL, LOST_REPLY
READS = "find", "get"


class Key(NamedTuple):
    """A key. The driver spells it, with letters that depend on the seed."""

    id: int
    number: int


class Ask(NamedTuple):
    """Give a command to a node."""

    command: str  # save, remove, find or get
    key: Key
    node: int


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
    is_certain: bool = True  # If it is wrong, another try would be no better.
    has_hidden_route: bool = False  # Nodes have called each other, but no call shows the key.
    has_raised: bool = False  # It has ended at once, since a handler has raised an exception.
    has_timed_out: bool = False  # It is not True, and was slow or has exceeded a deadline.
    called: float = 0.0
    returned: float = 0.0
    words: str = ""  # the reply, for a report
    calls: list[Call] = field(default_factory=list)  # the client's call, if it has made one

    @property
    def has_looped(self) -> bool:
        return len(set(self.route)) < len(self.route)


@dataclass
class Table:
    """A node's finger table."""

    node: int
    ids: list[int | None]  # None stands for a finger with a wrong address.
    # The nodes that the registry has last named to it as its predecessor, if a field says so.
    predecessors: set[int] | None = None
    words: str = ""  # for a report
    source: list[Call] = field(default_factory=list)  # its last call to the registry
    predecessor_reply: str = ""  # from which `predecessors` was read, for a report
    sender: str = ""  # the registry's script, if its last reply has the fingers in this order


@dataclass(eq=False)
class Change:
    """What a join or a leave has shown."""

    moved: list[Key]  # the scenario's keys that have a new owner
    # The text with which each came to that owner, where the handoff could be read.
    texts: dict[Key, str] = field(default_factory=dict)
    answers: list[Answer] = field(default_factory=list)  # to requests right after a leave
    lacks_notice: bool = False  # Only its polls can have told the asked node of the leave.
    fault: str = ""  # why a leave had to be finished by force
    lane: str = ""  # of the node that has joined or left
    giver: str = ""  # the lane of the arc's old owner
    taker: str = ""  # and that of its new owner
    calls: list[Call] = field(default_factory=list)  # from and to `lane`, but for those of clients
