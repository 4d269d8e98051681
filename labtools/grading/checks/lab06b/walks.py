"""Lab 6b: its two walks, of the elections and of the log."""

import functools
from typing import Any

from labtools.author import Failed, Rule, Scene, Unobservable, Walk
from labtools.grading.checks.lab06 import rules as election_rules
from labtools.grading.checks.lab06 import walks as elections
from labtools.grading.checks.lab06.link import Wire
from labtools.grading.checks.lab06.spec import FOLLOWER
from labtools.grading.checks.lab06.trials import of_elections
from labtools.grading.checks.lab06.walks import COMMANDS, Lab, Phase, take, verdict
from labtools.grading.checks.lab06b import rules, trials
from labtools.grading.checks.lab06b.driver import LogDriver
from labtools.grading.checks.lab06b.link import Dialect, LogPeers, learn
from labtools.grading.checks.lab06b.model import Replication
from labtools.grading.checks.lab06b.spec import Server
from labtools.grading.checks.lab06b.state import State
from labtools.grading.checks.lab06b.store import BY_INDEX
from labtools.grading.checks.lab06b.wording import LogWording
from labtools.grading.checks.lab06b.world import LogWorld

_DIVERGING = {rules.PREVIOUS_TERM, rules.CONFLICTS, rules.CONFIRMED_ONLY}
_REPAIR = {rules.NO_GAP, rules.KEEPS, rules.REPAIRS, rules.OWN_TERM, *_DIVERGING}
_HARMFUL = rules.ALL - {rules.BARE_MAJORITY, rules.REPAIRS, rules.READS}
# A refused request names its leader and resets the timer. That a plain one does must be seen first.
_OF_REQUESTS = {election_rules.NAMES_LEADER, election_rules.HEARTBEAT_RESETS}
_PLAIN = {rules.TAKES, rules.APPLIES, rules.SENDS}


def replication(driver: LogDriver, most: int = 3) -> Lab:
    def first_state(size: int, ignored: Any) -> State:
        return State((Server(size), Server(size, index_first=True)), ignored)

    world = functools.partial(LogWorld, most=most)
    return Lab(Replication(driver.times, True), first_state, world, LogWording(), _HARMFUL)


def phases(milestone: int = 4) -> list[Phase]:
    """Return the phases with a log, as far as a milestone has built the server.

    Each adds requests that are easily stored wrongly. So a fault that needs none of them is found
    first, and a later one is blamed on the kind that is new.
    """
    later = {election_rules.PRINTS, *[rules.ONLY_THE_LEADER] * (milestone < 4)}
    if milestone < 3:
        return [Phase(4, rules.ALL, later | _REPAIR | {rules.UP_TO_DATE}, chatter=20)]
    return [
        Phase(4, rules.ALL | _OF_REQUESTS, later | _REPAIR, chatter=30),
        Phase(5, rules.ALL, later | _DIVERGING, chatter=30),
        Phase(5, rules.ALL, later | {rules.CONFIRMED_ONLY}, chatter=40),
        Phase(3, [rules.CONFIRMED_ONLY], later, (FOLLOWER,), chatter=10),
    ]


def election_phases(milestone: int = 4) -> list[Phase]:
    """Return the phases without a log. Milestones 2 and 3 take only one election."""
    main, even = elections.phases(chatter=60)
    if milestone in (2, 3):
        return [main._replace(about=(), roles=elections.ROLES)]
    return [main, even, Phase(3, COMMANDS, [election_rules.PRINTS], (FOLLOWER,))]


def _driver(peers: LogPeers, dialect: Dialect) -> tuple[LogDriver, Lab]:
    driver, peers.wire = peers.driver(LogDriver), dialect.wire
    driver.round = dialect.round
    return driver, replication(driver, dialect.most)


def _elections_walk(scene: Scene) -> Walk:
    walk, peers, milestone = Walk(scene), LogPeers(scene), scene.milestone or 4
    plain, dialect = Wire(scene), None
    if milestone >= 3:
        try:
            dialect = learn(scene, peers)
            plain.hints = dialect.wire.hints
        except (Failed, Unobservable):
            pass  # The walk of the log tells why.
    peers.wire, driver = plain, peers.driver()
    lab = elections.elections(driver, has_log=True)
    take(walk, driver, lab, election_phases(milestone), peers.habits)
    if dialect:  # The rules of terms also hold for a request that the log makes it refuse.
        about = election_rules.ADOPTS, election_rules.STALE, election_rules.SLEEPS
        phase = Phase(3, about, [election_rules.PRINTS, *_DIVERGING], (FOLLOWER,), chatter=60)
        take(walk, *_driver(peers, dialect), [phase], peers.habits)
    peers.stop()
    return walk


def _log_walk(scene: Scene) -> Walk:
    walk, peers = Walk(scene), LogPeers(scene)
    try:
        driver, lab = _driver(peers, learn(scene, peers))
        _pass_a_write(scene, driver, lab, peers)
        take(walk, driver, lab, phases(scene.milestone or 4), peers.habits)
        if lab.model.has_compared_the_index_first:  # type: ignore[attr-defined]
            scene.remark(BY_INDEX)
    except Failed as failed:
        _rule_out_a_misreading(scene, failed)
        walk.broken[rules.SENDS] = failed
    finally:
        peers.stop()
    return walk


def _pass_a_write(scene: Scene, driver: LogDriver, lab: Lab, peers: LogPeers) -> None:
    without = {*_REPAIR, *COMMANDS, rules.NEEDS_MAJORITY, rules.TRUE_AFTER_COMMIT}
    phase = Phase(3, (), without, script=LogWorld.plain_writes)
    walk = take(Walk(scene), driver, lab, [phase], peers.habits)
    if failure := next((it for rule, it in walk.broken.items() if rule in _PLAIN), None):
        _rule_out_a_misreading(scene, failure)


def _rule_out_a_misreading(scene: Scene, failure: Failed) -> None:
    """Raise Unobservable if a write that has failed with fake peers passes in its own cluster."""
    if trials.cluster_works(scene):
        seen = failure.seen.partition("\n")[0]
        why = Unobservable(f"the grader cannot follow its messages ({failure.expected}; {seen})")
        why.certain = failure.certain
        raise why


def judge_elections(scene: Scene) -> None:
    """End a check by the rules of lab 6, but for its printed lines."""
    walk = scene.once(_elections_walk)
    which = sorted(election_rules.ALL - {election_rules.PRINTS}, key=lambda it: it.sentence)
    if scene.milestone in (2, 3):
        which = [it for it in which if it in walk.broken or walk.has_tried(it)] or which
    verdict(walk, which, of_elections)


def judge(scene: Scene, *which: Rule) -> None:
    """End a check by what the walk of the log has found of its rules."""
    try:
        walk = scene.once(_log_walk)
    except Unobservable as obstacle:
        return trials.decide(scene, which, obstacle)
    verdict(walk, which, trials.of_log)
