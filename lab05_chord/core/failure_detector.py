"""Which nodes the registry may take for dead.

A cut link makes a node as silent as death does, and nodes that cannot reach the registry may serve
on by leases that they give each other (see place.py). A node and the two that give it leases are a
replica set. If the registry dropped all three, another node would own the same keys, and keys that
no other node has would be lost. So it drops a node only while it hears at least one node of each
of its replica sets.

    heard --(1)--> late --(2)--> dropped --(3)--> forgotten
                    | ^           | ^                 ^
                  (4) (5)       (4) (5)              (7)
                    v |           v |                 |
                  [     needed      ] ----(6)-----> dead

    (1) No heartbeat for LATE_TIMEOUT. A member's next heartbeat makes it heard again.
    (2) No heartbeat for SILENCE_TIMEOUT: its lease has run out, and the next view is without it.
    (3) It knows a view without it, or all members do.
    (4) No node of one of its replica sets is heard. (5) That is no longer so.
    (6) A new process listens at its address, or it is certain that none does (messages.Refused).
    (7) The leases that it gave have run out. If it is still a member, it is dropped now.

In every state between heard and forgotten a node is *unheard*: it may serve, or let others serve.
While a node is needed, the registry calls it every second, and admits no newcomer.
"""

from collections.abc import Mapping
from dataclasses import replace

from . import messages
from .chord import Node, View
from .host import Host, call_node

# s without a heartbeat. If several nodes are cut off at once, their last heartbeats came at most
# one interval apart. So when the first of them is silent, all are late. Half an interval is slack.
LATE_TIMEOUT = messages.SILENCE_TIMEOUT - 1.5 * messages.HEARTBEAT_INTERVAL
LONGEST_TICK = 0.5  # s; the rest of a longer one does not count: the registry itself was paused


class FailureDetector:
    """Follows the members of a ring, and those that were dropped, through the states above."""

    def __init__(self, host: Host, view: View) -> None:
        self.host = host
        self.view = view
        self.views = [view]  # those that a node may still be in
        self.time = 0.0  # s that the registry was awake
        self.ticked = host.now()
        self.heard: dict[int, float] = {}  # id -> its last heartbeat, in self.time
        self.late: list[Node] = []
        self.dropped: set[Node] = set()
        self.needed: set[Node] = set()
        self.dead: dict[Node, float] = {}  # node -> end of the leases that it gave
        self.unheard: set[Node] = set()
        self.being_called: set[Node] = set()

    # --- time ---

    def tick(self, in_sync: Mapping[int, int]) -> None:
        """Let time pass. `in_sync` has, by id, the last epoch that each member has confirmed."""
        now = self.host.now()
        self.time += min(now - self.ticked, LONGEST_TICK)
        self.ticked = now
        self.late = self._unheard_for(LATE_TIMEOUT)
        confirmed = min((in_sync.get(id, 0) for id in self.view.ids), default=0)
        self._forget_before(confirmed)
        self.unheard = self.dropped.union(self.late)
        self.dead = {node: end for node, end in self.dead.items() if node in self.unheard}
        ended = {node for node, end in self.dead.items() if end < self.time}
        self.dropped -= ended
        self.unheard -= ended
        alive = {*self.view.members, *self.unheard} - ended
        self.needed = self._find_needed(alive, in_sync)

    def silent(self) -> list[Node]:
        """Return the members whose lease from the registry has run out for certain."""
        return self._unheard_for(messages.SILENCE_TIMEOUT)

    def _unheard_for(self, seconds: float) -> list[Node]:
        return [node for node in self.view.members if self.time - self.heard[node.id] > seconds]

    def _forget_before(self, confirmed: int) -> None:
        """Forget what no longer counts when every member has confirmed an epoch."""
        if confirmed >= self.view.epoch:
            self.dropped = set()
        if not self.dropped:
            self.views = [view for view in self.views if view.epoch >= confirmed]

    def _find_needed(self, alive: set[Node], in_sync: Mapping[int, int]) -> set[Node]:
        """Return the unheard nodes that may give each other leases, by any view still in use."""
        if not self.unheard:
            return set()
        needed: set[Node] = set()
        for view in self.views:
            rest = replace(view, members=tuple(node for node in view.members if node in alive))
            for node in rest.members:
                replica_set = rest.replica_set(node.id)
                may_be_in_view = node in self.dropped or in_sync.get(node.id, 0) <= view.epoch
                if may_be_in_view and self.unheard.issuperset(replica_set):
                    needed.update(replica_set)
        return needed

    # --- transitions ---

    def hear(self, id: int) -> None:
        """Note a member's heartbeat."""
        self.heard[id] = self.time

    def drop(self) -> list[Node]:
        """Return the members that the next view must be without; call it after tick()."""
        # When it is no longer needed, a node still has time for a heartbeat before it is dropped.
        for node in self.needed.intersection(self.late):
            self.heard[node.id] = max(self.heard[node.id], self.time - LATE_TIMEOUT)
        silent = self.silent()
        # One that is late but not unheard is dead, and the leases that it gave have run out.
        now_dropped = [node for node in self.late if node in silent or node not in self.unheard]
        self.dropped.update(self.unheard.intersection(now_dropped))
        return now_dropped

    def follow(self, view: View) -> None:
        """Watch the members of the next view; a new one counts as just heard."""
        old = self.view
        self.view = view
        self.views.append(view)
        self.heard = {
            node.id: self.heard[node.id] if old.by_id.get(node.id) == node else self.time
            for node in view.members
        }
        addresses = {node.address for node in view.members}
        self.dropped = {node for node in self.dropped if node.address not in addresses}

    def note_dead(self, node: Node) -> None:
        """Note that a node's process has ended: only the leases that it gave have to run out."""
        self.dead.setdefault(node, self.time + messages.LEASE_TIMEOUT)

    def call_needed(self) -> None:
        """Find out whether the needed nodes are dead; tell the view to those that are not."""
        for node in sorted(self.needed - self.being_called):
            self.being_called.add(node)
            self.host.spawn(self._call(node))

    async def _call(self, node: Node) -> None:
        view = self.view
        try:
            await call_node(self.host, node, "install", view)
            if view.by_id.get(node.id) != node:
                self.dropped.discard(node)  # it knows now
        except messages.Refused:
            self.note_dead(node)
        except messages.Unreachable:
            pass
        await self.host.sleep(messages.HEARTBEAT_INTERVAL)
        self.being_called.discard(node)
