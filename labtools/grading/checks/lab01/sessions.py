"""The checks of the server over time. Each mostly waits, so each has a walk of its own."""

from functools import partial

from labtools.author import Rule, Scene, require
from labtools.grading.checks.lab01 import rules
from labtools.grading.checks.lab01.protocol import Habits
from labtools.grading.checks.lab01.receiver_world import Play, World
from labtools.grading.checks.lab01.server import AGAIN, GOES_ON, require_work
from labtools.grading.checks.lab01.walks import as_effect, declare, judge, timed_server_walk

_ABANDONS = "silent_session_is_abandoned"
_timed = partial(declare, outcome=rules.CORRUPT)


def _judge(scene: Scene, rule: Rule, play: Play, like: str = "") -> None:
    """Judge a rule by one play. `like` is the check that a violation of it would fail too."""
    walk = timed_server_walk(scene, play)
    if end := walk.broken.get(rules.STAYS):
        # An exception in a pause comes from the removal of sessions.
        raise as_effect(end, _ABANDONS if "had an exception" in end.seen else GOES_ON)
    if like and rule in walk.broken:
        raise as_effect(walk.broken[rule], like)
    judge(walk, rule)
    require_work(scene)


@_timed(3, "R7", 3, "A session whose client is silent is abandoned", GOES_ON)
def silent_session_is_abandoned(scene: Scene) -> None:
    """An unfinished session is abandoned after 3 s of silence, and nothing of its file is left."""
    _judge(scene, rules.ABANDONS, partial(World.falls_silent, is_busy=False))


@_timed(1, "R7", 3, "A silent session is abandoned while another client sends", _ABANDONS, GOES_ON)
def busy_server_abandons_sessions(scene: Scene) -> None:
    """An unfinished session is abandoned after 3 s of silence, also while others are sending."""
    _judge(scene, rules.ABANDONS, partial(World.falls_silent, is_busy=True), like=_ABANDONS)


@_timed(2, "R7", 3, "Pauses of less than 3 s do not end a session", _ABANDONS, GOES_ON)
def short_silence_is_survived(scene: Scene) -> None:
    """An unfinished session lasts until its client has been silent for more than 3 s."""
    _judge(scene, rules.PATIENT, World.hesitates)


@_timed(3, "R9", 3, "The last data message is acknowledged again after the end", AGAIN)
def finished_session_is_kept(scene: Scene) -> None:
    """A finished session is kept for 1 s, so that a duplicate of its last message gets an ack."""
    _judge(scene, rules.KEEPS, partial(World.repeats_the_end, is_late=False), like=AGAIN)


@_timed(2, "R9", 3, "A finished session is removed", _ABANDONS, GOES_ON)
def finished_session_is_removed(scene: Scene) -> None:
    """A finished session is removed after 1 s."""
    _judge(scene, rules.REMOVES, partial(World.repeats_the_end, is_late=True))


@_timed(1, "R3", 2, "Several files in a row: a name with a blank, and a name that exists")
def server_works_with_the_reference(scene: Scene) -> None:
    """After a file, and after an idle time, the server goes on serving. It replaces older files."""
    walk = timed_server_walk(scene, partial(World.serves_on, idles=scene.milestone != 2))
    judge(walk, rules.GOES_ON, *walk.broken)
    with scene.essential():
        require(scene.known(Habits).saved_as, "a saved file", "none, even of the first transfer")
