"""Lab 6b, milestone 1: the elections of lab 6."""

from labtools.author import Scene, check
from labtools.grading.checks.lab06.cluster import Cluster
from labtools.grading.checks.lab06.elections import shake_elections
from labtools.grading.checks.lab06.invariants import TWO_LEADERS, one_leader
from labtools.grading.checks.lab06b.walks import judge_elections


@check(
    points=4,
    requirement="R1",
    milestone=1,
    name="Votes and terms keep the rules of lab 6",
    outcome=TWO_LEADERS,
    batch="elections",
)
def elections_keep_their_rules(scene: Scene) -> None:
    """Votes, terms, the timer's resets, heartbeats, GetLeader and Suspend are as in lab 6."""
    judge_elections(scene)


@check(
    points=4,
    requirement="R1",
    milestone=1,
    name="A leader is elected, and replaced when it ends",
    invariants=[one_leader],
    outcome=TWO_LEADERS,
    excused_by=elections_keep_their_rules,
)
def leader_is_elected_and_replaced(scene: Scene) -> None:
    """Elections work as in lab 6."""
    cluster = Cluster(scene)
    shake_elections(cluster, rounds=1)
    cluster.check_safety()
    leader, term = cluster.leader()
    cluster.kill(leader)
    cluster.leader(above=term)
