"""Labs 6 and 6b: the gate, which learns how the submission's server is started."""

import contextlib

from labtools.author import Failed, Scene, pass_time
from labtools.grading.checks.habits import declared_options, named_form
from labtools.grading.checks.lab06 import timer
from labtools.grading.checks.lab06.client import start_client
from labtools.grading.checks.lab06.peers import ME, Lone
from labtools.grading.checks.lab06.server import ELECTION_TIME, HEARTBEAT, LONGEST, VOTE
from labtools.grading.harness.patience import is_unfinished

FORMS = "{id}", "{id} config.conf", "config.conf {id}"  # the task's first
OPTIONS = {"conf": ["config.conf"], "id|node|server|num|index": ["{id}"]}


def gate(scene: Scene) -> None:
    """A server listens, or at least the client starts."""
    try:
        lone = _start_somehow(scene)
    except Failed as failure:
        client = "client" in scene.scripts and start_client(scene, [scene.new_port()])
        if not client or client.ends(0.5):
            raise
        scene.learned["no_server"] = failure.seen
        return
    if _stands(lone, 1.5):
        scene.learned.update(asks_for_votes=True, patience=ELECTION_TIME / 2)
    elif lone.server.attempt(VOTE, 1, 0) is not None:
        if "fixed_port" in scene.learned:
            scene.learned["asks_for_votes"] = _stands(lone, ELECTION_TIME)
    elif not is_unfinished(lone.server.program) and _stands(lone, ELECTION_TIME):
        scene.learned.update(asks_for_votes=True, starts_late=True)
        scene.remark("A server answers only some time after its start. The tests wait for that.")
    else:  # there is nothing to wait for
        scene.learned["patience"] = 1.5
    if lone.sent(VOTE):
        with contextlib.suppress(Failed):  # the tests charge for what does not work
            _learn_habits(lone)


def _learn_habits(lone: Lone) -> None:
    """Note what would fail many tests: refusals that count as votes, and a slow timer."""
    learned = lone.scene.learned
    pass_time(LONGEST + HEARTBEAT)  # some count the votes when their timer has run out
    if lone.has_led():
        learned["counts_refusals"] = True
        lone.server.program.stop()
        lone.start()
        try:
            lone.elect(timeout=2)
        except Failed:
            learned["counts_only_refusals"] = True
    elif (span := timer.measure(lone)) > 2 * LONGEST:
        learned["patience"] = min(max(ELECTION_TIME, 8 * span), 3 * ELECTION_TIME)


def _stands(lone: Lone, timeout: float) -> bool:
    """Tell whether it asks for votes in time."""
    with contextlib.suppress(Failed):
        lone.election(timeout=timeout)
    return bool(lone.sent(VOTE))


def _in_any_form(scene: Scene) -> Lone:
    named = named_form(declared_options(scene, "server"), OPTIONS)
    failures = []
    for scene.learned["arguments"] in filter(None, [*FORMS, named]):
        try:
            return Lone(scene)
        except Failed as failure:
            failures.append(failure)
            if any(program.running or is_unfinished(program) for program in scene.programs):
                break
            for program in scene.programs:
                program.stop()  # so that its last words stay out of the report
    raise failures[0]


def _start_somehow(scene: Scene) -> Lone:
    lone = _in_any_form(scene)
    if lone.server.port in (ports := lone.server.wait()):
        return lone
    lone.server.program.stop()
    scene.learned["fixed_port"] = min(ports) - ME
    return Lone(scene)
