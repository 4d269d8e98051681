"""What the history has of a ring beside its calls: operations on keys, joins and leaves."""

import zlib
from dataclasses import dataclass, field
from functools import cached_property

from labtools.author import Call, Record, RingPicture
from labtools.grading.checks.lab05.answers import is_about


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
        named: the numbers in the answer, among which should be the owner's id.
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
    named: list[int] = field(default_factory=list)
    calls: list[Call] = field(default_factory=list)
    is_certain: bool = True
    is_steady: bool = True
    has_right_tables: bool = True

    @cached_property
    def hops(self) -> list[Call]:
        """The calls by which nodes have passed the request on."""
        return [call for call in self.calls if call.request and is_about(call.request, self.key)]

    @property
    def route(self) -> list[int]:
        """The nodes that got the request, up to the first that got it twice."""
        route = [self.layout.lanes[self.receiver]]
        for hop in self.hops:
            route.append(self.layout.lanes[hop.receiver])
            if route[-1] in route[:-1]:
                break
        return route

    @property
    def evidence(self) -> list[Record]:
        return [self, *self.hops[: len(self.route) - 1]]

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
