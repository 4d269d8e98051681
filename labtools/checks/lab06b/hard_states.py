"""Lab 6b: clients of a real cluster, under a fixed schedule of faults."""

import functools
import itertools

from labtools.author import Scene, check, setting_up
from labtools.checks.lab06.programs.server import described
from labtools.checks.lab06b.driver.store import DIVERGENCE, Pair, StoreCluster, pair
from labtools.checks.lab06b.driver.subject import FAILOVER, MAJORITY
from labtools.rules.messages import agrees
from labtools.rules.task import APPEND


@check(
    points=4,
    requirement="R9",
    milestone=4,
    name="The stores agree after clients have written through faults",
    outcome=DIVERGENCE,
)
def stores_agree_after_faults(scene: Scene) -> None:
    """No acknowledged write is lost and the stores agree, under lost, late and repeated calls."""
    store = StoreCluster(scene)
    cluster = store.cluster
    append = described(scene, APPEND)
    kept = [store.begin()]
    doubtful = pair(scene)
    scene.network.disturb(duplicate=1, delay=0.02, when=lambda call: call.method is append)
    kept += _write_at_once(store, [pair(scene) for _ in range(3)])
    old = store.leader
    cluster.isolate(old)
    replies = cluster.servers[old].launch("SetVal", *doubtful)
    with setting_up(FAILOVER):
        store.find_leader(store.followers, above=store.term)
    with setting_up(MAJORITY):  # Two entries make the new log the longer one too: see BY_INDEX.
        kept += [store.set(*pair(scene)) for _ in range(2)]
        store.expect([store.leader], *kept[-1])
    cluster.heal()
    store.follow_the_leader()
    if any(agrees(reply) for reply in replies):
        kept.append(doubtful)
    doubtful_key, _ = doubtful
    store.audit(kept, [doubtful_key])


def _write_at_once(store: StoreCluster, pairs: list[Pair]) -> list[Pair]:
    """Let a client for each pair write it at the leader; return those that get True."""
    store.scene.note_step(f"{len(pairs)} clients call SetVal at server {store.leader} at once")

    def write(number: int) -> bool:
        client = store.cluster.servers[store.leader].called_by(f"client {number + 1}")
        return agrees(client.attempt("SetVal", *pairs[number]))

    writes = [functools.partial(write, number) for number in range(len(pairs))]
    results = store.scene.concurrently(*writes)
    return list(itertools.compress(pairs, results))
