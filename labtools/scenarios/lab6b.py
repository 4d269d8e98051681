"""Scenarios of the log. Besides their assertions, they fail if a server breaks any rule.

They must work for any design, such as one with a pre-vote, or one that sends a single entry at a
time. So they repeat an action until it has had its effect; see the functions at the end.
"""

from pathlib import Path

from labtools.testing import Cluster

ROUNDS = 6  # of timeouts, which are enough for any server to win or to repair a short log
MESSAGES = 30  # in a round of an election; some candidates ask again after each refusal


def test_the_write_of_a_deposed_leader_is_replaced(folder: Path) -> None:
    with Cluster(folder, servers=3) as cluster:
        must_elect(cluster, 0, voters=[1])

        # Server 0 still takes itself for the leader, but it cannot reach a majority.
        cluster.isolate(0)
        lost = cluster.call(0, "SetVal", "x", "old")

        must_elect(cluster, 1, voters=[2])
        kept = cluster.call(1, "SetVal", "x", "new")
        cluster.run_until(lambda: kept.succeeded, expected="True for the write at server 1")

        cluster.heal()
        cluster.run_until(lambda: has(cluster, 0, "new"), expected="server 0 to get the new entry")
        cluster.run(seconds=0.2)  # By then server 0 has heard of the commit.
        assert not has(cluster, 0, "old"), "expected server 0 to delete its conflicting entry"
        assert not lost.succeeded, "expected no True for a write that no majority has had"


def test_figure_8_with_three_servers(folder: Path) -> None:
    """An entry of an earlier term is not committed just because a majority has it (§5.4.2)."""
    with Cluster(folder, servers=3) as cluster:
        # Two leaders each get a write, and cannot pass it on.
        must_elect(cluster, 0, voters=[1])
        first = cluster.call(0, "SetVal", "x", "first")
        must_elect(cluster, 2, voters=[1])
        cluster.call(2, "SetVal", "x", "second")

        # Server 0 leads again, and brings its old entry to a majority.
        must_elect(cluster, 0, voters=[1])
        replicate(cluster, 0, followers=[1], value="first")

        # Server 2 still wins and replaces that entry, unless server 1 has one of the new term too.
        if elect(cluster, 2, voters=[1]):
            replicate(cluster, 2, followers=[1], value="second")
            assert not first.succeeded, "expected no True for a write that was replaced later"


def test_figure_8_with_five_servers(folder: Path) -> None:
    """The steps (a) to (d) of the paper's figure. Its servers S1 to S5 are 0 to 4 here."""
    with Cluster(folder, servers=5) as cluster:
        # (a) Server 0 brings an entry to only one follower.
        must_elect(cluster, 0, voters=[1, 2])
        first = cluster.call(0, "SetVal", "x", "first")
        replicate(cluster, 0, followers=[1], value="first")

        # (b) Server 4 wins without those two, and takes another entry at that index.
        must_elect(cluster, 4, voters=[2, 3])
        cluster.call(4, "SetVal", "x", "second")

        # (c) Server 0 leads again. Now a majority has its entry, which is still not committed.
        must_elect(cluster, 0, voters=[1, 2])
        replicate(cluster, 0, followers=[1, 2], value="first")

        # (d) Server 4 can still win and replace it, unless (e) an entry of the new term came along.
        if elect(cluster, 4, voters=[2, 3]):
            replicate(cluster, 4, followers=[2, 3], value="second")
            assert not first.succeeded, "expected no True for a write that was replaced later"


def must_elect(cluster: Cluster, candidate: int, voters: list[int]) -> None:
    if not elect(cluster, candidate, voters):
        raise AssertionError(
            f"expected server {candidate} to win an election with the voters {voters},"
            f" but it does not lead after {ROUNDS} timeouts"
        )


def elect(cluster: Cluster, candidate: int, voters: list[int]) -> bool:
    """Let a server ask only these voters, until it leads. Return False if they go on refusing.

    Its first AppendEntries are not delivered.
    """
    server = cluster.servers[candidate]
    old_term = server.term
    if server.role == "leader":  # The replies to its heartbeats tell it that its term is over.
        connect(cluster, candidate, voters)
        cluster.time_out(candidate)
        cluster.deliver()

    # A server with a pre-vote refuses as long as it has recently heard from a leader.
    connect(cluster, candidate, [])
    cluster.run(seconds=0.35)
    connect(cluster, candidate, voters)

    def has_won() -> bool:
        return server.role == "leader" and server.term > old_term

    for _ in range(ROUNDS):
        cluster.time_out(candidate)
        for _ in range(MESSAGES):
            if has_won() or not cluster.messages:
                break
            cluster.deliver(*cluster.messages[0])
        if has_won():
            return True
    return False


def replicate(cluster: Cluster, leader: int, followers: list[int], value: str) -> None:
    """Let a leader reach only these followers, until they have the entry with this value."""
    connect(cluster, leader, followers)
    for _ in range(ROUNDS):
        cluster.time_out(leader)
        cluster.deliver()
        if all(has(cluster, follower, value) for follower in followers):
            cluster.time_out(leader)  # Its next heartbeat shows what it has committed.
            return
    raise AssertionError(
        f"expected server {leader} to pass {value!r} on to the servers {followers}"
    )


def connect(cluster: Cluster, server: int, peers: list[int]) -> None:
    """Isolate all servers but this one and these peers."""
    cluster.heal()
    for other in range(len(cluster.servers)):
        if other != server and other not in peers:
            cluster.isolate(other)


def has(cluster: Cluster, server: int, value: str) -> bool:
    return any(value in entry.text for entry in cluster.servers[server].log.values())
