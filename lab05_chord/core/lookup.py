"""How a node finds the owner of a key: hop by hop, around nodes that do not answer.

The node that a client has asked walks (Chord §6.1, the iterative style): it asks one node after the
other, each of which carries the operation out or names the next one (chord.next_hop). A node on the
way waits for no other, so however many operations are under way, none waits for another that waits
for it. What the walking node learns it keeps: which nodes are silent, and which have answered as
the owner of their arc in this view, so that the next operation there takes one hop.
"""

from dataclasses import dataclass, field

from . import messages
from .chord import Node, key_id, next_hop
from .host import call_node, try_call
from .pace import SMALLEST_PIECE
from .transfer import transfer_time

HOP_TIMEOUT = 2.0  # s for an answer of an owner, which may have to wait for its replicas
FORWARD_TIMEOUT = 0.3  # s for an answer of a node that only names the next one
OPERATION_TIMEOUT = 8.0  # s in which a node begins another walk; the last one may take longer
LISTEN_INTERVAL = 0.1  # s between two attempts to hear from a silent node
RETRY_INTERVALS = (0.01, 0.1)  # s before the second attempt; then doubled, up to the other value


@dataclass
class Path:
    """The nodes that answered in an operation's last walk, the walking node first."""

    ids: list[int] = field(default_factory=list)
    remembered: bool = False  # the walk began at a known owner, not at a finger


@dataclass
class _Attempts:
    """What the attempts at one operation have shown; store.py explains `fresh` and `ticket`."""

    fresh: bool = True
    ticket: int = 0
    is_forgotten: bool = False  # the owner cannot tell whether one of them has taken effect

    def note_retry(self, outcome: messages.Outcome) -> None:
        self.fresh &= outcome.untouched
        if outcome.ticket is not None:
            self.ticket, self.is_forgotten = outcome.ticket, not self.fresh


