"""The checks of joins and leaves."""

import functools
import itertools
import threading

from labtools.author import (
    Call,
    Failed,
    Scene,
    Unobservable,
    check,
    relying_on,
    require,
    setting_up,
)
from labtools.checks.lab05 import model, origins
from labtools.checks.lab05.client import Client
from labtools.checks.lab05.cluster import Cluster, M
from labtools.checks.lab05.concurrency import contradictions
from labtools.checks.lab05.programs import Habits
from labtools.checks.lab05.requests import Requests
from labtools.checks.lab05.steps import Answer, Ask, Change, Key
from labtools.checks.lab05.subject import Ring

_REMOVES = "removed_key_is_gone"
_of_joins = functools.partial(check, requirement="R13", milestone=4)
_of_leaves = functools.partial(check, requirement="R14", milestone=4)


def _require_handoffs(ring: Ring, changes: list[Change]) -> None:
    """A scenario passes only if keys have moved in it, and their texts were seen."""
    moved = [key for change in changes for key in change.moved]
    with ring.judging():
        require(moved, "keys are saved and found, so that some can move", ring.last_failure)
    if ring.read != "get" and not any(change.texts for change in changes):
        raise Unobservable("the keys move, but no handoff shows their texts; the RPC get would")


@_of_joins(
    points=7,
    name="A node that joins takes over the keys that are now its own",
    outcome=model.LOST,
    batch="growing",
)
def keys_move_to_a_node_that_joins(scene: Scene) -> None:
    """A new node fetches the keys that it owns from its successor, with their texts."""
    ring = Ring(scene, nodes=scene.known(Habits).fewest_nodes)
    changes = []
    # Node 24 gives keys to 26, to 2 (those around zero) and to 16. Then 2 passes some on to 31,
    # which shows even without `get` whether it has kept their texts.
    while len(ring.nodes) < 5:
        ring.fill()
        change = ring.join()
        changes.append(change)
        ring.judge_keys([*change.moved, *ring.entries])
    with setting_up("find_is_the_same_everywhere"):  # No node may still look in the old place.
        for key, node in itertools.product(change.moved[:1], ring.nodes):
            ring.judge("find", key, node)
    _require_handoffs(ring, changes)


@_of_joins(
    points=1, name="A key that was moved and removed does not come back", outcome=model.CAME_BACK
)
def moved_key_leaves_no_copy(scene: Scene) -> None:
    """The successor deletes the keys that it gives to a new node."""
    ring = Ring(scene, nodes=2)
    ring.fill()
    with setting_up():
        require(ring.entries, "keys are saved and found", ring.last_failure)
    with setting_up("keys_move_to_a_node_that_joins"):
        moved = ring.join().moved
        ring.judge_keys(moved)
    with setting_up("save_goes_to_the_owner"):
        require(moved, "keys with the new node's ids are saved and found", ring.last_failure)
    with relying_on(scene, _REMOVES), setting_up(_REMOVES):
        for key in moved:
            ring.judge("remove", key)
            ring.judge_gone("find", key)
    ring.leave(ring.nodes[-1])  # The successor owns the ids again, so a copy that it kept shows.
    for key in moved:
        ring.judge_gone("find", key)


@_of_leaves(points=7, name="A node that leaves hands its keys to its successor", outcome=model.LOST)
def keys_move_from_a_node_that_leaves(scene: Scene) -> None:
    """On Ctrl-C a node gives all its keys to its successor, with their texts."""
    try:
        ring = Ring(scene, nodes=4, m=3)  # The ids of R2 are then 0, 4, 6 and 7.
    except Failed:  # A ring that starts only with the m of the example costs another check.
        ring = Ring(scene, nodes=4)
    changes = []
    # The highest leaves its keys to the lowest, which leaves next.
    for choose in (max, min, min)[: 4 - scene.known(Habits).fewest_nodes]:
        ring.fill(per_id=2)
        change = ring.leave(choose(ring.nodes))
        changes.append(change)
        ring.judge_keys([*change.moved, *ring.entries])
    _require_handoffs(ring, changes)


