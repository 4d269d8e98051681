"""A node of the ring: how it joins, tells the registry that it lives, moves with the view, leaves.

Each of its RPCs is a method of the same name. Each of its parts has a file of its own.
"""

import math
from collections.abc import Callable

from . import messages
from .chord import REPLICAS, Node, View
from .handoff import Handoff
from .host import Host, call_node, try_call
from .lookup import Lookup
from .place import Contact, Entry, Exit, Place
from .replication import Replication
from .store import TOMBSTONE_TIMEOUT, Store, batches
from .sync import Sync
from .transfer import RETRY_INTERVAL, Transfer

LEASE_CALL_TIMEOUT = 0.5  # s: the next heartbeat must not be late because of it
REGISTER_TIMEOUT = 15.0  # s: a newcomer waits for those before it, and for a death to be noticed
RECONNECT_INTERVAL = 0.2  # s between two heartbeats to a registry that is away
SOONEST_HEARTBEAT = 0.05  # s between two heartbeats out of turn
ADMISSION_TIMEOUT = 0.5  # s: a node that is told to leave while it joins may just be admitted
COPIES_TIMEOUT = TOMBSTONE_TIMEOUT / 2  # s; what was copied earlier may have been removed since
PREPARATIONS = 3  # times that a newcomer begins to copy, as the ring changes, before it is admitted
_DROPPED = "this node was dropped from the ring"


