"""Each bug of this design does harm that the right server does not do."""

import itertools
import threading
import time

import pytest

pytestmark = pytest.mark.slow


class PeerLog:
    """The terms of a follower's entries, all from one leader."""

    def __init__(self):
        self.terms = []

    def accept(self, request):
        previous_index = request.prev_log_index
        success = previous_index <= len(self.terms)
        if success:
            known = len(self.terms) - previous_index
            self.terms.extend(entry.term for entry in request.entries[known:])
        return {"term": request.term, "success": success}


def test_counting_an_old_entry_applies_a_write_that_is_then_lost(does_harm):
    def loses_an_applied_write(cluster):
        logs = {2: PeerLog(), 3: PeerLog()}
        counted = set()

        def answer(peer, rpc, request):
            if peer not in logs or request.term <= 901:
                return None
            if rpc == "RequestVote":
                return {"term": request.term, "result": True}
            if request.prev_log_index == 1 and logs[peer].terms:
                counted.add(peer)  # the server has gone on to its empty entry, which is lost
                return None
            return logs[peer].accept(request)

        # Server 1 leads term 900 and reaches only server 0. Then 4 wins with the votes of 2 and 3.
        write = {"term": 900, "key": "x", "value": "1"}
        cluster.call("AppendEntries", term=900, leader_id=1, entries=[write])
        cluster.call("RequestVote", term=901, candidate_id=4)
        cluster.answer = answer
        cluster.hold(lambda: counted == {2, 3})
        before = cluster.call("GetVal", key="x")
        # Server 4 wins again, since its entry of term 901 is newer than the write.
        cluster.call("AppendEntries", term=2000, leader_id=4, entries=[{"term": 901}])
        after = cluster.call("GetVal", key="x")
        return before.success and not after.success

    does_harm("old-term-counted", loses_an_applied_write, size=5)


def test_one_lost_call_without_a_deadline_leaves_a_majority_without_a_leader(does_harm):
    def never_recovers(cluster):
        log = PeerLog()
        lost = []
        healed = threading.Event()

        def answer(peer, rpc, request):
            if peer == 1:  # it is down
                return None
            if rpc == "RequestVote":
                return {"term": request.term, "result": True}
            if not healed.is_set():
                lost.append(request)
                cluster.hold(lambda: False)
                return None
            return log.accept(request)

        cluster.answer = answer
        cluster.hold(lambda: lost)
        # Server 2 misses its heartbeats. It cannot win, since it lacks the leader's entry.
        rival_term = lost[0].term + 1
        assert not cluster.call("RequestVote", term=rival_term, candidate_id=2).result
        healed.set()
        while not cluster.call("SetVal", key="x", value="1").success:
            # A repeat of that request changes nothing, and tells how many elections have failed.
            reply = cluster.call("RequestVote", term=rival_term, candidate_id=2)
            if reply.term > rival_term + 10:
                return True
            time.sleep(0.1)
        return False

    does_harm("call-without-deadline", never_recovers)


def test_a_heartbeat_that_clears_the_vote_elects_two_leaders(does_harm):
    def votes_twice(cluster):
        for term in itertools.count(1000, 1000):
            first = cluster.call("RequestVote", term=term, candidate_id=1)
            cluster.call("AppendEntries", term=term, leader_id=1)
            second = cluster.call("RequestVote", term=term, candidate_id=2)
            if second.term == term:  # else the server's timer has run out in between
                return first.result and second.result

    does_harm("heartbeat-clears-vote", votes_twice)


def test_a_late_entry_that_cuts_the_log_loses_a_committed_write(does_harm):
    def elects_a_server_without_the_write(cluster):
        first = {"entries": [{"term": 900}]}
        second = {
            "prev_log_index": 1,
            "prev_log_term": 900,
            "entries": [{"term": 900, "key": "x", "value": "1"}],
        }

        def is_accepted(fields):
            return cluster.call("AppendEntries", term=900, leader_id=1, **fields).success

        # With the second reply, server 1 commits the write. Then a call that it gave up arrives.
        while not all(is_accepted(fields) for fields in (first, second, first)):
            cluster.kill()  # its timer has run out in between, so begin anew
            cluster.start()
        vote = cluster.call(
            "RequestVote", term=2000, candidate_id=2, last_log_index=1, last_log_term=900
        )
        return vote.result

    does_harm("late-entry-cuts-log", elects_a_server_without_the_write)
