"""Lab 6: real clusters, for what one server cannot show."""

import time

from labtools.author import Scene, check, pass_time, require, wait
from labtools.grading.checks.lab06 import rules
from labtools.grading.checks.lab06.cluster import Cluster, running
from labtools.grading.checks.lab06.habits import Habits
from labtools.grading.checks.lab06.invariants import TWO_LEADERS, one_leader
from labtools.grading.checks.lab06.server import (
    APPEND,
    VOTE,
    described,
    patience,
    times_of,
)
from labtools.grading.checks.lab06.walks import judge

# Faults that one server shows by itself, and that can keep a cluster from its leader.
_CAUSES = (
    "one_vote_in_a_term",
    "higher_term_of_a_leader_is_adopted",
    "candidate_asks_every_peer",
    "heartbeats_reset_the_timer",
    "heartbeats_are_sent_every_50_ms",
    "leader_steps_down_for_a_higher_term",
    "five_servers_need_three",
    "minority_elects_no_leader",
)


@check(
    points=8,
    requirement="R8",
    milestone=3,
    name="Three servers elect one leader",
    batch="cluster",
    excused_by=_CAUSES,
)
def one_leader_is_elected(scene: Scene) -> None:
    """A candidate with the votes of more than half of all servers leads."""
    cluster = running(scene)
    leader, _ = cluster.settled_leader()
    cluster.check_safety()
    if cluster.relayed:
        won = [term for term, i in cluster.elections() if i == leader and cluster.voters(term, i)]
        require(won, "a leader has won the vote of a peer", f"server {leader} leads without one")


@check(
    points=4,
    requirement="R9",
    milestone=3,
    name="A leader stays, and so does its term",
    batch="cluster",
    excused_by=_CAUSES,
)
def leader_stays(scene: Scene) -> None:
    """While all servers run, heartbeats prevent further elections."""
    cluster = running(scene)
    leader, term = cluster.settled_leader()
    seconds = max(2, 2 * times_of(scene).longest)
    scene.note_step(f"watch for {seconds:g} s")
    pass_time(seconds)
    later = [f"server {i} for term {t}" for t, i in sorted(cluster.elections()) if t > term]
    expected = f"heartbeats keep server {leader} the leader of term {term}"
    require(not later, expected, f"elections: {', '.join(later)}")


@check(
    points=5,
    requirement="R10",
    milestone=3,
    name="Never two leaders in a term, whatever is lost",
    outcome=TWO_LEADERS,
    invariants=[one_leader],
    batch="cluster",
    excused_by=[*_CAUSES, "new_leader_after_a_death"],
)
def never_two_leaders_in_a_term(scene: Scene) -> None:
    """No term has two leaders, also when two candidates compete and calls are lost."""
    cluster = running(scene)
    shake_elections(cluster, rounds=2)
    cluster.check_safety()


def shake_elections(cluster: Cluster, rounds: int) -> None:
    """Let two candidates meet in a term, so often in each way; then wait for a leader."""
    network, times = cluster.scene.network, times_of(cluster.scene)
    moves = [cluster.contest, cluster.split] * rounds
    cluster.scene.random.shuffle(moves)
    for turn, move in enumerate(moves):
        leader, term = cluster.settled_leader()
        if not cluster.relayed:
            cluster.servers[leader].suspend(int(3 * times.longest) + 1)
            cluster.leader(above=term)
            continue
        if turn >= rounds:
            network.disturb(duplicate=0.5, delay=0.05)
        move(leader, term)
        pass_time(4 * times.heartbeat)  # a second leader shows in its heartbeats
        cluster.heal()
    cluster.settled_leader()


@check(
    points=5,
    requirement="R10",
    milestone=3,
    name="A leader that ends is replaced",
    batch="cluster",
    excused_by=_CAUSES,
)
def new_leader_after_a_death(scene: Scene) -> None:
    """As long as a majority runs, it replaces a leader that is gone."""
    cluster = running(scene)
    leader, term = cluster.settled_leader()
    cluster.kill(leader)
    cluster.leader(above=term)


@check(
    points=3,
    requirement="R12",
    milestone=4,
    name="A suspended leader is replaced and becomes a follower",
    excused_by=[*_CAUSES, "new_leader_after_a_death", "suspended_server_is_silent"],
)
def new_leader_after_a_suspension(scene: Scene) -> None:
    """The others replace a sleeping leader, which joins their term when it wakes."""
    cluster = Cluster(scene)
    old, term = cluster.settled_leader()
    longest = times_of(scene).longest
    period = max(2, int(patience(scene) / 2), int(3 * longest))
    wakes = time.perf_counter() + period
    cluster.servers[old].suspend(period)
    cluster.leader(cluster.others(old), above=term, timeout=period)
    # On a busy machine a chance election would depose it, whatever it makes of the heartbeats.
    vote, lane = described(scene, VOTE), f"server {old}"
    scene.network.lose(
        lambda call: call.receiver == lane and call.method is vote, f"RequestVote to {lane} is lost"
    )
    pass_time(max(0, wakes - time.perf_counter()))

    def has_given_up() -> bool:
        begun = time.perf_counter()
        pass_time(longest)
        senders = {beat.sender for beat in cluster.sent(APPEND, begun)}
        return cluster.servers[old].term() > term and len(senders) <= 1

    with scene.essential():
        cluster.until(has_given_up, f"server {old} follows the new leader after its sleep")


@check(
    points=1,
    requirement="R10",
    milestone=3,
    name="Clusters of one and of five elect a leader",
    batch="walk",
    excused_by=["address_comes_from_the_config", "minority_elects_no_leader"],
)
def clusters_of_one_and_five_elect(scene: Scene) -> None:
    """Three running servers of five elect a leader, and the only server of a cluster elects
    itself.
    """
    judge(scene, rules.BARE_MAJORITY)
    is_read = not scene.known(Habits).fixed_port
    require(is_read, "a cluster of any size", "its size is built in", certain=True)
    alone, longest = Cluster(scene, 1), times_of(scene).longest

    def leads() -> bool:  # It has no peer to send heartbeats to, but its term stands still.
        if wait(lambda: alone.printed("leader"), timeout=longest):
            return True
        before = alone.servers[0].term()
        pass_time(3 * longest)
        keeps_term = before > 0 and alone.servers[0].term() == before
        return keeps_term and not alone.printed("candidate")

    alone.until(leads, "the only server of a cluster elects itself")
    alone.kill(0)
