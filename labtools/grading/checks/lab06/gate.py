"""Labs 6 and 6b: the gate, which learns the habits of the submission's server."""

import contextlib

from labtools.author import Failed, Scene, failure
from labtools.grading.checks.lab06.client import start_client
from labtools.grading.checks.lab06.driver import Driver
from labtools.grading.checks.lab06.habits import SERVER, Habits
from labtools.grading.checks.lab06.link import Peers
from labtools.grading.checks.lab06.messages import numbers
from labtools.grading.checks.lab06.server import times_of
from labtools.grading.checks.lab06.spec import ME
from labtools.grading.checks.lab06.steps import (
    PROBE,
    AppendEntries,
    RequestVote,
    Timeout,
    Votes,
)
from labtools.grading.checks.lab06.timeouts import Stopwatch

_TIMER_WAITS = 40.0  # s of the time limit that are for waits for our timeouts
_EMPTY_LOGS = (0, 0), (-1, -1), (0, -1), (-1, 0)  # the index and the term; some count from -1


def gate(scene: Scene) -> None:
    """A server listens, or at least the client starts."""
    scene.time_limit += _TIMER_WAITS * (times_of(scene).slowdown - 1)
    scene.known(Habits).patience = times_of(scene).any_election
    if failed := SERVER.learn(scene, _observe):
        client = "client" in scene.scripts and start_client(scene, [scene.new_port()])
        if not client or client.ends(0.5):
            raise failed
        scene.known(Habits).no_server = failed.seen


def _observe(scene: Scene) -> None:
    """Start a server, and note how soon it stands for election."""
    watch, habits = _start(scene), scene.known(Habits)
    driver, program = watch.driver, watch.peers.server.program
    first, latest = driver.times.first_election, driver.times.any_election
    with contextlib.suppress(Failed):  # What does not work leaves no habit to follow.
        if driver.take(PROBE).error and failure("", "", program).certain:
            habits.patience = first  # It is unfinished, so there is nothing to wait for.
            return
        if driver.term or _stands(driver, first):
            habits.asks_for_votes, habits.patience = True, latest / 2
        elif not driver.take(RequestVote(1, 0)).error:
            habits.asks_for_votes = bool(habits.fixed_port) and _stands(driver, latest)
        elif _stands(driver, latest):
            habits.asks_for_votes = habits.starts_late = True
            scene.remark(
                "A server answers only some time after its start. The checks wait for that."
            )
        else:  # There is nothing to wait for.
            habits.patience = first
        if habits.asks_for_votes:
            _observe_elections(watch, habits)
        _observe_empty_log(driver, habits)


def _start(scene: Scene) -> Stopwatch:
    watch = Stopwatch(scene, Peers(scene))
    try:
        watch.driver.begin(3)
    except Failed as failed:
        # A server that keeps running has taken its arguments, so others would not help.
        failed.certain |= any(program.running for program in scene.programs)
        raise
    if watch.peers.server.port not in (ports := watch.peers.listens_on):
        scene.stop_programs()
        watch.peers.stop()
        scene.known(Habits).fixed_port = min(ports) - ME
        watch = Stopwatch(scene, Peers(scene))
        watch.driver.begin(3)
    return watch


def _stands(driver: Driver, patience: float) -> bool:
    """Tell whether it asks for votes in time."""
    driver.patience = patience
    return bool(driver.take(Timeout()).calls(RequestVote))


def _observe_elections(watch: Stopwatch, habits: Habits) -> None:
    """Note what would fail many checks: refusals that count as votes, and a slow timer."""
    driver = watch.driver
    if (end := tuple(numbers(watch.peers.calls[0].requests[0])[2:4])) in _EMPTY_LOGS:
        habits.empty_ballot = end[0], end[1]
    seen = driver.take(Votes(term := driver.term, refused=driver.peers, may_lead=True))
    driver.patience = latest = driver.times.any_election
    if seen.calls(AppendEntries):
        habits.counts_refusals = True
        watch.start()
        seen = driver.take(Votes(driver.term, driver.peers, may_lead=True))
        habits.counts_only_refusals = not seen.calls(AppendEntries)
    elif driver.term == term:
        habits.timeout = watch.measure()
        patience = 8 * habits.timeout / driver.times.slowdown
        habits.patience = min(max(habits.patience, patience), 3 * latest)


def _observe_empty_log(driver: Driver, habits: Habits) -> None:
    for habits.empty_heartbeat in (*_EMPTY_LOGS, _EMPTY_LOGS[0]):
        seen = driver.take(AppendEntries(driver.term + 2, 0))
        if seen.reply and seen.reply.result:
            return
