"""A node that the registry has dropped: what it tells its user, and which writes survive."""

import asyncio
import itertools

import pytest

from labtools.common.waiting import wait_until
from tests.lab05 import sim
from tests.lab05.parts import FOUR, chord, messages, unreachable, view_of
from tests.lab05.ring import Ring
from tests.lab05.test_simulation import outcome_of, settled_ring

WITHOUT_16 = view_of([2, 24, 31], epoch=2)


def test_a_node_whose_id_is_taken_says_so_claims_no_id_and_joins_when_one_is_free(spawn, rpc):
    ring = Ring(spawn, 2, m=1)
    wait_until(lambda: rpc.is_whole(ring), "both nodes to be in sync")
    dropped = ring.nodes[0]
    dropped.pause()
    wait_until(lambda: dropped.id not in rpc.members(ring), "the registry to drop it")
    newcomer = ring.join()
    dropped.resume()

    reason = "this node was dropped from the ring and cannot rejoin: the ring is full"
    dropped.expect_err(reason)
    with pytest.raises(rpc.error, match=reason):
        rpc.node(dropped).inspect(rpc.Inspection(), timeout=5)
    assert ring.ask("get_info", at=dropped) == ["Node id: -1", "Finger table:"]
    old_key = next(key for key in "ab" if chord.key_id(key, 1) == dropped.id)
    with pytest.raises(rpc.error, match=reason):
        rpc.node(dropped).find(rpc.KeyRequest(key=old_key), timeout=30)
    assert dropped.err.count(reason) == 1

    newcomer.interrupt()
    dropped.expect(f"assigned node_id={dropped.id}")
    assert ring.ask("info", at=dropped)[0].startswith(f"{dropped.id}: ")


@pytest.fixture
def lines(node):
    """What node 16 reports. Its registry has dropped it."""
    reported = []
    node.report = reported.append
    node.host.joined = lambda id, view: reported.append(f"joined as {id}")
    unknown = messages.HeartbeatReply(known=False, epoch=2, view=WITHOUT_16)
    node.host.answers["populate_finger_table"] = lambda address: unknown
    node.host.answers["grant_lease"] = unreachable
    return reported


def test_a_reason_is_reported_again_only_when_it_changes(node, lines):
    reasons = iter(["full", "full", "busy", "busy"])
    node.host.answers["register"] = lambda address: messages.Registered(-1, reason=next(reasons))
    for _ in range(4):
        asyncio.run(node.heartbeat())
    retrying = "retrying, so it rejoins by itself if that changes"
    assert [line.split(": ")[-1] for line in lines] == [f"full; {retrying}", f"busy; {retrying}"]


def test_a_node_that_rejoins_at_once_reports_no_problem(node, lines):
    admitted = messages.Registered(16, 5, "", view_of(FOUR, epoch=3))
    node.host.answers["register"] = lambda address: admitted
    node.host.answers["digest"] = lambda address: messages.Digest(True)
    asyncio.run(node.heartbeat())
    assert lines == ["joined as 16"]
    assert not node.why_outside()


def test_a_silent_registry_is_reported_once_a_peer_has_told_of_the_drop(node, lines):
    node.host.answers["populate_finger_table"] = unreachable
    asyncio.run(node.heartbeat())
    assert not lines and not node.why_outside()

    heir = chord.Node(16, "another:1")
    node.install(chord.View(3, 5, (*WITHOUT_16.members, heir), 1))
    assert "dropped" in node.why_outside()
    asyncio.run(node.heartbeat())
    assert "no registry of its ring answers" in lines[0]


def test_a_node_whose_admission_got_no_reply_is_back_with_its_next_heartbeat(node, lines):
    node.host.answers["register"] = unreachable
    asyncio.run(node.heartbeat())
    assert "cannot rejoin" in node.why_outside()

    known = messages.HeartbeatReply(known=True, epoch=3, view=view_of(FOUR, epoch=3))
    node.host.answers["populate_finger_table"] = lambda address: known
    asyncio.run(node.heartbeat())
    assert lines[1:] == ["joined as 16"]
    assert not node.why_outside()


@pytest.mark.parametrize("members, leavers", [(2, 0), (3, 0), (3, 1), (4, 1), (5, 0)])
def test_a_write_survives_two_deaths_only_while_the_ring_has_three_members(members, leavers):
    survives = members - leavers >= 3
    kind = sim.messages.Kind
    for victims in itertools.combinations(range(leavers, members), 2):
        ring = settled_ring(0, members + 1)
        hung, *others = ring.nodes()
        entry = others[0].rules
        assert outcome_of(ring, entry.operate(kind.SAVE, "removed", "text")).success
        hung.paused = True
        ring.run(ring.sim.now + 5)
        assert outcome_of(ring, entry.operate(kind.SAVE, "saved", "text")).success
        assert outcome_of(ring, entry.operate(kind.REMOVE, "removed")).success

        for leaver in others[:leavers]:
            ring.stop_node(leaver)
            ring.run(ring.sim.now + 5)
        for index in victims:
            others[index].kill()
        ring.end_faults(peace=1)
        assert outcome_of(ring, hung.rules.operate(kind.FIND, "saved")).success == survives
        assert outcome_of(ring, hung.rules.operate(kind.FIND, "removed")).success != survives
        ring.close()
