"""A dropped node that hangs again forgets records that may be older than the tombstones."""

import pytest

from tests.lab05.sim import member, messages, store
from tests.lab05.test_simulation import outcome_of, settled_ring

TOMBSTONE_TIMEOUT = 20.0  # s, so that a test has fewer heartbeats to simulate
DROP_TIME = 5.0  # s after which a hung node is out of the ring
SWEPT = 2 * TOMBSTONE_TIMEOUT + DROP_TIME  # s after which no tombstone is left


@pytest.fixture
def ring(monkeypatch):
    """Three nodes, each with a copy of every key."""
    monkeypatch.setattr(store, "TOMBSTONE_TIMEOUT", TOMBSTONE_TIMEOUT)
    monkeypatch.setattr(member, "COPIES_TIMEOUT", TOMBSTONE_TIMEOUT / 2)
    ring = settled_ring(0, 3)
    assert all(ask_all(ring, messages.Kind.SAVE))
    yield ring
    ring.close()


def ask_all(ring, kind):
    """Do an operation on a key of each id; return whether each has succeeded."""
    entry = ring.nodes()[0].rules
    keys = ring.key_of.values()
    return [outcome_of(ring, entry.operate(kind, key, "text")).success for key in keys]


def hang(ring, node, seconds=DROP_TIME):
    node.paused = True
    ring.run(ring.sim.now + seconds)


def is_copying(method, request):
    return method == "digest"


def is_admission(method, request):
    return method == "register" and not request.prepare


def resume_until(ring, node, is_chosen, after_reply=False, loses_reply=False):
    """Let a node run until it hangs at a chosen call, before or after it has the reply."""
    call = node.call

    async def call_and_hang(address, method, request, timeout):
        if not is_chosen(method, request):
            return await call(address, method, request, timeout)
        node.call = call
        reply = await call(address, method, request, timeout)
        node.paused = True
        if not after_reply:
            await node.sleep(0)
        if loses_reply:
            raise messages.Unreachable
        return reply

    node.call = call_and_hang
    node.resume()
    while not node.paused:
        ring.run(ring.sim.now + 0.01)


@pytest.mark.parametrize("loses_reply", [False, True])
@pytest.mark.parametrize("is_chosen", [is_copying, is_admission])
def test_removed_keys_stay_removed_if_a_node_hangs_while_it_rejoins(ring, is_chosen, loses_reply):
    node = ring.nodes()[0]
    hang(ring, node)
    resume_until(ring, node, is_chosen, loses_reply=loses_reply)
    hang(ring, node)
    assert all(ask_all(ring, messages.Kind.REMOVE))
    hang(ring, node, SWEPT)
    ring.end_faults(peace=1)
    assert not any(ask_all(ring, messages.Kind.FIND))


def test_removed_keys_stay_removed_if_the_admission_after_a_long_hang_gets_no_reply(ring):
    node = ring.nodes()[0]
    hang(ring, node)
    assert all(ask_all(ring, messages.Kind.REMOVE))
    resume_until(ring, node, is_copying)
    hang(ring, node, SWEPT)
    resume_until(ring, node, is_admission, loses_reply=True)
    ring.end_faults(peace=1)
    assert not any(ask_all(ring, messages.Kind.FIND))


@pytest.mark.parametrize("loses_reply", [False, True])
def test_short_absences_add_up_while_the_ring_is_not_in_sync_with_the_node(ring, loses_reply):
    node = ring.nodes()[0]
    hang(ring, node)
    assert all(ask_all(ring, messages.Kind.REMOVE))
    call = node.call

    async def call_but_copy_nothing(address, method, request, timeout):
        reply = await call(address, method, request, timeout)
        if is_copying(method, request) or (loses_reply and is_admission(method, request)):
            raise messages.Unreachable
        return reply

    node.call = call_but_copy_nothing
    for _ in range(6):
        node.resume()
        ring.run(ring.sim.now + DROP_TIME)
        assert not node.rules.why_outside()
        hang(ring, node, 0.6 * TOMBSTONE_TIMEOUT)
    node.call = call
    ring.end_faults(peace=1)
    assert not any(ask_all(ring, messages.Kind.FIND))


def test_the_copies_of_a_newcomer_are_as_old_as_its_copying(ring):
    ring.run(ring.sim.now + TOMBSTONE_TIMEOUT)
    newcomer = ring.start_node()
    resume_until(ring, newcomer, lambda method, request: method == "fetch")
    hang(ring, newcomer, 0.4 * TOMBSTONE_TIMEOUT)
    resume_until(ring, newcomer, is_admission, after_reply=True)
    assert newcomer.rules.store.records
    hang(ring, newcomer, 0.7 * TOMBSTONE_TIMEOUT)
    resume_until(ring, newcomer, is_admission)
    assert not newcomer.rules.store.records


def test_keys_survive_each_time_that_all_their_holders_hang_shortly_in_turn(ring):
    nodes = ring.nodes()
    for _ in range(2):
        for node in nodes:
            hang(ring, node, 4)
        ring.end_faults(peace=SWEPT)
        assert all(ask_all(ring, messages.Kind.FIND))


def test_a_node_keeps_its_records_through_two_short_hangs_long_after_an_earlier_one(ring):
    node, *others = ring.nodes()
    hang(ring, node)
    ring.end_faults(peace=SWEPT)
    hang(ring, node)
    for other in others:
        other.kill()
    resume_until(ring, node, is_admission, after_reply=True)
    hang(ring, node)
    ring.end_faults(peace=1)
    assert all(ask_all(ring, messages.Kind.FIND))
