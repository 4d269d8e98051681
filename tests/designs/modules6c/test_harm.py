"""Each bug of the server in modules does harm, and the right server does not."""

import pytest

from tests.designs.pipeline6c.test_harm import edit

# On a slow machine, no election may begin between two steps of a test.
HELD_TIMER = edit("node.py", "self.sleep_until) + self.timeout", "self.sleep_until) + 600")


@pytest.mark.slow
def test_a_stale_file_handle_elects_a_leader_without_a_write(does_harm):
    def votes_against_a_committed_write(cluster):
        assert cluster.call("AppendEntries", term=1, leader_id=1, entries=[{"term": 1}]).success
        # Server 2 wins term 3 with its entry of term 2, which server 1 has too.
        leader = {"term": 3, "leader_id": 2}
        assert cluster.call("AppendEntries", entries=[{"term": 2}], **leader).success
        # It commits x with the copy of server 0.
        write = {"term": 3, "key": "x", "value": "1"}
        previous = {"prev_log_index": 1, "prev_log_term": 2}
        assert cluster.call("AppendEntries", entries=[write], **previous, **leader).success
        cluster.kill()
        cluster.start()
        # Server 1 lacks x. With this vote, it wins.
        end = {"last_log_index": 1, "last_log_term": 2}
        return cluster.call("RequestVote", term=4, candidate_id=1, **end).result

    does_harm("stale-handle", votes_against_a_committed_write, edits=[HELD_TIMER])
