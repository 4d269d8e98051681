"""The checks of joins and leaves.

The ids of the example lead to the hard cases: node 2 takes the arc (26, 2] across zero, node 31
takes a part of that from it, and node 26 leaves its keys to a node with a lower id.
"""

import functools
import itertools
import threading

from labtools.author import Call, Failed, Scene, check, require
from labtools.grading.checks.lab05.client import Client
from labtools.grading.checks.lab05.invariants import (
    LOST,
    keys_survive_a_join,
    keys_survive_a_leave,
    removed_keys_stay_away,
)
from labtools.grading.checks.lab05.keys import require_one_dictionary, save_goes_to_the_owner
from labtools.grading.checks.lab05.members import Node
from labtools.grading.checks.lab05.ring import Ring

_BASICS = save_goes_to_the_owner, "find_is_the_same_everywhere", "second_save_of_a_key_fails"


def _full_ring(scene: Scene, count: int) -> tuple[Ring, list[str]]:
    """Return a ring with a key of every id."""
    ring = Ring(scene, count)
    ring.settle(sure=True)
    return ring, ring.fill(range(2**ring.m))


def _audit(ring: Ring, keys: list[str], moved: list[str]) -> None:
    """Read all keys at their owners, and the first and last that have moved at every node."""
    if moved:
        ring.await_keys(ring.owner(moved[0]), moved)
    answers = {key: ring.operate(ring.reading, key, ring.owner(key)) for key in keys}
    for key in moved[:1]:
        with ring.scene.essential():
            if not any(answers[each][1].success for each in moved):
                raise ring.failure(*answers[key], "True")
    for operation, result in answers.values():
        if not result.success:
            raise ring.failure(operation, result, "True")
    for key, node in itertools.product(moved[:1] + moved[-1:], ring.nodes):
        ring.expect_owner("find", key, node)
    require_one_dictionary(ring.scene)


def _keys_of(ring: Ring, node: Node, keys: list[str]) -> list[str]:
    """Return the keys that a node owns, in the order of its arc."""
    return [key for k in ring.arc(node) for key in keys if ring.key_id(key) == k]


@check(
    points=7,
    requirement="R13",
    milestone=4,
    name="A node that joins takes over the keys that are now its own",
    excused_by=_BASICS,
    invariants=[keys_survive_a_join],
    outcome=LOST,
)
def keys_move_to_a_node_that_joins(scene: Scene) -> None:
    """A new node fetches the keys that it owns from its successor, with their texts."""
    ring, keys = _full_ring(scene, 2)
    for _ in range(3):
        with scene.essential():
            node = ring.grow()
        _audit(ring, keys, _keys_of(ring, node, keys))


@check(
    points=1,
    requirement="R13",
    milestone=4,
    name="A key that was moved and removed does not come back",
    excused_by=[
        keys_move_to_a_node_that_joins,
        "keys_move_from_a_node_that_leaves",
        "removed_key_is_gone",
        *_BASICS,
        "ring_of_one_works",
    ],
    invariants=[removed_keys_stay_away],
    outcome="a removed key that came back",
)
def moved_key_leaves_no_copy(scene: Scene) -> None:
    """The successor deletes the keys that it gives to a new node."""
    ring = Ring(scene, 1)
    ring.settle(sure=True)
    (first,) = ring.nodes
    keys = [ring.key_at(k) for k in range(2**ring.m)]
    for key in keys:
        ring.expect("save", key, first)
    removed: list[str] = []
    for _ in range(2):
        node = _grow_or_explain(ring)
        own = _keys_of(ring, node, keys)
        ring.await_keys(node, own)
        for key in keys:
            ring.expect(ring.reading, key, ring.owner(key))
        for key in own[:-2] + own[-1:]:
            ring.expect("remove", key, node)
            ring.expect("find", key, node, success=False)
            keys.remove(key)
            removed.append(key)
    for node in ring.nodes[:0:-1]:
        ring.shrink(node)
        for key in keys + removed:
            ring.expect(ring.reading, key, ring.owner(key), success=key in keys)


def _grow_or_explain(ring: Ring) -> Node:
    """Add a node. If that fails even in a ring without keys, nothing excuses the failure."""
    try:
        return ring.grow()
    except Failed:
        Ring(ring.scene, 2)
        raise


