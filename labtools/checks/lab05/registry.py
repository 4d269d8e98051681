"""The checks of the registry alone."""

import contextlib
import random
import re

from labtools.author import Failed, Scene, check, require, scenario_of, setting_up, wait
from labtools.checks.lab05.answers import ids_in, is_refusal, quoted, replied
from labtools.checks.lab05.cluster import Cluster, M, Refused
from labtools.checks.lab05.programs import Habits

_EXAMPLE_IDS = [24, 26, 2, 16, 31, 25]
_RETRIES = 6  # of a refused registration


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
    ids = _populate(ring, 6)
    drawn = list(ids.values())
    if drawn != _EXAMPLE_IDS and drawn in _other_draws():
        scene.remark(f"The ids {drawn} come from seed 0, but not from random.randint.")
    else:
        _require_the_example(ring, ids)
    # Only a ring that is filled shows the whole range of the draws, and draws that collide.
    small = _small_ring(scene)
    try:
        _fill(small)
    except Refused as refused:
        if not _keeps_refusing(small, refused):
            raise


def _small_ring(scene: Scene) -> Cluster:
    """Return an empty ring that can be filled. Real nodes are slow to start, so they get fewer."""
    return Cluster(scene, 0, m=2 if scene.known(Habits).wants_nodes else 4)


def _keeps_refusing(ring: Cluster, refused: Refused) -> bool:
    """Tell whether a registry that has refused a node too early also refuses the next ones.

    If so, it treats the ring as full (R3). If not, it has given up drawing a free id (R2).
    """
    refused.steps = list(ring.scene.tried)  # The report ends at the first refusal.
    for _ in range(_RETRIES):
        with contextlib.suppress(Refused):
            _populate(ring, 1)
            return False
    return True


def _require_the_example(ring: Cluster, ids: dict[int, int]) -> None:
    for (port, node_id), wanted in zip(ids.items(), _EXAMPLE_IDS, strict=True):
        if node_id != wanted:
            expected = f"the id {wanted}, since the ids are {_EXAMPLE_IDS}"
            raise ring.wrong_id(expected, {port: node_id}, certain=True)


def _fill(ring: Cluster) -> None:
    """Give out all ids. Each is judged at once, so that a later refusal hides no wrong one."""
    size = 2**ring.m
    expected = f"with m={ring.m}, {size} nodes get the ids from 0 to {size - 1}, each once"
    ids: dict[int, int] = {}
    for _ in range(size):
        ids |= _populate(ring, 1)
        ring.require_ids(ids, expected, size)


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
    try:
        ids = _populate(ring, 2)
    except Refused as refused:
        if _keeps_refusing(ring, refused):
            raise
        with setting_up(ids_are_those_of_the_example):
            raise
    ring.require_ids(ids, "two different ids for m=1")
    before = ring.listed()
    expected = "register returns -1 and a reason: the ring is full"
    if ring.nodes:
        third = ring.start_node()
        wait(lambda: third.back.calls, third.program, timeout=10, expected="the node registers")
        call = wait(third.registration, ring.registry, timeout=3, expected=expected)
    else:
        call = ring.register(scene.new_port())
    is_refused = is_refusal(call) or re.search(r"(?i)-1|false|full", replied(call))
    require(is_refused, expected, quoted(call), certain=bool(call.replies))
    after = ring.listing()
    nodes = ", ".join(f"{node_id} on port {port}" for port, node_id in before.items())
    expected = f"the registry lists its nodes as before: {nodes or 'none'}"
    require(after.ids_by_port == before, expected, str(after))
    if scene.milestone in (0, 4, 5) and before:
        _check_id_is_reused(ring, before)


@scenario_of(full_ring_takes_no_node)
def ring_with_a_free_id_is_not_full(scene: Scene) -> None:
    """A wrong limit such as 2*m is right for m=1, so fill a larger ring too."""
    ring = _small_ring(scene)
    try:
        _populate(ring, 2**ring.m)
    except Refused as refused:
        if _keeps_refusing(ring, refused):
            raise
    except Failed:
        pass  # The check of the ids fills the same ring, and reports any other failure.


def _check_id_is_reused(ring: Cluster, ids: dict[int, int]) -> None:
    """Deregister a node of a full ring, and register it again. `ids` has the ids by port."""
    port = min(ids)
    if not _has_deregistered(ring, port):
        return
    call = ring.register(port)
    expected = f"a node that comes back gets the free id {ids[port]}"
    require(ids[port] in ids_in(replied(call)), expected, quoted(call))
    after = ring.listing()
    seen = f"the reply to register was: {quoted(call)}\nThen, for get_info, {after}"
    require(after.ids_by_port == ids, f"{expected}, and is listed again", seen)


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
