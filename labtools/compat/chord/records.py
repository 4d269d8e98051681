"""What the history has of a ring beside its calls: operations on keys, joins and leaves."""

import zlib
from dataclasses import dataclass, field
from functools import cached_property

from labtools.author import Call, Record, RingPicture
from labtools.grading.checks.lab05.answers import is_about, text_of


@dataclass(frozen=True)
class Layout:
    """The nodes of a ring at one time: their ids by lane, and by port."""

    m: int
    lanes: dict[str, int]
    ports: dict[int, int] = field(default_factory=dict)

    @property
    def ids(self) -> list[int]:
        return sorted(self.lanes.values())

    def key_id(self, key: str) -> int:
        return int(zlib.adler32(key.encode()) % 2**self.m)

    def distance(self, start: int, end: int) -> int:
        """Return the number of steps up the ring from one id to another."""
        return int((end - start) % 2**self.m)

    def successor(self, k: int) -> int:
        """Return the first node at or after k."""
        return min(self.lanes.values(), key=lambda node: self.distance(k, node))

    def predecessor(self, k: int) -> int:
        """Return the last node before k."""
        return min(self.lanes.values(), key=lambda node: self.distance(node + 1, k))

    def owner(self, key: str) -> int:
        return self.successor(self.key_id(key))

    def fingers(self, node: int) -> set[int]:
        """Return the right finger table of a node, without the node itself."""
        return {self.successor(node + 2**i) for i in range(self.m)} - {node}


@dataclass(eq=False)
class Operation(Record):
    """A command for a key, from a client to the node in the lane `receiver`.

    Args:
        kind: "save", "remove", "find" or "get".
        text: what a save has sent, or all values of the reply to a get.
        success: None if there was no answer, or a False that a failed call may have caused.
        calls: all that nodes have made to each other meanwhile.
        is_certain: `success` was read from a field, and not guessed from words.
        is_steady: no node was joining or leaving, and each had learned of the last that did.
        has_right_tables: besides, the registry had sent each node the right fingers.
    """

    kind: str
    key: str
    layout: Layout
    called: float
    returned: float
    success: bool | None = None
    text: str = ""
    calls: list[Call] = field(default_factory=list)
    is_certain: bool = True
    is_steady: bool = True
    has_right_tables: bool = True

    @cached_property
    def hops(self) -> list[Call]:
        """The calls by which nodes have passed the request on."""
        return [call for call in self.calls if call.request and is_about(call.request, self.key)]

    @cached_property
    def _trail(self) -> list[Call]:
        """The hops that follow each other, up to the first node that got the request twice.

        Other clients may ask for the same key. In an iterative lookup, all hops leave one node.
        """
        own = [
            hop for hop in self.hops if self.kind == "save" and self.text in text_of(hop.requests)
        ]
        trail: list[Call] = []
        lanes = [self.receiver]
        for hop in own or self.hops:
            is_next_step = trail and hop.sender == lanes[0] and 0 < trail[-1].answered < hop.began
            is_new = hop.receiver not in lanes  # to ask a node again is a retry, and no loop
            follows = hop.sender == lanes[-1] or (is_next_step and is_new)
            if follows and len(set(lanes)) == len(lanes):
                trail.append(hop)
                lanes.append(hop.receiver)
        return trail

    @property
    def route(self) -> list[int]:
        """The ids of the nodes that got the request, the one that the client asked first."""
        lanes = [self.receiver, *(hop.receiver for hop in self._trail)]
        return [self.layout.lanes[lane] for lane in lanes]

    @property
    def evidence(self) -> list[Record]:
        return [self, *self._trail]

    def picture(self) -> RingPicture:
        layout, k = self.layout, self.layout.key_id(self.key)
        caption = f"The key {self.key} has the id {k}, which node {layout.successor(k)} owns."
        return RingPicture(caption, 2**layout.m, layout.ids, k, self.route)

    def way(self) -> str:
        """Return the route in words."""
        route = self.route
        nodes = ", ".join(map(str, route))
        if len(route) == 1:
            return f"node {nodes} passed the request to no other"
        if route[-1] in route[:-1]:
            return f"the request went in a loop through the nodes {nodes}"
        return f"the request went through the nodes {nodes}"

    def __str__(self) -> str:
        k, node = self.layout.key_id(self.key), self.layout.lanes[self.receiver]
        return f"{self.kind} {self.key} (id {k}) at node {node}"


@dataclass(eq=False)
class Change(Record):
    """A node has joined or left. It has `ended` when the others know."""

    is_join: bool
    node: int
    began: float
    ended: float

    def __str__(self) -> str:
        return f"node {self.node} {'joined' if self.is_join else 'left'}"
