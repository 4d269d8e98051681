"""The checks of save, find and remove in a ring that does not change."""

import functools
import itertools
import threading
from collections.abc import Sequence

from labtools.author import Call, Failed, Fault, Scene, check, require, wait
from labtools.grading.checks.lab05.client import Client
from labtools.grading.checks.lab05.invariants import (
    LOST,
    one_dictionary,
    refused_saves_change_nothing,
    wrong_answers,
)
from labtools.grading.checks.lab05.members import M
from labtools.grading.checks.lab05.records import Operation
from labtools.grading.checks.lab05.ring import Ring
from labtools.grading.checks.lab05.routes import no_request_loops

_Script = Sequence[tuple[str, str]]  # commands and their keys


@check(
    points=9,
    requirement="R9",
    milestone=3,
    name="save stores a key on its owner, whichever node is asked",
    invariants=[no_request_loops],
)
def save_goes_to_the_owner(scene: Scene) -> None:
    """A key belongs to the successor of its id, adler32(key) mod 2^m."""
    ring = Ring(scene, 6)
    ring.settle(sure=True)
    for key in ("Kazan", "Moscow", "Minsk"):
        ring.expect_owner("save", key, ring.nodes[0])
    for node, k in itertools.product(ring.nodes, ring.edges()):
        ring.expect_owner("save", ring.key_at(k), node)


@check(
    points=5,
    requirement="R11",
    milestone=3,
    name="Concurrent clients see one dictionary",
    excused_by=[save_goes_to_the_owner, "find_is_the_same_everywhere", "removed_key_is_gone"],
    invariants=[one_dictionary],
    outcome="answers that no single dictionary would give",
)
def concurrent_clients_see_one_dictionary(scene: Scene) -> None:
    """Clients at different nodes get the answers of one dictionary, however late the calls are."""
    ring = Ring(scene, 4)
    ring.settle(sure=True)
    ring.stock([ring.widest()])
    clients = [Client(scene, f"client {k + 1}") for k in range(len(ring.nodes))]
    for client, node in zip(clients, ring.nodes, strict=True):
        for command in ("save", "find", "remove"):
            client.prepare(node.front, command)
    _cross_requests(ring, clients)

    keys = [ring.key_at(node.id) for node in scene.random.sample(ring.nodes, 2)]
    delays = scene.network.disturb(delay=0.04, when=ring.links.is_between_nodes)
    for key, command in itertools.product(keys, ("save", ring.reading, "remove", "find")):
        _at_once(ring, clients, [[(command, key)]] * len(clients))
    commands = "save", "remove", ring.reading
    pick = scene.random.choice
    _at_once(ring, clients, [[(pick(commands), pick(keys)) for _ in range(8)] for _ in clients])
    delays.lift()

    for key in keys + _lose_calls(ring):
        _at_once(ring, clients, [[(ring.reading, key)]] * len(clients))
    require_one_dictionary(scene)


def _at_once(ring: Ring, clients: list[Client], scripts: Sequence[_Script]) -> None:
    """Let each client give its commands to a node of its own; each must get an answer."""
    start = threading.Barrier(len(clients))

    def run(k: int) -> None:
        start.wait()
        for command, key in scripts[k]:
            operation, result = ring.operate(command, key, ring.nodes[k], clients[k])
            if result.success is None:
                raise ring.failure(operation, result, "an answer, while other clients work too")

    ring.scene.concurrently(*(functools.partial(run, k) for k in range(len(clients))))


def _cross_requests(ring: Ring, clients: list[Client]) -> None:
    """Have each node wait for its successor while its predecessor asks it for a key."""
    keys = [ring.key_of(ring.successor(node.id + 1)) for node in ring.nodes]
    for command in ("save", "find", "remove"):
        what = "calls between nodes wait until each node has made one"
        held = ring.scene.network.hold(ring.links.is_between_nodes, what)

        def release(held: Fault = held) -> None:
            wait(lambda: len(held.caught) >= len(keys), timeout=0.2)
            held.lift()

        scripts = [[(command, key)] for key in keys]
        ring.scene.concurrently(release, functools.partial(_at_once, ring, clients, scripts))


def _lose_calls(ring: Ring) -> list[str]:
    """Lose a hop of some operations. They may fail, but one that returns True has happened."""
    owner, keys = ring.widest(), []
    asked = ring.predecessor(owner)

    def is_hop(call: Call) -> bool:
        return (call.sender, call.receiver) == (asked.lane, owner.lane)

    cases = itertools.product(("save", "remove"), (False, True))
    for k, (command, is_reply) in zip(ring.arc(owner)[-2::-1], cases, strict=False):
        keys.append(ring.key_at(k))
        if command == "remove":
            ring.expect("save", keys[-1], owner)
        what = f"the next {'reply of' if is_reply else 'call to'} node {owner.id} is lost"
        lost = ring.scene.network.lose(is_hop, what, replies=is_reply, times=1)
        ring.operate(command, keys[-1], asked)
        lost.lift()
    return keys


