"""Scenarios of elections. Besides their assertions, they fail if a server breaks any rule."""

from pathlib import Path

from labtools.testing import Cluster


def test_a_split_vote_elects_nobody_and_a_later_term_does(folder: Path) -> None:
    with Cluster(folder, servers=3) as cluster:
        # All three ask for votes before any request arrives, so each has voted for itself.
        for server in 0, 1, 2:
            cluster.time_out(server)
        cluster.deliver()
        assert cluster.leader is None, "expected no leader, since each server has voted for itself"

        # Their timeouts are random, so one of them is the first to try again.
        cluster.run_until(lambda: cluster.leader is not None, expected="a leader of a later term")


def test_a_deposed_leader_steps_down_when_it_is_back(folder: Path) -> None:
    with Cluster(folder, servers=3) as cluster:
        cluster.run_until(lambda: cluster.leader is not None, expected="a first leader")
        old = cluster.leader
        assert old is not None, "expected a first leader"

        # The others miss its heartbeats, and elect a leader of a later term.
        cluster.isolate(old)
        cluster.run_until(lambda: cluster.leader not in (old, None), expected="a new leader")

        # The first message of that term tells the old leader that its time is over.
        cluster.heal()
        cluster.run_until(
            lambda: cluster.servers[old].role == "follower",
            expected=f"server {old}, the old leader, to become a follower",
        )
