"""Lab 6: its walks, and how a check gets its verdict from one."""

import functools
import random
from collections.abc import Callable, Collection, Iterable
from typing import Any, NamedTuple

from labtools.author import Case, Failed, Rule, Scene, Unobservable, Walk, Wording
from labtools.grading.checks.lab06 import rules, trials, waits
from labtools.grading.checks.lab06.driver import Driver
from labtools.grading.checks.lab06.explorer import Explorer
from labtools.grading.checks.lab06.link import Peers
from labtools.grading.checks.lab06.model import Elections
from labtools.grading.checks.lab06.spec import CANDIDATE, FOLLOWER, LEADER, Server
from labtools.grading.checks.lab06.state import State
from labtools.grading.checks.lab06.wording import ElectionWording
from labtools.grading.checks.lab06.world import World

# A variation's task may lack these rules, so no step tries one unless its check is in the rubric.
_OPTIONAL = {
    rules.TELLS_TERM: "replies_have_term_and_result",
    rules.ADOPTS_FROM_REPLY: "higher_term_in_a_reply_is_adopted",
    rules.VOTE_RESETS: "votes_reset_the_timer",
    rules.NAMES_LEADER: "all_know_the_leader",
    rules.NAMES_VOTE: "getleader_during_an_election",
    rules.PRINTS: "server_prints_the_required_lines",
}
COMMANDS = frozenset({rules.SLEEPS, rules.TIMER_SLEEPS, rules.PRINTS})
_BUILT_BY = {  # the rules that a milestone adds
    2: {rules.STANDS, rules.HEARTBEAT_RESETS, rules.VOTE_RESETS},
    3: {rules.LEADS, rules.BARE_MAJORITY, rules.LATE_VOTES, rules.ADOPTS_FROM_REPLY},
    4: {rules.NAMES_LEADER, rules.NAMES_VOTE, *COMMANDS},
}
_HARMFUL = (
    *(rules.ONE_VOTE, rules.STALE, rules.STEPS_DOWN),
    *(rules.MAJORITY, rules.MINORITY, rules.LATE_VOTES),
)
ROLES = FOLLOWER, CANDIDATE, LEADER


class Phase(NamedTuple):
    """A part of a walk, with a new server in a cluster of this size; see Explorer for the rest."""

    size: int
    about: Collection[Rule]
    without: Collection[Rule] = ()
    roles: tuple[str, ...] = ROLES
    chatter: int = 0
    script: Callable[[Any], Iterable[Any]] | None = None  # of a world, in place of exploring


class Lab(NamedTuple):
    """What a walk needs of lab 6, or of 6b."""

    model: Elections
    first_state: Callable[[int, Any], State]  # from the size, and what is ignored
    world: Callable[..., World]
    wording: Wording
    harmful: Collection[Rule] = _HARMFUL


def elections(driver: Driver, has_log: bool = False) -> Lab:
    def first_state(size: int, ignored: Any) -> State:
        return State((Server(size),), ignored)

    return Lab(Elections(driver.times, has_log), first_state, World, ElectionWording())


def phases(milestone: int = 4, chatter: int = 150) -> list[Phase]:
    """Return the phases of the main walk, as far as a milestone has built the server."""
    later = {rule for each, added in _BUILT_BY.items() if each > milestone for rule in added}
    later |= COMMANDS
    main = Phase(5, rules.ALL, later, ROLES[:milestone], chatter)
    # With an even size, half of the votes are no majority.
    even = Phase(4, [rules.MAJORITY], later, (CANDIDATE,))
    return [main, even] if milestone >= 3 else [main]


def take(walk: Walk, driver: Driver, lab: Lab, some: Iterable[Phase], habits: Any = None) -> Walk:
    """Walk these phases."""
    rng = random.Random(f"{walk.seed} {len(walk.tried)}")
    largest, timeout = (habits.largest, habits.timeout) if habits else (5, 0.0)

    def new_world(size: int, explorer: Explorer, ignored: Any) -> World:
        return lab.world(lab.first_state(size, ignored), lab.model, explorer, rng, timeout)

    for phase in some:
        explorer = Explorer(walk, rng, phase.about, lab.harmful, phase.roles, phase.chatter)
        world = functools.partial(new_world, min(phase.size, largest), explorer)
        scenarios = [phase.script] if phase.script else explorer.scenarios()
        starts = rules.BARE_MAJORITY  # It is about clusters of any size.
        walk.leg(lab.model, driver, world, scenarios, phase.without, lab.wording, starts)
    return walk


def walked(scene: Scene, *some: Phase) -> Walk:
    """Return a new walk of these phases with the submission's server."""
    peers = scene.once(Peers)
    unasked = [rule for rule, check in _OPTIONAL.items() if check not in scene.rubric]
    asked = [phase._replace(without=[*phase.without, *unasked]) for phase in some]
    driver = peers.driver()
    walk = take(Walk(scene), driver, elections(driver), asked, peers.habits)
    peers.stop()
    return walk


def main_walk(scene: Scene) -> Walk:
    return walked(scene, *phases(scene.milestone or 4))


def commands_walk(scene: Scene) -> Walk:
    """Sleeps take their time, so they run beside the main walk. The other steps print lines."""
    printing = rules.FOLLOWS, rules.FIRST_VOTE, rules.NAMES_LEADER
    return walked(scene, Phase(3, [*COMMANDS, *printing], chatter=1))


def judge(scene: Scene, *which: Rule, by: Callable[[Scene], Walk] = main_walk) -> None:
    """End a check by what a walk has found of its rules."""
    verdict(scene.once(by), which, trials.of_elections)


def verdict(walk: Walk, which: Collection[Rule], trial: Callable[[Scene, Rule], None]) -> None:
    """Pass if all rules have held. No excuse takes back a wrong step of one.

    If a fault has kept the walk from a rule, the submission's own cluster has a trial. The check
    fails if that fails too, and else is not judged.
    """
    walk.scene.is_in_doubt |= any(Case(rule, waits.IN_DOUBT) in walk.tried for rule in which)
    try:
        with walk.scene.essential():
            walk.require(*which)
    except Unobservable as obstacle:
        is_blocked = obstacle.certain or (walk.broken and not walk.scene.expects_failure)
        for rule in (rule for rule in which if is_blocked and not walk.has_tried(rule)):
            try:
                trial(walk.scene, rule)
            except Failed as failed:
                raise trials.instead(failed, obstacle) from None
        raise