def require_one_dictionary(scene: Scene) -> None:
    """Judge all answers, also those that prove nothing for the invariant."""
    for wrong in wrong_answers(scene.history.of(Operation)):
        found = wrong.verdict()
        evidence, picture = found.evidence, found.picture
        raise Failed(found.expected, found.seen, found.lane, evidence=evidence, picture=picture)


@check(
    points=2,
    requirement="R9",
    milestone=3,
    name="A ring of seven nodes and m=8 works",
    excused_by=save_goes_to_the_owner,
)
def larger_ring_works(scene: Scene) -> None:
    """Nodes and keys have ids below 2^m, for the m that the registry was given."""
    ring = Ring(scene, 7, m=8)
    ids = [node.id for node in ring.nodes]
    with scene.essential():
        require(2**M <= max(ids) < 2**8, "ids from 0 to 255", ids, certain=True)
    ring.settle(sure=True)
    ring.stock([ring.widest()])
    for node, owner in itertools.product(ring.nodes[::2], ring.nodes):
        ring.expect_owner("save", ring.key_of(owner), node)


@check(
    points=6,
    requirement="R11",
    milestone=3,
    name="find names the owner, whichever node is asked",
    excused_by=save_goes_to_the_owner,
)
def find_is_the_same_everywhere(scene: Scene) -> None:
    """find returns True and the id of the node that has the key."""
    ring = Ring(scene, 4)
    ring.settle(sure=True)
    owner = ring.widest()
    ((key, ids),) = ring.stock([owner]).items()
    with scene.essential():
        for node in (owner, ring.predecessor(owner)):
            ring.expect("find", key, node, ids=ids)
    for key in map(ring.key_at, ring.edges()):
        ring.expect_owner("save", key, owner)
        for node in ring.nodes:
            ring.expect_owner("find", key, node)


@check(
    points=5,
    requirement="R11",
    milestone=3,
    name="A removed key is gone and can be saved again",
    excused_by=[save_goes_to_the_owner, find_is_the_same_everywhere, "missing_key_is_not_found"],
)
def removed_key_is_gone(scene: Scene) -> None:
    """remove deletes the key, and returns True and the id of its owner."""
    ring = Ring(scene, 3)
    owner = ring.widest()
    ((key, ids),) = ring.stock([owner]).items()
    with scene.essential():
        ring.expect("remove", key, ring.predecessor(owner), ids=ids)
        ring.expect("save", key, owner)
    for key, node in zip(map(ring.key_at, ring.edges()), itertools.cycle(ring.nodes)):
        ring.expect_owner("save", key, node)
        ring.expect_owner("remove", key, node)
        ring.expect("find", key, node, success=False)


@check(
    points=4,
    requirement="R11",
    milestone=3,
    name="A key that was never saved is not found or removed",
)
def missing_key_is_not_found(scene: Scene) -> None:
    """find and remove return False for a key that is not stored."""
    ring = Ring(scene, 2)
    owner = ring.widest()
    key = ring.key_of(owner)
    for node, command in itertools.product(ring.nodes, ("find", "remove")):
        ring.expect(command, key, node, success=False)
    ring.expect("save", key, owner)  # a node that refuses everything has not passed


@check(
    points=4,
    requirement="R11",
    milestone=3,
    name="A key that exists is not saved again",
    invariants=[refused_saves_change_nothing],
    outcome=LOST,
)
def second_save_of_a_key_fails(scene: Scene) -> None:
    """save returns False for a key that is stored, and the key keeps its text."""
    ring = Ring(scene, 2)
    (key,) = ring.stock([ring.widest()])
    for node in ring.nodes:
        ring.expect("save", key, node, success=False)
    if ring.reading == "get":
        ring.expect("get", key, ring.widest())
        require_one_dictionary(scene)


@check(points=3, requirement="R9", milestone=3, name="A ring of one node works")
def ring_of_one_works(scene: Scene) -> None:
    """The only node of a ring owns every key."""
    ring = Ring(scene, 1)
    (node,) = ring.nodes
    keys = [ring.key_at((node.id + step) % 2**M) for step in (-1, 0, 1)]
    for command, key in itertools.product(("save", "find"), keys):
        ring.expect(command, key, node)


@check(points=2, requirement="R9", milestone=3, name="Keys with the same id are all kept")
def keys_of_one_id_do_not_collide(scene: Scene) -> None:
    """Different keys may have the same id."""
    ring = Ring(scene, 2)
    ring.settle(sure=True)
    owner = ring.widest()
    keys = [ring.key_of(owner) for _ in range(3)]
    for command, key in itertools.product(("save", ring.reading), keys):
        operation, result = ring.operate(command, key, owner)
        if not result.success:
            raise ring.failure(operation, result, f"True, though {keys} share an id")
    require_one_dictionary(scene)
