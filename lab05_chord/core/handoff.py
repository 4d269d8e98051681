"""Handoff: how keys get to their new owner.

A node joins (Member.join)
    Before the registry admits it, the node copies all that it will hold from its future successors,
    which still serve these keys (`copy_ahead`). Once admitted, it fetches only what has changed
    since, and then serves its arc (sync.py).

A node leaves (Member.leave)
    The node gives the next three nodes, which will hold its arc, what they lack of its records
    (`hand_over`); they drop none until the view changes. Then it stops serving, gives them what has
    changed since, and deregisters from the view in which they have all. Of two that leave at the
    same time the second finds the view changed, and starts over. Until then it remains a source of
    its records. If it dies on the way, it is a dead node like any other.

A node dies
    There is no handoff. Its successor has replicas of its keys, and serves them once it is in sync.
"""

from .chord import REPLICAS, Node, View
from .host import Host
from .messages import Refused, Registered, Unreachable
from .place import Place
from .store import RemoteVersions, Store
from .transfer import Transfer, in_slices


class Handoff:
    """Gets the records of a node that joins, and gives away those of one that leaves."""

    def __init__(self, host: Host, place: Place, store: Store, transfer: Transfer) -> None:
        self._host = host
        self._place = place
        self._store = store
        self._transfer = transfer
        self._known: dict[Node, RemoteVersions] = {}  # what the successors of a leaving node have

    # --- a node joins ---

    async def copy_ahead(
        self, reserved: Registered, copied: Store, known: dict[Node, RemoteVersions]
    ) -> bool:
        """Copy what this node will hold from its future successors into `copied`.

        `known` gets the versions that they have, so that the first sync asks only for newer ones.
        Return False if the ring has changed since the registry reserved the id.
        """
        view = reserved.view
        assert view is not None  # Only a refusal has none.
        id = reserved.id
        address = self._place.address
        # The registry drops an old entry with this address when it admits this node.
        others = [node for node in view.members if node.address != address]
        next_view = View(view.epoch, view.m, (*others, Node(id, address)), view.ring)
        held_after = next_view.held_after(id)
        copied.m = view.m
        try:
            for source in next_view.next_nodes(id):
                versions = await self._transfer.versions(view, source, held_after, id, known)
                if versions is None:
                    return False
                records = await self._transfer.fetch(source, view.ring, versions, copied.records)
                async for part in in_slices(self._host, records):
                    for record in part:
                        copied.put(record)
                # Now, and not after the admission, when clients wait for this node.
                if source in known:
                    known[source].narrow(next_view.predecessor(id).id, view.m)
        except Unreachable:
            return False
        return True

    # --- a node leaves ---

    async def hand_over(self, view: View) -> int | None:
        """Give the next three living nodes what they lack; return how many have all.

        Return None if a living one still lacks some, or if the view has changed. A node that hangs
        counts as living until the registry drops it. Without a registry two that have all are
        enough.
        """
        place = self._place
        self._transfer.unfinished.clear()
        others = view.next_nodes(place.id, len(view.members))
        results: list[bool] = []
        while others and len(results) <= REPLICAS:  # the next one takes the place of a dead one
            missing = REPLICAS + 1 - len(results)
            successors = others[:missing]
            others = others[missing:]
            have_all = await self._host.gather(*(self._give(view, node) for node in successors))
            results += [result for result in have_all if result is not None]
        complete = sum(results)
        needed = min(len(results), REPLICAS) if place.registry_lost else len(results)
        return complete if complete >= needed and view is place.view else None

    async def _give(self, view: View, node: Node) -> bool | None:
        """Give one node what it lacks; False: it has not got all; None: it is dead."""
        id = self._place.id
        records = self._store.records
        transfer = self._transfer
        transfer.unfinished[node.id] = len(records)
        try:
            theirs = await transfer.versions(view, node, id, id, self._known)
            if theirs is None or not await transfer.push(view, node, theirs, records):
                return False
        except Refused:
            return None
        except Unreachable:
            return False
        transfer.unfinished.pop(node.id, None)
        return True
