"""Lab 6b: schedules of faults for the states that chance would take long to reach.

The invariants judge what happens in them. A schedule itself asserts only that the cluster recovers.
"""

import functools
import random
from collections.abc import Callable

from labtools.author import Scene, check, pass_time, wait
from labtools.grading.checks.lab06.messages import agrees
from labtools.grading.checks.lab06.server import APPEND, HEARTBEAT, VOTE, Server, described
from labtools.grading.checks.lab06b.invariants import (
    DIVERGENCE,
    LOSS,
    check_commits,
    committed_in_its_term,
    logs_match,
)
from labtools.grading.checks.lab06b.store import (
    CHANGE_OF_LEADER,
    Pair,
    Store,
    carries,
    pair,
    value_at,
)

_REPAIR_TIME = 1.0  # s for a leader to find the end of a short log, and send what follows
_CLIENT_TIME = 0.3  # s after which a client goes on without a reply


@check(
    points=3,
    requirement="R4",
    milestone=3,
    name="Copies of an earlier term's entry commit nothing",
    excused_by=CHANGE_OF_LEADER,
    invariants=[committed_in_its_term],
    outcome=LOSS,
)
def earlier_terms_are_not_counted(scene: Scene) -> None:
    """A leader commits only by copies of an entry of its own term, and by replies of that term."""
    store = Store(scene)
    first, cluster = store.begin(), store.cluster
    one, (voter, rival) = store.leader, store.followers
    # Figure 8 of the paper: two leaders in turn append entries that nobody else gets.
    cluster.allow(lambda it: False, "no call arrives")
    old = store.propose(3)
    store.elect(rival, voter)
    newer = store.propose()
    # The first leads again. A majority gets its old entries, yet the rival can still replace them.
    store.elect(one, voter)
    _replicate(store, [voter], old)
    for key, _ in old:
        value_at(cluster.servers[one], key)
    last = _lead_with_stale_knowledge(store, voter, rival, newer)
    check_commits(scene.history)
    cluster.heal()
    with store.accepting_votes_by_index():
        store.follow_the_leader()
        store.audit([first], dict(old + newer + last))


def _replicate(store: Store, followers: list[int], pairs: list[Pair]) -> None:
    """Let only the leader's calls to these servers arrive, until it knows that they have pairs."""
    leader = store.leader
    store.cluster.allow(
        lambda it: it.sender == leader and it.receiver in followers,
        f"only the calls of server {leader} to the servers {followers} arrive",
    )

    def is_known(key: str, follower: int) -> bool:
        return any(
            (it.term, it.receiver) == (store.term, follower) and it.call.returned
            for it in store.carriers(key)
            if agrees(it.call.reply)
        )

    wait(lambda: all(is_known(key, i) for key, _ in pairs for i in followers), timeout=_REPAIR_TIME)
    pass_time(HEARTBEAT / 2)  # for the leader to act on the last reply


def _lead_with_stale_knowledge(
    store: Store, voter: int, rival: int, pairs: list[Pair]
) -> list[Pair]:
    """Let the rival shorten all logs, and the leader lead once more; return its new write.

    Its old match index and a reply of its old term then confirm the index of an entry that it alone
    has. If it has committed its old entries by a no-op of its own term, the rival cannot win.
    """
    cluster, network, one = store.cluster, store.scene.network, store.leader
    lane, append = f"server {one}", described(store.scene, APPEND)
    held = network.hold(
        lambda call: call.sender == lane and call.method is append,
        f"the replies to AppendEntries of {lane} are held back",
        replies=True,
    )
    wait(lambda: held.caught, timeout=2 * HEARTBEAT)
    if not (term := cluster.favour(rival, [voter])):
        return []
    store.leader, store.term = rival, term
    _replicate(store, [one, voter], pairs)
    store.elect(one, voter)
    key, value = pair(store.scene)
    cluster.allow(
        lambda it: (it.sender, it.receiver) == (one, rival) and not carries(it.call, key),
        f"only the calls of {lane} to server {rival} arrive, but none with {key}",
    )
    before = len(held.caught)  # some look for a majority only when a reply of this term comes
    wait(lambda: held.caught[before:], timeout=1.5 * HEARTBEAT)
    replies = cluster.servers[one].launch("SetVal", key, value)
    wait(lambda: store.carriers(key), timeout=3 * HEARTBEAT)
    held.lift()
    wait(lambda: replies, timeout=HEARTBEAT)
    value_at(cluster.servers[one], key)
    return [(key, value)]


@check(
    points=4,
    requirement="R9",
    milestone=4,
    name="The stores agree after clients have written through faults",
    excused_by=[*CHANGE_OF_LEADER, "conflicting_entries_are_replaced"],
    invariants=[logs_match],
    outcome=DIVERGENCE,
)
def stores_agree_after_faults(scene: Scene) -> None:
    """Logs match and no acknowledged write is lost, whichever calls are lost, late or repeated."""
    store = Store(scene)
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
            dice = random.Random(scene.random.random())
            plans = [client.plan(shared) for client in clients]
            scene.concurrently(functools.partial(move, store, dice), *plans)
            cluster.allow_all()
        cluster.heal()
        store.follow_the_leader()
        written = {key: value for client in clients for key, value in client.written}
        kept += [it for client in clients for it in client.acknowledged if it[0] != shared]
        store.audit(kept, written.keys() - dict(kept).keys())


class _Client:
    """One of several clients that call at the same time."""

    def __init__(self, store: Store, lane: str) -> None:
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


def _cut_off_the_leader(store: Store, dice: random.Random) -> None:
    pass_time(dice.uniform(0, 2 * HEARTBEAT))
    store.cluster.allow(lambda it: store.leader not in it[:2], f"server {store.leader} is cut off")
    store.cluster.elects(above=store.term)


def _elect_any(store: Store, dice: random.Random) -> None:
    """Give any server the first chance in a new election, also the leader."""
    pass_time(dice.uniform(0, 2 * HEARTBEAT))
    candidate = dice.choice(store.cluster.others())
    store.cluster.favour(candidate, store.cluster.others(candidate))


def _suspend_the_leader(store: Store, dice: random.Random) -> None:
    pass_time(dice.uniform(0, 2 * HEARTBEAT))
    store.cluster.servers[store.leader].suspend(1)
    wait(lambda: max(store.cluster.reigns())[0] > store.term, timeout=1, every=0.02)


def _suspend_a_follower(store: Store, dice: random.Random) -> None:
    store.cluster.servers[dice.choice(store.cluster.others(store.leader))].suspend(1)
