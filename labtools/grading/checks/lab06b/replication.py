"""Lab 6b, milestone 2: entries are sent, committed and applied."""

import time

from labtools.author import Call, Scene, check, pass_time, require, wait
from labtools.grading.checks.lab06.messages import agrees
from labtools.grading.checks.lab06.server import HEARTBEAT
from labtools.grading.checks.lab06b.invariants import (
    DIVERGENCE,
    LOSS,
    acknowledged_by_majority,
    applied_by_majority,
    check_commits,
    one_order,
)
from labtools.grading.checks.lab06b.store import (
    APPLY_TIME,
    Store,
    carries,
    pair,
    value_at,
)
from labtools.grading.checks.layouts import show


@check(
    points=8,
    requirement="R4",
    milestone=2,
    name="Two servers of four commit nothing",
    invariants=[applied_by_majority],
    outcome=LOSS,
)
def no_commit_without_a_majority(scene: Scene) -> None:
    """No server applies an entry that no majority has."""
    store = Store(scene, 4)
    key, old = pair(scene)
    store.set_and_read(key, old)
    store.spread(key, old)  # or a late commit of the old value could cover the new one
    store.cluster.kill(*store.followers[1:])
    new, begun = pair(scene)[1], time.perf_counter()
    store.cluster.servers[store.leader].launch("SetVal", key, new)
    while time.perf_counter() < begun + 1.5:
        pass_time(0.25)
        for server in store.cluster.servers.values():
            expected = f"{server.lane} does not apply a value that only two of four servers have"
            require(value_at(server, key) != str(new), expected, f"{key} is {new}", certain=True)
    # A leader that was deposed before the follower took the entry has shown nothing.
    is_taken = any(agrees(it.call.reply) for it in store.carriers(key) if it.call.began > begun)
    store.check_leads(begun if is_taken else time.perf_counter())


@check(
    points=3,
    requirement="R2",
    milestone=2,
    name="SetVal does not return True early",
    invariants=[acknowledged_by_majority],
    outcome=LOSS,
)
def true_means_committed(scene: Scene) -> None:
    """SetVal returns True only after its entry is committed."""
    store = Store.small(scene)
    store.begin()
    store.cluster.kill(*store.followers)
    store.check_leads(time.perf_counter())
    reply = store.cluster.servers[store.leader].attempt("SetVal", *pair(scene), timeout=3)
    expected = "SetVal returns True only when its entry is committed"
    require(not agrees(reply), expected, "True, with no follower running", certain=True)


@check(
    points=7,
    requirement="R3",
    milestone=2,
    name="A value that is set at the leader is sent on and can be read",
)
def value_is_set_and_read(scene: Scene) -> None:
    """The leader sends a new entry to its peers in AppendEntries."""
    store = Store(scene)
    store.await_entry(store.set_and_read(*pair(scene)))


@check(points=2, requirement="R2", milestone=2, name="A value may be any word")
def values_are_words(scene: Scene) -> None:
    """Keys and values are strings without blanks."""
    store = Store.small(scene)
    for value in ("x", "Казань", "long" * 2000):
        store.set_and_read(pair(scene)[0], value)


@check(
    points=4,
    requirement="R6",
    milestone=2,
    name="GetVal of an unknown key fails, and adds no entry",
)
def missing_key_has_no_value(scene: Scene) -> None:
    """GetVal returns False for a key without a value, and leaves the log alone."""
    store = Store.small(scene)
    store.set_and_read(*pair(scene))
    key, _ = pair(scene)
    for server in store.cluster.servers.values():
        reply = server.call("GetVal", key)
        require(not agrees(reply), f"GetVal({key}) returns False", show(reply), certain=True)
    pass_time(0.2)
    require(not store.carriers(key), "GetVal adds nothing to the log", f"an entry with {key}")


