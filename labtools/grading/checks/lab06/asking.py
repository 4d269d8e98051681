"""Lab 6, milestone 4: a server answers GetLeader and Suspend, and prints what it does."""

from labtools.author import Scene, check
from labtools.grading.checks.lab06 import rules
from labtools.grading.checks.lab06.walks import commands_walk, judge


@check(
    points=2,
    requirement="R12",
    milestone=4,
    name="A suspended follower or candidate starts no election",
    batch="commands",
)
def suspended_timer_stands_still(scene: Scene) -> None:
    """The timer does not run during the sleep, and is reset after it."""
    judge(scene, rules.TIMER_SLEEPS, by=commands_walk)


@check(
    points=3,
    requirement="R12",
    milestone=4,
    name="A suspended server is silent until its sleep is over",
    batch="commands",
)
def suspended_server_is_silent(scene: Scene) -> None:
    """For the given seconds a server neither sends nor answers."""
    judge(scene, rules.SLEEPS, by=commands_walk)


@check(
    points=3,
    requirement="R11",
    milestone=4,
    name="GetLeader is the same at every server",
    batch="walk",
)
def all_know_the_leader(scene: Scene) -> None:
    """GetLeader returns the id and the address of the leader."""
    judge(scene, rules.NAMES_LEADER)


@check(
    points=1,
    requirement="R11",
    milestone=4,
    name="GetLeader names the vote while no leader is known",
    batch="walk",
)
def getleader_during_an_election(scene: Scene) -> None:
    """Without a leader in its term, a server names the one that it voted for, or none."""
    judge(scene, rules.NAMES_VOTE)


@check(
    points=3,
    requirement="R13",
    milestone=4,
    name="A server prints the required lines",
    batch="commands",
)
def server_prints_the_required_lines(scene: Scene) -> None:
    """States, votes and commands are printed in the task's words."""
    judge(scene, rules.PRINTS, by=commands_walk)
