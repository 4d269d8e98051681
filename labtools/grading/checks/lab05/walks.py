"""The walks: the ring of each, its scenarios, and the rules that it leaves to others."""

import contextlib
import random
from collections.abc import Callable, Iterable
from typing import Any, NamedTuple

from labtools.author import Case, Failed, Rule, Scene, Unsafe, Walk, failure
from labtools.grading.checks.lab05 import rules
from labtools.grading.checks.lab05.driver import Driver
from labtools.grading.checks.lab05.model import NAMES_OWNER, Chord, State
from labtools.grading.checks.lab05.programs import Habits
from labtools.grading.checks.lab05.wording import ChordWording
from labtools.grading.checks.lab05.world import Scenario, World


class Plan(NamedTuple):
    m: int
    nodes: int
    scenarios: list[Scenario]
    without: Iterable[Any] = ()


_OF_KEYS = rules.REMOVES, rules.MISSES, rules.REFUSES, rules.SHARES, rules.ROUTES
_OF_EXAMPLE = rules.SAVES, rules.FINDS, rules.REMOVES, rules.MISSES
_PREPARING = *_OF_KEYS, rules.SAVES, rules.FINDS, rules.ONCE, rules.PREDECESSOR
# A scenario is repeated only a few times after a wrong step, and `basics` has many cases.
_SCENARIOS: list[Scenario] = [
    World.basics,
    World.basics,
    World.keys_of_one_id,
    World.routes,
    World.edges,
]

# A wrong predecessor mostly shows as a wrong owner, so only a check that this excuses looks at it.
TABLES = Plan(5, 6, [World.tables], [rules.PREDECESSOR])
KEYS = TABLES._replace(
    scenarios=[World.tables, *_SCENARIOS, World.example, World.chatter, World.clients]
)
EXAMPLE = Plan(5, 6, [World.example], [rules.ROUTES, NAMES_OWNER])
ALONE = Plan(5, 1, [World.edges], [*_OF_KEYS, NAMES_OWNER])
# With the ids of R2, the rings of m=2 and m=3 have the nodes 0 and 2^m - 1. The first is full.
FULL = Plan(2, 4, [World.tables, World.edges], _OF_KEYS)
JOINS = Plan(5, 1, [World.joins], [*_PREPARING, rules.HANDS_OVER, rules.LEAVE_KEEPS, rules.LEAVES])
LEAVES = Plan(3, 4, [World.leaves], _PREPARING)
REFUSED_TEXT = Plan(5, 2, [World.refused_text_moves], {*JOINS.without} - {rules.REFUSES})


def take(walk: Walk, driver: Any, plan: Plan, read: str) -> Walk:
    """Walk a plan against the model."""
    rng = random.Random(walk.seed)

    def new_world(ignored: frozenset[Case | Rule]) -> World:
        return World(State(driver.ring(), ignored, is_example=plan is EXAMPLE), rng, read)

    walk.leg(Chord(), driver, new_world, plan.scenarios, plan.without, ChordWording())
    for rule, failed in walk.broken.items():
        if isinstance(failed, Unsafe) and failed.may_be_late and not failed.certain:
            walk.broken[rule] = as_effect(failed)  # Without a proof, only an idle machine caps.
    return walk


def as_effect(cause: Failed) -> Failed:
    """Return a failure as one that caps nothing, and that another check may excuse."""
    effect = Failed(cause.expected, cause.seen)
    vars(effect).update(vars(cause), harm="", excusable=True)
    return effect


def walked(scene: Scene, plan: Plan, driver: Driver | None = None) -> Walk:
    """Return a new walk with the submission's programs."""
    driver = driver or Driver(scene, plan.m, plan.nodes)
    return take(Walk(scene), driver, plan, scene.known(Habits).read)


def main_walk(scene: Scene) -> Walk:
    """Walk the ring of the example. If a command fails there, see whether the example works."""
    walk = walked(scene, TABLES if scene.milestone in (1, 2) else KEYS)
    failed = {rule: walk.broken[rule] for rule in _OF_EXAMPLE if rule in walk.broken}
    is_capped = any(isinstance(it, Unsafe) for it in failed.values())
    is_unfinished = failed and failure("", "", *scene.programs).certain
    if failed and not (is_capped or is_unfinished or scene.expects_failure):
        with contextlib.suppress(Failed):  # A ring that does not start again shows nothing.
            found = walked(scene, EXAMPLE).broken.items()
            walk.broken |= {rule: it for rule, it in found if rule in failed}
    return walk


def judge(scene: Scene, *which: Rule, by: Callable[[Scene], Walk] = main_walk) -> None:
    """End a check by the verdicts of its rules. Nothing excuses it if the first has never held."""
    walk = scene.once(by)
    with contextlib.nullcontext() if walk.tried[which[0]] else scene.essential():
        walk.require(*which)
