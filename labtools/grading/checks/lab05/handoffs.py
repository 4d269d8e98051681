"""The checks of joins and leaves."""

import functools
import threading

from labtools.author import Call, Failed, Rule, Scene, Unobservable, Walk, check, require
from labtools.grading.checks.lab05 import rules, walks
from labtools.grading.checks.lab05.client import Client
from labtools.grading.checks.lab05.cluster import Cluster, M
from labtools.grading.checks.lab05.concurrency import contradictions
from labtools.grading.checks.lab05.driver import Driver
from labtools.grading.checks.lab05.programs import Habits
from labtools.grading.checks.lab05.requests import Requests
from labtools.grading.checks.lab05.steps import Ask, Key

_BASICS = "save_goes_to_the_owner", "find_is_the_same_everywhere"
_RINGS = *_BASICS, "larger_ring_works"  # Nodes leave a ring with m=3.
_REMOVES = "keys_move_from_a_node_that_leaves", "removed_key_is_gone", "missing_key_is_not_found"
_of_joins = functools.partial(check, requirement="R13", milestone=4, batch="joins")
_of_leaves = functools.partial(_of_joins, requirement="R14", batch="leaves", excused_by=_RINGS)


def _growing(scene: Scene) -> Driver:
    return Driver(scene, walks.JOINS.m, walks.JOINS.nodes)


def _shrinking(scene: Scene) -> Driver:
    try:
        return Driver(scene, walks.LEAVES.m, walks.LEAVES.nodes)
    except Failed:  # A ring that starts only with the m of the example costs another check.
        return Driver(scene, M, walks.LEAVES.nodes)


def _joins(scene: Scene) -> Walk:
    return walks.walked(scene, walks.JOINS, scene.once(_growing))


def _leaves(scene: Scene) -> Walk:
    return walks.walked(scene, walks.LEAVES, scene.once(_shrinking))


def _require_of_leave(scene: Scene, rule: Rule) -> None:
    """Judge a part of a leave. An exception that cuts the whole leave short costs only once."""
    try:
        scene.once(_leaves).require(rule)
    except Failed as failed:
        failed.has_held |= bool(failed.fault)
        raise


def _require_texts(driver: Driver) -> None:
    if driver.hides_texts:
        raise Unobservable("the keys move, but no handoff shows their texts; the RPC get would")


@_of_joins(
    points=7,
    name="A node that joins takes over the keys that are now its own",
    excused_by=_BASICS,
    outcome=rules.LOST,
)
def keys_move_to_a_node_that_joins(scene: Scene) -> None:
    """A new node fetches the keys that it owns from its successor, with their texts."""
    walks.judge(scene, rules.FETCHES, rules.JOINS, rules.JOIN_KEEPS, by=_joins)
    _require_texts(scene.once(_growing))


@_of_joins(
    points=1,
    name="A key that was moved and removed does not come back",
    excused_by=[keys_move_to_a_node_that_joins, *_REMOVES, *_BASICS],
    outcome=rules.CAME_BACK,
)
def moved_key_leaves_no_copy(scene: Scene) -> None:
    """The successor deletes the keys that it gives to a new node."""
    walk = scene.once(_joins)
    if not walk.tried[rules.STAYS_GONE] and rules.STAYS_GONE not in walk.broken:
        seen = [f"{it.expected}\n{it.seen}" for it in walk.broken.values()] or ["remove has failed"]
        raise Failed("a key moves to a new node, and is removed there", seen[0])
    walk.require(rules.STAYS_GONE)


@_of_leaves(points=7, name="A node that leaves hands its keys to its successor", outcome=rules.LOST)
def keys_move_from_a_node_that_leaves(scene: Scene) -> None:
    """On Ctrl-C a node gives all its keys to its successor, with their texts."""
    walks.judge(scene, rules.HANDS_OVER, rules.LEAVE_KEEPS, by=_leaves)
    _require_texts(scene.once(_shrinking))


@_of_leaves(points=2, name="A node that leaves tells both neighbours")
def neighbours_are_told_of_a_leave(scene: Scene) -> None:
    """Predecessor and successor learn of each other before the node ends."""
    _require_of_leave(scene, rules.TELLS)


@_of_leaves(
    points=3,
    requirement="R15",
    name="A node that has left is in no table",
    excused_by=["finger_tables_are_right", "larger_ring_works"],
)
def finger_tables_follow_a_leave(scene: Scene) -> None:
    """On Ctrl-C a node deregisters and ends."""
    with scene.essential():
        _require_of_leave(scene, rules.LEAVES)
    scene.once(_leaves).require(rules.FINGERS)


@check(
    points=0,
    requirement="R16",
    milestone=5,
    name="No key is lost while nodes join and leave at once",
)
def keys_survive_changes_under_load(scene: Scene) -> None:
    """No saved key is missing while clients work and two nodes join, or leave, at once."""
    try:
        ring, done = Cluster(scene, 2), threading.Event()
        ring.is_orderly = False  # A request may go round the ring until an arc has arrived.
        work = functools.partial(_work, scene, Requests(ring), done)
        users = [functools.partial(work, node.id) for node in ring.nodes]
        scene.concurrently(functools.partial(_come_and_go, ring, done), *users)
    except Failed as failed:
        failed.certain = True  # it gives no points, so it is not worth another try
        raise


def _work(scene: Scene, requests: Requests, done: threading.Event, node: int) -> None:
    ask = functools.partial(requests.ask, client=Client(scene, f"client of {node}"))
    keys, read = [Key(k, node) for k in range(0, 2**M, 3)], scene.known(Habits).read
    answers = [ask(Ask("save", key, node)) for key in keys]
    while not done.wait(0.1):
        keys.append(Key(scene.random.randrange(2**M), node + len(keys) * 2**M))
        answers.append(ask(Ask("save", keys[-1], node)))
        answers.append(ask(Ask(read, scene.random.choice(keys), node)))
    last = [ask(Ask(read, key, node)) for key in keys]
    for expected, seen, _ in contradictions(answers + last):
        raise Failed(expected, seen)
    require(last[0].success, f"{read} {last[0].key}: True", last[0].words)


def _come_and_go(ring: Cluster, done: threading.Event) -> None:
    def is_handoff(call: Call) -> bool:
        return ring.is_between_nodes(call) and any(call.sender == it.lane for it in new)

    try:
        new = [ring.start_node(), ring.start_node()]
        late = ring.scene.network.disturb(delay=0.25, when=is_handoff)
        for node in new:
            ring.admit(node)
        ring.learn()
        ring.settle()
        ring.scene.concurrently(*(functools.partial(ring.leave, node) for node in new))
        late.lift()
        ring.settle()
    finally:
        done.set()
