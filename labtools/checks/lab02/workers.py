"""The checks of the server's workers: several at once, none lost, all stopped."""

import contextlib
import functools

import psutil

from labtools.author import (
    GRADER,
    Failed,
    Program,
    Scene,
    TcpPeer,
    Unobservable,
    check,
    failure,
    require,
    wait,
)
from labtools.checks import primes
from labtools.checks.lab02 import invariants
from labtools.checks.lab02.peers import STOP_TIME, LearnedClient, Run, Server
from labtools.checks.lab02.used_names import names_used_by, uses_multiprocessing_queue, uses_thread

_SILENCE = 2.2  # s; longer than the timeouts with which workers usually look for Ctrl-C
_MOST_VISITS = 33  # clients of one kind, which are enough for any usual pool
# How a client leaves. Some ways begin with an answer, so that a worker is waiting for more.
_RESETS = "reset after an answer"
_RESETS_EARLY = "reset before the answer"
_HALF_CLOSES = "close the sending side after an answer"
_CLOSES = "close without a word"


@check(
    points=11,
    requirement="R9",
    milestone=3,
    name="A client that says nothing does not block the next one",
)
def two_clients_at_the_same_time(scene: Scene) -> None:
    """The server serves at least two clients at the same time."""
    server = Server(scene)
    scene.note_step("connect a client that says nothing and stays")
    server.connect()
    server.program.ends(0.2)  # a worker takes it
    server.check_serves()


@check(
    points=8,
    requirement="R9",
    milestone=3,
    name="Two clients at the same time each get their own answers",
    invariants=[invariants.answers_are_the_clients_own],
    outcome=invariants.MIXED,
)
def two_working_clients(scene: Scene) -> None:
    """The server serves at least two clients at the same time."""
    server = Server(scene)
    numbers = primes.easy(scene.random, 60)
    dialect = server.dialect
    if not dialect:
        scene.note_step("let two clients ask at the same time")
        runs = [Run(server, numbers[:12]) for _ in range(2)]
        for run in runs:
            run.finish().record_results()
        if runs[0].results() != runs[1].results():
            raise runs[0].failure("both get the same results", runs[1].client.tail())
        return
    # Compare with the answers to a single client, so that a wrong test of primes does not count.
    lists = numbers[:30], numbers[30:]
    alone = dict(zip(numbers, server.ask(lists[0]) + server.ask(lists[1]), strict=True))
    scene.note_step("let two clients ask at the same time: first slowly, then at full speed")
    for count, pauses in ((6, (0.02, 0.03)), (30, (0.0, 0.0))):
        server.program.stop()  # A new one has lost no worker to an earlier client.
        server = Server(scene)
        clients = [LearnedClient(server, dialect, f"{GRADER} as client {k}") for k in (1, 2)]
        asks = [functools.partial(clients[k].ask, lists[k][:count], pauses[k]) for k in (0, 1)]
        first, second = scene.concurrently(*asks)
        said = dict(zip(lists[0][:count] + lists[1][:count], first + second, strict=True))
        wrong = [
            number
            for number, verdict in said.items()
            if verdict is None or verdict != alone[number]
        ]
        require(not wrong, "each client gets the answers to its own numbers", f"others for {wrong}")


def _threads(server: Program) -> int:
    try:
        return sum(process.num_threads() for process in server.processes())
    except psutil.NoSuchProcess:
        return 0
    except (psutil.Error, OSError) as error:
        raise Unobservable(f"this system does not show the server's threads: {error}") from error


def _pool_size(server: Program, most: int) -> int:
    """Return an upper bound on the number of workers, capped at `most`; 20 if it is unknown."""
    try:
        return min(_threads(server) or 20, most)
    except Unobservable:
        return 20


@check(
    points=7,
    requirement="R8",
    milestone=3,
    name="The server still serves clients after many have disconnected",
)
def workers_go_on_to_the_next_client(scene: Scene) -> None:
    """A worker serves a connection until the client leaves, then takes the next from the queue."""
    server = Server(scene)
    server.check_serves()
    if server.dialect and not server.dialect.connects_anew:
        try:
            LearnedClient(server, server.dialect).ask(primes.easy(scene.random, 2), _SILENCE)
        except Failed as failed:
            failed.expected += f", from a client that was silent for {_SILENCE:g} s"
            raise
    count = _pool_size(server.program, most=64)
    scene.note_step("let more clients come, one after the other, than the server has threads")
    for _ in range(count + 1):
        server.check_serves()


