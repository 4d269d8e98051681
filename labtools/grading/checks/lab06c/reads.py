"""Lab 6c, milestone 3: a confirmed read is fresh.

Each key is written once, so a stale read finds no value, and no bug about retries matters.
"""

import time
from typing import Any

from labtools.author import Scene, check, pass_time, wait
from labtools.grading.checks.lab06.programs.settings import HEARTBEAT
from labtools.grading.checks.lab06c.driver.store import SENDING_TIME, Store, is_append, new_key

STALE = "a confirmed read that is stale"
_CALL_TIMEOUT = 1.0  # s after which the starter no longer waits for a reply


@check(
    points=8,
    requirement="R10",
    milestone=3,
    name="A leader confirms reads",
    outcome=STALE,
    starts_early=True,
)
def confirmed_reads_are_fresh(scene: Scene) -> None:
    """A leader with a majority confirms its reads; a follower that is behind confirms none."""
    store = Store(scene)
    client, follower = store.client(), (store.leader() + 1) % 3
    client.read(store.key)
    store.isolate(follower)
    client.set(store.key, "a").send()
    client.read_at(follower, store.key)
    client.read(store.key)
    store.judge("a confirmed read has the value of the write before it", STALE)


@check(
    points=8,
    requirement="R11",
    milestone=3,
    name="A deposed leader confirms no read",
    outcome=STALE,
)
def deposed_leader_does_not_confirm(scene: Scene) -> None:
    """A leader that was cut off and replaced confirms no read, even if old replies reach it."""
    store = Store(scene)
    client = store.client()
    client.read(store.key)
    old = store.leader()
    late = scene.network.hold(
        lambda call: call.sender == f"server {old}",
        f"the replies to server {old} are held back",
        replies=True,
    )
    held_at = time.perf_counter()
    wait(lambda: any(call.began > held_at for call in late.caught), timeout=SENDING_TIME)
    pass_time(HEARTBEAT)
    store.isolate(old)
    store.doubt_after(store.term)
    client.set(store.key, "a").send()
    read = store.begin(lambda: client.read_at(old, store.key))
    pass_time(3 * HEARTBEAT)
    late.lift()
    scene.is_in_doubt |= time.perf_counter() > held_at + _CALL_TIMEOUT
    read.result()
    store.judge(f"server {old} confirms no read, since no majority follows it any more", STALE)


@check(
    points=8,
    requirement="R12",
    milestone=3,
    name="A new leader commits before it confirms",
    outcome=STALE,
)
def new_leader_commits_before_it_confirms(scene: Scene) -> None:
    """A new leader that has not heard of the last commit confirms no read without that write."""
    store, network = Store(scene, down=[2]), scene.network
    client = store.client()

    def reaches_the_write(index: int) -> bool:
        places = store.entries(store.key)
        return bool(places) and index >= max(places)[0]

    def acknowledges_the_write(call: Any) -> bool:
        last = is_append(call) and call.request.prev_log_index + len(call.request.entries)
        return reaches_the_write(last) and bool(call.reply.success)

    # The follower gets the entry, but never hears that it is committed.
    secret = network.lose(
        lambda call: is_append(call) and reaches_the_write(call.request.leader_commit),
        "the requests that tell of the next write's commit are lost",
    )
    client.set(store.key, "a").send()
    blocked = store.block_commits()
    store.kill(store.leader())
    secret.lift()
    # It is elected by server 2, whose empty log makes it refuse. A refusal shows that the leader
    # has a majority, and commits nothing.
    store.cluster.start(2)
    new = store.leader()
    network.lose(acknowledges_the_write, "each True for that write is lost", replies=True)
    refusals = network.hold(is_append, "the other replies are held back", replies=True)
    blocked.lift()
    read = store.begin(lambda: client.read_at(new, store.key))
    pass_time(3 * HEARTBEAT)
    refusals.lift()
    wait(read.done, timeout=4 * HEARTBEAT)
    store.doubt_after(store.term)
    network.heal()
    read.result()
    client.read(store.key)
    client.read(new_key(scene))
    store.judge("a new leader confirms a read only after it has committed an entry", STALE)
