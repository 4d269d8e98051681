"""Each bug of this design does its harm, in a scenario that the right server survives."""

import threading

import pytest

pytestmark = pytest.mark.slow
LONG_WAIT = 60  # s, for an event that must come


def entry(term, key, value):
    return {"term": term, "command": {"key": key, "value": value}}


def lead_with_an_unsent_write(cluster):
    """Let the server win with the vote of peer 1, and append x = 1. Return its term."""
    leads = threading.Event()
    has_appended = threading.Event()
    terms = []

    def answer(peer, rpc, request):
        if rpc == "RequestVote":
            return {"term": request.term, "voteGranted": True} if peer == 1 else None
        leads.set()
        if request.entries:
            terms.append(request.term)
            has_appended.set()
        return None

    cluster.answer = answer
    assert leads.wait(LONG_WAIT)
    write = cluster.begin("SetVal", key="x", value="1")
    assert has_appended.wait(LONG_WAIT)
    write.cancel()
    return terms[0]


def test_a_late_vote_elects_a_second_leader(does_harm):
    def leads_a_term_of_peer_2(cluster):
        # Peer 1 votes for the server in odd terms, but its reply takes until the next election.
        # In even terms it has voted for peer 2, which leads and cannot reach the server.
        elections = set()
        stolen_terms = []
        is_decided = threading.Event()

        def answer(peer, rpc, request):
            if peer == 2:
                return None
            is_even = request.term % 2 == 0
            if rpc == "AppendEntries" and is_even:
                stolen_terms.append(request.term)
                is_decided.set()
                return None
            if rpc == "AppendEntries":
                return {"term": request.term + 1, "success": False}
            elections.add(request.term)
            if len(elections) >= 16:
                is_decided.set()
            if not is_even:
                cluster.hold(lambda: max(elections) > request.term)
            return {"term": request.term, "voteGranted": not is_even}

        cluster.answer = answer
        assert is_decided.wait(LONG_WAIT)
        return bool(stolen_terms)

    does_harm("late-vote-counts", leads_a_term_of_peer_2)


def test_an_old_entry_is_applied_and_then_replaced(does_harm):
    def keeps_a_replaced_value(cluster):
        first_term = lead_with_an_unsent_write(cluster)
        has_copy = threading.Event()
        is_counted = threading.Event()
        later_terms = []  # of the heartbeats that peer 1 gets once it has the copy

        def answer(peer, rpc, request):
            if peer == 2 or request.term <= first_term:
                return None
            if rpc == "RequestVote":
                return {"term": request.term, "voteGranted": True}
            if request.entries:
                has_copy.set()
            elif has_copy.is_set():
                later_terms.append(request.term)
            if later_terms and (request.leaderCommit or len(later_terms) >= 20):
                is_counted.set()
            return {"term": request.term, "success": has_copy.is_set()}

        # Peer 2 wins the next term with the vote of peer 1, appends x = 2, and is cut off.
        cluster.answer = answer
        cluster.call("RequestVote", term=first_term + 1, candidateId=2)
        # The server leads again, and copies x = 1 to peer 1.
        assert is_counted.wait(LONG_WAIT)
        cluster.answer = lambda peer, rpc, request: None
        # Peer 2 wins again, since its last entry is newer, and commits its log with peer 1.
        last_term = later_terms[-1] + 1
        entries = [entry(first_term + 1, "x", "2"), entry(last_term, "y", "3")]
        reply = cluster.call(
            "AppendEntries", term=last_term, leaderId=2, entries=entries, leaderCommit=2
        )
        assert reply.success
        assert cluster.call("GetVal", key="y").value == "3"
        return cluster.call("GetVal", key="x").value != "2"

    does_harm("old-term-committed-by-count", keeps_a_replaced_value)


def test_a_deposed_leader_without_a_timer_leaves_the_cluster_leaderless(does_harm):
    def nobody_can_win(cluster):
        first_term = lead_with_an_unsent_write(cluster)
        campaigns = threading.Event()

        def answer(peer, rpc, request):
            if rpc == "RequestVote" and request.term > first_term:
                campaigns.set()

        # Peer 2 is down. Peer 1 lacks the entry, so only the server can win an election.
        cluster.answer = answer
        for term in range(first_term + 1, first_term + 31):
            assert not cluster.call("RequestVote", term=term, candidateId=1).voteGranted
            if campaigns.wait(0.3):
                return False
        return not cluster.call("SetVal", key="y", value="2").success

    does_harm("no-timer-after-step-down", nobody_can_win)


def test_an_overtaken_heartbeat_loses_a_committed_write(does_harm):
    def elects_a_leader_without_the_write(cluster):
        leader = {"term": 900, "leaderId": 1}
        for _ in range(10):
            # With this copy, peer 1 commits the write and answers True.
            copy = cluster.call("AppendEntries", entries=[entry(900, "x", "1")], **leader)
            overtaken_heartbeat = cluster.call("AppendEntries", **leader)
            if copy.success and overtaken_heartbeat.success:
                return cluster.call("RequestVote", term=9000, candidateId=2).voteGranted
            # An election timeout came between the calls, so begin again with a new server.
            cluster.kill()
            cluster.start()
        pytest.fail("the server has timed out in every attempt")

    does_harm("heartbeat-cuts-the-log", elects_a_leader_without_the_write)
