"""Labs 6 and 6b: the gate, which learns the habits of the submission's server."""

import contextlib
from collections.abc import Callable, Sequence

from labtools.author import HOST, Call, Failed, Scene, failure
from labtools.checks.lab06.driver import timing
from labtools.checks.lab06.driver.extras import BALLOTS, HEARTBEATS, Sample
from labtools.checks.lab06.driver.subject import Subject
from labtools.checks.lab06.driver.wire import Dialect
from labtools.checks.lab06.programs import starts
from labtools.checks.lab06.programs.client import start_client
from labtools.checks.lab06.programs.habits import SERVER, Habits
from labtools.checks.lab06.programs.server import described, offered, times_of
from labtools.rules.messages import numbers
from labtools.rules.requests import number_of
from labtools.rules.specs.lab6 import ME, RequestVote
from labtools.rules.task import APPEND, VOTE

_TIMER_WAITS = 40.0  # s of the time limit that are for waits for our timeouts
_EMPTY_LOGS = (0, 0), (-1, -1), (0, -1), (-1, 0)  # the index and the term; some count from -1
_LEAP = 20  # terms; its own elections do not get so far while the machine stalls
_TRIES = 3  # of a trial, while the machine stalls


def gate(scene: Scene, learn_more: Callable[[Subject], None] | None = None) -> None:
    """A server listens, or at least the client starts."""
    scene.time_limit += _TIMER_WAITS * (times_of(scene).slowdown - 1)
    scene.known(Habits).patience = times_of(scene).any_election

    def observe(scene: Scene) -> None:
        server = _start(scene)
        with contextlib.suppress(Failed):  # A step that fails shows no habit to follow.
            _observe_start(server, server.habits)
            _observe_empty_log(server)
            if server.habits.asks_for_votes:
                server = _observe_elections(server, server.habits)
        last_step = learn_more or _prove_requests
        with contextlib.suppress(Failed):
            last_step(server)

    if failed := SERVER.learn(scene, observe):
        starts.explain_failure(scene)
        if "client" not in scene.scripts:
            raise failed
        client = start_client(scene, [scene.new_port()])
        if client.ends(0.5):
            raise failed
        scene.known(Habits).no_server = failed.seen


def _start(scene: Scene) -> Subject:
    try:
        server = Subject(scene)
    except Failed as failed:
        # A server that keeps running has taken its arguments, so others would not help.
        failed.certain |= any(program.running for program in scene.programs)
        raise
    if server.link.server.port in server.link.ports:
        return server
    starts.explain_port(scene)
    server.habits.fixed_port = min(server.link.ports) - ME
    return Subject(scene)


def _observe_start(server: Subject, habits: Habits) -> None:
    """Note how soon it stands for election, so that no check waits for one that will not come."""
    first = server.times.first_election
    latest = server.times.any_election
    began = server.link.now()
    answer = server.call(RequestVote(0, 0))
    if answer.error:
        is_unfinished = failure("", "", server.link.server.program).certain
        if is_unfinished or not _becomes_responsive(server, began):
            habits.patience = first
            return
    stands_in_time = server.peers.ballots or server.next_election(first)
    # On a busy machine, its own elections may have raised its term before that answer.
    if answer.term and not server.peers.ballots_of(1):
        starts.explain_term(server.scene, answer.term)
    if stands_in_time:
        habits.asks_for_votes = True
        habits.patience = latest if habits.starts_late else latest / 2
        return
    server.call(RequestVote(1, 0))
    if habits.fixed_port or server.scene.milestone != 1:  # The timer is later work.
        habits.asks_for_votes = bool(server.next_election(latest))
        habits.patience = latest if habits.asks_for_votes else first


def _becomes_responsive(server: Subject, began: float) -> bool:
    """Tell whether it answers or stands for election, after its first request has failed."""
    probe = RequestVote(1, 0)
    if not server.peers.ballots and not server.call(probe).error:
        return True  # It has failed only for the term 0, which no right peer sends.
    server.peers.undecided_from = 0
    while server.link.now() < began + server.times.any_election:
        if server.wait(lambda: server.peers.ballots, server.times.often):
            # If its timer has started in time, a late start is not why the requests have failed.
            if server.peers.ballots[0].time > began + server.times.first_election:
                _note_late_start(server, began)
            return True
        if not server.call(probe).error:
            _note_late_start(server, began)
            return True
    return False


def _note_late_start(server: Subject, began: float) -> None:
    server.habits.starts_late = True
    server.habits.start_delay = server.link.now() - began
    remark = "A server answers only some time after its start. The checks wait for that."
    server.scene.remark(remark)


