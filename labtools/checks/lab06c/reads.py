"""Lab 6c, milestone 3: a confirmed read is fresh."""

import time
from functools import partial
from itertools import product
from typing import Any

from labtools.author import Call, Failed, Scene, Unsafe, check, each_row, require, show, wait
from labtools.checks.habits import forget
from labtools.checks.lab06.programs.settings import HEARTBEAT, SHORTEST
from labtools.checks.lab06c.driver.split import Split
from labtools.checks.lab06c.driver.store import SENDING_TIME, Store, is_append, new_key
from labtools.rules.specs import lab6c as spec
from labtools.rules.task import APPEND, VOTE

STALE = "a confirmed read that is stale"
_CALL_TIMEOUT = 1.0  # s after which the starter no longer waits for a reply
_LEAST_WAIT = 0.8  # s for a majority; the task says 1 to 2
_SLACK = SHORTEST - HEARTBEAT  # s of delay that can cause an election
_MOST_LEADERS = 6  # that are deposed, if their elections are slow
_MOST_CLUSTERS = 3  # of five servers, if their set-up fails
_MOST_SPLITS = 3  # of one cluster, if elections disturb them
_check = partial(check, milestone=3, outcome=STALE, starts_early=True)


@_check(points=8, requirement="R10", name="A leader confirms reads", batch="reads")
def confirmed_reads_are_fresh(scene: Scene) -> None:
    """A leader with a majority confirms its reads; a server that is cut off confirms none."""
    store = Store.shared(scene)
    key = new_key(scene)
    store.other.read(key)  # No client has written yet.
    store.other.set(key, "new").send()
    behind = store.follower()
    marker = store.settle()
    store.await_value(behind, marker)
    store.isolate(behind)
    store.other.set(key, "a").send()
    store.each(product([key], [behind], ["follower", "candidate"]), _cannot_confirm, goes_on=True)
    store.each([(new_key(scene), ""), (key, "b")], _confirms)
    marker = store.settle()
    store.each([(marker, store.leader(), "leader")], _cannot_confirm)
    store.heal()


def _confirms(store: Store, key: str, value: str) -> None:
    store.other.read(key)
    store.other.set(key, value).send()
    store.other.read(key)
    store.judge(key, "a confirmed read has the value of the write before it", STALE)


def _cannot_confirm(store: Store, key: str, number: int, role: str) -> None:
    if role == "candidate":
        store.give_time(_CALL_TIMEOUT, until=store.watch(number, VOTE))
    elif role == "leader":
        store.lose_calls_to(number)
        store.hold_calls(number)
    began = time.monotonic()
    reply = store.grader.attempt("GetVal", number, key=key)
    expected = f"a {role} that is cut off answers within 2 s from its own store: 'new'"
    if reply and reply.confirmed and role != "leader":
        raise Unsafe(f"a {role} confirms no old value", show(reply), steps=store.steps(key))
    require(reply and spec.value_in(reply) == "new", expected, show(reply) if reply else "nothing")
    if role == "leader" and not reply.confirmed and time.monotonic() < began + _LEAST_WAIT:
        leads = wait(store.watch(number, APPEND), timeout=SENDING_TIME)
        require(not leads, "a leader waits 1 to 2 s for its majority", "it gives up sooner")


@_check(points=8, requirement="R11", name="A deposed leader confirms no read", batch="reads")
def deposed_leader_does_not_confirm(scene: Scene) -> None:
    """A leader that was cut off and replaced confirms no read, even if old replies reach it."""
    arrivals = "refusals", "old replies", "new requests"
    try:
        Store.shared(scene).each(product(arrivals), _is_deposed, goes_on=True)
    except Failed as failed:
        # A lesser failure must not hide a stale read. An uncertain one gets its retry first.
        if failed.certain and not isinstance(failed, Unsafe):
            each_row(scene, [scene], _leads_two_of_five)
        raise
    each_row(scene, [scene], _leads_two_of_five)


def _is_deposed(store: Store, arrival: str) -> None:
    """Depose leaders until `arrival` is in time. With slow saves it is late on any machine."""
    for _ in range(_MOST_LEADERS):
        is_in_time = _depose(store, arrival)
        if is_in_time or store.scene.is_in_doubt or store.scene.is_attached:
            return


