"""Lab 5, writes that share their calls to the replicas: the rules hold for each record."""

import asyncio
from collections import Counter

import pytest

from tests.lab05 import sim
from tests.lab05.loop import connections, runtime
from tests.lab05.parts import (
    FOUR,
    NOW,
    chord,
    messages,
    serving_node,
    unreachable,
    view_of,
)
from tests.lab05.sim.scenarios import scenario
from tests.support.seeds import seeds

KEYS = [key for key in map(str, range(1000)) if 2 < chord.key_id(key, 5) <= 16]  # of node 16
REPLICAS = "host:24", "host:31"


@pytest.fixture
def node():
    """Node 16 with the tasks of the scripts; `calls` has the address and keys of each copy."""
    node = serving_node()
    node.host.share = runtime.AsyncioHost().share
    node.host.limit = NOW + 60
    node.calls = []

    def accept(address):
        node.calls.append((address, [record.key for record in node.host.request.records]))
        return messages.Ack(True)

    node.host.answers = {"replicate": accept}
    return node


async def save(node, key, text="x"):
    """Return whether a save has succeeded, or None if it must be retried."""
    request_id = messages.RequestId(2, 1, 1)
    operation = messages.Operation(messages.Kind.SAVE, key, text, request_id)
    outcome = await node.replication.execute(operation)
    return None if outcome.status == messages.Status.RETRY else outcome.success


def save_together(node, keys, texts=None):
    async def scene():
        pairs = zip(keys, texts or ["x"] * len(keys), strict=True)
        return await asyncio.gather(*(save(node, key, text) for key, text in pairs))

    return asyncio.run(scene())


def batch_sizes(node):
    return [len(keys) for address, keys in node.calls if address == REPLICAS[0]]


def test_the_writes_of_one_turn_take_one_call_to_each_replica(node):
    assert save_together(node, KEYS[:5]) == [True] * 5
    assert node.calls == [(address, KEYS[:5]) for address in REPLICAS]
    assert list(node.store.records) == KEYS[:5] and not node.replication.writing


def test_a_lone_write_is_sent_in_the_next_turn(node):
    async def scene():
        for number, key in enumerate(KEYS[:3], start=1):
            write = asyncio.create_task(save(node, key))
            await asyncio.sleep(0)  # The write begins.
            await asyncio.sleep(0)
            assert batch_sizes(node) == [1] * number
            assert await write

    asyncio.run(scene())


@pytest.mark.parametrize(
    "lengths, sizes",
    [
        ([1] * 32, [32]),
        ([1] * 70, [32, 32, 6]),
        ([300] * 7, [3, 3, 1]),
        ([600] * 2, [1, 1]),
        ([1, 1, 50_000, 1, 1], [2, 1, 2]),
    ],
)
def test_a_batch_has_few_records_and_few_characters(node, lengths, sizes):
    keys = KEYS[: len(lengths)]
    assert all(save_together(node, keys, ["x" * length for length in lengths]))
    assert batch_sizes(node) == sizes


def test_the_request_ids_of_busy_keys_count_for_the_size_of_a_batch(node):
    request_ids = tuple(messages.RequestId(process, 1, 1) for process in range(100, 199))
    for key in KEYS[:3]:
        node.store.put(messages.Record(key, 1, None, request_ids))
    assert all(save_together(node, KEYS[:3]))
    assert batch_sizes(node) == [1, 1, 1]


@pytest.mark.parametrize(
    "count, length, is_bulk", [(32, 10, False), (33, 10, True), (2, 600, True)]
)
def test_a_batch_takes_the_connection_on_which_no_transfer_holds_it_up(count, length, is_bulk):
    records = tuple(messages.Record(key, 1, "x" * length) for key in KEYS[:count])
    assert connections.is_bulk(connections.messages.Copies(24, 1, records)) == is_bulk


def test_a_batch_that_one_replica_misses_makes_each_of_its_keys_uncertain(node):
    def answer(address):
        return messages.Ack(True) if address == REPLICAS[0] else unreachable(address)

    node.host.answers = {"replicate": answer}
    assert save_together(node, KEYS[:5]) == [None] * 5
    assert node.replication.uncertain == set(KEYS[:5])
    assert not node.store.records and not node.replication.writing