@_of_leaves(points=2, name="A node that leaves tells both neighbours", batch="growing")
def neighbours_are_told_of_a_leave(scene: Scene) -> None:
    """Predecessor and successor learn of each other before the node ends."""
    ring = Ring(scene, nodes=5)
    first, second, third, fourth, _ = sorted(ring.nodes)
    for node, neighbour in (second, first), (third, fourth):
        probe = Ask("save", ring.key(ring.topology.middle(node)), neighbour)
        change = ring.leave(node, probe)
        with ring.judging(origin=origins.of_leave(change)):
            model.judge_notice(node, neighbour, change)
        for answer in change.answers:
            with ring.judging(answer, origins.of_probe(change, answer, node)):
                model.judge_bypass(node, answer)


@_of_leaves(
    points=3, requirement="R15", name="A node that has left is in no table", batch="three nodes"
)
def finger_tables_follow_a_leave(scene: Scene) -> None:
    """On Ctrl-C a node deregisters and ends."""
    ring = Ring(scene, nodes=3)
    for node in sorted(ring.nodes, reverse=True):
        change = ring.leave(node)
        fault = change.fault
        with ring.judging(origin=origins.of_leave(change)):
            require(not fault, f"node {node} deregisters and ends", fault, certain=True)
        ring.judge_tables(model.judge_members)
        with relying_on(scene, "finger_tables_are_right"):
            ring.judge_tables(model.judge_fingers)


@check(
    points=0,
    requirement="R16",
    milestone=5,
    name="No key is lost while nodes join and leave at once",
)
def keys_survive_changes_under_load(scene: Scene) -> None:
    """No saved key is missing while clients work and two nodes join, or leave, at once."""
    try:
        ring = Cluster(scene, 2)
        done = threading.Event()
        ring.is_orderly = False  # A request may go round the ring until an arc has arrived.
        work = functools.partial(_work, scene, Requests(ring), done)
        users = [functools.partial(work, node.id) for node in ring.nodes]
        scene.concurrently(functools.partial(_join_and_leave, ring, done), *users)
    except Failed as failed:
        failed.certain = True  # it gives no points, so it is not worth another try
        raise


def _work(scene: Scene, requests: Requests, done: threading.Event, node: int) -> None:
    client = Client(scene, f"client of {node}")

    def ask(step: Ask) -> Answer:
        answer = requests.ask(step, client)
        if answer.success is None and requests.has_hung:
            done.set()
            raise Failed(f"{step.command} {answer.key}: True", answer.words)
        return answer

    keys = [Key(k, node) for k in range(0, 2**M, 3)]
    read = scene.known(Habits).read
    answers = [ask(Ask("save", key, node)) for key in keys]
    while not done.wait(0.1):
        new_key = Key(scene.random.randrange(2**M), node + len(keys) * 2**M)
        keys.append(new_key)
        answers.append(ask(Ask("save", new_key, node)))
        answers.append(ask(Ask(read, scene.random.choice(keys), node)))
    last = [ask(Ask(read, key, node)) for key in keys]
    for expected, seen, *_ in contradictions(answers + last):
        raise Failed(expected, seen)
    require(last[0].success, f"{read} {last[0].key}: True", last[0].words)


def _join_and_leave(ring: Cluster, done: threading.Event) -> None:
    def is_handoff(call: Call) -> bool:
        return ring.is_between_nodes(call) and any(call.sender == node.lane for node in new)

    try:
        new = [ring.start_node(), ring.start_node()]
        late = ring.scene.network.disturb(delay=0.25, when=is_handoff)
        for node in new:
            ring.admit(node)
        ring.learn()
        ring.settle()
        if done.is_set():  # A client has failed, and a ring that hangs is slow to leave.
            return
        ring.scene.concurrently(*(functools.partial(ring.leave, node) for node in new))
        late.lift()
        ring.settle()
    finally:
        done.set()
