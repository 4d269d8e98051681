"""Lab 6b: clients of a real cluster, under a schedule of faults."""

import functools
import random
from collections.abc import Callable

from labtools.author import Scene, check, pass_time, wait
from labtools.grading.checks.lab06.messages import agrees
from labtools.grading.checks.lab06.server import APPEND, VOTE, Server, described
from labtools.grading.checks.lab06.settings import HEARTBEAT
from labtools.grading.checks.lab06b.rules import DIVERGENCE
from labtools.grading.checks.lab06b.store import CAUSES, Pair, StoreCluster, pair

_CLIENT_TIME = 0.3  # s after which a client goes on without a reply


@check(
    points=4,
    requirement="R9",
    milestone=4,
    name="The stores agree after clients have written through faults",
    excused_by=CAUSES,
    outcome=DIVERGENCE,
    batch="cluster",
)
def stores_agree_after_faults(scene: Scene) -> None:
    """No acknowledged write is lost and the stores agree, under lost, late and repeated calls."""
    store = StoreCluster(scene)
    kept, cluster = [store.begin()], store.cluster
    clients = [_Client(store, f"client {k}") for k in (1, 2, 3)]
    shared = pair(scene)[0]
    # A SetVal that a follower passes on is left alone: a duplicate of it would be a second write.
    between = described(scene, VOTE), described(scene, APPEND)
    scene.network.disturb(loss=0.05, duplicate=0.3, delay=0.1, when=lambda it: it.method in between)
    moves = [_cut_off_the_leader, _elect_any, _suspend_the_leader, _suspend_a_follower]
    with store.accepting_votes_by_index():
        for move in scene.random.sample(moves, len(moves)):
            store.leader, store.term = cluster.leader()
            scene.note_step("three clients write and read, at any server")
            rng = random.Random(scene.random.random())
            plans = [client.plan(shared) for client in clients]
            scene.concurrently(functools.partial(move, store, rng), *plans)
            cluster.allow_all()
        cluster.heal()
        store.follow_the_leader()
        written = {key: value for client in clients for key, value in client.written}
        kept += [it for client in clients for it in client.acknowledged if it[0] != shared]
        store.audit(kept, written.keys() - dict(kept).keys())


class _Client:
    """One of several clients that call at the same time."""

    def __init__(self, store: StoreCluster, lane: str) -> None:
        self.written: list[Pair] = []
        self.acknowledged: list[Pair] = []
        self._store = store
        self._servers = {i: server.called_by(lane) for i, server in store.cluster.servers.items()}

    def plan(self, shared: str) -> Callable[[], None]:
        """Draw two writes now, so that the seed repeats them; return a function that makes them."""
        scene = self._store.scene
        pairs: list[Pair] = [pair(scene), (shared, pair(scene)[1])]
        scene.random.shuffle(pairs)
        self.written += pairs
        ids = self._store.leader, scene.random.choice(list(self._servers))
        steps = [(self._servers[i], each) for i, each in zip(ids, pairs, strict=True)]
        return functools.partial(self._write, scene.random.uniform(0, HEARTBEAT), steps)

    def _write(self, delay: float, steps: list[tuple[Server, Pair]]) -> None:
        pass_time(delay)
        for server, (key, value) in steps:
            if agrees(server.attempt("SetVal", key, value, timeout=_CLIENT_TIME)):
                self.acknowledged.append((key, value))
            server.attempt("GetVal", key, timeout=_CLIENT_TIME)


def _cut_off_the_leader(store: StoreCluster, rng: random.Random) -> None:
    pass_time(rng.uniform(0, 2 * HEARTBEAT))
    store.cluster.allow(lambda it: store.leader not in it[:2], f"server {store.leader} is cut off")
    store.cluster.elects(above=store.term)


def _elect_any(store: StoreCluster, rng: random.Random) -> None:
    """Give any server the first chance in a new election, also the leader."""
    pass_time(rng.uniform(0, 2 * HEARTBEAT))
    candidate = rng.choice(store.cluster.others())
    store.cluster.favour(candidate, store.cluster.others(candidate))


def _suspend_the_leader(store: StoreCluster, rng: random.Random) -> None:
    pass_time(rng.uniform(0, 2 * HEARTBEAT))
    store.cluster.servers[store.leader].suspend(1)
    wait(lambda: max(store.cluster.reigns())[0] > store.term, timeout=1, every=0.02)


def _suspend_a_follower(store: StoreCluster, rng: random.Random) -> None:
    store.cluster.servers[rng.choice(store.cluster.others(store.leader))].suspend(1)
