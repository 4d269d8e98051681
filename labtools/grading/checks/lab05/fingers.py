"""The checks of the finger tables, and of their use."""

import functools
import time
from collections import Counter

from labtools.author import Scene, check, pass_time, require
from labtools.grading.checks.lab05 import rules
from labtools.grading.checks.lab05.cluster import Cluster
from labtools.grading.checks.lab05.walks import judge, main_walk

_of_tables = functools.partial(check, requirement="R6", milestone=2, batch="walk")


@_of_tables(
    points=7, name="Each node has the right finger table", excused_by="fingers_are_listed_once"
)
def finger_tables_are_right(scene: Scene) -> None:
    """The fingers of p are the successors of p+1, p+2, p+4, and so on."""
    with scene.essential():
        judge(scene, rules.FINGERS)
    judge(scene, rules.ONCE)  # An older rubric has no other row for this.


@_of_tables(points=2, name="A finger table has no duplicates")
def fingers_are_listed_once(scene: Scene) -> None:
    """Each finger is listed once."""
    judge(scene, rules.ONCE)


@check(
    points=2, requirement="R7", milestone=2, name="A node asks for its finger table every second"
)
def nodes_ask_the_registry_every_second(scene: Scene) -> None:
    """A node renews its predecessor and its fingers once a second."""
    ring = Cluster(scene, 1)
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
    batch="walk",
)
def lookup_takes_the_farthest_finger(scene: Scene) -> None:
    """A request goes to the farthest finger that does not pass the key's id."""
    scene.once(main_walk).require(rules.ROUTES)
