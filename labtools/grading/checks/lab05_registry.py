"""Lab 5: the tests of the registry alone."""

import random
import re
from collections.abc import Callable

from labtools.grading.checks.lab05_client import is_refusal, replied
from labtools.grading.checks.lab05_ring import REGISTRY_PORT, M, Ring
from labtools.grading.scene import START_TIME, Failed, Scene, check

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

    return run


@_nodes_only_if_needed
def registry_lists_all_nodes(scene: Scene, with_nodes: bool) -> None:
    ring = Ring(scene, 0, m=3)  # so few ids that the draws collide
    ports = sorted(ring.populate(6, with_nodes))
    result = ring.client.ask(ring.front, "get_info")
    expected = f"a line `id: address` for each of the ports {ports}"
    check(sorted(port for _, port in result.peers) == ports, expected, str(result))
    ids = {node_id for node_id, _ in result.peers}
    check(len(ids) == 6, "six different ids", str(result), certain=True)


@_nodes_only_if_needed
def ids_are_those_of_the_example(scene: Scene, with_nodes: bool) -> None:
    ring = Ring(scene, 0, port=scene.port(REGISTRY_PORT))
    ids = list(ring.populate(6, with_nodes).values())
    if ids != EXAMPLE_IDS and ids in _other_draws():
        scene.remark(f"The ids {ids} come from seed 0, but not from random.randint.")
    else:
        check(ids == EXAMPLE_IDS, f"the ids {EXAMPLE_IDS}", ids, certain=True)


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


@_nodes_only_if_needed
def full_ring_takes_no_node(scene: Scene, with_nodes: bool) -> None:
    ring = Ring(scene, 0, m=1)
    ids = sorted(ring.populate(2, with_nodes).values())
    check(ids == [0, 1], "the ids 0 and 1 for m=1", ids, certain=True)
    before, expected = ring.listed(), "register returns -1 and a reason: the ring is full"
    if with_nodes and not scene.learned.get("unrelayed"):
        third = ring.start_node()
        scene.until(lambda: third.back.calls, "the node registers", START_TIME, third.program)
        call = scene.until(third.registration, expected, 3, ring.registry)
    else:
        call = ring.register(ring.spare_port())
    is_refused = is_refusal(call) or re.search(r"(?i)-1|false|full", replied(call))
    check(is_refused, expected, call.error or replied(call))
    after = ring.listed()
    check(after == before, f"the registry lists its two nodes as before: {before}", after)


@_nodes_only_if_needed
def unknown_id_is_not_deregistered(scene: Scene, with_nodes: bool) -> None:
    ring = Ring(scene, 0)
    unknown = (min(ring.populate(1, with_nodes).values()) + 1) % 2**M
    result = ring.deregister(unknown)
    seen = (result.call and result.call.error) or result.wire or "an empty reply"
    check(result.success is False, f"deregister({unknown}) returns False", seen)
