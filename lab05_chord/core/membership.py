"""The registry's rules: which nodes are in the ring, one change at a time.

Changes
    A newcomer first gets an id reserved and copies its records. It is admitted when it answers at
    its address, can work with the members (reachability.py), and all nodes that the last change
    affected are in sync. So the records of an arc are never more than one change away from where
    they are looked for. A node that is silent for SILENCE_TIMEOUT is dropped, if that is safe:
    failure_detector.py decides. A node that can no longer be called counts as silent, although its
    heartbeats arrive (call_checks.py).

A registry that is restarted
    Nodes serve on without it (see place.py) and tell a new one the newest view. It gives no lease
    and changes nothing before it has heard all members, but for those that are silent for
    SILENCE_TIMEOUT. Then it begins a new *life*, a range of epochs higher than all earlier ones,
    and admits no node until all know it. The first of these epochs is drawn at random, so that two
    registries that die one after the other do not give the same epoch to different views.

    If it hears nothing of their ring before it admits a node, there are two rings. They stay apart:
    a registry that has nodes takes no other ring, and the nodes of the other one refuse it.
"""

from collections.abc import Iterable

from . import messages
from .call_checks import CallChecks
from .chord import MAX_EPOCH, Node, View
from .failure_detector import FailureDetector
from .host import Host
from .reachability import Reachability

RESERVATION_TIMEOUT = 60.0  # s for which an id is kept for a newcomer that copies its records
QUEUE_TIMEOUT = 14.0  # s in the queue of newcomers; after 15 s a node asks anew
QUEUE_INTERVAL = 0.01  # s between two looks whether the ring is ready for the next
ANSWER_TIMEOUT = 6.0  # s in which a newcomer must answer
RETRY_INTERVAL = 0.1  # s between two calls to it
MAX_LEFT = 64  # nodes that left, and are still named
LIFE = 2**18  # epochs of one registry; the next one's are all higher


