"""The checks of the finger tables, and of their use."""

import functools
import time
from collections import Counter
from collections.abc import Callable

from labtools.author import Scene, check, pass_time, require, setting_up
from labtools.checks.lab05 import model
from labtools.checks.lab05.cluster import Cluster
from labtools.checks.lab05.programs import Habits
from labtools.checks.lab05.subject import Ring
from labtools.checks.lab05.wording import outcome

_of_tables = functools.partial(check, requirement="R6", milestone=2, batch="fingers")


@_of_tables(points=7, name="Each node has the right finger table", starts_early=True)
def finger_tables_are_right(scene: Scene) -> None:
    """The fingers of p are the successors of p+1, p+2, p+4, and so on."""
    ring = Ring(scene, nodes=6)
    once = "fingers_are_listed_once"
    ring.judge_tables(model.judge_fingers)
    is_older = once not in scene.rubric and not scene._job.source  # a rubric, and no variation
    if not scene._is_dropped(once) or is_older:
        with setting_up(once):  # An older rubric has no other row for this.
            ring.judge_tables(model.judge_duplicates)


@_of_tables(points=2, name="A finger table has no duplicates")
def fingers_are_listed_once(scene: Scene) -> None:
    """Each finger is listed once."""
    Ring(scene, nodes=6).judge_tables(model.judge_duplicates)


@check(
    points=2, requirement="R7", milestone=2, name="A node asks for its finger table every second"
)
def nodes_ask_the_registry_every_second(scene: Scene) -> None:
    """A node renews its predecessor and its fingers once a second."""
    ring = Cluster(scene, scene.known(Habits).fewest_nodes)
    node = ring.nodes[0]
    expected = "a call for the finger table every second"

    def count_polls(meanwhile: Callable[[], object]) -> tuple[set[int], str]:
        begun = time.perf_counter()
        for tick in range(1, 8):
            meanwhile()
            due = begun + 0.4 * tick
            pass_time(max(0, due - time.perf_counter()))
            # A late tick gives a slow timer, or one that each request resets, the time to run out.
            scene.is_in_doubt |= time.perf_counter() > due + 0.5
        counts = Counter(call.method.name for call in node.polls(begun))
        return set(counts.values()), f"in 2.8 s: {dict(counts) or 'no call'}"

    counts, seen = count_polls(lambda: None)
    require({2, 3} & counts, expected, seen, certain=not counts)
    # A request may make a node ask more often, but must not put off its next call.
    commands = [name for name in ("find", "get_info") if name in scene.known(Habits).direct]
    if commands:
        command = commands[0]
        values = [ring.word()] if command == "find" else []
        counts, seen = count_polls(lambda: ring.client.attempt(node.front, command, *values))
        require(max(counts, default=0) >= 2, f"{expected}, also while requests come", seen)


@check(points=3, requirement="R10", milestone=3, name="A lookup jumps over nodes", batch="fingers")
def lookup_takes_the_farthest_finger(scene: Scene) -> None:
    """A request goes to the farthest finger that does not pass the key's id."""
    ring = Ring(scene, nodes=6)
    topology = ring.topology
    ring.stored_key()
    if not scene._is_dropped("finger_tables_are_right"):  # Otherwise no node need show its table.
        with setting_up("finger_tables_are_right"):
            ring.judge_tables(model.judge_fingers)
    for k in dict.fromkeys([topology.ordinary_id(), *map(topology.middle, ring.nodes)]):
        with setting_up("save_goes_to_the_owner"):
            key = ring.key(k)
            saved = ring.save(key)
            expected = f"node {ring.owner(key)} keeps a key with the id {k}"
            is_kept = not saved.hops or ring.owner(key) in saved.ids
            require(is_kept, expected, outcome(saved), certain=True)
        for node in sorted({*ring.nodes} - {ring.owner(key)}):
            again = ring.ask("save", key, node)
            ring.judge_route(again)
            with ring.judging(again):
                model.judge_arrival(topology, again)
        ring.judge_route(ring.ask("find", key, ring.far(key)))