def test_writes_of_two_views_share_no_call_and_only_the_newer_one_counts(node):
    async def save_in_the_next_view():
        node.install(view_of(FOUR, epoch=2))
        return await save(node, KEYS[1])

    async def scene():
        return await asyncio.gather(save(node, KEYS[0]), save_in_the_next_view())

    assert asyncio.run(scene()) == [None, True]
    assert batch_sizes(node) == [1, 1] and node.replication.uncertain == {KEYS[0]}


def test_a_key_is_in_a_batch_only_once(node):
    assert save_together(node, [KEYS[0], KEYS[0], KEYS[1]]) == [True, None, True]
    assert batch_sizes(node) == [2]


def test_a_long_text_waits_for_a_silent_replica_but_the_short_ones_beside_it_do_not(node):
    accept = node.host.answers["replicate"]
    node.host.answers = {"replicate": unreachable, "install": unreachable}
    save_together(node, KEYS[:1])
    node.host.answers["replicate"] = accept
    assert save_together(node, KEYS[1:4], ["x" * 2000, "x", "x"]) == [None, True, True]
    assert node.calls == [(address, KEYS[2:4]) for address in REPLICAS]


def test_a_batch_that_has_timed_out_gets_more_time_for_all_its_characters(node):
    timeouts = []

    async def time_out(address, method, request, timeout):
        timeouts.append(timeout)
        node.host.time += timeout
        node.place.renew_lease(node.host.time)
        raise messages.Unreachable

    node.host.call = time_out
    for _ in range(2):
        save_together(node, KEYS[:3], ["x" * 300] * 3)
    assert timeouts[0] == pytest.approx(1, abs=0.01)
    assert timeouts[-1] == pytest.approx(1.9, abs=0.02)


@pytest.mark.parametrize("cancelled", [[0], [1], [0, 1, 2]], ids=["first", "second", "all"])
@pytest.mark.parametrize("turns", [1, 2], ids=["before the call", "during the call"])
def test_a_cancelled_caller_strands_no_other_and_its_own_write_ends_too(node, cancelled, turns):
    async def scene():
        may_answer = asyncio.Event()

        async def call(*arguments):
            await may_answer.wait()
            return messages.Ack(True)

        node.host.call = call
        writes = [asyncio.create_task(save(node, key)) for key in KEYS[:3]]
        for _ in range(turns):
            await asyncio.sleep(0)
        for number in cancelled:
            writes[number].cancel()
        await asyncio.sleep(0)
        may_answer.set()
        await asyncio.wait(asyncio.all_tasks() - {asyncio.current_task()}, timeout=20)
        return [write.result() for write in writes if not write.cancelled()]

    assert asyncio.run(scene()) == [True] * (3 - len(cancelled))
    assert list(node.store.records) == KEYS[:3] and not node.replication.writing


def test_a_programming_error_in_a_batch_reaches_each_caller_and_locks_no_key(node):
    async def scene():
        writes = [save(node, key) for key in KEYS[:2]]
        return await asyncio.gather(*writes, return_exceptions=True)

    node.host.answers = {}
    node.host.gather = runtime.AsyncioHost().gather
    assert [type(error) for error in asyncio.run(scene())] == [KeyError, KeyError]
    assert not node.replication.writing


@pytest.mark.parametrize("seed", seeds(8))
def test_in_a_storm_each_record_of_a_batch_is_at_all_replicas_or_uncertain(seed, monkeypatch):
    """The scenario itself checks the clients' answers, in which a missing copy seldom shows."""
    rules = sim.member.Replication
    send = rules._send
    replicate = rules.replicate
    copies_taken = Counter()
    shared_batches = Counter()  # by whether they have succeeded

    def count_copies(replication, copies):
        ack = replicate(replication, copies)
        copies_taken.update(copies.records if ack.accepted else ())
        return ack

    async def check_batch(replication, batch):
        written = await send(replication, batch)
        for record in batch.records:
            if record.key in written:
                assert copies_taken[record] >= len(batch.view.next_nodes(replication.place.id))
            elif replication.place.owns(record.key):
                assert record.key in replication.uncertain
        if len(batch.records) > 1:
            shared_batches[bool(written)] += 1
        return written

    monkeypatch.setattr(rules, "replicate", count_copies)
    monkeypatch.setattr(rules, "_send", check_batch)
    scenario("writes in batches", seed)
    assert shared_batches[True] and shared_batches[False]
