"""Lab 6: the plays of each walk, in their order. Simple ones come first, and so get the blame."""

import functools
import random
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

from labtools.author import Rule, Scene, Walk
from labtools.grading.checks.lab06 import rules
from labtools.grading.checks.lab06.driver import Driver
from labtools.grading.checks.lab06.link import Peers
from labtools.grading.checks.lab06.model import Elections
from labtools.grading.checks.lab06.settings import Times
from labtools.grading.checks.lab06.state import State
from labtools.grading.checks.lab06.wording import ElectionWording
from labtools.grading.checks.lab06.world import Play, World

# A variation's task may lack these rules, so no step tries one unless its check is in the rubric.
_OPTIONAL = {
    rules.TELLS_TERM: "replies_have_term_and_result",
    rules.ADOPTS_FROM_REPLY: "higher_term_in_a_reply_is_adopted",
    rules.VOTE_RESETS: "votes_reset_the_timer",
    rules.NAMES_LEADER: "all_know_the_leader",
    rules.NAMES_VOTE: "getleader_during_an_election",
    rules.PRINTS: "server_prints_the_required_lines",
}


class Leg(NamedTuple):
    """Plays for a new server, in a cluster of this size."""

    size: int
    plays: list[Play]
    without: Iterable[Rule] = ()


def legs(milestone: int = 4, chatter: int = 40) -> Iterator[Leg]:
    """Yield the legs of the main walk, as far as a milestone has built the server."""
    plays: list[Play] = [World.first_steps, *[World.chatter] * chatter]
    if milestone >= 2:
        plays += [World.peers_are_down, World.peers_refuse, World.meets_its_leader]
        plays += [World.candidates_come, World.stale_requests_come]
    if milestone >= 3:
        plays += [World.too_few_vote, World.leads, World.rival_asks, World.leader_is_deposed]
        plays += [World.candidate_is_outdated, World.votes_come_late, World.its_timer_runs_out]
        plays += [World.chatter] * (chatter // 4)
    without = [] if milestone >= 4 else [rules.NAMES_LEADER]
    yield Leg(5, plays, without)
    if milestone >= 3:  # With an even size, half of the votes are no majority.
        yield Leg(4, [World.too_few_vote, World.rival_asks], without)


def take(walk: Walk, driver: Driver, some: Iterable[Leg], largest: int = 5) -> Walk:
    """Walk these legs against the model of lab 6."""
    for number, leg in enumerate(some):
        dice = random.Random(f"{walk.seed} elections {number}")
        new_world = functools.partial(_new_world, min(leg.size, largest), dice, driver.times)
        model = Elections(driver.times)
        walk.leg(model, driver, new_world, leg.plays, leg.without, ElectionWording())
    return walk


def _new_world(size: int, dice: random.Random, times: Times, ignored: Any) -> World:
    return World(State(size, ignored), dice, times)


def walked(scene: Scene, *some: Leg) -> Walk:
    """Return a new walk of these legs with the submission's server."""
    peers = scene.once(Peers)
    unasked = [rule for rule, check in _OPTIONAL.items() if check not in scene.rubric]
    asked = [leg._replace(without=[*leg.without, *unasked]) for leg in some]
    walk = take(Walk(scene), peers.driver(), asked, peers.largest)
    peers.stop()
    return walk


def main_walk(scene: Scene) -> Walk:
    return walked(scene, *legs(scene.milestone or 4))


def commands_walk(scene: Scene) -> Walk:
    """These plays take their time, so they run beside the main walk."""
    return walked(scene, Leg(3, [World.prints, World.sleeps]))


def judge(scene: Scene, *which: Rule) -> None:
    """End a check by what the main walk has found of its rules."""
    scene.once(main_walk).require(*which)
