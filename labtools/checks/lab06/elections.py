"""Lab 6: real clusters, for what one server cannot show."""

import time
from collections.abc import Callable

from labtools.author import Scene, check, pass_time, require, scenario_of, setting_up, wait
from labtools.checks.lab06.driver.sharing import start
from labtools.checks.lab06.programs.cluster import Cluster
from labtools.checks.lab06.programs.habits import Habits
from labtools.checks.lab06.programs.invariants import TWO_LEADERS
from labtools.checks.lab06.programs.server import Server, described, patience, times_of
from labtools.rules.task import APPEND, VOTE


@check(points=8, requirement="R8", milestone=3, name="Three servers elect one leader")
def one_leader_is_elected(scene: Scene) -> None:
    """A candidate with the votes of more than half of all servers leads."""
    cluster = Cluster(scene)
    leader, _ = cluster.settled_leader()
    if cluster.relayed:
        won = [term for term, i in cluster.elections() if i == leader and cluster.voters(term, i)]
        require(won, "a leader has won the vote of a peer", f"server {leader} leads without one")


@check(points=4, requirement="R9", milestone=3, name="A leader stays, and so does its term")
def leader_stays(scene: Scene) -> None:
    """While all servers run, heartbeats prevent further elections."""
    cluster = Cluster(scene)
    leader, term = cluster.settled_leader()
    seconds = max(2, 2 * times_of(scene).longest)
    scene.note_step(f"watch for {seconds:g} s")
    pass_time(seconds)
    later = [
        f"server {i} for term {new_term}"
        for new_term, i in sorted(cluster.elections())
        if new_term > term
    ]
    expected = f"heartbeats keep server {leader} the leader of term {term}"
    require(not later, expected, f"elections: {', '.join(later)}")


@check(
    points=5,
    requirement="R10",
    milestone=3,
    name="Never two leaders in a term, whatever is lost",
    outcome=TWO_LEADERS,
)
def never_two_leaders_in_a_term(scene: Scene) -> None:
    """No term has two leaders, also when two candidates compete and calls are lost."""
    _let_two_stand(scene, Cluster.contest)


@scenario_of(never_two_leaders_in_a_term)
def two_candidates_are_cut_off(scene: Scene) -> None:
    _let_two_stand(scene, Cluster.split)


def _let_two_stand(scene: Scene, fault: Callable[[Cluster, int, int], None]) -> None:
    """Let a fault bring two candidates into one term; then again, with late and doubled calls."""
    cluster = Cluster(scene)
    times = times_of(scene)
    try:
        for is_disturbed in False, True:
            leader, term = cluster.settled_leader()
            if cluster.relayed:
                if is_disturbed:
                    scene.network.disturb(duplicate=1, delay=0.05)
                fault(cluster, leader, term)
                pass_time(4 * times.heartbeat)  # A second leader shows in its heartbeats.
                cluster.heal()
            else:
                cluster.servers[leader].suspend(int(3 * times.longest) + 1)
            if not cluster.elects(above=term):
                return  # A cluster that stays without a leader breaks the rules of other checks.
    finally:
        cluster.check_safety()


@check(points=5, requirement="R10", milestone=3, name="A leader that ends is replaced")
def new_leader_after_a_death(scene: Scene) -> None:
    """As long as a majority runs, it replaces a leader that is gone."""
    cluster = Cluster(scene)
    leader, term = cluster.settled_leader()
    cluster.kill(leader)
    cluster.leader(above=term)


@check(
    points=3,
    requirement="R12",
    milestone=4,
    name="A suspended leader is replaced and becomes a follower",
)
def new_leader_after_a_suspension(scene: Scene) -> None:
    """The others replace a sleeping leader, which joins their term when it wakes."""
    cluster = Cluster(scene)
    old, term = cluster.settled_leader()
    longest = times_of(scene).longest
    period = max(2, int(patience(scene) / 2), int(3 * longest))
    wakes = time.perf_counter() + period
    cluster.servers[old].suspend(period)
    with setting_up(new_leader_after_a_death):
        cluster.leader(cluster.others(old), above=term, timeout=period)
    # On a busy machine a chance election would depose it, whatever it makes of the heartbeats.
    vote = described(scene, VOTE)
    lane = f"server {old}"
    scene.network.lose(
        lambda call: call.receiver == lane and call.method is vote, f"RequestVote to {lane} is lost"
    )
    pass_time(max(0, wakes - time.perf_counter()))

    def has_given_up() -> bool:
        begun = time.perf_counter()
        pass_time(longest)
        beats = cluster.sent(APPEND, begun)
        # Whether a follower takes the term of a heartbeat is for the check of R3.
        least = min(beat.term for beat in beats) if beats else cluster.servers[old].term()
        return least > term and len({beat.sender for beat in beats}) <= 1

    with scene.steps.polling(f"wait until server {old} wakes and steps down"):
        cluster.until(has_given_up, f"server {old} follows the new leader after its sleep")


@check(points=1, requirement="R10", milestone=3, name="Clusters of one and of five elect a leader")
def clusters_of_one_and_five_elect(scene: Scene) -> None:
    """Three running servers of five elect a leader, and the only server of a cluster elects
    itself.
    """
    is_read = not scene.known(Habits).fixed_port
    require(is_read, "a cluster of any size", "its size is built in", certain=True)
    three_of_five_are_enough(scene)


def three_of_five_are_enough(scene: Scene) -> None:
    for others in "refuse", "are down", "are silent":
        server = start(scene, size=5)
        half = len(server.others) // 2
        rest = server.others[:half]
        voters = server.others[half:]
        refused = rest if others == "refuse" else ()
        lost = rest if others == "are down" else ()
        server.judge_victory(voters, refused, lost)


@scenario_of(clusters_of_one_and_five_elect)
def the_only_server_elects_itself(scene: Scene) -> None:
    lone_leader(scene)


def lone_leader(scene: Scene) -> Server:
    """Return the only server of a cluster, once it leads."""
    alone = Cluster(scene, 1)
    longest = max(times_of(scene).longest, scene.known(Habits).timeout)

    def leads() -> bool:  # It has no peer to send heartbeats to, but its term stands still.
        if wait(lambda: alone.printed("leader"), timeout=longest):
            return True
        before = alone.servers[0].term()
        pass_time(3 * longest)
        keeps_term = before > 0 and alone.servers[0].term() == before
        return keeps_term and not alone.printed("candidate")

    with scene.steps.polling("wait for a leader"):
        alone.until(leads, "the only server of a cluster elects itself, by its own vote")
    return alone.servers[0]
