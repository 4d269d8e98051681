"""The checks of the server over time. Each mostly waits, so each has a walk of its own."""

from functools import partial

from labtools.author import Failed, Rule, Scene, Unsafe, Walk
from labtools.grading.checks.lab01 import rules
from labtools.grading.checks.lab01.protocol import Habits
from labtools.grading.checks.lab01.receiver_world import (
    NEW_PIECE,
    SAME_PIECE,
    SAME_START,
    Scenario,
    World,
)
from labtools.grading.checks.lab01.server import AGAIN, require_work
from labtools.grading.checks.lab01.walks import (
    as_effect,
    declare,
    judge,
    stop_at,
    timed_server_walk,
)

_START_AGAIN = "duplicate_start_is_acked"
_timed = partial(declare, outcome=rules.CORRUPT)


def _require_running(walk: Walk) -> None:
    """Fail if the server has ended in a pause."""
    if end := walk.broken.get(rules.STAYS):
        end.excusable = False
        raise end


def _judge(scene: Scene, rule: Rule, scenario: Scenario, like: str = "") -> None:
    """Judge a rule by one scenario. `like` is the check of the duplicates that its set-up sends."""
    walk = timed_server_walk(scene, scenario)
    _require_running(walk)
    if like and rule in walk.broken:
        raise as_effect(walk.broken[rule], like)
    if end := walk.broken.get(rules.NO_SESSION):
        with scene.essential():
            raise as_effect(end)
    if rule is rules.REMOVES and not walk.broken and not walk.has_tried(rule):
        require_work(scene)
        if scene.known(Habits).has_one_session:
            raise Failed("no ack without a session", "it acknowledges data of any address")
    judge(walk, rule)
    require_work(scene)
    if refusal := walk.broken.get(rules.RETURNS):
        refusal.excusable = False
        raise refusal


@_timed(3, "R7", 3, "A session whose client is silent is abandoned")
def silent_session_is_abandoned(scene: Scene) -> None:
    """An unfinished session is abandoned after 3 s of silence, and nothing of its file is left."""
    _judge(scene, rules.ABANDONS, partial(World.falls_silent, is_busy=False))


@_timed(1, "R7", 3, "A silent session is abandoned while another client sends")
def busy_server_abandons_sessions(scene: Scene) -> None:
    """An unfinished session is abandoned after 3 s of silence, also while others are sending."""
    _judge(scene, rules.ABANDONS, partial(World.falls_silent, is_busy=True))


@_timed(2, "R7", 3, "Pauses of less than 3 s do not end a session", AGAIN, _START_AGAIN)
def short_silence_is_survived(scene: Scene) -> None:
    """An unfinished session lasts until its client has been silent for more than 3 s.
    A duplicate ends a silence too.
    """
    habits = scene.known(Habits)
    manners = {NEW_PIECE: "", SAME_PIECE: AGAIN, SAME_START: _START_AGAIN}  # and their excuses
    if not (habits.is_slow or habits.has_one_session):
        # All clients at once save time, but a failure would not tell which rule is broken.
        walk = timed_server_walk(scene, partial(World.hesitates, manners=manners))
        if walk.tried[rules.SAVES] >= len(manners) and not walk.broken:
            return judge(walk, rules.PATIENT)
    for manner, like in manners.items():
        try:
            _judge(scene, rules.PATIENT, partial(World.hesitates, manners=[manner]), like)
        except Failed:
            if manner == NEW_PIECE or not scene.waives("A duplicate ends a silence too"):
                raise


@_timed(3, "R9", 3, "The last data message is acknowledged again after the end")
def finished_session_is_kept(scene: Scene) -> None:
    """A finished session is kept for 1 s, so that a duplicate of its last message gets an ack."""
    try:
        _judge(scene, rules.KEEPS, partial(World.repeats_the_end, is_late=False))
    except Unsafe as harm:  # A lost last ack only costs points.
        raise as_effect(harm) from None


@_timed(2, "R9", 3, "A finished session is removed")
def finished_session_is_removed(scene: Scene) -> None:
    """A finished session is removed after 1 s."""
    _judge(scene, rules.REMOVES, partial(World.repeats_the_end, is_late=True))
    _judge(scene, rules.REMOVES, partial(World.repeats_the_end, is_late=True, is_busy=True))


@_timed(1, "R3", 2, "Several files in a row: a name with a blank, and a name that exists")
def server_works_with_the_reference(scene: Scene) -> None:
    """After a file, and after an idle time, the server goes on serving. It replaces older files."""
    walk = timed_server_walk(scene, partial(World.serves_on, idles=scene.milestone != 2))
    _require_running(walk)
    judge(walk, rules.GOES_ON, *(rule for rule in walk.broken if not rule.vital))
    if not scene.known(Habits).saved_as:
        stop_at(scene, Failed("a saved file", "none, even of the first transfer"))
