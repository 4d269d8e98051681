"""Scenarios of restarts. Besides their assertions, they fail if a server breaks any rule."""

from pathlib import Path

from labtools.testing import Cluster

MESSAGES = 10  # that a candidate may exchange with a voter before it asks for the vote


def test_a_server_that_restarts_after_its_vote_does_not_vote_again(folder: Path) -> None:
    with Cluster(folder, servers=3) as cluster:
        # Servers 0 and 1 are rivals in one term, so the vote of server 2 decides.
        cluster.cut(0, 1)
        for candidate in 0, 1:
            cluster.time_out(candidate)
            deliver_until_it_asks(cluster, candidate, voter=2)

        cluster.deliver("RequestVote", 0, 2)
        cluster.kill(2)
        cluster.restart(2)

        # If server 2 had forgotten its vote, that term could have two leaders.
        cluster.deliver("RequestVote", 1, 2)
        cluster.deliver("RequestVote reply", 2, 1)
        assert cluster.servers[1].role != "leader", (
            "expected server 1 to lose, since server 2 has voted for server 0 before its restart"
        )


def deliver_until_it_asks(cluster: Cluster, candidate: int, voter: int) -> None:
    """Deliver what some designs send before RequestVote, such as a pre-vote or a greeting."""
    for _ in range(MESSAGES):
        between_them = [
            message
            for message in cluster.messages
            if {message.sender, message.receiver} == {candidate, voter}
        ]
        if not between_them or ("RequestVote", candidate, voter) in between_them:
            return
        cluster.deliver(*between_them[0])
