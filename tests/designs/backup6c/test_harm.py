"""Each bug of the design with fast back-up does its harm, and the right server does not."""

import time

import pytest

from labtools.common.waiting import wait_until

pytestmark = pytest.mark.slow


def append(cluster, term, leader_id, prev=(0, 0), entries=(), commit=0):
    """Call as a leader. Each call has a far higher term, so no timeout can make it stale."""
    return cluster.call(
        "AppendEntries",
        term=term,
        leader_id=leader_id,
        prev_log_index=prev[0],
        prev_log_term=prev[1],
        entries=entries,
        leader_commit=commit,
    )


def write(term, value):
    return {"term": term, "key": "x", "value": value}


def test_a_length_as_the_hint_at_a_conflict_stops_all_writes(does_harm):
    def never_repairs(cluster):
        # Servers 0 and 1 have the same stale entries, so server 1 refuses as server 0 does here.
        append(cluster, 1000, 1, entries=[write(1000, value) for value in "abc"])
        reply = append(cluster, 3000, 2, prev=(2, 2000))
        refusal = {field.name: value for field, value in reply.ListFields()}
        assert append(cluster, 4000, 2, prev=(1, 1000), entries=[write(2000, "d")]).success
        refused = []
        repaired = []

        def answer(peer, rpc, request):
            if peer > 2:
                return None
            if rpc == "RequestVote":
                return {"term": request.term, "result": True} if request.term > 4000 else None
            if peer == 1 and request.prev_log_index <= 1:
                repaired.append(request)
            if peer == 1 and not repaired:
                refused.append(request)
                return refusal | {"term": request.term}
            return {"term": request.term, "success": True}

        cluster.answer = answer
        wait_until(lambda: repaired or len(refused) > 100)
        assert refused
        written = cluster.call("SetVal", key="y", value="1").success
        return not written and not repaired

    does_harm("hint-is-always-the-length", never_repairs, size=5)


def test_stale_offsets_lose_committed_entries_at_a_restart(does_harm):
    def votes_for_a_log_without_them(cluster):
        first = [write(1000, "a"), write(1000, "b")]
        second = [write(2000, "a-longer-value"), write(2000, "c")]
        third = [write(3000, "d")]
        assert append(cluster, 1000, 1, entries=first).success
        assert append(cluster, 2000, 2, prev=(1, 1000), entries=second).success
        assert append(cluster, 3000, 3, prev=(2, 2000), entries=third, commit=3).success
        cluster.kill()
        cluster.start()
        vote = cluster.call(
            "RequestVote", term=4000, candidate_id=1, last_log_index=2, last_log_term=1000
        )
        return vote.result

    does_harm("offsets-survive-a-cut", votes_for_a_log_without_them, size=5)


def test_a_term_read_at_sending_makes_a_second_leader(does_harm):
    start = "    def carry_call(self, peer, rpc_name, request, on_reply):\n"
    pause = (
        '        while rpc_name == "AppendEntries" and self.role == LEADER:\n'
        "            time.sleep(0.01)\n"
    )

    def leads_a_term_without_votes(cluster):
        terms = []

        def answer(_peer, rpc, request):
            if rpc == "AppendEntries":
                terms.append(request.term)
            elif request.term < 1000:
                return {"term": request.term, "result": True}
            return None

        cluster.answer = answer
        cluster.server.expect("I am a leader")
        assert append(cluster, 1000, 1, entries=[{"term": 1000}]).success
        wait_until(lambda: terms)
        return terms[0] >= 1000

    edits = [{"file": "node.py", "old": start, "new": start + pause}]
    does_harm("term-is-read-by-the-worker", leads_a_term_without_votes, edits=edits)


def test_a_read_before_the_first_commit_is_stale(does_harm):
    def confirms_an_absent_value(cluster):
        # With this True, server 1 commits the writes and tells its clients. Then it dies.
        entries = [write(1000, str(number)) for number in range(5000)]
        assert append(cluster, 1000, 1, entries=entries).success
        refused = []

        def answer(peer, rpc, request):
            if peer == 1 or request.term <= 1000:
                return None
            if rpc == "RequestVote":
                return {"term": request.term, "result": True}
            # Server 2 is slow, has an empty log and gives no hints, so its repair takes minutes.
            time.sleep(0.05)
            refused.append(request.prev_log_index)
            return {"term": request.term, "success": request.prev_log_index == 0}

        cluster.answer = answer
        wait_until(lambda: refused)
        replies = (cluster.call("GetVal", key="x") for _ in range(3))
        return any(reply.confirmed and not reply.success for reply in replies)

    does_harm("read-before-first-commit", confirms_an_absent_value)