def _visit(server: Server, way: str) -> None:
    """Connect, and leave in this way. Each visit waits for some answer, so that none pile up."""
    scene = server.scene
    dialect = server.dialect
    (number,) = primes.easy(scene.random, 1)
    client = TcpPeer(scene, server.program, f"{GRADER} as leaving client")
    is_answered = dialect and not dialect.connects_anew and way in (_RESETS, _HALF_CLOSES)
    if dialect and (is_answered or way == _RESETS_EARLY):
        client.send(dialect.request(number))
    if is_answered:
        client.receive(1)
    if way == _HALF_CLOSES:
        client.half_close()
    else:
        client.close(reset=way != _CLOSES)
    if dialect and not is_answered:
        server.ask([number])


@check(
    points=6,
    requirement="R8",
    milestone=3,
    name="A worker survives a client's reset, half-close or silent close",
)
def lost_clients_cost_no_worker(scene: Scene) -> None:
    """A worker takes the next connection from the queue however its client has left: with a
    reset, with a half-close, or silently.
    """
    server = Server(scene)
    server.check_serves()
    count = _pool_size(server.program, _MOST_VISITS)
    for way in scene.random.sample([_RESETS, _RESETS_EARLY, _HALF_CLOSES, _CLOSES], 4):
        try:
            for _ in range(count):
                _visit(server, way)
            server.check_serves()
        except Failed as failed:
            failed.expected = f"the server goes on serving after clients that {way}"
            raise


@check(
    points=5,
    requirement="R6",
    milestone=3,
    name="There are several worker threads before a client comes",
)
def workers_stand_ready(scene: Scene) -> None:
    """The main thread starts several worker threads before it accepts the first connection."""
    server = Server(scene)
    if server.program.running and not _threads(server.program):
        raise Unobservable("this system does not show the server's threads")
    if not wait(lambda: _threads(server.program) >= 3, server.program, idle=1):
        seen = f"threads, with the main one: {_threads(server.program)}"
        raise failure("several workers before the first client", seen, server.program)
    server.check_serves()


@check(
    points=4,
    requirement="R7",
    milestone=3,
    name="Thread and Queue come from threading and multiprocessing",
)
def thread_and_queue_are_the_assigned_ones(scene: Scene) -> None:
    """The workers are threading.Thread objects. The main thread passes each connection and its
    address to them through a multiprocessing.Queue.
    """
    scene.note_step("read the server's source, and the modules that it imports")
    names = names_used_by(scene.folder, scene.folder / scene.scripts.get("server", ""))
    seen = "the server's code does not use it"
    require(uses_thread(names), "Thread from threading", seen, certain=True)
    require(uses_multiprocessing_queue(names), "Queue from multiprocessing", seen, certain=True)
    Server(scene).check_serves()


def _check_stops(server: Program, expected: str) -> None:
    require(server.running, "the server runs until Ctrl-C", server.tail())
    server.press_ctrl_c()
    if not server.ends(STOP_TIME):
        raise failure(f"{expected} within {STOP_TIME:g} s", "", server)


@check(points=7, requirement="R10", milestone=4, name="Ctrl-C stops the server")
def ctrl_c_stops_the_server(scene: Scene) -> None:
    """Ctrl-C ends the server and all its workers, also while a client is connected."""
    working = Server(scene)
    working.check_serves()
    working.program.stop()  # a new one has no worker that has missed the end of its client
    _check_stops(Server(scene).program, "the server ends")


@check(
    points=4, requirement="R10", milestone=4, name="Ctrl-C stops the server with a client connected"
)
def ctrl_c_stops_the_workers(scene: Scene) -> None:
    """Ctrl-C ends the server and all its workers, also while a client is connected."""
    server = Server(scene)
    server.check_serves()
    scene.note_step("connect a client that says nothing and stays")
    server.connect()
    # Once a later client is served, a worker has taken this one from the queue. If none is served,
    # the workers have had seconds for that, and the checks of R8 and R9 judge the missing answer.
    with contextlib.suppress(Failed):
        server.check_serves()
    _check_stops(server.program, "with a client connected, the server and its workers end")
