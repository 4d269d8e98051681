"""The checks of the registry alone."""

import contextlib
import random
import re

from labtools.author import Failed, Scene, check, require, wait
from labtools.grading.checks.lab05.answers import ids_in, is_refusal, replied
from labtools.grading.checks.lab05.cluster import Cluster, M
from labtools.grading.checks.lab05.programs import Habits

_EXAMPLE_IDS = [24, 26, 2, 16, 31, 25]


def _populate(ring: Cluster, count: int) -> dict[int, int]:
    """Register fake nodes where that works: the faults of real ones then cost nothing here."""
    return ring.populate(count, ring.scene.known(Habits).wants_nodes)


@check(points=6, requirement="R4", milestone=1, name="The registry lists all nodes with their ids")
def registry_lists_all_nodes(scene: Scene) -> None:
    """The registry knows every node's address, each under another id."""
    ring = Cluster(scene, 0)
    ports = sorted(_populate(ring, 6))
    result = ring.client.ask(ring.front, "get_info")
    expected = f"a line `id: address` for each of the ports {ports}"
    require(sorted(port for _, port in result.peers) == ports, expected, str(result))
    ids = {node_id for node_id, _ in result.peers}
    require(len(ids) == 6, "six different ids", str(result), certain=True)


@check(points=3, requirement="R2", milestone=1, name="The six nodes get the ids of the example")
def ids_are_those_of_the_example(scene: Scene) -> None:
    """Ids are drawn at random with seed 0, which gives 24, 26, 2, 16, 31 and 25 for m=5."""
    ring = Cluster(scene, 0)
    ids = list(_populate(ring, 6).values())
    # Only a ring that is filled shows the whole range of the draws, and draws that collide.
    m = 2 if ring.nodes else 4
    drawn = list(_populate(Cluster(scene, 0, m), 2**m).values())
    expected = f"with m={m}, {2**m} nodes get the ids from 0 to {2**m - 1}, each once"
    require(sorted(drawn) == list(range(2**m)), expected, drawn, certain=True)
    if ids != _EXAMPLE_IDS and ids in _other_draws():
        scene.remark(f"The ids {ids} come from seed 0, but not from random.randint.")
    else:
        require(ids == _EXAMPLE_IDS, f"the ids {_EXAMPLE_IDS}", ids, certain=True)


def _other_draws() -> list[list[int]]:
    """Return the first six ids of other fair ways to draw them with seed 0."""
    bits = random.Random(0)
    pool = random.Random(0)
    free = list(range(2**M))
    fractions = random.Random(0)
    draws = (
        [bits.getrandbits(M) for _ in free],
        [int(fractions.random() * 2**M) for _ in free],
        [free.pop(pool.randrange(len(free))) for _ in range(6)],
    )
    return [list(dict.fromkeys(draw))[:6] for draw in draws]


@check(points=2, requirement="R3", milestone=1, name="A full ring admits no further node")
def full_ring_takes_no_node(scene: Scene) -> None:
    """With 2^m nodes in the ring, register returns -1 and a reason."""
    ring = Cluster(scene, 0, m=1)
    ids = sorted(_populate(ring, 2).values())
    require(len(set(ids)) == 2, "two different ids for m=1", ids, certain=True)
    before = ring.listed()
    expected = "register returns -1 and a reason: the ring is full"
    if ring.nodes:
        third = ring.start_node()
        wait(lambda: third.back.calls, third.program, timeout=10, expected="the node registers")
        call = wait(third.registration, ring.registry, timeout=3, expected=expected)
    else:
        call = ring.register(scene.new_port())
    is_refused = is_refusal(call) or re.search(r"(?i)-1|false|full", replied(call))
    require(is_refused, expected, call.error or replied(call), certain=bool(call.replies))
    after = ring.listed()
    require(after == before, f"the registry lists its two nodes as before: {before}", after)
    if scene.milestone in (0, 4, 5) and before:
        _check_id_is_reused(ring, before)


def _check_id_is_reused(ring: Cluster, ids: dict[int, int]) -> None:
    """Deregister a node of a full ring, and register it again. `ids` has the ids by port."""
    port = min(ids)
    if not _has_deregistered(ring, port):
        return
    call = ring.register(port)
    reply = replied(call)
    is_back = ids[port] in ids_in(reply) and ring.listed() == ids
    expected = f"a node that comes back gets the free id {ids[port]}"
    require(is_back, expected, call.error or reply)


def _has_deregistered(ring: Cluster, port: int) -> bool:
    """Take an address out of the registry, unless a node runs there; tell whether that works."""
    if ring.nodes:
        return False
    with contextlib.suppress(Failed):  # Other checks are about that.
        listed = ring.listed()
        if port in listed:
            ring.deregister(listed[port])
            return port not in ring.listed()
    return False


@check(points=1, requirement="R15", milestone=4, name="deregister refuses an unknown id")
def unknown_id_is_not_deregistered(scene: Scene) -> None:
    """deregister returns False for an id that no node has."""
    ring = Cluster(scene, 0)
    ((port, known),) = _populate(ring, 1).items()
    _check_refusal(ring, (known + 1) % 2**M)
    if _has_deregistered(ring, port):
        _check_refusal(ring, known)


def _check_refusal(ring: Cluster, unknown: int) -> None:
    result = ring.deregister(unknown)
    error = result.call.error if result.call else ""
    seen = error or result.wire or "an empty reply"
    is_answered = bool(result.wire) or seen.startswith("UNKNOWN")  # Its handler has raised.
    require(result.success is False, f"deregister({unknown}) returns False", seen, is_answered)
