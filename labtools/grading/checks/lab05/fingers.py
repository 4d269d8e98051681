"""The checks of the finger tables, and of their use."""

import itertools
import time
from collections import Counter

from labtools.author import Failed, Scene, Unobservable, check, pass_time, require
from labtools.grading.checks.lab05.answers import has_key
from labtools.grading.checks.lab05.records import Operation
from labtools.grading.checks.lab05.ring import Ring
from labtools.grading.checks.lab05.routes import requests_follow_fingers, wrong_hop


@check(
    points=7,
    requirement="R6",
    milestone=2,
    name="Each node has the right finger table",
    excused_by="fingers_are_listed_once",
)
def finger_tables_are_right(scene: Scene) -> None:
    """The fingers of p are the successors of p+1, p+2, p+4, and so on."""
    ring = Ring(scene, 6)
    with scene.essential():
        tables = {node: ring.table(node) for node in ring.nodes}
        for node, shown in tables.items():
            wanted = ring.fingers(node)
            expected = f"the fingers of node {node.id}, as (id, port): {wanted}"
            require(sorted(set(shown)) == wanted, expected, shown)
    for node, shown in tables.items():
        require(shown == ring.fingers(node), f"node {node.id} lists each finger once", shown)


@check(points=2, requirement="R6", milestone=2, name="A finger table has no duplicates")
def fingers_are_listed_once(scene: Scene) -> None:
    """Each finger is listed once."""
    ring = Ring(scene, 2)
    tables = [ring.table(node) for node in ring.nodes]
    is_each_once = any(tables) and all(len(table) == len(set(table)) for table in tables)
    require(is_each_once, "each of two nodes lists the other once", f"as (id, port): {tables}")


@check(
    points=2, requirement="R7", milestone=2, name="A node asks for its finger table every second"
)
def nodes_ask_the_registry_every_second(scene: Scene) -> None:
    """A node renews its predecessor and its fingers once a second."""
    ring = Ring(scene, 2)
    begun = time.perf_counter()
    pass_time(2.8)
    counts = Counter(call.method.name for call in ring.nodes[0].polls(begun))
    seen = f"in 2.8 s: {dict(counts) or 'no call'}"
    require({2, 3} & set(counts.values()), "a call for the finger table every second", seen)


@check(
    points=3,
    requirement="R10",
    milestone=3,
    name="A lookup jumps over nodes",
    excused_by=[finger_tables_are_right, "save_goes_to_the_owner"],
    invariants=[requests_follow_fingers],
)
def lookup_takes_the_farthest_finger(scene: Scene) -> None:
    """A request goes to the farthest finger that does not pass the key's id."""
    ring = Ring(scene, 4)
    ring.settle(sure=True)
    ring.stock([ring.widest()])
    pairs = list(itertools.permutations(ring.nodes, 2))
    is_seen = False
    for command, (node, owner) in itertools.product(("save", "find", "remove"), pairs):
        operation, result = ring.operate(command, ring.key_of(owner), node)
        if command == "save" and (not result.success or owner.id not in result.ids):
            raise ring.failure(operation, result, f"True, and node {owner.id}")
        if wrong := wrong_hop(operation, scene.history.of(Operation)):
            # Only the invariant can tell that no slow peer or old table was the cause.
            evidence, picture = wrong.evidence, wrong.picture
            raise Failed(wrong.expected, wrong.seen, wrong.lane, evidence=evidence, picture=picture)
        is_seen |= bool(operation.hops)
        if not operation.hops and any(
            has_key(call, operation.key) for call in node.polls(operation.called)
        ):
            raise ring.failure(operation, result, "a call to a finger, and none to the registry")
    if not is_seen:
        raise Unobservable(
            "requests reach their owners, but no call between nodes shows their keys"
        )
