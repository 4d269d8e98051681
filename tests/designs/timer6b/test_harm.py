"""Each bug of the server with timers does harm, and the right server does not."""

import threading
from types import SimpleNamespace

import pytest

from labtools.common.waiting import PATIENCE, pass_time, wait_until
from tests.designs.pipeline6c.test_harm import Follower, edit, reach_only, write
from tests.designs.polling6b.test_harm import Peers

pytestmark = pytest.mark.slow

# On a slow machine, no election may begin between two steps of a test, and no call may expire.
HELD_TIMER = edit("server.py", "later(timeout, on_timeout", "later(600, on_timeout")
PATIENT_CALLS = edit("server.py", "timeout=0.5)", "timeout=600)")


def has_key(request, key):
    return any(entry.key == key for entry in request.entries)


def test_a_commit_index_that_falls_brings_back_an_old_value(does_harm):
    def undoes_a_write(cluster):
        leader = {"term": 1, "leader_id": 1}
        entries = [{"term": 1, "key": "x", "value": value} for value in ("old", "new")]
        assert cluster.call("AppendEntries", entries=entries, leader_commit=2, **leader).success
        assert cluster.call("GetVal", key="x").value == "new"
        # Two earlier requests of that leader arrive late.
        for commit in 0, 1:
            cluster.call("AppendEntries", entries=entries, leader_commit=commit, **leader)
        return cluster.call("GetVal", key="x").value == "old"

    does_harm("commit-goes-back", undoes_a_write, edits=[HELD_TIMER])


def test_a_deposed_leader_without_a_timer_leaves_the_cluster_without_a_leader(does_harm):
    def stays_without_a_leader(cluster):
        reach_only(cluster, 2)
        write(cluster, "x", "1")
        # Server 2 dies. Server 1 lacks x, so only server 0 can win an election.
        reach_only(cluster, 1)
        for term in range(1000, 21000, 1000):
            assert not cluster.call("RequestVote", term=term, candidate_id=1).result
            pass_time(0.3)  # the election timeout of server 1
            if cluster.call("SetVal", key="x", value="2").success:
                return False
        return True

    does_harm("deposed-without-timer", stays_without_a_leader)


def depose_and_elect_again(cluster, peers):
    """Of five servers, 3 and 4 elect server 2, whose first entry reaches all but server 1."""
    entries = [{"term": 900, "key": "c"}]
    assert cluster.call("AppendEntries", term=900, leader_id=2, entries=entries).success
    peers.expect_leader(after_term=900)


def test_a_match_index_that_is_not_reset_commits_with_two_of_five(does_harm):
    def accepts(peer, request):
        return peer == (1 if request.term < 900 else 2)

    def acknowledges_two_copies(cluster):
        peers = Peers(cluster, accepts)
        peers.expect_leader()
        early_writes = [cluster.begin("SetVal", key=key) for key in "ab"]
        peers.expect_append(lambda request: request.prev_log_index == 2)
        assert not any(call.result().success for call in early_writes)
        depose_and_elect_again(cluster, peers)
        return cluster.call("SetVal", key="x", value="1").success

    does_harm("missing-global", acknowledges_two_copies, size=5)


def test_a_reply_of_an_old_term_commits_with_two_of_five(does_harm):
    def acknowledges_two_copies(cluster):
        reply_is_held = threading.Event()

        def accepts(peer, request):
            if peer == 1 and request.term < 900 and len(request.entries) == 2:
                reply_is_held.set()
                cluster.hold(lambda: any(has_key(append, "x") for append in peers.appends))
                return True
            return peer == 2 and request.term > 900

        peers = Peers(cluster, accepts)
        peers.expect_leader()
        early_writes = [cluster.begin("SetVal", key=key) for key in "ab"]
        assert reply_is_held.wait(PATIENCE)
        depose_and_elect_again(cluster, peers)
        is_acknowledged = cluster.call("SetVal", key="x", value="1").success
        assert not any(call.result().success for call in early_writes)
        return is_acknowledged

    does_harm("reply-of-old-term", acknowledges_two_copies, size=5, edits=[PATIENT_CALLS])


def test_entries_that_a_deposed_leader_sends_replace_a_committed_write(does_harm):
    pause_before_the_lock = edit(
        "server.py",
        "def replicate(i):\n",
        "def replicate(i):\n"
        "    if log and i == 1:\n"
        '        print("A thread pauses", flush=True)\n'
        "        while term < 900:\n"
        "            threading.Event().wait(0.01)\n",
    )

    def loses_a_write(cluster):
        peers = Peers(cluster, accepts=lambda peer, request: False)
        peers.expect_leader()
        unanswered = cluster.begin("SetVal", key="stale")
        cluster.server.expect("A thread pauses")
        # Server 1 elects server 2, which commits x there.
        follower = Follower()
        follower.term = 900
        follower.log = [SimpleNamespace(term=900, key="x")]
        cluster.answer = lambda peer, rpc, request: (
            follower.answer(rpc, request) if peer == 1 else None
        )
        cluster.call("RequestVote", term=900, candidate_id=2)
        # Three elections of server 0 give the paused threads time to end.
        wait_until(lambda: follower.term > 902 or not follower.has("x"))
        assert not unanswered.result().success
        return not follower.has("x")

    does_harm("sends-as-follower", loses_a_write, edits=[pause_before_the_lock])