def _observe_empty_log(server: Subject) -> None:
    wire = server.scene.known(Dialect).wire
    if server.link.calls:
        first_request = server.link.calls[0].requests[0]
        end = tuple(numbers(first_request)[2:4])
        if end in _EMPTY_LOGS:
            wire.empty_ballot = end[0], end[1]
            prove_counting(server)
    for empty_log in (*_EMPTY_LOGS, _EMPTY_LOGS[0]):  # If it takes none, the task's form stays.
        wire.empty_heartbeat = empty_log
        if server.call(server.heartbeat(server.next_term(), 0)).result:
            return


def prove_counting(server: Subject) -> None:
    """Count a log's entries as the task does, if the server gives its vote only that way.

    Then its own RequestVote is wrong. To copy that would demand votes for an older log.
    """
    wire = server.scene.known(Dialect).wire

    def gets_a_vote() -> bool:
        return server.call(server.ballot(server.next_term() + _LEAP, 0)).result

    own = wire.empty_ballot
    if own == _EMPTY_LOGS[0] or gets_a_vote():
        return
    wire.empty_ballot = _EMPTY_LOGS[0]
    if not gets_a_vote():
        wire.empty_ballot = own


def _observe_elections(server: Subject, habits: Habits) -> Subject:
    """Note what would fail many checks: a slow timer, and refusals that count as votes."""
    habits.timeout = timing.timeout(server)
    server.scene.time_limit += _TIMER_WAITS * max(habits.timeout // server.times.longest - 1, 0)
    election_wait = 8 * habits.timeout / server.times.slowdown
    habits.patience = min(max(habits.patience, election_wait), 3 * server.times.any_election)
    server.refuse()
    if not server.leads(server.state.term):
        return server
    habits.counts_refusals = True
    server = Subject(server.scene)
    try:
        server.lead()
    except Failed:
        habits.counts_only_refusals = True
    return Subject(server.scene)


def _prove_requests(server: Subject) -> None:
    with contextlib.suppress(Failed):
        kinds = (described(server.scene, rpc).input_type for rpc in (VOTE, APPEND))
        if server.habits.asks_for_votes and any(len(kind.fields) > 2 for kind in kinds):
            server.lead()  # Only then does it show a heartbeat.
    own = read(server.scene, server.link.calls, server.link.server.ports)
    prove_elections(server.scene, own)


def read(scene: Scene, calls: list[Call], ports: Sequence[int]) -> list[Sample]:
    """Return the requests in calls of the submission's servers."""
    wire = scene.known(Dialect).wire
    names = offered(scene)
    found = []
    for call in sorted(calls, key=lambda call: call.began):
        decode = wire.read_ballot if names[call.method] == VOTE else wire.read_entries
        address = f"{HOST}:{ports[number_of(call.sender)]}"
        found.append(Sample(call.requests[0], decode(call.requests[0]), address))
    return found


def prove_elections(scene: Scene, own: list[Sample]) -> None:
    def follows(server: Subject) -> None:
        server.require(server.follow().result, "True", "")

    def votes(server: Subject) -> None:
        server.judge(server.ballot(server.next_term(), 0))

    beats = [sample for sample in own if sample.kind == HEARTBEATS]
    ballots = [sample for sample in own if sample.kind == BALLOTS]
    prove(scene, HEARTBEATS, beats, Subject, follows)
    prove(scene, BALLOTS, ballots, Subject, votes)


def prove[Server: Subject](
    scene: Scene,
    kind: str,
    own: list[Sample],
    new: Callable[[Scene], Server],
    trial: Callable[[Server], object],
    doubt: str = "",
) -> None:
    """Let the grader send requests of a kind only if it can reproduce the server's `own`.

    A field such as a timestamp cannot be reproduced. So it is also enough that a `new` server takes
    the grader's requests in a `trial` of ordinary steps.
    """
    dialect = scene.known(Dialect)
    differing = {name for sample in own for name in dialect.differences(sample)}
    if differing:
        names = ", ".join(sorted(differing))
        doubt = f"the grader cannot reproduce the field {names} of the server's {kind}"
    if doubt and not passes(scene, new, trial):
        dialect.extras.obstacles[kind] = f"{doubt}, and the server does not take the grader's"


def passes[Server: Subject](
    scene: Scene, new: Callable[[Scene], Server], trial: Callable[[Server], object]
) -> bool:
    """Tell whether a `new` server passes a trial. That is repeated if the machine stalls."""
    for _ in range(_TRIES):
        server = new(scene)
        with contextlib.suppress(Failed):
            trial(server)
            return True
        if not server.peers.has_stalled:
            break
    return False
