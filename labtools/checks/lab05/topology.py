"""The arithmetic of a ring: owners, arcs and fingers (R6, R9, R10)."""

import zlib
from typing import NamedTuple


class Topology(NamedTuple):
    """A ring of 2^m ids, and the ids of its nodes in the order of their joining."""

    m: int
    nodes: tuple[int, ...]

    @property
    def size(self) -> int:
        return 1 << self.m

    def key_id(self, key: str) -> int:
        return zlib.adler32(key.encode()) % self.size

    def distance(self, start: int, end: int) -> int:
        """Return the number of steps up the ring from one id to another."""
        return (end - start) % self.size

    def successor(self, k: int) -> int:
        """Return the first node at or after k, which owns k."""
        return min(self.nodes, key=lambda node: self.distance(k, node))

    def predecessor(self, k: int) -> int:
        """Return the last node before k."""
        return min(self.nodes, key=lambda node: self.distance(node + 1, k))

    def arc(self, node: int) -> list[int]:
        """Return the ids that a node owns, its own last."""
        first = self.predecessor(node) + 1
        return [(first + k) % self.size for k in range(self.distance(first, node) + 1)]

    def middle(self, node: int) -> int:
        """Return the id in the middle of a node's arc."""
        arc = self.arc(node)
        return arc[(len(arc) - 1) // 2]

    def ordinary_id(self) -> int:
        """Return an id far from the ends of its arc and from the wrap, where few faults show."""
        widest = max(self.nodes, key=lambda node: (0 not in self.arc(node), len(self.arc(node))))
        return self.middle(widest)

    def edges(self) -> list[int]:
        """Return the ids at which intervals go wrong: both ends of the ring and of each arc."""
        firsts = [self.arc(node)[0] for node in self.nodes]
        return sorted({0, self.size - 1, *self.nodes, *firsts})

    def fingers(self, node: int) -> list[int]:
        """Return a node's fingers, the nearest first, without the node itself."""
        found = dict.fromkeys(self.successor(node + 2**i) for i in range(self.m))
        return [finger for finger in found if finger != node]

    def next_hops(self, node: int, k: int) -> list[int]:
        """Return where a node may send a request: its last finger before the owner, or that."""
        fingers = self.fingers(node)
        owner = self.successor(k)
        to_owner = self.distance(node, owner)
        before = [finger for finger in fingers if self.distance(node, finger) < to_owner]
        return [*before[-1:], owner] if owner in fingers else before[-1:]
