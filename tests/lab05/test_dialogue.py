"""Lab 5, a node and its registry: heartbeats, and how a node joins."""

import asyncio

import pytest

from tests.lab05.parts import (
    FOUR,
    KEY,
    NOW,
    Exit,
    FakeHost,
    ScriptedHost,
    member,
    messages,
    node_in,
    refused,
    unreachable,
    view_of,
)


def heartbeat(node, **reply):
    fields = {"known": True, "epoch": node.place.view.epoch} | reply
    reply = messages.HeartbeatReply(**fields)
    node.host.answers["populate_finger_table"] = lambda address: reply
    asyncio.run(node.heartbeat())


def test_a_node_sweeps_when_all_are_in_sync_and_not_while_it_leaves(node):
    node.install(view_of([*FOUR, 20, 22], epoch=2))  # it no longer holds "Kazan"
    node.store.put(messages.Record("Kazan", 1, "x"))
    node.place.serve_whole_arc()
    heartbeat(node)
    assert "Kazan" in node.store.records
    node.place.exit = Exit.LEAVING
    heartbeat(node, all_in_sync=True)
    assert "Kazan" in node.store.records
    node.place.exit = Exit.STAYING
    heartbeat(node, all_in_sync=True)
    assert "Kazan" not in node.store.records


def test_a_node_does_not_sweep_before_it_is_in_sync_itself(node):
    node.install(view_of([*FOUR, 14, 20, 22], epoch=2))
    node.store.put(messages.Record("Kazan", 1, "x"))
    heartbeat(node, all_in_sync=True)
    assert "Kazan" in node.store.records


@pytest.mark.parametrize("leaving", [False, True])
def test_a_node_that_was_dropped_joins_again_unless_it_leaves(node, leaving):
    node.place.exit = Exit.HANDING_OVER if leaving else Exit.STAYING
    full = messages.Registered(-1, reason="full")
    node.host.answers["register"] = lambda address: full
    heartbeat(node, known=False)
    assert (node.place.served_after is None) == (not leaving)


@pytest.mark.parametrize("epoch", [1, 2])  # that of the node, and a later one
def test_a_registry_of_another_ring_gives_no_lease_and_no_view(node, epoch):
    node.host.answers |= {
        "restore": lambda address: messages.Departed(False),
        "grant_lease": unreachable,
    }
    node.host.time += 1
    heartbeat(node, epoch=epoch, view=view_of(FOUR, epoch=epoch, ring=9))
    assert (node.place.lease_start, node.place.view) == (NOW, view_of(FOUR))
    assert node.place.registry_lost and not node.place.registry_hangs


def test_a_node_that_was_dropped_takes_no_place_in_another_ring(node):
    admitted = messages.Registered(16, 5, view=view_of([16], ring=9))
    node.host.answers["register"] = lambda address: admitted
    heartbeat(node, known=False)
    assert node.place.view == view_of(FOUR) and not node.place.joining


@pytest.mark.parametrize(
    "views, seconds, kept",
    [
        ([view_of([24]), view_of([16, 24])], 149, True),
        ([view_of([24]), view_of([16, 24])], 151, False),  # keys may have been removed since
        ([view_of([24]), view_of([16, 24], ring=2)], 0, False),
        ([view_of([24]), view_of([2, 16])], 0, False),
        ([view_of([24]), view_of([16])], 0, False),
        ([view_of([24, 31]), view_of([24]), view_of([16, 24])], 0, True),
        ([view_of([24, 31]), view_of([2]), view_of([2, 16])], 0, False),
        # Node 2 may have the keys of node 24.
        ([view_of([24, 31]), view_of([2, 24]), view_of([2, 16])], 0, True),
    ],
)
def test_a_newcomer_forgets_copies_that_may_no_longer_be_true(views, seconds, kept):
    """It copies a key from node 24; from node 31 it cannot copy, so it begins again."""
    node, views = member.Member(ScriptedHost(), "host", 16, "registry"), list(views)
    digest = messages.Digest(True, None, ("Minsk",), (1,), 7, 1)
    empty, refusal = messages.Digest(True, None, (), (), 7, 1), messages.Digest(False)

    def fetch(address):
        node.host.time += seconds
        return messages.Copies(24, 1, (messages.Record("Minsk", 1, "x"),))

    node.host.answers = {
        "register": lambda address: messages.Registered(16, 5, view=views.pop(0)),
        "digest": lambda address: {"host:24": digest, "host:31": refusal}.get(address, empty),
        "fetch": fetch,
    }
    assert asyncio.run(node.join()).id == 16
    assert ("Minsk" in node.store.records) == kept