class Member:
    """One node of the ring.

    Args:
        host: the world, see host.py. ipaddr, port: where others reach this node.
        registry: the registry's address.
    """

    def __init__(self, host: Host, ipaddr: str, port: int, registry: str):
        self.host, self.registry = host, registry
        self.ipaddr, self.port = ipaddr, port
        self.last_heartbeat = -messages.LEASE_TIMEOUT  # when it was sent
        self._next_early_heartbeat = -math.inf  # none is sent out of turn before this time
        self.process = host.draw_identity()  # which process this is
        self.place = Place(host.now, f"{ipaddr}:{port}")  # its view, the arc it serves, its lease
        self.store = Store(self.process, host.now())  # its records
        self.transfer = Transfer(self)  # records on their way
        self.handoff = Handoff(host, self.place, self.store, self.transfer)  # keys to a new owner
        self.replication = Replication(self)  # writes: the owner and its replicas
        self.sync = Sync(self)  # agreement after a change of view
        self.lookup = Lookup(self)  # the walk to the owner of a key
        self.operate = self.lookup.operate
        self.report: Callable[[str], object] = lambda line: None  # takes a line for the user
        self._is_dropped = False  # by the registry's word; this node's view may still list it
        self._rejoin_problem = ""  # the last that was reported
        # Its records may lack the removals after this time, until the ring is in sync with it.
        self._absent_since = math.inf

    # --- joining ---

    async def join(self) -> messages.Registered:
        """Get an id in the ring: the one that this node had before, if it is free.

        It copies what it will hold before it asks to be admitted: so it serves soon afterwards.
        """
        place = self.place
        wish = place.id if place.id >= 0 else None
        request = messages.Registration(self.ipaddr, self.port, wish, True, self.process)
        copied, source, began = Store(0), View(), self.host.now()
        place.start_joining()
        self._absent_since = min(self._absent_since, place.lease_start)
        # Now, and not with the new place: the reply that tells it may be lost.
        self.store.demote(self.host.now() - self._absent_since)
        self.replication.uncertain.clear()
        try:
            for _ in range(PREPARATIONS):
                reply = await self._register(request)
                if reply.id < 0:
                    return reply
                request = request._replace(wish=reply.id)
                if not self._lives_on(source, reply.view):
                    copied = Store(0)
                source = reply.view
                if await self.handoff.copy_ahead(reply, copied, self.sync.known):
                    break
            sent = self.host.now()
            reply = await self._register(request._replace(prepare=False))
        finally:
            place.stop_joining()
            # The node may have hung meanwhile, and may be admitted even if no reply has come.
            self.store.expire(self.host.now() - self._absent_since)
            if not self.store.records:
                self._absent_since = began  # No copy is older than that.
        if reply.id < 0:
            return reply
        if not self._lives_on(source, reply.view) or self.host.now() - began > COPIES_TIMEOUT:
            copied.drop(tuple(copied.records))
        self.store.rejoin(copied)
        place.enter(reply.id, reply.view, sent)
        self._note_joined()
        self._get_in_sync()
        return reply

    def why_outside(self) -> str:
        """Return why this node is not in the ring, or "" if it is, as far as it knows."""
        if self.place.id < 0:
            return "this node is not in the ring yet"
        if self._rejoin_problem:
            return f"{_DROPPED} and cannot rejoin: {self._rejoin_problem}"
        if self._is_dropped or not self.place.is_in(self.place.view):
            return _DROPPED
        return ""

    def _note_joined(self) -> None:
        self._is_dropped = False
        self._rejoin_problem = ""
        self.host.joined(self.place.id, self.place.view)

    async def _rejoin(self) -> None:
        self._is_dropped = True
        reply = await self.join()
        if reply.id < 0:
            self._report_rejoin_problem(reply.reason)

    def _report_rejoin_problem(self, problem: str) -> None:
        """Report a problem only if it is new: each heartbeat is another attempt."""
        if problem != self._rejoin_problem and not self.place.told_to_leave:
            self._rejoin_problem = problem
            self.report(f"{self.why_outside()}; retrying, so it rejoins by itself if that changes")

    def _lives_on(self, old: View, new: View) -> bool:
        """Tell whether a ring has one of its old nodes left; else their keys may have gone, too."""
        others = {node for node in old.members if node.address != self.place.address}
        return old.ring == new.ring and not others.isdisjoint(new.members)

    async def _register(self, request: messages.Registration) -> messages.Registered:
        reply = await self.host.call(self.registry, "register", request, REGISTER_TIMEOUT)
        if reply.view and self.place.view.ring not in (0, reply.view.ring):
            return messages.Registered(-1, reason="the registry has another ring now")
        return reply

    # --- the registry ---

    async def run(self) -> None:
        """Send heartbeats as long as the node lives."""
        while True:
            await self.heartbeat()
            lost = self.place.registry_lost
            await self.host.sleep(RECONNECT_INTERVAL if lost else messages.HEARTBEAT_INTERVAL)

    def heartbeat_soon(self) -> None:
        """Send a heartbeat now: there are signs that the ring has changed."""
        soonest = max(self.last_heartbeat + SOONEST_HEARTBEAT, self._next_early_heartbeat)
        if self.host.now() >= soonest:
            self._next_early_heartbeat = self.host.now() + messages.CALL_TIMEOUT
            self.host.spawn(self._early_heartbeat())

    async def _early_heartbeat(self) -> None:
        """Send one at a time, and pause for as long as it took: overload gives the same signs."""
        sent = self.host.now()
        await self.heartbeat()
        taken = min(self.host.now() - sent, messages.CALL_TIMEOUT)
        self._next_early_heartbeat = self.host.now() + taken

    async def heartbeat(self) -> None:
        """Tell the registry that this node lives, and get a view and a lease."""
        if self.place.entry is not Entry.JOINED:
            return  # join() is under way, or still to come
        silent = self.host.now() - self.last_heartbeat
        self.last_heartbeat = sent = self.host.now()
        try:
            await self._ask_registry(sent)
        except messages.Unreachable as error:
            is_gone = isinstance(error, messages.Refused)
            self.place.contact = Contact.GONE if is_gone else Contact.SILENT
            if self.why_outside() and not self.place.joining:
                self._report_rejoin_problem(f"no registry of its ring answers at {self.registry}")
            if silent > messages.SILENCE_TIMEOUT:  # it hung, and others may own what it had
                self.place.serve_nothing()
                self.host.spawn(self.sync.run())
            grants = await self.ask_successors()
            if grants:
                self.place.renew_lease(sent)
            elif grants == 0 and is_gone:
                # It is alone, and a new registry admits no node before it has listened.
                self.place.renew_lease(sent - messages.LEASE_TIMEOUT + messages.LISTEN_TIMEOUT)

    async def _ask_registry(self, sent: float) -> None:
        place, view = self.place, self.place.view
        was_outside = bool(self.why_outside())  # Else the reply may date from before the drop.
        request = messages.Heartbeat(
            place.id, place.address, view.epoch, place.in_sync_epoch, view.ring
        )
        reply = await self.host.call(
            self.registry, "populate_finger_table", request, messages.CALL_TIMEOUT
        )
        other_ring = reply.view is not None and reply.view.ring != view.ring
        if other_ring or reply.epoch < place.view.epoch:  # it was started again
            self.adopt_if_same_ring(reply.view)
            restored = await self.host.call(
                self.registry, "restore", place.view, messages.CALL_TIMEOUT
            )
            # One that takes no view of this ring is none of its registries.
            raise messages.Unreachable if restored.success else messages.Refused
        place.contact = Contact.ANSWERS
        if reply.known:
            place.renew_lease(sent)
            self.adopt(reply.view)
            if was_outside and self.why_outside() and place.is_member():
                self._note_joined()  # The reply to its registration was lost.
            if reply.all_in_sync and reply.epoch == place.view.epoch == place.in_sync_epoch:
                await self.sync.sweep()
                if place.in_sync and self.sync.swept_epoch == place.view.epoch:
                    self._absent_since = math.inf  # It has no record left that the ring lacks.
        elif view.epoch == place.view.epoch and not place.joining:  # it has dropped this node
            if place.told_to_leave:
                self.adopt(reply.view)  # which ends leave(): others own what this node had
            else:
                await self._rejoin()

    async def ask_successors(self) -> int | None:
        """Ask the next two living successors for a lease, as the registry is away.

        Return how many there are, if all of them give it; None if one does not.
        """
        place, grants = self.place, 0
        view = place.view
        for node in view.next_nodes(place.id, len(view.members)):
            request = messages.LeaseRequest(view.epoch, view.ring, node.address)
            try:
                reply = await call_node(self.host, node, "grant_lease", request, LEASE_CALL_TIMEOUT)
            except messages.Refused:
                continue  # a dead node owns nothing
            except messages.Unreachable:
                return None
            if not reply.accepted:
                self.adopt_if_same_ring(reply.view)
                return None
            grants += 1
            if grants == REPLICAS:
                break
        return grants

    # --- leaving ---

    async def leave(self) -> bool:
        """Hand the records over, then leave the ring.

        No time limit decides about data: until all is handed over, this node is a source of it.

        Return False if there is no other node that could have them.
        """
        self.place.exit = Exit.HANDING_OVER
        told = self.host.now()
        while self.place.joining and self.host.now() - told < ADMISSION_TIMEOUT:
            await self.host.sleep(RETRY_INTERVAL)
        while self.place.is_in(self.place.view):  # this node still serves
            others_have_it = await self.handoff.hand_over(self.place.view) is not None
            others_have_it &= await self.replication.resolve_uncertain()
            await self.heartbeat()
            if others_have_it and not self.place.registry_hangs:
                break
            await self.host.sleep(RETRY_INTERVAL)
        self.place.exit = Exit.LEAVING  # what has changed since is little
        count = None
        while self.place.is_in(self.place.view):
            view = self.place.view
            count = await self.handoff.hand_over(view)
            # The leases that it has given must have run out: no other node knows of them.
            bound = self.place.is_bound(view.epoch + 1) and not self.place.registry_lost
            if count is None or bound:
                self.place.exit = Exit.LEAVING
            elif await self.deregister(view):
                return count > 0
            await self.host.sleep(RETRY_INTERVAL)
            self.heartbeat_soon()
        # Dropped: other nodes own what it had, if it was not alone.
        return count != 0 and bool(self.place.view.members)

    async def deregister(self, view: View) -> bool:
        """Leave the ring if it is still in this view; return False if it is not, or may not be."""
        id = self.place.id
        departure = messages.Departure(id, self.place.address, view.epoch)
        try:
            reply = await self.host.call(
                self.registry, "deregister", departure, messages.CALL_TIMEOUT
            )
            if reply.view and reply.view.ring != view.ring:  # none of this ring's registries
                raise messages.Refused
        except messages.Refused:
            # Once more, while no other node that leaves can count on this one.
            was_going, self.place.exit = self.place.going, Exit.GOING
            self.place.contact = Contact.GONE
            return was_going  # the next registry misses this node
        except messages.Unreachable:
            return False
        if reply.view and not self.place.is_in(reply.view):
            neighbours = dict.fromkeys([view.predecessor(id), *view.next_nodes(id)])
            await self.host.gather(
                *(try_call(self.host, node, "install", reply.view) for node in neighbours)
            )
            return True
        self.adopt(reply.view)
        return False

    # --- views ---

    def adopt_if_same_ring(self, view: View | None) -> None:
        """Adopt a newer view of the same ring that came with an answer."""
        if view is not None and view.ring == self.place.view.ring:
            self.adopt(view)

    def adopt(self, view: View | None) -> None:
        """Adopt a newer view and do what it asks."""
        place = self.place
        if view is None or not place.adopt(view):
            return
        self.lookup.owners.clear()
        if not place.is_in(view):
            self.heartbeat_soon()
        elif not place.in_sync:
            self._get_in_sync()

    def _get_in_sync(self) -> None:
        """Get in sync, and tell the predecessor, which may have new successors too, of the view."""
        view = self.place.view
        self.host.spawn(self.sync.run())
        predecessor = view.predecessor(self.place.id)
        self.host.spawn(try_call(self.host, predecessor, "install", view))

    def repair(self) -> None:
        """Look for what has changed in the ring: a write has failed."""
        self.heartbeat_soon()
        self.host.spawn(self.sync.run())

    # --- what other nodes ask; each raises WrongRing if it comes from another ring ---

    def install(self, view: View) -> messages.Ack:
        """Adopt a newer view that another node knows; the answer is a sign of life."""
        if not self.place.joining:  # else the registry of its next ring may call it
            self.place.check_ring(view.ring)
        self.adopt(view)
        return self._signed(messages.Ack(True, process=self.process))

    async def probe(self, request: messages.Probe) -> messages.Ack:
        """Tell the registry which process answers this node at an address, see reachability.py."""
        empty = View(ring=request.ring)  # To install it changes nothing, but checks the ring.
        self.install(empty)
        reply = await try_call(self.host, Node(-1, request.address), "install", empty)
        return self._signed(reply or messages.Ack(False))

    def grant_lease(self, request: messages.LeaseRequest) -> messages.Ack:
        """Let a predecessor serve, see place.py."""
        self.place.check_ring(request.ring)
        return self._signed(self.place.grant_lease(request))

    def digest(self, request: messages.DigestRequest) -> messages.Digest:
        """List the versions on an arc, in the caller's view if it is the newest."""
        self.install(request.view)
        return self._signed(self.sync.digest(request))

    def fetch(self, request: messages.FetchRequest) -> messages.Copies:
        """Return the first of the records asked for, as many as go into one message."""
        self.place.check_ring(request.ring)
        records = self.store.records
        found = (records[key] for key in request.keys if key in records)
        batch = next(batches(found, request.size), ())
        return self._signed(messages.Copies(self.place.id, self.place.view.epoch, batch))

    def replicate(self, copies: messages.Copies) -> messages.Ack:
        """Keep copies of records, see replication.py."""
        self.place.check_ring(copies.ring)
        return self._signed(self.replication.replicate(copies))

    async def route(self, operation: messages.Operation) -> messages.Outcome:
        """Carry an operation out, or name the next node, see lookup.py."""
        self.place.check_ring(operation.ring)
        return self._signed(await self.lookup.route(operation))

    def _signed(self, reply):
        """Name this node in a reply, so that the caller notices if it has meant another one."""
        return reply._replace(sender=self.place.address)
