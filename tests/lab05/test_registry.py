"""Lab 5, the registry: which nodes are in the ring."""

import pytest

from tests.lab05.example import EXAMPLE
from tests.lab05.parts import (
    admit,
    advance,
    ask,
    failure_detector,
    ids,
    membership,
    messages,
)


def test_ids_are_drawn_as_in_the_example(registry):
    assert [admit(registry, port).id for port in range(1, 7)] == EXAMPLE
    assert registry.view.epoch == 6  # one change for each


def test_a_heartbeat_of_a_node_that_is_not_in_sync_yet_does_not_count_as_one(registry):
    id = admit(registry, 1).id
    registry.in_sync.clear()
    for in_sync_epoch in (0, 1):
        heartbeat = messages.Heartbeat(id, "host:1", 1, in_sync_epoch)
        reply = registry.populate_finger_table(heartbeat)
        assert reply.known and reply.all_in_sync == bool(in_sync_epoch)


@pytest.mark.parametrize(
    "id, address, epoch, reason",
    [
        (24, "host:1", 2, ""),
        (24, "", 0, ""),  # in any view, from any process that knows the id
        (24, "host:1", 1, "the ring has changed"),
        (24, "host:2", 2, "no node 24"),
        (25, "host:1", 2, "no node 25"),
    ],
)
def test_only_a_member_may_leave_and_only_the_view_that_it_knows(
    registry, id, address, epoch, reason
):
    admit(registry, 1)
    admit(registry, 2)
    departed = registry.deregister(messages.Departure(id, address, epoch))
    assert departed.success == (not reason) == (24 not in registry.view.by_id)
    assert reason in departed.message and departed.view == registry.view


def test_a_node_that_left_is_named_until_another_one_has_its_address(registry):
    admit(registry, 1)
    ask(registry, 24)
    admit(registry, 2)
    for id, port in [(24, 1), (26, 2)]:
        registry.deregister(messages.Departure(id, f"host:{port}", 0))
    assert ids(registry.left) == [24, 26]
    admit(registry, 1)
    assert ids(registry.left) == [26]
    registry.left *= membership.MAX_LEFT
    registry.deregister(messages.Departure(registry.view.ids[0], "", 0))
    assert len(registry.left) == membership.MAX_LEFT and registry.left[-1].address == "host:1"


def test_the_last_member_stays_until_a_newcomer_that_waits_has_joined(registry):
    for port in (1, 2):
        ask(registry, admit(registry, port).id)
    ask(registry, 24)  # all are in sync, so the next one can join in a moment
    registry.waiting = [("host:3", object())]
    assert registry.deregister(messages.Departure(26, "host:2", 0)).success
    ask(registry, 24)
    assert not registry.deregister(messages.Departure(24, "host:1", 0)).success
    registry.waiting = []
    assert registry.deregister(messages.Departure(24, "host:1", 0)).success


def test_silence_of_three_seconds_is_death(registry):
    admit(registry, 1)
    admit(registry, 2)
    assert advance(registry, 2.9, heard=[24]) == []
    assert advance(registry, 0.2, heard=[24]) == [26]
    assert ids(registry.view.members) == [24]


def test_a_node_that_hangs_while_the_ring_grows_is_not_taken_for_the_only_one(registry):
    """It was that once, and the registry has not yet seen all nodes in sync since."""
    admit(registry, 1)
    ask(registry, 24)
    registry.tick = lambda: []  # the others join sooner than the registry looks
    for port in (2, 3, 4):
        admit(registry, port)
    del registry.tick
    for id in (26, 2):
        ask(registry, id)
    assert advance(registry, 4, heard=[26, 2, 16]) == [24]


@pytest.mark.parametrize("knows, dropped", [(False, []), (True, [2, 24, 26])])
def test_an_owner_and_its_replicas_are_those_of_the_view_that_it_may_be_in(
    registry, knows, dropped
):
    """25 has come between 24 and its replicas, 26 and 2; then all three are silent."""
    for port in (1, 2, 3, 4):
        admit(registry, port)
    advance(registry, 0.1, heard=[24, 26, 2, 16])
    admit(registry, 6, wish=25)
    if knows:
        ask(registry, 24)
    assert sorted(advance(registry, 20, heard=[16, 25])) == dropped


# --- lines that are cut (ring: 2 16 24 25 26 31) ---


@pytest.fixture
def ring(registry):
    for port in range(1, 7):
        admit(registry, port)
    advance(registry, 0.1, heard=EXAMPLE)
    return registry


@pytest.mark.parametrize(
    "silent, dropped",
    [
        ([24, 25], [24, 25]),
        ([24, 25, 26], []),  # two of them may give leases to the third
        ([24, 25, 31], [24, 25, 31]),
        ([2, 16, 31], []),
        ([2, 24, 25, 26], [2]),
        (EXAMPLE, []),
    ],
)
def test_silent_nodes_are_dropped_if_another_one_of_each_replica_set_is_heard(
    ring, silent, dropped
):
    heard = [id for id in EXAMPLE if id not in silent]
    assert sorted(advance(ring, 20, heard)) == dropped


