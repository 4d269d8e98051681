"""Lab 6: trials of a submission's own cluster, for rules that a walk has not reached."""

from labtools.author import Failed, Rule, Scene, Unobservable, pass_time, require
from labtools.grading.checks.lab06 import rules
from labtools.grading.checks.lab06.cluster import Cluster, running
from labtools.grading.checks.lab06.server import times_of

_OF_COUNTING = rules.LEADS, rules.BARE_MAJORITY, rules.MAJORITY, rules.LATE_VOTES


def of_elections(scene: Scene, rule: Rule) -> None:
    """Raise Failed if the cluster fails at what a rule is about."""
    scene.once(_elects_a_leader)
    if rule in _OF_COUNTING:
        scene.once(_needs_votes)


def _elects_a_leader(scene: Scene) -> None:
    running(scene)
    scene.stop_programs()


def _needs_votes(scene: Scene) -> None:
    cluster = Cluster(scene)
    leader, term = cluster.settled_leader()
    cluster.split(leader, term)
    pass_time(3 * times_of(scene).longest)
    later = sorted((t, i) for t, i in cluster.reigns() if t > term and not cluster.voters(t, i))
    scene.stop_programs()
    seen = "".join(f"server {i} leads term {t}" for t, i in later[:1])
    require(not later, "no new leader while no call arrives", seen)


def instead(failed: Failed, obstacle: Unobservable) -> Failed:
    """Return the failure of a trial, with the reason why the check has had to rely on it."""
    own = type(failed)(failed.expected, failed.seen)
    vars(own).update(vars(failed))
    own.seen += f"\nThis is a cluster of your servers. With fake peers, {obstacle}"
    return own