@check(
    points=7,
    requirement="R5",
    milestone=2,
    name="Every server applies the entries in order",
    invariants=[one_order],
    outcome=DIVERGENCE,
)
def followers_apply_in_order(scene: Scene) -> None:
    """Each server applies committed entries to its own store, in the order of the log."""
    store = Store(scene)
    keys = [pair(scene)[0] for _ in range(2)]
    latest = dict(store.set(key, pair(scene)[1]) for key in keys * 2)
    with scene.essential():
        store.await_entry(*keys)
    # A stall of the machine can split a batch, so there are two.
    store.audit(latest.items(), [_commit_together(store) for _ in keys if store.cluster.relayed])
    store.cluster.kill(store.leader, store.followers[0])
    store.expect(store.followers[1:], keys[0], latest[keys[0]])  # from its own state


def _commit_together(store: Store) -> str:
    """Write a key three times, and let the leader hear of no copy until all are sent; return it."""
    scene, key = store.scene, pair(store.scene)[0]
    values = [pair(scene)[1] for _ in range(3)]

    def is_partial(call: Call) -> bool:
        count = sum(request.SerializeToString().count(key.encode()) for request in call.requests)
        return 0 < count < len(values)

    what = f"replies are lost until a request has all entries for {key}"
    unheard = scene.network.lose(is_partial, what, replies=True)
    replies = [store.cluster.servers[store.leader].launch("SetVal", key, it) for it in values]
    wait(lambda: all(replies), timeout=10 * HEARTBEAT)  # a leader may send one entry at a time
    unheard.lift()
    # Only a write that has returned is known to come before the next one.
    wait(lambda: all(replies), timeout=APPLY_TIME)
    return key


@check(points=6, requirement="R4", milestone=2, name="Two servers of three commit")
def majority_is_enough(scene: Scene) -> None:
    """An entry is committed when more than half of all servers have it."""
    store = Store(scene)
    store.cluster.kill(store.followers[0])
    store.await_entry(store.set_and_read(*pair(scene)))


@check(
    points=4,
    requirement="R4",
    milestone=2,
    name="Entries are committed when a majority answers again",
)
def waiting_entries_are_committed_later(scene: Scene) -> None:
    """An entry without a majority stays in the leader's log until it has one."""
    store = Store.small(scene)
    cluster, term, gone = store.cluster, store.term, store.followers
    cluster.kill(*gone)
    pairs = [pair(scene), pair(scene)]
    for key, value in pairs:
        cluster.servers[store.leader].launch("SetVal", key, value)
    pass_time(0.3)  # some drop an entry that has found no majority at once
    for follower in gone:
        store.bar(follower)
    cluster.start(*gone)
    store.follow_the_leader()
    if store.term > term:  # a leader commits older entries only with one of its own term
        store.set(*pair(scene))
    store.await_entry(pairs[0][0], pairs[1][0])
    for key, value in pairs:
        store.expect([store.leader], key, value)


@check(
    points=1,
    requirement="R3",
    milestone=2,
    name="A reply confirms only the entries of its request",
    outcome=LOSS,
)
def reply_counts_only_for_what_was_sent(scene: Scene) -> None:
    """Success moves the match index to the last entry that the request carried."""
    store = Store.small(scene)
    store.begin()
    store.cluster.link(store.leader, store.followers[0])
    for _ in range(3):  # on a busy machine, the leader may give the held calls up too soon
        _reply_after_the_next_entry(store)
        check_commits(scene.history)
        store.follow_the_leader()


def _reply_after_the_next_entry(store: Store) -> None:
    """Hold two replies for one entry until the leader has a second one, which no follower gets."""
    network, leader = store.scene.network, store.cluster.servers[store.leader]
    first, second = pair(store.scene), pair(store.scene)
    network.lose(lambda call: carries(call, second[0]), f"the entry for {second[0]} is lost")
    what = f"the replies to the entry for {first[0]} are held back"
    held = network.hold(lambda call: carries(call, first[0]), what, replies=True)
    leader.launch("SetVal", *first)
    wait(lambda: held.caught, timeout=6 * HEARTBEAT)
    wait(lambda: held.caught[1:], timeout=1.5 * HEARTBEAT)  # some have one call at a time
    replies = leader.launch("SetVal", *second)
    wait(lambda: store.carriers(second[0]), timeout=2 * HEARTBEAT)
    held.lift()
    wait(lambda: replies, timeout=HEARTBEAT / 2)
    value_at(leader, second[0])
    network.heal()
