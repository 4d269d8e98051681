"""The invariants of routing: a request follows the fingers, and goes in no loop.

They judge only operations in a steady ring with right tables, so a table that is a poll old, or a
fault of the registry, breaks neither.
"""

import math
from collections.abc import Iterator

from labtools.author import Call, History, Unsafe
from labtools.compat.chord.records import Change, Layout, Operation
from labtools.grading.checks.lab05.answers import ports_in

# A node may take a slow peer for dead, and go round it for a while. These times only excuse it.
_SLOW, _AVOIDED = 0.25, 1.0  # s


def no_request_loops(history: History) -> Unsafe | None:
    """No request passes from one node to another while that same hop waits for its reply.

    A loop after a join or a leave may be the fault of that, and fails the check that has made it.
    """
    changed = min((change.began for change in history.of(Change)), default=math.inf)
    operations = [operation for operation in history.of(Operation) if operation.called < changed]
    for operation in operations:
        is_judged = operation.is_steady and operation.has_right_tables
        if is_judged and _has_loop(operation.hops) and _is_alone(operation, operations):
            expected = (
                f"{operation} reaches its owner, node {operation.layout.owner(operation.key)}"
            )
            seen = operation.way()
            return Unsafe(expected, seen, evidence=operation.evidence, picture=operation.picture())
    return None


def _has_loop(hops: list[Call]) -> bool:
    chain: list[Call] = []
    for hop in hops:
        is_nested = chain and chain[-1].receiver == hop.sender and not _ended(chain[-1], hop.began)
        chain = chain if is_nested else []
        if any(is_same_hop(hop, earlier) for earlier in chain):
            return True
        chain.append(hop)
    return False


def _ended(call: Call, time: float) -> bool:
    return 0 < call.answered < time


def is_same_hop(one: Call, other: Call) -> bool:
    """Tell whether two calls take the same link with the same request."""
    is_same_link = (one.sender, one.receiver) == (other.sender, other.receiver)
    return is_same_link and one.method is other.method and one.requests == other.requests


def _is_alone(operation: Operation, operations: list[Operation]) -> bool:
    """Tell whether all hops with its key are its own."""
    return not any(
        other is not operation
        and other.key == operation.key
        and other.called < operation.returned
        and (other.returned > operation.called or other.success is None)
        for other in operations
    )


def requests_follow_fingers(history: History) -> Unsafe | None:
    """Each hop goes to the farthest finger that does not pass the key's id."""
    operations = history.of(Operation)
    troubled = [op for op in operations if op.returned - op.called > _SLOW or _has_failed_call(op)]
    for operation in operations:
        is_calm = not any(
            other.called <= operation.returned and operation.called < other.returned + _AVOIDED
            for other in troubled
        )
        is_judged = is_calm and operation.is_steady and operation.has_right_tables
        if is_judged and (found := wrong_hop(operation, operations)):
            return found
    return None


def _has_failed_call(operation: Operation) -> bool:
    return any(not hop.returned for hop in operation.hops)


def wrong_hop(operation: Operation, operations: list[Operation]) -> Unsafe | None:
    """Return the first hop of an operation that breaks the rule of the fingers.

    A request that has missed its owner says nothing: its key may have been given another id. And a
    node may go straight to one that a peer has named in a reply, as an iterative lookup does.
    """
    layout, hops = operation.layout, operation.hops
    owner = layout.owner(operation.key)
    if not hops or layout.lanes[hops[-1].receiver] != owner:
        return None
    for hop in hops:
        sender, receiver = layout.lanes[hop.sender], layout.lanes[hop.receiver]
        right = next_hops(layout, sender, owner)
        if right and receiver not in right and receiver not in _told(layout, hop, operations):
            k = layout.key_id(operation.key)
            best = right[-1] if k == owner else right[0]
            fingers = sorted(layout.fingers(sender), key=lambda it: layout.distance(sender, it))
            expected = f"node {sender} passes a request for the id {k} to its finger {best}"
            seen = f"it chose node {receiver}: {operation.way()}\nthe right fingers are {fingers}"
            evidence, picture = operation.evidence, operation.picture()
            return Unsafe(expected, seen, hop.sender, evidence=evidence, picture=picture)
    return None


def next_hops(layout: Layout, node: int, owner: int) -> list[int]:
    """Return where a node may send a request: its last finger before the owner, or the owner."""
    fingers = sorted(layout.fingers(node), key=lambda finger: layout.distance(node, finger))
    before = [it for it in fingers if layout.distance(node, it) < layout.distance(node, owner)]
    return [*before[-1:], owner] if owner in fingers else before[-1:]


def _told(layout: Layout, hop: Call, operations: list[Operation]) -> Iterator[int]:
    """Yield the nodes whose addresses other nodes had given to a hop's sender in a lookup."""
    for call in (call for operation in operations for call in operation.calls):
        if call.sender == hop.sender and _ended(call, hop.began):
            yield from (layout.ports[port] for port in ports_in(call.replies) & {*layout.ports})