class Lookup:
    """Finds owners, for the clients of a member and for other nodes.

    Args:
        member: the whole node. Its `host` gives time and calls (see host.py); its `place` has
            the view and the arc that it serves (see place.py).
    """

    def __init__(self, member):
        self.member, self.host, self.place = member, member.host, member.place
        self.counter = 0  # of operations
        self.under_way: dict[str, list[int]] = {}  # key -> counters of operations, in order
        self.silent: dict[int, Node] = {}  # nodes to avoid, until they answer again
        self.owners: set[int] = set()  # nodes that have answered for their arc in this view

    # --- the node that a client has asked ---

    async def operate(
        self, kind: messages.Kind, key: str, text: str = "", path: Path | None = None
    ) -> messages.Outcome | None:
        """Carry out an operation at the owner of the key; None if that has failed.

        The outcome is DONE, or `busy` if it has had no effect. `path`, if given, is filled in.
        """
        self.counter += 1
        counter, under_way = self.counter, self.under_way.setdefault(key, [])
        under_way.append(counter)
        request_id = messages.RequestId(self.member.process, counter, under_way[0])
        try:
            return await self._insist(
                messages.Operation(kind, key, text, request_id), path or Path()
            )
        finally:
            under_way.remove(counter)
            if not under_way:
                del self.under_way[key]

    async def _insist(self, operation: messages.Operation, path: Path) -> messages.Outcome | None:
        deadline = self.host.now() + OPERATION_TIMEOUT
        pause, longest = RETRY_INTERVALS
        timeout = HOP_TIMEOUT + transfer_time(operation.text)
        attempts = _Attempts()
        while self.host.now() < deadline and not attempts.is_forgotten:
            silent_before = set(self.silent)
            outcome = await self._walk(operation, timeout, path, attempts)
            if outcome is not None:
                return outcome
            may_be_long = operation.kind == messages.Kind.GET or _is_long(operation)
            if may_be_long and self.silent.keys() - silent_before:
                timeout = max(timeout, OPERATION_TIMEOUT)  # the link may be slow
            self.member.heartbeat_soon()
            await self.host.sleep(pause)
            pause = min(2 * pause, longest)
        return None

    async def _walk(
        self, operation: messages.Operation, timeout: float, path: Path, attempts: _Attempts
    ) -> messages.Outcome | None:
        """Go from hop to hop until the owner answers, in `timeout` seconds; None: try again.

        1. Ask the owner if it is known, else this node itself.
        2. NEXT: ask the node that is named.
        3. A node that does not answer is avoided from now on: begin again at this node.
        4. DONE ends the walk. So does RETRY, while the ring changes; and so does a walk that is too
           long: this node, m hops, and as many again for ways around silent nodes.
        """
        operation = operation._replace(
            avoid=tuple(self.silent), fresh=attempts.fresh, ticket=attempts.ticket
        )
        node = self._known_owner(operation.key)
        path.ids, path.remembered = [self.place.id], node is not None
        for _ in range(2 * self.place.view.m + 2):
            if node is None or node.id == self.place.id:
                path.ids, path.remembered = [self.place.id], False
                outcome = await self.route(operation)
            else:
                try:
                    outcome = await self._hop(node, operation, timeout)
                except messages.Unreachable:
                    self._avoid_until_heard(node)
                    operation = operation._replace(avoid=(*operation.avoid, node.id), fresh=False)
                    attempts.fresh = False
                    node = None
                    continue
                path.ids.append(node.id)
            if outcome.epoch > self.place.view.epoch:
                self.member.heartbeat_soon()
            if outcome.status == messages.Status.RETRY:
                attempts.note_retry(outcome)
                if outcome.busy and attempts.fresh:  # Only the client can lessen the load.
                    return outcome
            if outcome.status != messages.Status.NEXT:
                return self._end(outcome)
            node = outcome.node
        return None

    def _known_owner(self, key: str) -> Node | None:
        """Return the owner of a key, if it has answered for its arc in this view before."""
        if not self.place.is_member():
            return None
        owner = self.place.view.successor(key_id(key, self.place.view.m))
        return owner if owner.id in self.owners and owner.id not in self.silent else None

    async def _hop(
        self, node: Node, operation: messages.Operation, timeout: float
    ) -> messages.Outcome:
        """Ask one node. One that only names the next needs no time: it is silent sooner."""
        view = self.place.view
        is_owner = view.members and view.successor(key_id(operation.key, view.m)).id == node.id
        hop = operation._replace(ring=view.ring)
        if not is_owner and _is_long(operation):  # only the owner needs the text
            find = hop._replace(kind=messages.Kind.FIND, text="")
            outcome = await call_node(self.host, node, "route", find, FORWARD_TIMEOUT)
            if outcome.status != messages.Status.DONE:
                return outcome
        elif not is_owner:
            timeout = FORWARD_TIMEOUT + transfer_time(operation.text)
        return await call_node(self.host, node, "route", hop, timeout)

    def _end(self, outcome: messages.Outcome) -> messages.Outcome | None:
        if outcome.status != messages.Status.DONE:
            return None
        if outcome.node.id in self.place.view.by_id:
            self.owners.add(outcome.node.id)
        return outcome

    def _avoid_until_heard(self, node: Node) -> None:
        """Avoid a silent node from now on, until it is heard again."""
        self.member.heartbeat_soon()
        if node.id not in self.silent:
            self.silent[node.id] = node
            self.host.spawn(self._listen(node))

    async def _listen(self, node: Node) -> None:
        """Wait until a silent node answers, or is no longer in the ring."""
        while self.place.view.by_id.get(node.id) == node:
            if await try_call(self.host, node, "install", self.place.view) is not None:
                break
            await self.host.sleep(LISTEN_INTERVAL)
        self.silent.pop(node.id, None)

    # --- a node on the way ---

    async def route(self, operation: messages.Operation) -> messages.Outcome:
        """Carry an operation out, if this node serves the key; else name the next node."""
        place, view = self.place, self.place.view
        if place.leaving or not place.is_member():
            return messages.Outcome(messages.Status.RETRY, epoch=view.epoch, untouched=True)
        if place.serves(operation.key):
            return await self.member.replication.execute(operation)
        k = key_id(operation.key, view.m)
        node = next_hop(view, place.id, k, {*operation.avoid, *self.silent})
        if node is None or node.id == place.id:  # no way, or a key that it may not serve now
            return messages.Outcome(messages.Status.RETRY, epoch=view.epoch, untouched=True)
        return messages.Outcome(messages.Status.NEXT, node=node, epoch=view.epoch)


def _is_long(operation: messages.Operation) -> bool:
    """Tell whether the text of an operation holds a slow link for long."""
    return len(operation.text) > SMALLEST_PIECE
