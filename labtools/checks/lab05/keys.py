"""The checks of save, find and remove in a ring that does not change."""

import functools
import itertools
from collections.abc import Sequence

from labtools.author import Scene, check, each_row, relying_on, require, scenario_of, setting_up
from labtools.checks.lab05 import model, steps
from labtools.checks.lab05.programs import Habits
from labtools.checks.lab05.steps import Ask, Key
from labtools.checks.lab05.subject import Ring

_SAVES = "save_goes_to_the_owner"
_REMOVES = "removed_key_is_gone"
_FINDS = "find_is_the_same_everywhere"
_MISSES = "missing_key_is_not_found"
_REFUSES = "second_save_of_a_key_fails"
_of_keys = functools.partial(check, requirement="R11", milestone=3, outcome=model.LOST)
_of_six = functools.partial(_of_keys, batch="six nodes")
_of_three = functools.partial(_of_keys, batch="three nodes")


@_of_six(
    points=9,
    requirement="R9",
    name="save stores a key on its owner, whichever node is asked",
    starts_early=True,
)
def save_goes_to_the_owner(scene: Scene) -> None:
    """A key belongs to the successor of its id, adler32(key) mod 2^m."""
    ring = Ring(scene, nodes=6)
    key, node = ring.example()
    with ring.in_the_example():
        ring.save(key, node)
    ring.stored_key()
    for k, node in itertools.product(ring.topology.edges(), ring.nodes):
        key = ring.key(k)
        saved = ring.save(key, node)
        if ring.owner(key) not in saved.ids:  # Is only the reply wrong, or is the key lost?
            ring.judge("find", key)
        ring.judge_owner(saved)


@_of_keys(
    points=5,
    name="Concurrent clients see one dictionary",
    outcome=model.IMPOSSIBLE_ANSWERS,
    batch="fingers",  # It loses calls, so it must be the last of its batch.
)
def concurrent_clients_see_one_dictionary(scene: Scene) -> None:
    """Clients at different nodes get the answers of one dictionary, however late the calls are."""
    Ring(scene, nodes=6).stored_key()
    # Each row takes the ring anew, so that a deadlock in one hides no harm in the next.
    each_row(scene, (_cross, _overlap, _lose), lambda row: row(scene, Ring(scene, nodes=6)))


def _cross(scene: Scene, ring: Ring) -> None:
    middle = ring.topology.middle
    successor = ring.topology.successor
    for commands, needs in (["save"], []), (["save", "remove"], [_REMOVES]):
        ahead = {node: ring.key(middle(successor(node + 1))) for node in ring.nodes}
        rounds = []
        for command in commands:
            rounds.append([Ask(command, key, node) for node, key in ahead.items()])
        with relying_on(scene, *needs):
            ring.judge_together(steps.CROSSING, rounds)


def _overlap(scene: Scene, ring: Ring) -> None:
    def rounds(key: Key, commands: list[str], nodes: Sequence[int]) -> list[list[Ask]]:
        return [[Ask(command, key, node) for node in nodes] for command in commands]

    def meet(commands: list[str]) -> None:
        # A request at the owner itself is not held, so it would end before the others arrive.
        key = ring.key()
        others = [node for node in ring.nodes if node != ring.owner(key)]
        ring.judge_together(steps.MEETING, rounds(key, commands, others))

    commands = ["save", ring.read, "remove", "find"]
    with relying_on(scene, _SAVES, _FINDS, _REFUSES):
        meet(commands[:2])
    with relying_on(scene, _SAVES, _FINDS, _REFUSES, _REMOVES, _MISSES):
        meet(commands)
        for key in ring.key(), ring.key(ring.nodes[0]):
            turns = zip(itertools.cycle(commands), ring.nodes * 3)
            mixed = [Ask(command, key, node) for command, node in turns]
            ring.judge_together(steps.LATE, [*rounds(key, commands, ring.nodes), mixed])


def _lose(scene: Scene, ring: Ring) -> None:
    for removes, fault in itertools.product((False, True), steps.LOSSES):
        key = ring.key()
        owner, before = ring.near(key)
        script = [("save", owner), ("remove", before)] if removes else [("save", before)]
        script += [(ring.read, owner), (ring.read, before)]
        needs = [_REMOVES, _MISSES] if removes else [_FINDS]
        with relying_on(scene, *needs):
            ring.judge_together(fault, [[Ask(command, key, node)] for command, node in script])


@check(points=2, requirement="R9", milestone=3, name="A large ring and a full ring work")
def larger_ring_works(scene: Scene) -> None:
    """Nodes and keys have ids below 2^m, for the m that the registry was given."""
    _judge_whole_ring(scene, Ring(scene, nodes=4, m=7))


@scenario_of(larger_ring_works)
def every_id_has_a_node(scene: Scene) -> None:
    _judge_whole_ring(scene, Ring(scene, nodes=4, m=2))


def _judge_whole_ring(scene: Scene, ring: Ring) -> None:
    def judge_tables() -> None:
        with relying_on(scene, "finger_tables_are_right"):
            ring.judge_tables(model.judge_fingers)

    def judge_keys() -> None:
        ring.judge_tables(model.judge_predecessor)
        for k, node in itertools.product(ring.topology.edges(), ring.nodes):
            key = ring.key(k)
            ring.save(key, node)
            ring.judge("find", key)

    def judge_owners() -> None:
        with relying_on(scene, _SAVES, _FINDS):
            for k, node in itertools.product(ring.topology.edges(), ring.nodes):
                key = ring.key(k)
                ring.judge_owner(ring.save(key, node))
                ring.judge_owner(ring.judge("find", key))

    each_row(scene, (judge_tables, judge_keys, judge_owners), lambda judge: judge())