def _depose(store: Store, arrival: str) -> bool:
    """Read at a leader as it is cut off, and when it is replaced. Then let `arrival` reach it.

    Return False if that was too late to show a bug.
    """
    scene = store.scene
    client = store.client()
    key = store.settle()
    delay = store.measure_delay()
    client.read(key)
    store.doubt_after(store.term)
    old = store.leader()
    began = time.perf_counter()
    reads = []
    faults = {}
    if arrival == "old replies":
        faults[arrival] = store.hold_calls(old, replies=True)
        reads.append(client.begin_read(old, key))
    faults["refusals"] = store.hold_calls(old)
    faults["new requests"] = store.lose_calls_to(old)
    store.cut_off.add(old)
    reads.append(client.begin_read(old, key))
    store.other.set(key, "a").send()
    reads.append(client.begin_read(old, key))
    if wait(reads[-1].done, timeout=HEARTBEAT):
        # Load may have deposed it before the cut. But a leader may also step down by itself.
        scene.is_in_doubt |= delay() > _SLACK
    faults[arrival].lift()
    is_late = arrival == "old replies" and time.perf_counter() > began + _CALL_TIMEOUT
    scene.is_in_doubt |= is_late and delay() > _SLACK
    # New requests would bring the new value, and so hide a wrong confirmation.
    if arrival != "new requests":
        reads[-1].result()
    store.give_time(2 * HEARTBEAT, until=reads[-1].done)
    store.heal()
    scene.concurrently(*(read.result for read in reads))
    store.judge(key, f"server {old} confirms no old value, since it has been replaced", STALE)
    calls = [call for call in scene.history.of(Call) if call.sender == f"server {old}"]
    for read in store.cluster.operations:
        if read.name != "GetVal" or not read.reply:
            continue
        is_backed = any(_backs(call, read) for call in calls)
        expected = "a leader confirms once a peer has answered a request sent after the read came"
        if not is_backed and read.called >= began:
            calls_of_the_read = [read.last_try] if read.last_try else []
            steps = store.steps(key, read)
            seen = f"no peer had: {read}"
            raise Failed(expected, seen, certain=True, evidence=calls_of_the_read, steps=steps)
    return not is_late


def _backs(call: Any, read: Any) -> bool:
    """Tell whether a call of a leader can be its reason to confirm a read.

    A read that goes through the log needs no reply: once a peer has its entry, the next leader may
    commit that entry, and tell of it.
    """
    if call.began <= read.called:
        return False
    if 0 < call.returned < read.returned:
        return True
    entries = call.request.entries if is_append(call) else ()
    return bool(entries) and 0 < call.delivered < read.returned


def _leads_two_of_five(scene: Scene) -> None:
    """Read at a leader that has one follower left. Of three servers, they would be a majority.

    If five servers do not work at all, that breaks rules of labs 6 and 6b, and costs nothing here.
    """
    # With `is_in_doubt`, the test cases that have passed would run again too, and could then fail.
    for _ in range(_MOST_CLUSTERS):
        obstacle = _split_a_new_cluster(scene)
        if not obstacle:
            return
        step = obstacle.expected.removeprefix("to set this check up, ")
        if obstacle.certain or any(program.has_own_error for program in scene.programs):
            break
    scene.review(
        f'R11 was not fully tested with five servers, since this step failed: "{step}".'
        " That costs no points. To see why, run `labs cluster -n 5` on your folder."
    )


def _split_a_new_cluster(scene: Scene) -> Failed | None:
    """Raise if a leader of two confirms a read. Return what has kept the test from its end."""
    forget(scene)
    splits: list[Split] = []
    obstacle = None
    try:
        store = Store(scene, size=5)
        for _ in range(_MOST_SPLITS):
            split = Split(store)
            splits.append(split)
            split.replace_the_leader()
            if split.is_conclusive():
                break
            store.heal()
        else:
            obstacle = Failed("a leader that is cut off keeps its last follower", "it does not")
    except Failed as failed:
        obstacle = failed
    for split in reversed(splits):  # A stale read is the worst failure, and it ends the splits.
        split.judge(STALE)
    return obstacle


@_check(points=8, requirement="R12", name="A new leader commits before it confirms")
def new_leader_commits_before_it_confirms(scene: Scene) -> None:
    """A new leader that has not heard of the last commit confirms no read without that write."""
    store = Store(scene, down=[2])
    network = scene.network
    client = store.client()
    key = new_key(scene)
    client.read(key)
    store.change_leader()  # So the new leader will have led, and confirmed, once before.

    def reaches_the_write(index: int) -> bool:
        places = store.entries(key)
        if not places:
            return False
        last_index, _ = max(places)
        return index >= last_index

    def acknowledges_the_write(call: Any) -> bool:
        last = 0
        if is_append(call):
            last = call.request.prev_log_index + len(call.request.entries)
        return reaches_the_write(last) and bool(call.reply.success)

    # The follower gets the entry, but never hears that it is committed.
    lost_commits = network.lose(
        lambda call: is_append(call) and reaches_the_write(call.request.leader_commit),
        "the requests that tell of the next write's commit are lost",
    )
    client.set(key, "a").send()
    blocked = store.block_commits()
    store.doubt_after_write(key)  # After an election, both servers may know of the commit.
    store.kill(store.leader())
    lost_commits.lift()
    # It is elected by server 2, whose empty log makes it refuse. A refusal shows that the leader
    # has a majority, and commits nothing.
    store.cluster.start(2)
    new = store.leader()
    network.lose(acknowledges_the_write, "each True for that write is lost", replies=True)
    refusals = network.hold(is_append, "the other replies are held back", replies=True)
    blocked.lift()
    read = client.begin_read(new, key)
    refusals.lift()
    read.result()  # This read times out, and the next one sees the commit.
    read = client.begin_read(new, key)
    store.doubt_after(store.term)
    network.heal()
    read.result()
    client.read(key)
    store.judge(key, "a new leader confirms a read only after it has committed an entry", STALE)
