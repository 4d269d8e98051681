"""Labs 6 and 6b: the gate, which learns the habits of the submission's server."""

import contextlib

from labtools.author import Failed, Scene, failure, wait
from labtools.grading.checks.lab06 import timer
from labtools.grading.checks.lab06.client import start_client
from labtools.grading.checks.lab06.habits import ELECTION_TIME, SERVER, Habits
from labtools.grading.checks.lab06.peers import ME, Lone
from labtools.grading.checks.lab06.server import HEARTBEAT, LONGEST, VOTE


def gate(scene: Scene) -> None:
    """A server listens, or at least the client starts."""
    if failed := SERVER.learn(scene, _observe):
        client = "client" in scene.scripts and start_client(scene, [scene.new_port()])
        if not client or client.ends(0.5):
            raise failed
        scene.known(Habits).no_server = failed.seen


def _observe(scene: Scene) -> None:
    """Start a server, and note how soon it stands for election."""
    lone, habits = _start(scene), scene.known(Habits)
    if _stands(lone, 1.5):
        habits.asks_for_votes, habits.patience = True, ELECTION_TIME / 2
    elif lone.server.attempt(VOTE, 1, 0) is not None:
        habits.asks_for_votes = bool(habits.fixed_port) and _stands(lone, ELECTION_TIME)
    elif not failure("", "", lone.server.program).certain and _stands(lone, ELECTION_TIME):
        habits.asks_for_votes = habits.starts_late = True
        scene.remark("A server answers only some time after its start. The tests wait for that.")
    else:  # there is nothing to wait for
        habits.patience = 1.5
    if lone.sent(VOTE):
        with contextlib.suppress(Failed):  # what does not work leaves no habit to follow
            _observe_elections(lone, habits)


def _start(scene: Scene) -> Lone:
    try:
        lone = Lone(scene)
    except Failed as failed:
        # A server that keeps running has taken its arguments, so others would not help.
        failed.certain |= any(program.running for program in scene.programs)
        raise
    if lone.server.port in (ports := lone.server.wait()):
        return lone
    lone.server.program.stop()
    scene.known(Habits).fixed_port = min(ports) - ME
    return Lone(scene)


def _stands(lone: Lone, timeout: float) -> bool:
    """Tell whether it asks for votes in time."""
    with contextlib.suppress(Failed):
        lone.election(timeout=timeout)
    return bool(lone.sent(VOTE))


def _observe_elections(lone: Lone, habits: Habits) -> None:
    """Note what would fail many tests: refusals that count as votes, and a slow timer."""
    if wait(lone.has_led, timeout=LONGEST + HEARTBEAT):  # some count when their timer has run out
        habits.counts_refusals = True
        lone.server.program.stop()
        lone.start()
        try:
            lone.elect(timeout=2)
        except Failed:
            habits.counts_only_refusals = True
    elif (span := timer.measure(lone)) > 2 * LONGEST:
        habits.patience = min(max(ELECTION_TIME, 8 * span), 3 * ELECTION_TIME)
