"""In sync: a node and its replicas agree on every record of its arc, before it serves the arc.

A node whose arc grew in a view (it joined, or its predecessor left or died) serves the new part
only when it is in sync: both its successors are in this view, it has fetched each record that is
newer there, and both have all its records of the arc. A node whose arc shrank stops serving the
lost part the moment it knows of the view, and the new owner cannot be in sync before, because the
old owner is one of the two that it asks. Between two owners there is a moment with none, in which
callers try again; never one with two.

Which of two copies is right
    Of the part that a node serves already, its own records. Of the new part, the newest; but where
    the replicas disagree, the node writes the newest record anew, with a version of its own epoch.
    So a copy that a node elsewhere kept of the old epoch can never win later.

What if a node dies in between?
    A newcomer, before it is in sync: its successor still has every record, as a replica, and the
    view without the newcomer makes it the owner again. After: it is a dead owner.
    Two nodes at once: one copy of every record is left, and the next sync makes it three again.
    That takes three members: a smaller ring has fewer copies, and a dropped node gets none.
"""

from itertools import chain

from .chord import Node, View, between, key_id
from .messages import Digest, DigestRequest, Unreachable
from .store import MISSING, RemoteVersions, version_of
from .transfer import RETRY_INTERVAL, in_slices


class Sync:
    """Brings a member and its replicas to the same records."""

    def __init__(self, member):
        self.member, self.host = member, member.host
        self.place, self.store = member.place, member.store
        self.transfer, self.replication = member.transfer, member.replication
        self.known: dict[Node, RemoteVersions] = {}  # what the successors have
        self.running = False
        self.swept_epoch = 0  # in which nothing more is dropped

    # --- the owner ---

    async def run(self) -> None:
        """Get in sync, however many attempts that takes, and tell the registry."""
        if self.running:
            return
        self.running = True
        try:
            while self._is_needed():
                view = self.place.view
                try:
                    agreed = await self._agree(view) and await self.replication.resolve_uncertain()
                except Unreachable:
                    agreed = False
                if not agreed and view is self.place.view:
                    await self.host.sleep(RETRY_INTERVAL)
                    self.member.heartbeat_soon()
        finally:
            self.running = False
        await self.member.heartbeat()

    def _is_needed(self) -> bool:
        place = self.place
        complete = place.in_sync and not self.replication.uncertain
        return place.is_member() and not place.leaving and not complete

    async def _agree(self, view: View) -> bool:
        """Bring this node and its replicas to the same records, then serve the whole arc."""
        id, predecessor = self.place.id, view.predecessor(self.place.id)
        replicas = view.next_nodes(id)
        if self.place.is_bound():
            return False
        theirs = await self.host.gather(
            *(
                self.transfer.versions(view, node, predecessor.id, id, self.known)
                for node in replicas
            )
        )
        if None in theirs or self._is_over(view):
            return False
        arc = self._unserved()
        records, theirs = await self._differences(self.store.on(predecessor.id, id), theirs)
        newest = await self._collect(view, replicas, arc, records, theirs) if arc else {}
        records.update(newest)
        pushes = (
            self.transfer.push(view, *replica, records)
            for replica in zip(replicas, theirs, strict=True)
        )
        if not all(await self.host.gather(*pushes)) or self._is_over(view):
            return False
        async for keys in in_slices(self.host, list(newest)):
            for key in keys:  # only now: the whole replica set has what this node serves
                self.store.put(newest[key])
        if self._is_over(view):
            return False
        self.place.serve_whole_arc()
        self.known.clear()
        self.transfer.reset()
        return True

    def _is_over(self, view: View) -> bool:
        return view is not self.place.view or self.place.leaving

    def _unserved(self) -> tuple[int, int] | None:
        """Return the arc that is this node's but that it does not serve yet, if there is one."""
        after, upto = self.place.view.predecessor(self.place.id).id, self.place.served_after
        if upto is None:
            return after, self.place.id
        return None if self.place.later(upto, after) == after else (after, upto)

    async def _differences(self, own: dict, theirs: list[dict]) -> tuple[dict, list[dict]]:
        """Return own records and the replicas' versions, without the keys on which all agree."""
        keys = []
        for versions in theirs:
            async for part in in_slices(self.host, list(own.values())):
                keys += [r.key for r in part if versions.get(r.key) != r.version]
            keys += [key for key in versions if key not in own]
        own, *theirs = [await self._only(keys, of_one) for of_one in (own, *theirs)]
        return own, theirs

    async def _only(self, keys: list[str], by_key: dict) -> dict:
        """Return the part of a dict that has these keys."""
        found = {}
        async for part in in_slices(self.host, keys):
            found |= {key: by_key[key] for key in part if key in by_key}
        return found

    async def _collect(
        self, view: View, replicas: list[Node], arc: tuple[int, int], own: dict, theirs: list[dict]
    ) -> dict:
        """Return the newest records of those of the keys that lie on an arc."""
        new = []
        async for keys in in_slices(self.host, list(dict.fromkeys(chain(own, *theirs)))):
            new += [key for key in keys if between(key_id(key, view.m), *arc)]
        newest = await self._only(new, own)
        known = [{key: record.version for key, record in newest.items()}]
        for node, versions in zip(replicas, theirs, strict=True):
            versions = await self._only(new, versions)
            known.append(versions)
            for record in await self.transfer.fetch(node, view.ring, versions, newest):
                if record.version > version_of(newest, record.key):
                    newest[record.key] = record
        await self._decide(view, newest, known)
        return newest

    async def _decide(self, view: View, newest: dict, known: list[dict]) -> None:
        """Give a new version to each record of which the nodes have different versions.

        known[0] has this node's versions. A key that only this node lacks is no disagreement.
        """
        if all(of_one == known[-1] for of_one in known[:-1]):
            return
        async for keys in in_slices(self.host, list(newest)):
            for key in keys:
                record, others = newest[key], known if key in known[0] else known[1:]
                if any(of_one.get(key, MISSING) != record.version for of_one in others):
                    version = self.replication.next_version(view)
                    newest[key] = record._replace(version=version)

    async def sweep(self) -> None:
        """Drop what is no longer of use: all nodes are in sync in this view, so others have it."""
        place, store, view = self.place, self.store, self.place.view
        if place.leaving:
            return
        if self.swept_epoch != view.epoch and place.is_member():
            held_after = view.held_after(place.id)
            others = [] if held_after == place.id else list(store.on(place.id, held_after))
            await self.host.sleep(0)  # that was long
            async for keys in in_slices(self.host, others):
                if self._is_over(view) or self.swept_epoch == view.epoch:
                    return
                store.drop(keys)
            if not self._is_over(view):
                self.swept_epoch = view.epoch
        store.sweep_tombstones(self.host.now())

    # --- the replica ---

    def digest(self, request: DigestRequest) -> Digest:
        """List what this node has on an arc, if the request is of its view."""
        place = self.place
        current = place.is_member(request.to) and request.view.epoch == place.view.epoch
        # Of those that leave without a registry the one with the highest id goes last, and sees
        # that it is the last. None may count on one that is about to go.
        goes_first = place.leaving and place.registry_lost and place.id < request.upto
        if not current or place.is_bound() or (request.leaving and (goes_first or place.going)):
            return Digest(False, place.view)
        if request.leaving:
            self.swept_epoch = place.view.epoch  # it keeps what it has told
        return self.store.digest(
            request.after, request.upto, request.generation, request.since, request.size
        )
