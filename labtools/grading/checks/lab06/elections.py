"""Lab 6, milestone 3: whole clusters elect their leaders."""

from labtools.author import Scene, check, pass_time, require, wait
from labtools.grading.checks.lab06 import trials
from labtools.grading.checks.lab06.cluster import Cluster
from labtools.grading.checks.lab06.invariants import (
    TWO_LEADERS,
    one_leader,
)
from labtools.grading.checks.lab06.server import (
    LONGEST,
)


@check(
    points=5,
    requirement="R10",
    milestone=3,
    name="Never two leaders in a term, whatever is lost",
    excused_by="new_leader_after_a_death",
    invariants=[one_leader],
    outcome=TWO_LEADERS,
)
def never_two_leaders_in_a_term(scene: Scene) -> None:
    """No term has two leaders, also when two candidates compete and calls are lost."""
    cluster = Cluster(scene)
    trials.shake_elections(cluster, rounds=2)
    cluster.check_safety()


@check(points=8, requirement="R8", milestone=3, name="Three servers elect one leader")
def one_leader_is_elected(scene: Scene) -> None:
    """A candidate with the votes of more than half of all servers leads."""
    cluster = Cluster(scene)
    leader, _ = cluster.settled_leader()
    cluster.check_safety()
    if cluster.relayed:
        won = [term for term, i in cluster.elections() if i == leader and cluster.voters(term, i)]
        require(won, "a leader has won the vote of a peer", f"server {leader} leads without one")


@check(points=4, requirement="R9", milestone=3, name="A leader stays, and so does its term")
def leader_stays(scene: Scene) -> None:
    """While all servers run, heartbeats prevent further elections."""
    cluster = Cluster(scene)
    leader, term = cluster.settled_leader()
    scene.note_step("watch for 2 s")
    pass_time(2)
    later = [f"server {i} for term {t}" for t, i in sorted(cluster.elections()) if t > term]
    expected = f"heartbeats keep server {leader} the leader of term {term}"
    require(not later, expected, f"elections: {', '.join(later)}")


@check(points=5, requirement="R10", milestone=3, name="A leader that ends is replaced")
def new_leader_after_a_death(scene: Scene) -> None:
    """As long as a majority runs, it replaces a leader that is gone."""
    cluster = Cluster(scene)
    leader, term = cluster.settled_leader()
    cluster.kill(leader)
    cluster.leader(above=term)


@check(points=1, requirement="R10", milestone=3, name="Clusters of one and of five elect a leader")
def clusters_of_one_and_five_elect(scene: Scene) -> None:
    """Three running servers of five elect a leader, and the only server of a cluster elects
    itself.
    """
    cluster = Cluster(scene, 5)
    leader, term = cluster.settled_leader()
    cluster.kill(leader, cluster.others(leader)[0])
    cluster.leader(above=term)
    prints_states = wait(lambda: cluster.printed("leader"), timeout=0.1)
    cluster.kill(*cluster.others())
    alone = Cluster(scene, 1)

    def leads() -> bool:  # it has no peer to send heartbeats to, but its term stands still
        if prints_states:
            return bool(alone.printed("leader"))
        before = alone.servers[0].term()
        pass_time(3 * LONGEST)
        return 0 < before == alone.servers[0].term()

    alone.until(leads, "the only server of a cluster elects itself")