@pytest.mark.parametrize("others", [[], [2, 24]])
def test_a_node_that_was_dropped_knows_whether_others_have_its_keys(node, others):
    node.place.exit = Exit.HANDING_OVER
    node.host.answers = {
        "digest": lambda address: messages.Digest(True),
        "populate_finger_table": lambda address: messages.HeartbeatReply(
            epoch=1, view=view_of(others, epoch=2)
        ),
    }
    assert asyncio.run(node.leave()) == bool(others)


def test_the_last_node_knows_that_those_that_come_after_it_have_none_of_its_keys():
    node, view = node_in(view_of([16]), 16), None

    def heartbeat(address):
        return messages.HeartbeatReply(known=not view, epoch=2 if view else 1, view=view)

    def deregister(address):
        nonlocal view
        view = view_of([24], epoch=2)  # which has joined since; the answer is lost
        raise messages.Unreachable

    node.host.answers = {"populate_finger_table": heartbeat, "deregister": deregister}
    node.host.spawn = lambda work: FakeHost.spawn(node.host, work)  # heartbeats out of turn
    assert asyncio.run(node.leave()) is False


@pytest.mark.parametrize("silent, serves", [(2.9, True), (3.1, False)])
def test_a_node_that_hung_gets_in_sync_before_it_serves_without_a_registry(node, silent, serves):
    """The others may have dropped it meanwhile, and all that it knew may have left."""
    heartbeat(node)
    node.host.time += silent
    node.host.answers = {"populate_finger_table": refused, "grant_lease": refused}
    asyncio.run(node.heartbeat())
    assert node.place.lease_left() > 0
    assert node.place.serves(KEY) == serves


def test_a_node_that_could_not_join_again_gets_in_sync_in_the_next_view(node):
    """Its neighbours may be the same, but it serves nothing yet."""
    node.host.answers["register"] = lambda address: messages.Registered(-1, reason="full")
    heartbeat(node, known=False)
    node.install(view_of(FOUR, epoch=2))
    assert not node.place.in_sync


@pytest.mark.parametrize("seconds, is_sent", [(0.04, False), (0.06, True)])
def test_signs_of_a_change_bring_a_heartbeat_out_of_turn_but_no_flood(node, seconds, is_sent):
    heartbeat(node)
    spawned = []
    node.host.spawn = lambda awaitable: spawned.append(awaitable) or awaitable.close()
    node.host.time += seconds
    node.heartbeat_soon()
    assert bool(spawned) == is_sent


def test_a_restarted_registry_is_told_the_newest_view(node):
    told = []
    node.host.answers |= {
        "restore": lambda address: told.append(node.host.request) or messages.Departed(True),
        "grant_lease": lambda address: messages.Ack(False),
    }
    heartbeat(node, epoch=-1)
    assert told == [view_of(FOUR)] and node.place.registry_lost


def test_a_node_that_joins_takes_no_view_from_others(node):
    node.place.start_joining()
    node.install(view_of(FOUR[1:], epoch=2))
    assert node.place.view == view_of(FOUR)


def test_a_view_of_another_size_is_not_taken(node):
    node.install(view_of(FOUR, m=6, epoch=2))
    assert node.place.view == view_of(FOUR)


def test_a_leaving_node_tells_its_neighbours_of_the_view_without_it(node):
    without = view_of([2, 24, 31], epoch=2)
    installed = []

    def install(address):
        installed.append((address, node.host.request))
        return messages.Ack(True)

    node.host.answers = {
        "deregister": lambda address: messages.Departed(True, "", without),
        "install": install,
    }
    assert asyncio.run(node.deregister(node.place.view))
    assert installed == [(f"host:{id}", without) for id in (2, 24, 31)]
