"""Lab 6b: trials of a submission's own cluster, for rules that a walk has not reached.

They read no message between the servers, so they also work where the grader misreads those.
"""

import contextlib
from collections.abc import Callable, Iterable
from typing import Any

from labtools.author import Failed, Rule, Scene, Unobservable, Unsafe, pass_time, require, wait
from labtools.grading.checks.lab06.messages import agrees
from labtools.grading.checks.lab06.server import APPEND, described
from labtools.grading.checks.lab06.trials import instead
from labtools.grading.checks.lab06b import rules
from labtools.grading.checks.lab06b.rules import LOSS
from labtools.grading.checks.lab06b.store import StoreCluster, pair, value_at, value_in
from labtools.grading.checks.lab06b.world import OUTAGE

_TRIES = 2  # of a plain write, since an election at the wrong time can fail one


def _write(store: StoreCluster) -> None:
    store.expect(store.cluster.others(), *store.begin())


def _overwrite(store: StoreCluster) -> None:
    key, _ = store.begin()
    _, value = store.set(key, pair(store.scene)[1])
    store.expect(store.cluster.others(), key, value)


def _unknown_key(store: StoreCluster) -> None:
    store.begin()
    for server in store.cluster.servers.values():
        found = value_in(server.call("GetVal", pair(store.scene)[0]))
        require(found is None, f"False for a key without a value at {server.lane}", found)


def _write_alone(store: StoreCluster, i: int) -> tuple[str, list[Any]]:
    """Write at a server that is cut off; return the key, and a list that gets the reply."""
    store.cluster.isolate(i)
    key, value = pair(store.scene)
    return key, store.cluster.servers[i].launch("SetVal", key, value)


def _no_commit_alone(store: StoreCluster) -> None:
    store.begin()
    key, _ = _write_alone(store, store.leader)
    if wait(lambda: value_at(store.cluster.servers[store.leader], key), timeout=OUTAGE, every=0.05):
        seen = f"server {store.leader} has the value, though no peer has got the entry"
        raise Unsafe("a write is not committed without a majority", seen, harm=LOSS)


def _no_true_alone(store: StoreCluster, at_a_follower: bool = False) -> None:
    store.begin()
    _, replies = _write_alone(store, i := store.followers[0] if at_a_follower else store.leader)
    if wait(lambda: replies, timeout=OUTAGE) and agrees(replies[0]):
        seen = f"server {i} returns True, though it is cut off from all peers"
        raise Unsafe("SetVal returns True only for a committed write", seen, harm=LOSS)


def _no_true_at_a_follower(store: StoreCluster) -> None:
    _no_true_alone(store, at_a_follower=True)


def _bare_majority(store: StoreCluster) -> None:
    store.begin()
    store.cluster.kill(store.followers.pop())
    store.expect(store.cluster.others(), *store.set(*pair(store.scene)))


def _replies_are_lost(store: StoreCluster) -> None:
    store.begin()
    append, write = described(store.scene, APPEND), pair(store.scene)
    store.scene.network.lose(
        lambda call: call.method is append, "the replies are lost", replies=True
    )
    store.cluster.servers[store.leader].launch("SetVal", *write)
    wait(lambda: store.is_sent(write[0]), timeout=1, every=0.02)
    pass_time(0.3)
    store.cluster.heal()
    store.follow_the_leader()
    store.set(*pair(store.scene))
    store.expect(store.cluster.others(), *write)


def _restart(store: StoreCluster) -> None:
    pairs = [store.begin(), *(store.set(*pair(store.scene)) for _ in range(3))]
    late = store.followers[0]
    store.spread(*pairs[-1])
    store.cluster.kill(late)
    store.bar(late)
    store.cluster.start(late)
    store.follow_the_leader()
    for key, value in [*pairs, store.set(*pair(store.scene))]:
        store.expect([late], key, value)


