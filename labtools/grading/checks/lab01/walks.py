"""Lab 1: the scenarios of each walk, in their order. Simple ones are first to get the blame."""

from collections.abc import Iterable
from dataclasses import replace
from functools import partial
from typing import Any, NoReturn

from labtools.author import Case, Failed, Rule, Scene, Unobservable, Walk, check
from labtools.grading.checks.lab01 import receiver_model, rules, sender_model, sender_world
from labtools.grading.checks.lab01.protocol import MAX_DATAGRAM, Habits, binary, content
from labtools.grading.checks.lab01.receiver_driver import ReceiverDriver
from labtools.grading.checks.lab01.receiver_world import FAULTS, Scenario, World
from labtools.grading.checks.lab01.sender_driver import SenderDriver, first_state
from labtools.grading.checks.lab01.wording import ReceiverWording, SenderWording


def _rules(ignored: Iterable[Case | Rule]) -> frozenset[Rule]:
    return frozenset(each.rule if isinstance(each, Case) else each for each in ignored)


def _server_phase(walk: Walk, scenarios: list[Scenario], without: Iterable[Rule] = ()) -> Walk:
    habits, driver = walk.scene.known(Habits), walk.scene.once(ReceiverDriver)

    def new_world(ignored: Any) -> World:
        state = receiver_model.State(_rules(ignored), habits.has_one_session)
        return World(state, walk.scene.random, habits)

    walk.leg(receiver_model.Receiver(), driver, new_world, scenarios, without, ReceiverWording())
    return walk


def server_walk(scene: Scene) -> Walk:
    """Try all that takes no waiting, on as few servers as their faults allow."""
    walk, habits, uploads = Walk(scene), scene.known(Habits), World.uploads
    if scene.milestone == 1:
        return _server_phase(walk, [lambda world: [receiver_model.Send(world.file(), 0, 0)]])
    if not habits.acks_a_file:
        return _server_phase(_server_phase(walk, [uploads]), [partial(uploads, size=0)])
    _server_phase(walk, [uploads, uploads, World.take_turns])
    full = 3 * min(habits.buf_size or 100, MAX_DATAGRAM)
    scenarios: list[Scenario] = [partial(uploads, size=n) for n in (0, 1, receiver_model.LARGE)]
    scenarios += [partial(uploads, seqno0=10**k - scene.random.randint(1, 4)) for k in (1, 2, 5)]
    scenarios += [partial(uploads, data=binary(scene)), partial(uploads, size=full, fills=True)]
    scenarios += [World.take_turns, *(partial(uploads, fault=fault) for fault in FAULTS.values())]
    scenarios += [World.stranger_comes, *[World.anything] * (1 if habits.is_slow else 4)]
    is_spent = rules.GOES_ON in walk.broken or rules.SEVERAL in walk.broken
    for phase in [[scenario] for scenario in scenarios] if is_spent else [scenarios]:
        _server_phase(walk, phase)
    # A crash that a new server has not repeated depends on the files before it.
    for place, crash in scene.once(ReceiverDriver).crashes.items():
        if not any(place in failure.seen for failure in walk.broken.values()):
            walk.broken.setdefault(rules.GOES_ON, crash)
    return walk


def timed_server_walk(scene: Scene, scenario: Scenario) -> Walk:
    """Take one scenario that mostly waits. It leaves out what the gate has seen to be broken."""
    walk, habits = Walk(scene, shrinks=False), scene.known(Habits)
    without = {"": [rules.NAMES, rules.SAVES], "{}.txt": []}.get(habits.saved_as, [rules.NAMES])
    if habits.needs_own_peer and not habits.saved_as:
        _server_phase(walk, [World.uploads])  # The plain upload fails first, and so gets the blame.
    return _server_phase(walk, [lambda world: () if walk.broken else scenario(world)], without)


def client_phase(walk: Walk, plan: sender_world.Plan, finishes: bool = True, **file: Any) -> Walk:
    """Start the client for one plan. A walk of timeouts ends at its first failure."""
    first, driver = first_state(walk.scene, **file), walk.scene.once(SenderDriver)
    without = [] if walk.shrinks else [rules.ANNOUNCES, rules.IN_ORDER, rules.INTACT]

    def new_world(ignored: Any) -> sender_world.World:
        return sender_world.World(replace(first, ignored=_rules(ignored)))

    def scenario(world: sender_world.World) -> Iterable[sender_model.Step]:
        return world.scenario(plan, finishes) if walk.shrinks or not walk.broken else ()

    if not any(rule.vital for rule in walk.broken):
        walk.leg(sender_model.Sender(), driver, new_world, [scenario], without, SenderWording())
    return walk


def client_walk(scene: Scene) -> Walk:
    """Try all that takes no timeout of the client."""
    if scene.milestone == 4:
        return client_phase(Walk(scene), {}, finishes=False)
    walk = client_phase(Walk(scene), {})
    # A client that does not wait for acks would seem to take an old one too.
    if rules.WAITS not in client_phase(walk, sender_world.HELD_ACKS).broken:
        client_phase(walk, sender_world.OLD_ACKS)
    for data in b"x", b"", binary(scene), content(scene, 120_000):
        client_phase(walk, {}, data=data)

    def longest(least: int) -> int:
        buf_size = least + scene.random.randint(0, 40)
        client_phase(walk, {}, data=content(scene, 50_000), buf_size=buf_size)
        return max(map(len, scene.once(SenderDriver).taken[1:]), default=0)

    # A client that follows the buf_size may leave so much room for the header that 120 is too few.
    if longest(400) >= longest(700):
        longest(120)
    return walk


def declare(points: int, label: str, milestone: int, name: str, *excuses: str, **more: Any) -> Any:
    """Return `check` for a requirement; the checks that may excuse it follow its name."""
    more |= {"requirement": label, "milestone": milestone, "excused_by": excuses}
    return check(points=points, name=name, **more)


def judge(walk: Walk, *which: Rule, after: Iterable[Rule] = ()) -> None:
    """End a check by its rules. It has an excuse only if a rule of `after` left one untried."""
    try:
        with walk.scene.essential():
            walk.require(*which)
    except Failed as failed:
        failed.has_held = False  # Each check that a crash hits pays for it.
        if walk.broken.keys().isdisjoint(which):
            stop_at(walk.scene, failed)
        raise
    except Unobservable:
        if cause := next(filter(None, map(walk.broken.get, after)), None):
            raise as_effect(cause) from None
        raise


def stop_at(scene: Scene, obstacle: Failed) -> NoReturn:
    """End a check that cannot reach its rule. It fails only if the two programs fail together."""
    if scene.known(Habits).needs_own_peer:
        seen = obstacle.seen.partition("\n")[0]
        why = "the two programs copy a file with each other, but not with the grader's peer"
        blocked = Unobservable(f"{why}. Expected: {obstacle.expected}. Seen: {seen}")
        blocked.certain = obstacle.certain
        raise blocked
    obstacle.excusable = False
    raise obstacle


def as_effect(cause: Failed, *checks: str) -> Failed:
    """Return a failure as one that another check may excuse; if checks are named, only they."""
    effect = Failed(cause.expected, cause.seen, certain=cause.certain, steps=cause.steps)
    effect.trace, effect.may_be_late, effect.causes = cause.trace, cause.may_be_late, checks
    return effect
