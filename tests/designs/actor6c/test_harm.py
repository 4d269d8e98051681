"""Each bug of the actor does harm, and the right server does not."""

import threading

import pytest

from labtools.common.waiting import PATIENCE, wait_until
from tests.designs.pipeline6c.test_harm import Follower, edit, reach_only, write

pytestmark = pytest.mark.slow

# On a slow machine, no election may begin between two steps of a test, and no call may expire.
HELD_TIMER = edit(
    "server.py",
    "    def on_timer(self):\n",
    "    def on_timer(self):\n"
    '        if not os.path.exists("timer-runs"):\n'
    "            return self.reset()\n",
)
PATIENT_CALLS = edit("server.py", "timeout=1)", "timeout=600)")


def test_ignoring_the_term_of_a_refused_pre_vote_elects_nobody(does_harm):
    def stays_without_a_leader(cluster):
        # Server 2 has won term 1 with the vote of server 1. That one times out, gets a pre-vote
        # and begins term 2, but its requests for votes are lost. Server 2 sends an entry, and dies.
        assert cluster.call("PreVote", term=2, candidate_id=1).result
        assert cluster.call("AppendEntries", term=1, leader_id=2, entries=[{"term": 1}]).success
        follower = Follower()
        follower.term = 2
        refusals = []

        def answer(peer, rpc, request):
            if peer != 1:
                return None
            if rpc != "PreVote":
                return follower.answer(rpc, request)
            is_granted = request.term > follower.term
            if not is_granted:
                refusals.append(request)
            return {"term": follower.term, "result": is_granted}

        def can_write():
            return cluster.call("SetVal", key="x", value="1").success

        cluster.answer = answer
        (cluster.folder / "timer-runs").touch()
        assert wait_until(lambda: len(refusals) >= 20 or can_write())
        other_can_win = cluster.call("PreVote", term=follower.term + 1, candidate_id=1).result
        return not other_can_win and not can_write()

    does_harm(
        "prevote-stuck", stays_without_a_leader, edits=[HELD_TIMER, PATIENT_CALLS], right="prevote"
    )


def test_a_late_reply_confirms_a_stale_read(does_harm):
    patient_reads = edit("server.py", "PATIENCE = 1.5", "PATIENCE = 600")
    mark_the_read = edit(
        "server.py", "        self.round += 1\n", '        self.round += 1\n        say("A read")\n'
    )
    mark_the_reply = edit(
        "server.py",
        "        if reply.success:\n",
        '        if self.reads:\n            say("A late reply")\n        if reply.success:\n',
    )

    def confirms_a_stale_value(cluster):
        follower = reach_only(cluster, 1)
        write(cluster, "x", "old")
        link_is_cut, reply_may_go = threading.Event(), threading.Event()

        def answer(peer, rpc, request):
            if peer != 1 or rpc != "AppendEntries" or link_is_cut.is_set():
                return None
            reply = follower.answer(rpc, request)
            link_is_cut.set()
            cluster.hold(reply_may_go.is_set)
            return reply

        cluster.answer = answer
        assert link_is_cut.wait(PATIENCE)
        # Unseen by server 0, the others now elect server 1, and a client sets x to "new" there.
        read = cluster.begin("GetVal", key="x")
        cluster.server.expect("A read")
        reply_may_go.set()
        cluster.server.expect("A late reply")
        # The new leader's heartbeat ends the read, if that still waits.
        end = {"prev_log_index": len(follower.log), "prev_log_term": follower.term}
        cluster.call("AppendEntries", term=follower.term + 1, leader_id=1, **end)
        return read.result().confirmed and read.result().value == "old"

    edits = [PATIENT_CALLS, patient_reads, mark_the_read, mark_the_reply]
    does_harm("read-late-ack", confirms_a_stale_value, edits=edits)


def test_a_refusal_that_clears_the_vote_elects_two_leaders(does_harm):
    def votes_twice(cluster):
        # Both candidates have an entry of term 1 that server 0 has missed.
        ballot = {"term": 2, "last_log_index": 1, "last_log_term": 1}
        first = cluster.call("RequestVote", candidate_id=1, **ballot)
        cluster.call("AppendEntries", term=2, leader_id=1, prev_log_index=1, prev_log_term=1)
        second = cluster.call("RequestVote", candidate_id=2, **ballot)
        return first.result and second.result

    does_harm("refusal-clears-vote", votes_twice, edits=[HELD_TIMER])


def test_a_torn_record_that_stays_hides_a_later_write(does_harm):
    def loses_a_write(cluster):
        reach_only(cluster, 1)
        write(cluster, "x", "old")
        cluster.kill()
        wal = cluster.data / "wal"
        records = wal.read_bytes()
        wal.write_bytes(records + records[:12])  # The power failed in the middle of a record.
        cluster.start()
        write(cluster, "x", "new")
        cluster.kill()
        reach_only(cluster, 2)
        cluster.start()
        assert wait_until(lambda: cluster.call("GetVal", key="x").confirmed)
        return cluster.call("GetVal", key="x").value == "old"

    does_harm("torn-tail", loses_a_write)


def test_a_deleted_entry_that_returns_elects_a_leader_without_a_write(does_harm):
    def votes_against_a_committed_write(cluster):
        # Of five servers, the leader of term 1 reaches only this one.
        stale = [{"term": 1}, {"term": 1, "key": "a"}, {"term": 1, "key": "b"}]
        assert cluster.call("AppendEntries", term=1, leader_id=1, entries=stale).success
        # Servers 3 and 4 elect server 2, which commits x with the copies of servers 0 and 3.
        committed = [{"term": 2}, {"term": 2, "key": "x", "value": "1"}]
        assert cluster.call("AppendEntries", term=2, leader_id=2, entries=committed).success
        cluster.kill()
        cluster.start()
        # Server 1 lacks x. With this vote and that of server 4, it wins.
        end = {"last_log_index": len(stale), "last_log_term": 1}
        return cluster.call("RequestVote", term=3, candidate_id=1, **end).result

    does_harm("wal-ghost", votes_against_a_committed_write, size=5, edits=[HELD_TIMER])