class Membership:
    """The members of the ring, and what is known of each.

    Args:
        host: the world, see host.py. m: ids have this many bits.
    """

    def __init__(self, host: Host, m: int):
        self.host = host
        self.view = View(0, m, ring=host.draw_identity())
        self.waiting: list[tuple[str, object]] = []  # newcomers, in the order they came
        self.reserved: dict[str, tuple[int, float]] = {}  # by address: an id, until when
        self.affected: dict[int, int] = {}  # id -> the last epoch that changed its neighbours
        self.in_sync: dict[int, int] = {}  # id -> the epoch in which it says it is in sync
        self.left: list[Node] = []  # the last that left, until a node joins at their address
        self.detector = FailureDetector(host, self.view)
        self.call_checks = CallChecks(host, self.detector)
        self.open = False  # it only listens yet, for nodes of an earlier ring
        self.opens_at = messages.LISTEN_TIMEOUT  # in self.detector.time

    # --- time ---

    def tick(self) -> list[Node]:
        """Let time pass; return the nodes dropped for their silence."""
        self.detector.tick(self.in_sync)
        if not self.open and self.detector.time >= self.opens_at:
            without_heartbeat = [node for node in self.view.members if node.id not in self.in_sync]
            silent = self.detector.silent()
            if all(node in silent for node in without_heartbeat):
                self._open()
        if not self.open:
            return []
        self.call_checks.tick()
        if dropped := self.detector.drop():
            self._change(node for node in self.view.members if node not in dropped)
        self.detector.call_needed()
        return dropped

    def _open(self) -> None:
        self.open = True
        if self.view.members:  # of an earlier ring: its epochs must not be used again
            self._change(self.view.members, self._next_life(self.view))
            self.affected = dict.fromkeys(self.view.ids, self.view.epoch)  # until all know it

    # --- receivers ---

    async def register(self, request: messages.Registration) -> messages.Registered:
        """Admit a node, after all that came before it, into a ring that is in sync."""
        address = f"{request.ipaddr}:{request.port}"
        if request.prepare:
            self.host.reconnect(address)  # Its name may have had another IP address before.
        links = Reachability(self.host, address)
        if request.prepare:
            problem = await self._find_problem(address, request.process)
            problem = problem or await self._find_cut(links, request.process)
            return problem or await self._reserve(address, request.wish)
        return await self._admit_in_turn(address, request, links)

    async def _admit_in_turn(
        self, address: str, request: messages.Registration, links: Reachability
    ) -> messages.Registered:
        """Keep a newcomer in the queue until it is admitted or refused, or its time is up."""
        ticket, began = (address, object()), self.host.now()
        self.waiting = [other for other in self.waiting if other[0] != address] + [ticket]
        try:
            answers = False  # the newcomer, since the ring is ready for it
            # After that it has asked anew, or has given up: it would not take the place.
            while ticket in self.waiting and self.host.now() - began <= QUEUE_TIMEOUT:
                # Another process has bound the port. Those ahead in the queue may depend on that.
                for node in self.detector.unheard:
                    if node.address == address:
                        self.detector.note_dead(node)
                ahead = self.waiting.index(ticket)
                ready = self.open and not ahead and self._make_room_for(address)
                if ready and answers:
                    return self._admit(address, request.wish)
                # Also before its turn: refusals take long, and must not wait for each other.
                if problem := await self._find_cut(links, request.process):
                    return problem
                if not ready:
                    # If all of a long queue looked as often, no time would be left for heartbeats.
                    await self.host.sleep(QUEUE_INTERVAL * (1 + ahead))
                elif problem := await self._find_problem(address, request.process):
                    return problem
                answers = ready
            return messages.Registered(-1, reason=self._why_not())
        finally:
            self.waiting = [other for other in self.waiting if other is not ticket]

    async def _find_problem(self, address: str, process: int) -> messages.Registered | None:
        """Refuse a newcomer that does not answer at its address: no other node would reach it.

        A plain node does not say which process it is; it need not answer.
        """
        if not process:
            return None
        began = self.host.now()
        while self.host.now() - began < ANSWER_TIMEOUT:
            try:
                reply = await self.host.call(address, "install", self.view, messages.CALL_TIMEOUT)
            except messages.Refused:
                break
            except messages.Unreachable:  # it is slow, or a message was lost
                await self.host.sleep(RETRY_INTERVAL)
                continue
            if reply.process == process:
                return None
            break  # another node answers
        advice = "announce an address at which it does, or check the firewall"
        reason = f"this node does not answer at {address}: {advice}"
        return messages.Registered(-1, reason=reason)

    async def _find_cut(self, links: Reachability, process: int) -> messages.Registered | None:
        """Refuse a newcomer that cannot reach a member, or that a member cannot reach."""
        if not process:
            return None
        heard = [node for node in self.view.members if node not in self.detector.late]
        reason = await links.why_cut_off(self.view.ring, heard)
        return messages.Registered(-1, reason=reason) if reason else None

    def _make_room_for(self, address: str) -> bool:
        """Take out the node that had an address before; tell whether the ring is ready for one."""
        others = [node for node in self.view.members if node.address != address]
        # Its old node is dead, but not late yet.
        if not self.detector.unheard and len(others) < len(self.view.members):
            self._change(others)
        is_free = len(others) == len(self.view.members)
        return self.all_in_sync() and not self.detector.needed and is_free

    def _why_not(self) -> str:
        if not self.open:
            return messages.NOT_OPEN
        if not self.detector.needed:
            return messages.TOO_BUSY
        nodes = ", ".join(f"{node.id} at {node.address}" for node in sorted(self.detector.needed))
        return f"{messages.WAITS_FOR_NODES}: {nodes}"

    async def _reserve(self, address: str, wish: int | None) -> messages.Registered:
        """Reserve an id for a newcomer, and tell it from which ring it can copy its records."""
        began = self.host.now()
        while not self.open:
            if self.host.now() - began > QUEUE_TIMEOUT:
                return messages.Registered(-1, reason=self._why_not())
            await self.host.sleep(QUEUE_INTERVAL)
        id = self._draw(address, wish)
        if id is not None:
            self.reserved[address] = id, self.host.now() + RESERVATION_TIMEOUT
        return self._answer(id)

    def _admit(self, address: str, wish: int | None) -> messages.Registered:
        id = self._draw(address, wish)
        if id is not None:
            self.reserved.pop(address, None)
            self._change([*self.view.members, Node(id, address)])
        return self._answer(id)

    def _answer(self, id: int | None) -> messages.Registered:
        if id is None:
            reason = f"the ring is full: all {2**self.view.m} ids are taken"
            return messages.Registered(-1, reason=reason)
        return messages.Registered(id, self.view.m, view=self.view)

    def _draw(self, address: str, wish: int | None) -> int | None:
        """Return an id that no other has, the one that is wished or reserved if possible."""
        now, size = self.host.now(), 2**self.view.m
        self.reserved = {other: kept for other, kept in self.reserved.items() if kept[1] >= now}
        taken = {id for other, (id, _) in self.reserved.items() if other != address}
        taken.update(node.id for node in self.view.members if node.address != address)
        if len(taken) >= size:
            return None
        id = self.reserved.get(address, (-1, now))[0] if wish is None else wish
        while not 0 <= id < size or id in taken:
            id = self.host.draw(0, size - 1)
        return id

    def joining(self) -> list[Node]:
        """Return the newcomers that have an id and copy their records."""
        now = self.host.now()
        return [Node(id, address) for address, (id, end) in self.reserved.items() if end > now]

    def deregister(self, request: messages.Departure) -> messages.Departed:
        """Take a node that leaves out of the ring."""
        node = self.view.by_id.get(request.id)
        if node is None or request.address not in ("", node.address):
            return messages.Departed(False, f"there is no node {request.id}", self.view)
        if not self.open:
            return messages.Departed(False, "refused for now, as this registry has just started")
        if request.epoch not in (0, self.view.epoch):
            return messages.Departed(
                False, "refused for now, as the ring has changed during its handoff", self.view
            )
        if self.waiting and len(self.view.members) == 1 and self.all_in_sync():
            reason = "refused for now, as it is the last node and another is about to join"
            return messages.Departed(False, reason, self.view)  # and takes over
        self._change(other for other in self.view.members if other != node)
        self.left = [*self.left, node][-MAX_LEFT:]
        return messages.Departed(True, f"node {request.id} has left", self.view)

    def populate_finger_table(self, request: messages.Heartbeat) -> messages.HeartbeatReply:
        """Answer where a node stands; if the node itself asks, it is alive and gets a lease."""
        view, id = self.view, request.id
        node = view.by_id.get(id)
        known = node is not None and request.address in ("", node.address)
        known = known and request.ring in (0, view.ring)  # ids and addresses repeat in other rings
        is_heartbeat = known and bool(request.address)
        is_ignored = is_heartbeat and node in self.call_checks.uncallable
        if is_heartbeat and not is_ignored:
            self.detector.hear(id)
            if request.epoch <= view.epoch:  # else this registry has to hear its view first
                self.in_sync[id] = max(self.in_sync.get(id, 0), request.in_sync_epoch)
        return messages.HeartbeatReply(
            predecessor=view.predecessor(id) if known else None,
            finger_table=tuple(view.fingers(id)) if known else (),
            known=known,
            # -1 is lower than any epoch: the node then takes no lease, and calls restore.
            epoch=view.epoch if self.open and not is_ignored else -1,
            all_in_sync=self.all_in_sync(),
            view=view if (request.epoch, request.ring) != (view.epoch, view.ring) else None,
        )

    def restore(self, offered: View) -> messages.Departed:
        """Take a newer view from a node: this registry was started again."""
        if offered.m != self.view.m:
            # It does not open while such nodes live.
            self.opens_at = self.detector.time + messages.SILENCE_TIMEOUT
            reason = f"nodes of a ring with m={offered.m} are there: start the registry with this m"
            return messages.Departed(False, reason)
        other_ring = offered.ring != self.view.ring
        if other_ring and self.view.members:
            reason = (
                "nodes of an earlier ring still run, but this registry already manages another"
                " ring, so there are two rings with separate keys. To go back to the earlier one,"
                ' stop the nodes that get_info lists here: see "The registry" in docs/labs/chord.md'
            )
            return messages.Departed(False, reason)
        if offered.epoch > MAX_EPOCH - 2 * LIFE:
            reason = (
                "ignoring a ring that a node has reported, because its epoch (the version number of"
                " its member list) is out of range; that node is probably faulty"
            )
            return messages.Departed(False, reason)
        if offered.epoch > self.view.epoch or other_ring:
            if not self.open:
                self._change(offered.members, offered.epoch, offered.ring)
            else:  # it came too late: a node that joined meanwhile stays, at the end
                ids, addresses = offered.by_id, {node.address for node in offered.members}
                own = [
                    node
                    for node in self.view.members
                    if node.id not in ids and node.address not in addresses
                ]
                self._change([*offered.members, *own], self._next_life(offered), offered.ring)
        return messages.Departed(True, "restored", self.view)

    # --- transitions ---

    def all_in_sync(self) -> bool:
        """Tell whether every node has done what the changes so far ask of it."""
        return all(self.in_sync.get(id, 0) >= epoch for id, epoch in self.affected.items())

    def _change(
        self, members: Iterable[Node], epoch: int | None = None, ring: int | None = None
    ) -> None:
        old = self.view
        ring = old.ring if ring is None else ring
        self.view = View(epoch or old.epoch + 1, old.m, tuple(members), ring)
        removed = [node.id for node in old.members if self.view.by_id.get(node.id) != node]
        for known in (self.affected, self.in_sync):
            for id in removed:
                known.pop(id, None)
        self.detector.follow(self.view)
        addresses = {node.address for node in self.view.members}
        self.left = [node for node in self.left if node.address not in addresses]
        for id in self.view.affected(old):
            self.affected[id] = self.view.epoch

    def _next_life(self, view: View) -> int:
        """Return a first epoch above all earlier ones; hardly any registry beside draws it too."""
        return (view.epoch // LIFE + 1) * LIFE + self.host.draw_identity() % (LIFE // 2)