@_of_six(points=6, name="find names the owner, whichever node is asked")
def find_is_the_same_everywhere(scene: Scene) -> None:
    """find returns True and the id of the node that has the key."""
    ring = Ring(scene, nodes=6)
    with setting_up():
        ordinary = ring.key()
        ring.save(ordinary)
    ring.judge("find", ordinary)
    key, node = ring.example()
    with setting_up(_SAVES):
        ring.save(key)
    with ring.in_the_example():
        ring.judge(ring.read, key, node)
    for node in ring.nodes:
        ring.judge("find", ordinary, node)
    with setting_up(_SAVES):
        key = ring.key()
        _, before = ring.near(ordinary)
        ring.save(key, before)
    ring.judge(ring.read, key)  # That save must have brought its text along.
    for k in ring.topology.edges():
        with setting_up(_SAVES):
            key = ring.key(k)
            ring.save(key)
        for node in *ring.near(key), ring.far(key):
            ring.judge("find", key, node)
    # The owners come last, so that a wrong one hides no lost key.
    ring.judge_owner(ring.judge(ring.read, ordinary))
    for key, node in itertools.product(list(ring.entries), ring.nodes):
        if node in (*ring.near(key), ring.far(key)) or key == ordinary:
            ring.judge_owner(ring.judge("find", key, node))


@_of_six(points=5, name="A removed key is gone and can be saved again", outcome=model.CAME_BACK)
def removed_key_is_gone(scene: Scene) -> None:
    """remove deletes the key, and returns True and the id of its owner."""
    ring = Ring(scene, nodes=6)
    ordinary = ring.stored_key()
    key, node = ring.example()
    with setting_up(_SAVES):
        ring.save(key)
    with ring.in_the_example():
        ring.judge("remove", key, node)
    for node in ring.near(ordinary):
        ring.ask("find", ordinary, node)  # The node must not remember this answer.
        ring.judge("remove", ordinary, node)
        for command in "find", ring.read, "remove":
            ring.judge_gone(command, ordinary, node)
        ring.judge("save", ordinary)
        ring.judge(ring.read, ordinary)
    middles = {ring.topology.middle(node) for node in ring.nodes}
    for k in sorted(middles - set(ring.topology.edges())):
        with setting_up(_SAVES):
            key = ring.key(k)
            ring.save(key)
        ring.judge_owner(ring.judge("remove", key, ring.far(key)))
    for k, node in zip(ring.topology.edges(), itertools.cycle(ring.nodes)):
        with setting_up(_SAVES):
            key = ring.key(k)
            ring.save(key, node)
        ring.judge_owner(ring.judge("remove", key, node))


@_of_three(
    points=4,
    name="A key that was never saved is not found or removed",
    outcome=model.IMPOSSIBLE_ANSWERS,
)
def missing_key_is_not_found(scene: Scene) -> None:
    """find and remove return False for a key that is not stored."""
    ring = Ring(scene, nodes=3)
    ring.stored_key()
    key = ring.key()
    for node, command in itertools.product(ring.near(key), ("find", ring.read)):
        ring.judge(command, key, node)
    with relying_on(scene, _REMOVES):
        for node in ring.near(key):
            ring.judge("remove", key, node)


@_of_three(points=2, requirement="R9", name="Keys with the same id are all kept")
def keys_of_one_id_do_not_collide(scene: Scene) -> None:
    """Different keys may have the same id."""
    ring = Ring(scene, nodes=3)
    first = ring.stored_key()
    second = ring.key(first.id)
    unsaved = ring.key(first.id)
    if ring.ask("find", ring.key()).success is False:  # Otherwise it finds keys of any id.
        ring.judge("find", unsaved)
    ring.judge("save", second)
    ring.judge(ring.read, first)
    ring.judge(ring.read, second)
    with relying_on(scene, _REMOVES), setting_up(_REMOVES):
        ring.judge("remove", first)
    ring.judge(ring.read, second)
    with relying_on(scene, _MISSES):
        ring.judge("remove", unsaved)


@_of_three(points=4, name="A key that exists is not saved again")
def second_save_of_a_key_fails(scene: Scene) -> None:
    """save returns False for a key that is stored, and the key keeps its text."""
    ring = Ring(scene, nodes=3)
    key = ring.stored_key()
    refused = []
    for node in ring.near(key):
        refused.append(ring.judge("save", key, node).text)
        ring.judge(ring.read, key)
    if ring.read != "get" and scene.milestone in (0, 4, 5):  # Only a handoff shows the text.
        handoff = ring.leave(ring.owner(key))
        if handoff.texts.get(key) in refused:
            ring.judge("find", key)


@check(points=3, requirement="R9", milestone=3, name="A ring of one node works", batch="growing")
def ring_of_one_works(scene: Scene) -> None:
    """The only node of a ring owns every key."""
    ring = Ring(scene, nodes=1)
    for key in map(ring.key, ring.topology.edges()):
        ring.save(key)
        ring.judge("find", key)
    reply = scene.known(Habits).wrong_get
    require(not reply, "get of a key that is saved: True and its text (R11)", reply, certain=True)
    with relying_on(scene, _FINDS):
        for key in list(ring.entries):
            ring.judge_owner(ring.judge("find", key))