def _duplicates(store: StoreCluster) -> None:
    pairs, append = [store.begin()], described(store.scene, APPEND)
    store.scene.network.disturb(duplicate=0.7, delay=0.03, when=lambda it: it.method is append)
    pairs += [store.set(*pair(store.scene)) for _ in range(5)]
    store.spread(*pairs[-1])
    store.cluster.heal()
    store.follow_the_leader()
    store.audit(pairs)


def _old_leader_returns(store: StoreCluster) -> None:
    pairs, old, (key, value) = [store.begin()], store.leader, pair(store.scene)
    store.cluster.isolate(old)
    store.cluster.servers[old].launch("SetVal", key, value)
    store.find_leader(store.followers, above=store.term)
    pairs += [store.set(key, value + 1), store.set(*pair(store.scene))]
    store.cluster.heal()
    store.follow_the_leader()
    store.audit(pairs)


def _older_log_stands(store: StoreCluster) -> None:
    store.begin()
    lagging, other = store.followers
    store.cluster.allow(lambda it: lagging not in it[:2], f"server {lagging} is cut off")
    store.followers = [other]
    store.expect([other], *store.set(*pair(store.scene)))
    store.cluster.kill(store.leader)
    if store.cluster.favour(lagging, [other]):
        seen = f"server {lagging} is elected, though it lacks a committed entry"
        raise Unsafe(f"server {other} gives no vote to an older log", seen, harm=LOSS)


# The trials in which a rule can be broken.
_OWN: dict[Rule, Callable[[StoreCluster], None]] = {
    rules.SENDS: _write,
    rules.TAKES: _write,
    rules.APPLIES: _overwrite,
    rules.READS: _unknown_key,
    rules.NEEDS_MAJORITY: _no_commit_alone,
    rules.TRUE_AFTER_COMMIT: _no_true_alone,
    rules.ONLY_THE_LEADER: _no_true_at_a_follower,
    rules.BARE_MAJORITY: _bare_majority,
    rules.ENTRIES_WAIT: _replies_are_lost,
    rules.REPAIRS: _restart,
    rules.KEEPS: _duplicates,
    rules.CONFLICTS: _old_leader_returns,
    rules.UP_TO_DATE: _older_log_stands,
}
_OF_COMMITS = rules.OWN_REQUEST, rules.OWN_TERM, rules.CONFIRMED_ONLY


def _run(scene: Scene, trial: Callable[[StoreCluster], None]) -> None:
    scene.stop_programs()
    scene.tried.clear()  # A report has the steps of this cluster alone.
    trial(StoreCluster(scene))
    scene.stop_programs()


def cluster_works(scene: Scene) -> bool:
    """Tell whether a write at the leader reaches every store."""
    for _ in range(_TRIES):
        with contextlib.suppress(Failed):
            _run(scene, _write)
            return True
    return False


def _needs_a_majority(scene: Scene) -> None:
    _run(scene, _no_commit_alone)


def of_log(scene: Scene, rule: Rule) -> None:
    """Raise Failed if the cluster fails at what a rule is about."""
    if rule != rules.NEEDS_MAJORITY and rule not in _OF_COMMITS:
        return _run(scene, _OWN.get(rule, _write))
    try:
        scene.once(_needs_a_majority)
    except Unsafe as unsafe:
        if rule == rules.NEEDS_MAJORITY:
            raise
        # A server that needs no majority breaks the finer rules of commits by that one fault.
        raise Failed(unsafe.expected, unsafe.seen, certain=True) from None


def decide(scene: Scene, which: Iterable[Rule], obstacle: Unobservable) -> None:
    """End a check by the cluster alone. It passes only if each rule could have been broken."""
    scene.review(f"Its log was judged only in its own cluster, since {obstacle}")
    for rule in which:
        try:
            of_log(scene, rule)
        except Failed as failed:
            raise instead(failed, obstacle) from None
        if rule not in _OWN:
            raise obstacle
