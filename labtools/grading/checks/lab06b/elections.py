"""Lab 6b, milestone 1: the elections of lab 6."""

from labtools.author import Scene, check
from labtools.grading.checks.lab06 import trials
from labtools.grading.checks.lab06.cluster import Cluster
from labtools.grading.checks.lab06.habits import Habits
from labtools.grading.checks.lab06.invariants import ELECTIONS, TWO_LEADERS
from labtools.grading.checks.lab06.peers import Lone
from labtools.grading.checks.lab06.server import APPEND


@check(
    points=4,
    requirement="R1",
    milestone=1,
    name="Votes and terms keep the rules of lab 6",
    invariants=ELECTIONS,
    outcome=TWO_LEADERS,
)
def elections_keep_their_rules(scene: Scene) -> None:
    """A server votes once in a term and refuses older terms; a leader needs a majority of its own
    term, and steps down for a higher one.
    """
    lone = Lone(scene)
    trials.ask_for_a_second_vote(lone)
    trials.send_an_old_term(lone)
    trials.ask_a_candidate_for_its_vote(lone)
    trials.vote_late(lone)
    trials.depose(lone, trials.elect_narrowly(lone), APPEND)
    lone.server.program.stop()
    if not scene.known(Habits).fixed_port:
        trials.give_too_few_votes(scene, 4)


@check(
    points=4, requirement="R1", milestone=1, name="A leader is elected, and replaced when it ends"
)
def leader_is_elected_and_replaced(scene: Scene) -> None:
    """Elections work as in lab 6."""
    cluster = Cluster(scene)
    trials.shake_elections(cluster, rounds=1)
    cluster.check_safety()
    leader, term = cluster.leader()
    cluster.kill(leader)
    cluster.leader(above=term)
