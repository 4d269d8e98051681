"""Lab 5, the registry: which newcomers it admits, in which order, and under which ids."""

import asyncio

import pytest

from tests.lab05.parts import admit, ask, ids, membership, messages


def test_a_full_ring_admits_no_node(registry):
    assert sorted(admit(registry, port).id for port in range(1, 33)) == list(range(32))
    reply = admit(registry, 33)
    assert reply.id == -1 and "full" in reply.reason


@pytest.mark.parametrize("prepare", [True, False])
def test_a_newcomer_must_answer_at_its_address(registry, prepare):
    """Others could not reach it: the address is that of another machine, or is not known there."""
    host, options = registry.host, {"process": 5, "prepare": prepare}
    for reached in ({}, {"host:1": False}):
        host.reached = reached
        reply = admit(registry, 1, **options)
        advice = "announce an address at which it does, or check the firewall"
        reason = f"this node does not answer at host:1: {advice}"
        assert (reply.id, reply.reason) == (-1, reason)
    host.reached = {"host:1": True}
    host.processes = {"host:1": 6}
    assert admit(registry, 1, **options).reason.startswith("this node does not answer at host:1")
    assert not registry.view.members
    host.processes = {"host:1": 5}
    assert admit(registry, 1, **options).id == 24


def test_a_node_keeps_its_place_when_another_one_announces_its_address(registry):
    registry.host.reached, registry.host.processes = {"host:1": True}, {"host:1": 5}
    admit(registry, 1, process=5)
    assert admit(registry, 1, process=6, prepare=True).id == -1
    assert ids(registry.view.members) == [24]


def test_a_newcomer_that_ends_while_it_waits_is_not_admitted(registry):
    admit(registry, 1)
    host, registry.in_sync = registry.host, {}
    host.reached, host.processes, host.nodes_sync = {"host:2": True}, {"host:2": 5}, False
    registry.tick = lambda: host.time > 3 and (ask(registry, 24), host.reached.clear())
    assert admit(registry, 2, process=5).id == -1
    assert ids(registry.view.members) == [24]


@pytest.mark.parametrize("after, admitted", [(5.8, True), (6.2, False)])
def test_a_newcomer_has_six_seconds_to_answer(registry, after, admitted):
    """A call fails at once while gRPC waits to connect again."""
    admit(registry, 1)
    host, began = registry.host, registry.host.time
    registry.tick = lambda: host.time > began + after and host.reached.update({"host:2": True})
    host.processes = {"host:2": 5}
    assert (admit(registry, 2, process=5, prepare=True).id >= 0) == admitted


def test_a_lost_call_to_a_newcomer_is_repeated(registry):
    answers = [messages.Unreachable(), messages.Unreachable(), messages.Ack(True, process=5)]

    async def call(address, method, request, timeout):
        if isinstance(answer := answers.pop(0), messages.Unreachable):
            raise answer
        return answer

    registry.host.call = call
    assert admit(registry, 1, process=5, prepare=True).id == 24


def test_a_node_of_a_full_ring_gets_its_place_again_when_it_was_killed(registry):
    for port in range(1, 33):
        admit(registry, port)
    old = registry.view.members[7]
    assert admit(registry, 8, prepare=True).id == old.id
    assert admit(registry, 8).id == old.id
    assert len(registry.view.members) == 32


def test_a_newcomer_waits_until_all_nodes_that_the_last_one_affected_are_in_sync(registry):
    admit(registry, 1)
    registry.host.nodes_sync = False
    assert not registry.all_in_sync()
    registry.tick = lambda: None  # or else the silence of the first would let the second in
    assert admit(registry, 2).id == -1  # it gave up
    ask(registry, 24)
    assert admit(registry, 2).id == 26


def test_a_newcomer_that_asks_again_waits_once(registry):
    admit(registry, 1)
    registry.in_sync.clear()

    async def sleep(seconds):
        registry.host.time += seconds
        await asyncio.sleep(0)

    async def ask_twice():
        registry.host.sleep = sleep
        request = messages.Registration("host", 2)
        attempts = [asyncio.create_task(registry.register(request)) for _ in range(2)]
        await asyncio.sleep(0)
        ask(registry, 24)
        return [(await attempt).id for attempt in attempts]

    assert asyncio.run(ask_twice()) == [-1, 26]


def test_a_newcomer_is_told_its_id_and_keeps_it(registry):
    host = registry.host
    told = asyncio.run(registry.register(messages.Registration("host", 1, prepare=True)))
    assert told.id == 24 and not registry.view.members
    other = asyncio.run(registry.register(messages.Registration("host", 2, prepare=True)))
    assert other.id == 26
    assert admit(registry, 3, wish=24).id not in (24, 26)
    assert admit(registry, 2, wish=26).id == 26 and admit(registry, 1, wish=24).id == 24
    assert not registry.reserved and host.time < 60


def test_a_newcomer_that_starts_again_has_the_id_that_was_reserved_for_it(registry):
    for _ in range(2):
        told = asyncio.run(registry.register(messages.Registration("host", 1, prepare=True)))
        assert told.id == 24
    other = asyncio.run(registry.register(messages.Registration("host", 1, wish=7, prepare=True)))
    assert other.id == 7
    assert ids(registry.joining()) == [7]
    assert admit(registry, 2, wish=24).id == 24


def test_the_id_of_a_newcomer_that_died_is_free_again(registry):
    for port in range(1, 33):
        asyncio.run(registry.register(messages.Registration("host", port, prepare=True)))
    assert admit(registry, 33).id == -1
    registry.host.limit = registry.host.time = membership.RESERVATION_TIMEOUT + 5
    registry.host.limit += 60
    assert admit(registry, 33).id >= 0
