"""The registry's test whether each member can still be called.

A node whose machine gets another address, or a firewall, still sends its heartbeats. But no other
node reaches its keys, or can give it a copy. So the registry calls each member now and then, and
takes one for *uncallable* if all of this holds:

1. Another node answers at its address, or the registry cannot even connect there. A node that is
   overloaded or on a slow link takes the connection, and stays.
2. None of its neighbours reaches it either. Otherwise the fault is the registry's own.
3. In each of its replica sets, a neighbour has answered the registry. Otherwise this node may have
   the last copies of some keys, and the ring waits for it.

The registry then ignores its heartbeats, and gives it no lease. From there on it is a silent node
like any other (failure_detector.py). Once dropped, it keeps trying to join, and says why it cannot.
"""

from .chord import Node, View
from .failure_detector import FailureDetector
from .host import Host, call_node, try_call
from .messages import CALL_TIMEOUT, SILENCE_TIMEOUT, Probe, Refused, Unreachable, WrongNode

_INTERVAL = 3.0  # s between two tests of a member
_RETEST_INTERVAL = 1.0  # s for an uncallable one, which may yet recover before it is dropped
_CONNECT_TIMEOUT = SILENCE_TIMEOUT + 1.0  # s; a node that is slower still is dropped as silent
_PROBES = 3  # by each neighbour, which must all fail
_PROBE_INTERVAL = 0.5  # s


class CallChecks:
    """Tests the members of the detector's view, each in a task of its own."""

    def __init__(self, host: Host, detector: FailureDetector) -> None:
        self._host = host
        self._detector = detector
        self._being_tested: set[Node] = set()
        self.uncallable: set[Node] = set()  # a dropped one stays here until the next tick

    def tick(self) -> None:
        """Begin the next test of each member whose last one has ended."""
        self.uncallable = {node for node in self.uncallable if self._is_member(node)}
        for node in self._detector.view.members:
            if node not in self._being_tested:
                self._being_tested.add(node)
                self._host.spawn(self._test(node))

    def _is_member(self, node: Node) -> bool:
        # Not ==, since a node that has joined anew under its old id and address is another one.
        return self._detector.view.by_id.get(node.id) is node

    async def _test(self, node: Node) -> None:
        await self._host.sleep(_RETEST_INTERVAL if node in self.uncallable else _INTERVAL)
        is_heard = node not in self._detector.late or node in self.uncallable
        if is_heard and await self._is_uncallable(node) and self._is_member(node):
            self.uncallable.add(node)
        else:
            self.uncallable.discard(node)
        self._being_tested.discard(node)

    async def _is_uncallable(self, node: Node) -> bool:
        if not self._is_member(node) or await self._may_answer(node):
            return False
        for _ in range(_PROBES):
            await self._host.sleep(_PROBE_INTERVAL)
            if not await self._neighbours_confirm(node):
                return False
        return True

    async def _may_answer(self, node: Node) -> bool:
        empty = View(ring=self._detector.view.ring)  # To install it changes nothing.
        try:
            await call_node(self._host, node, "install", empty)
        except Refused, WrongNode:
            return False
        except Unreachable:
            return await self._host.can_connect(node.address, _CONNECT_TIMEOUT)
        return True

    async def _neighbours_confirm(self, node: Node) -> bool:
        """Tell whether no neighbour reaches a node, and its keys have copies that can be read."""
        view = self._detector.view
        replica_sets = self._replica_sets_of(node)
        neighbours = [
            member
            for member in view.members
            if member != node and any(member in nodes for nodes in replica_sets)
        ]
        probe = Probe(node.address, view.ring)
        calls = [
            try_call(self._host, neighbour, "probe", probe, 2 * CALL_TIMEOUT)
            for neighbour in neighbours
        ]
        replies = await self._host.gather(*calls)
        if any(reply and reply.accepted for reply in replies):
            return False
        answering = {member for member, reply in zip(neighbours, replies, strict=True) if reply}
        return bool(answering) and all(nodes & answering for nodes in replica_sets)

    def _replica_sets_of(self, node: Node) -> list[set[Node]]:
        """Return those of all views in use: keys may not have moved on from an older one yet."""
        views = self._detector.views
        all_sets = [set(view.replica_set(id)) for view in views for id in view.ids]
        return [nodes for nodes in all_sets if node in nodes]
