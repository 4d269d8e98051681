"""Each bug of this design does harm, and the right server does not."""

import threading

import pytest

from labtools.common.waiting import PATIENCE, wait_until

pytestmark = pytest.mark.slow
EMPTY_ENTRY = {"term": 1}
WRITE = {"term": 1, "key": "x", "value": "1"}


def agree(request, rpc):
    """The answer of a peer whose log is a match for the server's, and that has not voted."""
    if rpc == "PreVote":
        return {"term": request.term - 1, "result": True}
    if rpc == "RequestVote":
        return {"term": request.term, "result": True}
    return {"term": request.term, "success": True}


def follow_until_commit(cluster, index):
    """Let the peers elect and follow the server until it has committed. Return its term."""
    terms = []

    def answer(peer, rpc, request):
        if rpc == "AppendEntries" and request.leader_commit >= index:
            terms.append(request.term)
        return agree(request, rpc)

    cluster.answer = answer
    wait_until(lambda: terms)
    return terms[0]


def test_a_term_that_a_pre_vote_hides_blocks_all_elections(does_harm):
    def never_stands(cluster):
        # Server 1 led term 1 and is dead. Server 2 has an empty log, and lost term 2.
        cluster.call("AppendEntries", term=1, leader_id=1, entries=[EMPTY_ENTRY])
        refusals = []
        has_led = threading.Event()

        def answer(peer, rpc, request):
            if peer == 1:
                return None
            if request.term <= 2:
                refusals.append(request)
                return {"term": 2, "result": False}
            if rpc == "AppendEntries":
                has_led.set()
                return {"term": request.term, "success": request.prev_log_index == 0}
            return agree(request, rpc)

        cluster.answer = answer
        wait_until(lambda: has_led.is_set() or len(refusals) >= 15)
        rival = cluster.call("PreVote", term=3, candidate_id=2)
        return not has_led.is_set() and not rival.result

    does_harm("pre-vote-hides-term", never_stands)


def test_a_read_that_overtakes_the_applier_is_stale(does_harm):
    dequeue = "            index, entry = self._committed_queue.get()\n"
    stall = "            threading.Event().wait(600)\n"
    slow_applier = {"file": "kvservice.py", "old": dequeue, "new": dequeue + stall}

    def misses_the_write(cluster):
        # With this reply server 1 commits the write, and acknowledges it.
        cluster.call("AppendEntries", term=1, leader_id=1, entries=[EMPTY_ENTRY, WRITE])
        follow_until_commit(cluster, 3)
        replies = (cluster.call("GetVal", key="x") for _ in range(3))
        return any(reply.confirmed and not reply.success for reply in replies)

    does_harm("read-overtakes-applier", misses_the_write, edits=[slow_applier])


# `propose` stops just before it takes the lock for its append, until the test removes a file.
PAUSE = """\
        import pathlib, sys
        if sys._getframe(2).f_code.co_name == "propose":
            marker = pathlib.Path(__file__).with_name("paused")
            marker.touch()
            while marker.exists():
                time.sleep(0.01)
"""


def test_a_proposal_with_the_new_term_makes_stores_diverge(does_harm):
    header = "    def _awake(self):\n"
    pause = {"file": "consensus.py", "old": header, "new": header + PAUSE}

    def applies_its_own_entry(cluster):
        old_term = follow_until_commit(cluster, 1)
        term = old_term + 1
        has_appended = threading.Event()

        def answer(peer, rpc, request):
            if rpc == "AppendEntries" and request.term == term:
                has_appended.set()

        def append(previous_index, previous_term, entry):
            cluster.call(
                "AppendEntries",
                term=term,
                leader_id=1,
                prev_log_index=previous_index,
                prev_log_term=previous_term,
                entries=[entry],
                leader_commit=previous_index + 1,
            )

        def has(key):
            return cluster.call("GetVal", key=key).success

        cluster.answer = answer
        marker = cluster.folder / "paused"
        write = cluster.begin("SetVal", timeout=3 * PATIENCE, key="x", value="1")
        wait_until(marker.exists)
        append(1, old_term, {"term": term})
        marker.unlink()
        wait_until(lambda: write.done() or has_appended.is_set())
        append(2, term, {"term": term, "key": "y", "value": "2"})
        wait_until(lambda: has("x") or has("y"))
        return has("x") and not has("y")

    does_harm("proposal-takes-new-term", applies_its_own_entry, edits=[pause])


def test_a_torn_record_that_stays_loses_later_entries(does_harm):
    def elects_a_server_without_the_write(cluster):
        log_path = cluster.data / "log.bin"
        from_leader = {"term": 1, "leader_id": 1}
        write = {**from_leader, "prev_log_index": 1, "prev_log_term": 1, "entries": [WRITE]}
        cluster.call("AppendEntries", **from_leader, entries=[EMPTY_ENTRY])
        # The power fails in the middle of this save, so the leader gets no reply.
        cluster.call("AppendEntries", **write)
        cluster.kill()
        log_path.write_bytes(log_path.read_bytes()[:-3])
        cluster.start()
        cluster.server.expect("I am a follower")
        # With this reply server 1 commits the write, and acknowledges it.
        assert cluster.call("AppendEntries", **write).success
        cluster.kill()
        cluster.start()
        cluster.server.expect("I am a follower")
        vote = cluster.call(
            "RequestVote", term=2, candidate_id=2, last_log_index=1, last_log_term=1
        )
        return vote.result

    does_harm("torn-record-stays", elects_a_server_without_the_write)
