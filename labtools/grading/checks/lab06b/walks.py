"""Lab 6b: the plays of its walk, in their order.

Each leg adds a kind of request that is easily stored wrongly. So a fault that needs none of them is
found first, and a later one is blamed on the kind that is new.
"""

import functools
import random
from collections.abc import Iterable, Iterator
from typing import Any

from labtools.author import Failed, Rule, Scene, Unobservable, Walk
from labtools.grading.checks.lab06 import walks as elections
from labtools.grading.checks.lab06.link import Wire
from labtools.grading.checks.lab06.walks import Leg
from labtools.grading.checks.lab06.world import Play
from labtools.grading.checks.lab06b import rules
from labtools.grading.checks.lab06b.driver import LogDriver
from labtools.grading.checks.lab06b.link import LogPeers, learn_entries, learn_hints
from labtools.grading.checks.lab06b.model import Replication
from labtools.grading.checks.lab06b.state import State
from labtools.grading.checks.lab06b.store import BY_INDEX
from labtools.grading.checks.lab06b.wording import LogWording
from labtools.grading.checks.lab06b.world import LogWorld as World

_STORING = [rules.KEEPS, rules.CONFLICTS]
_REPAIR = [rules.NO_GAP, rules.PREVIOUS_TERM, rules.UP_TO_DATE, rules.CONFIRMED_ONLY, *_STORING]


def election_legs() -> Iterator[Leg]:
    first, *rest = elections.legs(chatter=8)
    more: list[Play] = [elections.World.heartbeats_come, elections.World.follower_sleeps]
    yield first._replace(plays=first.plays + more)
    yield from rest


def legs(milestone: int = 4, leads: bool = True) -> Iterator[Leg]:
    """Yield the legs with a log, as far as a milestone has built the server.

    Args:
        leads: whether the fake peers can answer the server as its followers.
    """

    def as_leader(*plays: Play) -> list[Play]:
        return [*plays] if leads else []

    traffic: list[Play] = [World.traffic]
    first = [World.entries_commit_together, *traffic * 2, World.sleeps_with_a_value]
    first += as_leader(World.commits, World.too_few_confirm, World.a_majority_commits)
    yield Leg(4, first + as_leader(World.replies_are_slow, World.peers_are_away), _REPAIR)
    if milestone < 3:
        return
    clean = [*traffic * 4, World.refused_heartbeats_come, World.candidates_compare]
    clean += as_leader(World.peers_lag, World.inherits_entries, World.too_few_confirm)
    yield Leg(5, [*clean, World.a_dead_leader_left_entries], _STORING)
    yield Leg(3, [*traffic * 6, World.a_dead_leader_left_entries], [rules.CONFLICTS])
    last = [World.a_dead_leader_left_entries, *as_leader(World.is_replaced, World.leads_again)]
    last += [*traffic * 3, World.catches_up] * 3 + [World.traffic, World.old_requests_come] * 3
    last += [World.catches_up, *([World.clients_miss_the_leader] if milestone >= 4 else [])]
    yield Leg(5, last)


def take(
    walk: Walk, driver: LogDriver, some: Iterable[Leg], largest: int = 5, most: int = 3
) -> list[World]:
    """Walk these legs against the model of lab 6b; return the world of each server."""
    worlds = []

    def new_world(size: int, dice: random.Random, ignored: Any) -> World:
        worlds.append(World(State(size, ignored), dice, most))
        return worlds[-1]

    for number, leg in enumerate(some):
        dice = random.Random(f"{walk.seed} logs {number}")
        world = functools.partial(new_world, min(leg.size, largest), dice)
        walk.leg(Replication(), driver, world, leg.plays, leg.without, LogWording())
    return worlds


def _walk(scene: Scene) -> Walk:
    walk, peers, milestone = Walk(scene), LogPeers(scene), scene.milestone or 4
    wire, leads, plain = None, False, Wire(scene)
    try:
        if milestone >= 2:
            wire, most = learn_entries(scene, peers)
            plain.hints = wire.hints = learn_hints(scene, peers, wire, most)
            leads = True
    except (Failed, Unobservable) as obstacle:
        walk.note_obstacle(obstacle)
    peers.wire = plain
    elections.take(walk, peers.driver(), election_legs(), peers.largest)
    if wire:
        peers.wire = wire
        worlds = take(walk, peers.driver(LogDriver), legs(milestone, leads), peers.largest, most)
        if any(world.state.by_index for world in worlds):
            scene.remark(BY_INDEX)
    peers.stop()
    return walk


def judge(scene: Scene, *which: Rule) -> None:
    """End a check by what the walk has found of its rules."""
    scene.once(_walk).require(*which)