def test_nodes_that_fall_silent_one_after_the_other_are_as_those_that_do_so_at_once(ring):
    """A cut takes effect with the next heartbeat of each."""
    rest = EXAMPLE[:]
    while rest:
        rest.pop()
        assert advance(ring, 1.0 / len(EXAMPLE), rest) == []
    assert advance(ring, 20) == []


def drop_two_and_lose_a_third(ring):
    """Drop 24 and 25 while 26 lives but hears of nothing, then hear 26 no longer."""
    heard = [2, 16, 31]
    advance(ring, 2, heard=[26, *heard])
    old = ring.view.epoch
    for _ in range(13):
        ask(ring, 26, old)
        advance(ring, 0.1, heard)
    assert ids(ring.view.members) == [26, *heard]
    return heard


def test_dropped_nodes_count_as_silent_until_all_know_a_view_without_them(ring):
    heard = drop_two_and_lose_a_third(ring)
    assert advance(ring, 20, heard) == []


def test_dropped_nodes_that_answer_have_heard_so(ring):
    heard = drop_two_and_lose_a_third(ring)
    ring.host.reached = {"host:1": True, "host:6": True}
    assert advance(ring, 20, heard) == [26]


def test_a_silent_member_that_answers_is_not_dropped(ring):
    ring.host.reached = dict.fromkeys((node.address for node in ring.view.members), True)
    assert advance(ring, 20) == []


def test_old_views_are_forgotten_although_the_ring_changes_all_the_time(ring):
    """There is no moment in which all nodes have confirmed the newest view."""
    for _ in range(20):
        ring._change(ring.view.members)
        advance(ring, 0.1)
        for id in EXAMPLE:
            ask(ring, id)
    assert len(ring.detector.views) == 2


def test_dropped_nodes_are_forgotten_when_all_know_a_view_without_them(ring):
    assert advance(ring, 4, heard=[26, 2, 16, 31]) == [24, 25]
    assert advance(ring, 4, heard=[2, 16, 31]) == [26]


def test_nodes_without_a_process_are_dropped_when_the_leases_that_they_gave_have_run_out(ring):
    ring.host.reached = dict.fromkeys((node.address for node in ring.view.members), False)
    assert advance(ring, messages.LEASE_TIMEOUT + failure_detector.LATE_TIMEOUT - 0.2) == []
    assert sorted(advance(ring, 0.3)) == sorted(EXAMPLE)
    assert admit(ring, 9).id >= 0


def test_a_newcomer_waits_for_nodes_that_may_serve_and_is_told_so(ring):
    ring.host.nodes_sync = False
    advance(ring, 2)
    ring.host.limit = 100
    reply = admit(ring, 9)
    assert reply.id == -1
    assert "nodes that do not answer: 2 at host:3, 16 at host:4" in reply.reason
    advance(ring, 0.1, heard=EXAMPLE)
    assert admit(ring, 9).id >= 0


def test_a_newcomer_takes_the_place_of_a_node_that_does_not_answer_at_the_same_address(ring):
    assert advance(ring, 10, heard=[2, 16, 31]) == []
    ring.host.silent = {24, 25, 26}
    assert admit(ring, 1).id >= 0
    assert "host:1" in {node.address for node in ring.view.members}


@pytest.mark.parametrize("heard, newcomers", [([25], 3), ([], 6)])
def test_newcomers_must_replace_all_silent_nodes_but_two_and_all_if_no_node_is_heard(
    ring, heard, newcomers
):
    """The first newcomers are refused, but have shown that their old nodes are dead."""
    ring.host.silent, ring.host.limit = set(EXAMPLE) - set(heard), 200
    advance(ring, 10, heard=heard)
    are_admitted = [admit(ring, port).id >= 0 for port in range(1, newcomers + 1)]
    assert are_admitted == [False] * (newcomers - 1) + [True]
    ring.host.silent.clear()
    assert admit(ring, 1).id >= 0


def test_a_newcomer_shows_that_its_old_node_is_dead_also_from_the_end_of_the_queue(ring):
    ring.host.silent = {24, 25, 26}
    advance(ring, 10, heard=[2, 16, 31])
    ring.waiting = [("host:9", object())]
    admit(ring, 1)
    assert ids(ring.view.members) == [2, 16, 31]


def test_a_line_that_is_mended_brings_back_all_nodes(ring):
    assert advance(ring, 10) == []
    assert advance(ring, 0.5, heard=[24]) == []
    assert advance(ring, 0.5, heard=[24, 26, 2]) == []
    assert advance(ring, 10, heard=EXAMPLE) == []


def test_a_registry_that_slept_itself_drops_no_node(registry):
    admit(registry, 1)
    registry.host.time += 100
    assert registry.tick() == []


def test_a_node_from_the_address_of_another_has_outlived_it(registry):
    admit(registry, 1)
    admit(registry, 2)
    reply = admit(registry, 1)
    assert [node.address for node in reply.view.members] == ["host:2", "host:1"]


def test_only_the_node_itself_is_a_sign_of_its_life(registry):
    admit(registry, 1)
    for _ in range(8):
        advance(registry, 0.5)
        answer = registry.populate_finger_table(messages.Heartbeat(24))
    assert answer.known
    registry.host.reached["host:1"] = False
    advance(registry, 3)
    assert not registry.populate_finger_table(messages.Heartbeat(24)).known
