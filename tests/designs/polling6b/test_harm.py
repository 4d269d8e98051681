"""Each bug of the polling server does the harm that bugs.json describes."""

import threading

import pytest

from labtools.common.waiting import wait_until

pytestmark = pytest.mark.slow
PATIENT_CALLS = {"file": "calls.py", "old": "CALL_TIMEOUT = 1.0", "new": "CALL_TIMEOUT = 600"}
PATIENT_WRITES = {"file": "server.py", "old": "COMMIT_TIMEOUT = 2.5", "new": "COMMIT_TIMEOUT = 600"}


class Peers:
    """Peers that vote for server 0. Its entries reach them only if `accepts` returns true."""

    def __init__(self, cluster, accepts):
        self.accepts = accepts
        self.gives_votes = True
        self.last_election = 0
        self.appends = []
        cluster.answer = self.answer

    def answer(self, peer, rpc, request):
        if rpc == "RequestVote":
            self.last_election = max(self.last_election, request.term)
            return {"term": request.term, "result": True} if self.gives_votes else None
        self.appends.append(request)
        return {"term": request.term, "success": True} if self.accepts(peer, request) else None

    def expect_append(self, matches):
        wait_until(lambda: any(matches(request) for request in self.appends))

    def expect_leader(self, after_term=0):
        self.expect_append(lambda request: request.term > after_term)


def is_lost_to_a_new_leader(cluster, key, leader_id, prev_index, prev_term):
    """Let a leader of term 5000 commit its first entry, and return whether the key is gone."""
    reply = cluster.call(
        "AppendEntries",
        term=5000,
        leader_id=leader_id,
        prev_log_index=prev_index,
        prev_log_term=prev_term,
        entries=[{"term": 5000}],
        leader_commit=prev_index + 1,
    )
    return reply.success and not cluster.call("GetVal", key=key).success


def test_a_wait_that_ends_at_a_new_term_acknowledges_a_lost_write(does_harm):
    def loses_a_write(cluster):
        peers = Peers(cluster, accepts=lambda peer, request: False)
        peers.expect_leader()
        write = cluster.begin("SetVal", key="x", value="1")
        peers.expect_append(lambda request: len(request.entries) == 2)

        peers.gives_votes = False
        cluster.call("RequestVote", term=900, candidate_id=1)
        # Two elections of the server give the waiting SetVal many turns to look at the term.
        wait_until(lambda: peers.last_election > 901)
        is_lost = is_lost_to_a_new_leader(cluster, "x", leader_id=1, prev_index=0, prev_term=0)
        return write.result().success and is_lost

    does_harm("wait-ends-at-new-term", loses_a_write, edits=[PATIENT_WRITES])


def test_a_late_reply_that_ends_the_collector_blocks_all_writes(does_harm):
    def stops_committing(cluster):
        first_call = threading.Lock()
        is_released = threading.Event()

        def accepts(peer, request):
            if peer == 1 and first_call.acquire(blocking=False):
                cluster.hold(lambda: any(append.term > 900 for append in peers.appends))
                is_released.set()
            return peer == 1

        peers = Peers(cluster, accepts)
        peers.expect_append(lambda request: request.leader_commit == 1)
        cluster.call("RequestVote", term=900, candidate_id=2)
        wait_until(is_released.is_set)

        def write_fails():
            return not cluster.call("SetVal", key="x", value="1").success

        # The first writes may overtake the late reply.
        if not any(write_fails() for _ in range(30)):
            return False
        appends_before = len(peers.appends)
        return write_fails() and len(peers.appends) > appends_before

    does_harm("late-reply-ends-collector", stops_committing, edits=[PATIENT_CALLS])


def test_a_match_index_of_an_old_term_commits_with_two_of_five(does_harm):
    def accepts(peer, request):
        return peer == (1 if request.term < 900 else 2)

    def loses_a_write(cluster):
        peers = Peers(cluster, accepts)
        peers.expect_leader()
        early_writes = [cluster.begin("SetVal", key=key, value="0") for key in "abc"]
        peers.expect_append(lambda request: request.prev_log_index == 4)

        # Servers 3 and 4 elect server 2, whose first entry reaches all but server 1.
        cluster.call("AppendEntries", term=900, leader_id=2, entries=[{"term": 900}])
        assert not any(write.result().success for write in early_writes)
        peers.expect_leader(after_term=900)
        write = cluster.call("SetVal", key="x", value="1")

        # Only servers 0 and 2 have the write, so servers 1 and 4 can elect server 3.
        is_lost = is_lost_to_a_new_leader(cluster, "x", leader_id=3, prev_index=1, prev_term=900)
        return write.success and is_lost

    does_harm("match-index-survives-term", loses_a_write, size=5)


def test_a_vote_that_a_known_leader_clears_elects_two_leaders(does_harm):
    def votes_twice(cluster):
        # Both peers have an entry that the server lacks, so it refuses the winner's heartbeat.
        log_end = {"last_log_index": 1, "last_log_term": 900}
        for term in range(1000, 50000, 1000):
            first = cluster.call("RequestVote", term=term, candidate_id=1, **log_end)
            cluster.call(
                "AppendEntries", term=term, leader_id=1, prev_log_index=1, prev_log_term=900
            )
            second = cluster.call("RequestVote", term=term, candidate_id=2, **log_end)
            if second.term == term:
                return first.result and second.result
        pytest.fail("an election timeout has spoiled every try")

    does_harm("known-leader-clears-vote", votes_twice)
