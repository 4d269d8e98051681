"""The checks of the server over time. Each mostly waits, so each has a walk of its own."""

from functools import partial

from labtools.author import Failed, Rule, Scene, Walk
from labtools.grading.checks.lab01 import rules
from labtools.grading.checks.lab01.protocol import Habits
from labtools.grading.checks.lab01.receiver_world import (
    NEW_PIECE,
    SAME_PIECE,
    SAME_START,
    Scenario,
    World,
)
from labtools.grading.checks.lab01.server import AGAIN, GOES_ON, require_work
from labtools.grading.checks.lab01.walks import (
    as_effect,
    declare,
    judge,
    stop_at,
    timed_server_walk,
)

_ABANDONS, _BUSY = "silent_session_is_abandoned", "busy_server_abandons_sessions"
_START_AGAIN = "duplicate_start_is_acked"
# A server that fails these checks may hide the end of a session, or refuse its client afterwards.
_STRANGERS = "data_without_a_session_is_survived", "two_clients_at_once"
_timed = partial(declare, outcome=rules.CORRUPT)


def _require_running(walk: Walk) -> None:
    """Fail if the server has ended in a pause.

    Of the checks that meet one exception, one pays. An end without one is for GOES_ON to charge.
    """
    if end := walk.broken.get(rules.STAYS):
        end.has_held, end.excusable, end.causes = True, not end.fault, (GOES_ON,)
        raise end


def _judge(scene: Scene, rule: Rule, scenario: Scenario, like: str = "") -> None:
    """Judge a rule by one scenario. `like` is the check that a violation of it would fail too."""
    walk = timed_server_walk(scene, scenario)
    _require_running(walk)
    if like and rule in walk.broken:
        raise as_effect(walk.broken[rule], like)
    if end := walk.broken.get(rules.NO_SESSION):
        raise as_effect(end, _STRANGERS[0], _ABANDONS)
    if rule is rules.REMOVES and not walk.broken and not walk.has_tried(rule):
        require_work(scene)
        if scene.known(Habits).has_one_session:
            raise Failed("no ack without a session", "it acknowledges data of any address")
    judge(walk, rule)
    require_work(scene)
    if refusal := walk.broken.get(rules.RETURNS):
        refusal.causes = _ABANDONS, GOES_ON, _STRANGERS[1]
        raise refusal


@_timed(3, "R7", 3, "A session whose client is silent is abandoned", GOES_ON, *_STRANGERS)
def silent_session_is_abandoned(scene: Scene) -> None:
    """An unfinished session is abandoned after 3 s of silence, and nothing of its file is left."""
    _judge(scene, rules.ABANDONS, partial(World.falls_silent, is_busy=False))


@_timed(
    1,
    "R7",
    3,
    "A silent session is abandoned while another client sends",
    _ABANDONS,
    GOES_ON,
    _STRANGERS[0],
)
def busy_server_abandons_sessions(scene: Scene) -> None:
    """An unfinished session is abandoned after 3 s of silence, also while others are sending."""
    _judge(scene, rules.ABANDONS, partial(World.falls_silent, is_busy=True), like=_ABANDONS)


@_timed(2, "R7", 3, "Pauses of less than 3 s do not end a session", GOES_ON, AGAIN, _START_AGAIN)
def short_silence_is_survived(scene: Scene) -> None:
    """An unfinished session lasts until its client has been silent for more than 3 s."""
    habits = scene.known(Habits)
    manners = {NEW_PIECE: "", SAME_PIECE: AGAIN, SAME_START: _START_AGAIN}  # and their excuses
    if not (habits.is_slow or habits.has_one_session):
        # All clients at once save time, but a failure would not tell which rule is broken.
        walk = timed_server_walk(scene, partial(World.hesitates, manners=manners))
        if walk.tried[rules.SAVES] >= len(manners) and not walk.broken:
            return judge(walk, rules.PATIENT)
    for manner, like in manners.items():
        _judge(scene, rules.PATIENT, partial(World.hesitates, manners=[manner]), like)


@_timed(3, "R9", 3, "The last data message is acknowledged again after the end", AGAIN)
def finished_session_is_kept(scene: Scene) -> None:
    """A finished session is kept for 1 s, so that a duplicate of its last message gets an ack."""
    _judge(scene, rules.KEEPS, partial(World.repeats_the_end, is_late=False), like=AGAIN)


@_timed(2, "R9", 3, "A finished session is removed", _ABANDONS, _BUSY, GOES_ON, *_STRANGERS)
def finished_session_is_removed(scene: Scene) -> None:
    """A finished session is removed after 1 s."""
    _judge(scene, rules.REMOVES, partial(World.repeats_the_end, is_late=True))
    _judge(scene, rules.REMOVES, partial(World.repeats_the_end, is_late=True, is_busy=True), _BUSY)


@_timed(1, "R3", 2, "Several files in a row: a name with a blank, and a name that exists")
def server_works_with_the_reference(scene: Scene) -> None:
    """After a file, and after an idle time, the server goes on serving. It replaces older files."""
    walk = timed_server_walk(scene, partial(World.serves_on, idles=scene.milestone != 2))
    _require_running(walk)
    judge(walk, rules.GOES_ON, *(rule for rule in walk.broken if not rule.vital))
    if not scene.known(Habits).saved_as:
        stop_at(scene, Failed("a saved file", "none, even of the first transfer"))
