import pytest

pytestmark = pytest.mark.slow


def test_a_refusal_that_clears_the_vote_elects_two_leaders(does_harm):
    def votes_twice(cluster):
        first = cluster.call("RequestVote", term=900, candidate_id=1)
        cluster.call("AppendEntries", term=900, leader_id=1, prev_log_index=5)
        second = cluster.call("RequestVote", term=900, candidate_id=2)
        return first.result and second.result

    does_harm("refusal-clears-vote", votes_twice)
