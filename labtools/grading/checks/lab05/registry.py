"""Lab 5: the tests of the registry alone."""

import random
import re
from collections.abc import Callable

from labtools.author import Failed, Scene, check, require
from labtools.grading.checks.lab05.client import is_refusal, replied
from labtools.grading.checks.lab05.ring import REGISTRY_PORT, M, Ring
from labtools.grading.harness.scene import START_TIME

EXAMPLE_IDS = [24, 26, 2, 16, 31, 25]


def _nodes_only_if_needed(test: Callable[[Scene, bool], None]) -> Callable[[Scene], None]:
    """Let the judge register addresses, so that a fault of the nodes costs nothing here.

    A registry that calls its nodes, or wants more than an address, gets a second try with them.
    """

    def run(scene: Scene) -> None:
        try:
            test(scene, False)
        except Failed:
            if "no_node" in scene.learned:
                raise
            for program in scene.programs:
                program.stop()
            test(scene, True)

    run.__name__, run.__doc__, run.__module__ = test.__name__, test.__doc__, test.__module__
    return run


@check(points=7, requirement="R4", milestone=1, name="The registry lists all nodes with their ids")
@_nodes_only_if_needed
def registry_lists_all_nodes(scene: Scene, with_nodes: bool) -> None:
    """The registry knows every node's address, each under another id."""
    ring = Ring(scene, 0, m=3)  # so few ids that the draws collide
    ports = sorted(ring.populate(6, with_nodes))
    result = ring.client.ask(ring.front, "get_info")
    expected = f"a line `id: address` for each of the ports {ports}"
    require(sorted(port for _, port in result.peers) == ports, expected, str(result))
    ids = {node_id for node_id, _ in result.peers}
    require(len(ids) == 6, "six different ids", str(result), certain=True)


@check(points=3, requirement="R2", milestone=1, name="The six nodes get the ids of the example")
@_nodes_only_if_needed
def ids_are_those_of_the_example(scene: Scene, with_nodes: bool) -> None:
    """Ids are drawn at random with seed 0, which gives 24, 26, 2, 16, 31 and 25 for m=5."""
    ring = Ring(scene, 0, port=scene.port(REGISTRY_PORT))
    ids = list(ring.populate(6, with_nodes).values())
    if ids != EXAMPLE_IDS and ids in _other_draws():
        scene.remark(f"The ids {ids} come from seed 0, but not from random.randint.")
    else:
        require(ids == EXAMPLE_IDS, f"the ids {EXAMPLE_IDS}", ids, certain=True)


def _other_draws() -> list[list[int]]:
    """Return the first six ids of other fair ways to draw them with seed 0."""
    bits, pool, free = random.Random(0), random.Random(0), list(range(2**M))
    fractions = random.Random(0)
    draws = (
        [bits.getrandbits(M) for _ in free],
        [int(fractions.random() * 2**M) for _ in free],
        [free.pop(pool.randrange(len(free))) for _ in range(6)],
    )
    return [list(dict.fromkeys(draw))[:6] for draw in draws]


@check(points=2, requirement="R3", milestone=1, name="A full ring admits no further node")
@_nodes_only_if_needed
def full_ring_takes_no_node(scene: Scene, with_nodes: bool) -> None:
    """With 2^m nodes in the ring, register returns -1 and a reason."""
    ring = Ring(scene, 0, m=1)
    ids = sorted(ring.populate(2, with_nodes).values())
    require(ids == [0, 1], "the ids 0 and 1 for m=1", ids, certain=True)
    before, expected = ring.listed(), "register returns -1 and a reason: the ring is full"
    if with_nodes and not scene.learned.get("unrelayed"):
        third = ring.start_node()
        scene.until(lambda: third.back.calls, "the node registers", START_TIME, third.program)
        call = scene.until(third.registration, expected, 3, ring.registry)
    else:
        call = ring.register(ring.spare_port())
    is_refused = is_refusal(call) or re.search(r"(?i)-1|false|full", replied(call))
    require(is_refused, expected, call.error or replied(call))
    after = ring.listed()
    require(after == before, f"the registry lists its two nodes as before: {before}", after)


@check(points=1, requirement="R15", milestone=4, name="deregister refuses an unknown id")
@_nodes_only_if_needed
def unknown_id_is_not_deregistered(scene: Scene, with_nodes: bool) -> None:
    """deregister returns False for an id that no node has."""
    ring = Ring(scene, 0)
    unknown = (min(ring.populate(1, with_nodes).values()) + 1) % 2**M
    result = ring.deregister(unknown)
    seen = (result.call and result.call.error) or result.wire or "an empty reply"
    require(result.success is False, f"deregister({unknown}) returns False", seen)