@check(
    points=7,
    requirement="R14",
    milestone=4,
    name="A node that leaves hands its keys to its successor",
    excused_by=_BASICS,
    invariants=[keys_survive_a_leave],
    outcome=LOST,
)
def keys_move_from_a_node_that_leaves(scene: Scene) -> None:
    """On Ctrl-C a node gives all its keys to its successor, with their texts."""
    ring, keys = _full_ring(scene, 4)
    node = ring.predecessor(ring.successor(0))
    for key in _keys_of(ring, node, keys)[:1]:
        ring.operate("save", key, node)  # it is refused, so its text must not show in a handoff
    for _ in range(2):  # the second also hands on what it has got from the first
        moved = _keys_of(ring, node, keys)
        ring.shrink(node)
        _audit(ring, keys, moved)
        node = ring.successor(node.id)


@check(
    points=2,
    requirement="R14",
    milestone=4,
    name="A node that leaves tells both neighbours",
    excused_by=save_goes_to_the_owner,
)
def neighbours_are_told_of_a_leave(scene: Scene) -> None:
    """Predecessor and successor learn of each other before the node ends."""
    ring = Ring(scene, 4)
    node = ring.widest()
    ring.stock([ring.predecessor(node)])
    key, before = ring.key_of(node), ring.predecessor(node)
    for is_successor in (False, True):
        heir = ring.successor(node.id + 1)
        neighbour = heir if is_successor else before
        ring.client.prepare(neighbour.front, "save")
        ring.settle([neighbour])  # so that the registry does not tell it first
        ring.leave(node)
        operation, result = ring.operate("save", key, neighbour)
        # In a loop, a request can last until the next poll, and then succeed.
        if not result.success or len(set(operation.route)) < len(operation.route):
            raise ring.failure(operation, result, f"True, right after node {node.id} has left")
        ring.settle()
        node, key = heir, ring.key_of(heir)


@check(points=3, requirement="R15", milestone=4, name="A node that has left is in no table")
def finger_tables_follow_a_leave(scene: Scene) -> None:
    """On Ctrl-C a node deregisters and ends."""
    ring = Ring(scene, 3)
    gone = ring.nodes[2]
    ring.leave(gone)
    require(not gone.program.running, "the node ends on Ctrl-C", gone.program.tail())
    listed = ring.listed()
    require(listed and gone.port not in listed, f"the registry no longer lists {gone.port}", listed)
    ring.settle()
    for node in ring.nodes:
        shown = ring.table(node)
        expected = f"node {node.id} has fingers, and {gone.id} is not among them"
        require(shown and gone.id not in dict(shown), expected, shown)


@check(
    points=0,
    requirement="R16",
    milestone=5,
    name="No key is lost while nodes join and leave at once",
)
def keys_survive_changes_under_load(scene: Scene) -> None:
    """No saved key is missing while clients work and two nodes join, or leave, at once."""
    try:
        ring = Ring(scene, 2)
        ring.is_orderly = False  # this part is optional, so no invariant may judge it
        keys, done = ring.fill(range(0, 2**ring.m, 2)), threading.Event()
        users = (functools.partial(_keep_asking, ring, node, keys, done) for node in ring.nodes)
        scene.concurrently(functools.partial(_come_and_go, ring, done), *users)
        for key in keys:
            ring.expect(ring.reading, key, ring.nodes[0])
        require_one_dictionary(scene)
    except Failed as failed:
        failed.certain = True  # it gives no points, so it is not worth another try
        raise


def _keep_asking(ring: Ring, node: Node, keys: list[str], done: threading.Event) -> None:
    client, pick = Client(ring.scene, f"client of {node.id}"), ring.scene.random.choice
    while not done.wait(0.05):
        key = ring.key_at(pick(range(2**ring.m)))
        if ring.operate("save", key, node, client)[1].success:
            keys.append(key)
        ring.operate(ring.reading, pick(keys), node, client)


def _come_and_go(ring: Ring, done: threading.Event) -> None:
    try:
        new = [ring.start_node(), ring.start_node()]
        lanes = {node.lane for node in new}

        def is_handoff(call: Call) -> bool:
            return call.sender in lanes and ring.links.is_between_nodes(call)

        late = ring.scene.network.disturb(delay=0.25, when=is_handoff)
        for node in new:
            ring.admit(node)
        ring.learn()
        ring.settle()
        require_one_dictionary(ring.scene)
        ring.scene.concurrently(*(functools.partial(ring.leave, node) for node in new))
        late.lift()
        ring.settle()
    finally:
        done.set()
