"""Lab 2, a threaded TCP server. The student chooses the messages, so the judge learns them."""

import ast
import contextlib
import re
import select
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psutil

from labtools.author import (
    GRADER,
    Failed,
    Program,
    Scene,
    TcpRelay,
    Unobservable,
    check,
    failure,
    require,
    wait,
    wait_for,
)
from labtools.grading.checks import primes
from labtools.grading.checks.habits import OTHER_HOST, check_command_lines, note_broken, sources
from labtools.grading.checks.lab02.peers import (
    CLIENT,
    SERVER,
    STOP_TIME,
    LearnedClient,
    Run,
    Server,
    client_connects,
    learn_dialect,
    results,
)
from labtools.grading.harness.trace import show_bytes as show


def gate(scene: Scene) -> None:
    """The server listens, or the client connects."""
    failures = SERVER.learn(scene, Server), CLIENT.learn(scene, client_connects)
    if all(failures):
        raise failures[0]
    if SERVER.works(scene):
        learn_dialect(scene)
    note_broken(scene, [SERVER, CLIENT])


@check(points=5, requirement="R11", milestone=1, name="Both programs take the task's arguments")
def command_lines(scene: Scene) -> None:
    """The programs are started as server.py PORT and client.py HOST:PORT, with any port and
    host.
    """
    trials = {SERVER: Server, CLIENT: lambda scene: client_connects(scene, OTHER_HOST)}
    check_command_lines(scene, trials)


def _wrong(numbers: list[int], found: list[bool | None]) -> list[int]:
    return [n for n, said in zip(numbers, found, strict=True) if said != primes.is_prime(n)]


@check(
    points=18,
    requirement="R2",
    milestone=2,
    name="The client prints the right result for each of the twelve numbers",
)
def client_prints_all_results(scene: Scene) -> None:
    """The client prints the server's verdict on each of the twelve numbers, then ends."""
    server = Server(scene)
    run = Run(server, primes.TWELVE).finish()
    wrong = _wrong(primes.TWELVE, run.results())
    if wrong or run.client.running:
        seen = f"wrong or missing for {wrong}" if wrong else "the client does not end"
        raise run.failure("the right result for each of the twelve numbers, then the end", seen)
    replies = {down for _, down in run.relay.exchanges()[:12]}
    if len(replies) == 1 and not scene.learned.get("one message"):
        raise run.failure("the server decides", f"it always answers {show(replies.pop())}")
    if server.dialect:
        server.program.stop()
        _check_results_are_the_servers(Server(scene))


def _check_results_are_the_servers(server: Server) -> None:
    scene, prime = server.scene, primes.TWELVE[0]
    relay = TcpRelay(scene, server.port, cut_after=2)
    relay.replaced = server.dialect.number(prime), server.dialect.number(prime + 1)
    scene.note_step(f"change {prime} to {prime + 1} on its way to the server")
    scene.trace.fault(server.program.lane, f"gets {prime + 1} for {prime}")
    run = Run(server, primes.TWELVE, relay)
    wait(lambda: run.results()[0] is not None, run.client)
    if run.results()[0] and relay.pieces and relay.replaced[1] in relay.pieces[0][1]:
        raise run.failure("the client prints the server's verdict", "it prints its own")


@check(
    points=8, requirement="R1", milestone=2, name="A number is sent when the one before is answered"
)
def numbers_go_one_by_one(scene: Scene) -> None:
    """The client sends its numbers over TCP one at a time, each after the answer to the one
    before.
    """
    server = Server(scene)
    relay = TcpRelay(scene, server.port, delay=0.03)  # a client that does not wait gets ahead
    run = Run(server, primes.easy(scene.random, 12), relay).finish()
    if (count := len(relay.exchanges())) < 10:  # another test misses a number or two
        expected = "each number is sent after the answer to the one before"
        raise run.failure(expected, f"twelve numbers in {count} exchanges")


def ask_others(scene: Scene, numbers: list[int]) -> None:
    server = Server(scene)
    if wrong := _wrong(numbers, server.ask(numbers)):
        expected = "; ".join(map(primes.sentence, wrong))
        seen = f"another answer for {wrong}"
        raise Failed(expected, seen, server.program.lane, certain=bool(server.dialect))


@check(
    points=10,
    requirement="R4",
    milestone=2,
    name="The server is right about small numbers and squares of primes",
)
def other_numbers_are_right(scene: Scene) -> None:
    """The server decides whether each number is prime, and sends the verdict back."""
    ask_others(scene, primes.tricky(scene.random))


@check(points=0, requirement="R5", milestone=2, name="1 is not prime")
def one_is_not_prime(scene: Scene) -> None:
    """The number 1 is not prime."""
    ask_others(scene, [*primes.easy(scene.random, 11), 1])


@check(
    points=13,
    requirement="R9",
    milestone=3,
    name="A client that says nothing does not block the next one",
)
def two_clients_at_the_same_time(scene: Scene) -> None:
    """The server serves at least two clients at the same time."""
    server = Server(scene)
    scene.note_step("connect a client that says nothing and stays")
    with server.connect():
        server.program.ends(0.2)  # a worker takes it
        server.check_serves()


@check(
    points=8,
    requirement="R9",
    milestone=3,
    name="Two clients at the same time each get their own answers",
)
def two_working_clients(scene: Scene) -> None:
    """The server serves at least two clients at the same time."""
    server = Server(scene)
    lists = [primes.easy(scene.random, 12) for _ in range(2)]
    scene.note_step("let two clients ask at the same time")
    if not server.dialect:
        runs = [Run(server, lists[0]) for _ in range(2)]
        if runs[0].finish().results() != runs[1].finish().results():
            raise runs[0].failure("both get the same results", runs[1].client.tail())
        return
    clients = [LearnedClient(server, server.dialect, f"{GRADER} as client {k}") for k in (1, 2)]
    with ThreadPoolExecutor() as pool:
        first, second = pool.map(LearnedClient.ask, clients, lists, (0.02, 0.03))
    wrong = _wrong(lists[0] + lists[1], first + second)
    require(not wrong, "each client gets the answers to its own numbers", f"others for {wrong}")


def _threads(server: Program) -> int:
    try:
        return sum(process.num_threads() for process in server.processes())
    except psutil.NoSuchProcess:
        return 0
    except (psutil.Error, OSError) as error:
        raise Unobservable(f"this system does not show the server's threads: {error}") from error


@check(
    points=8,
    requirement="R8",
    milestone=3,
    name="The server still serves clients after many have disconnected",
)
def workers_go_on_to_the_next_client(scene: Scene) -> None:
    """A worker serves a connection until the client leaves, then takes the next from the queue."""
    server = Server(scene)
    server.check_serves()
    count = 20
    with contextlib.suppress(Unobservable):
        count = min(_threads(server.program) or count, 64)
    scene.note_step("let more clients come, one after the other, than the server has threads")
    for _ in range(count + 1):
        server.check_serves()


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


def used_names(folder: Path) -> set[str]:
    """Return the full names of what the programs import and also use, such as threading.Thread."""
    names = set()
    for path in sources(folder):
        with contextlib.suppress(SyntaxError, ValueError, OSError):  # a draft beside the server
            nodes = list(ast.walk(ast.parse(path.read_bytes())))
            imported, starred = {}, []
            for node in (n for n in nodes if isinstance(n, ast.Import | ast.ImportFrom)):
                module = f"{node.module}." if isinstance(node, ast.ImportFrom) else ""
                imported |= {a.asname or a.name: module + a.name for a in node.names}
                starred += [module] * (node.names[0].name == "*")
            for node in (n for n in nodes if isinstance(n, ast.Name | ast.Attribute)):
                first, dot, rest = ast.unparse(node).partition(".")
                unknown = [module + first for module in ("", *starred)]
                origins = [imported[first]] if first in imported else unknown
                names |= {origin + dot + rest for origin in origins}
    return names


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
    scene.note_step("read what the programs import and use")
    names = used_names(scene.folder)
    for module, kinds in (
        ("threading", ("Thread",)),
        ("multiprocessing", ("Queue", "get_context", "Manager")),
    ):
        is_used = any(name.startswith(f"{module}.") and name.endswith(kinds) for name in names)
        require(is_used, f"{kinds[0]} from {module}", "the source does not use it", certain=True)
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
    working.program.stop()  # a worker that misses the end of its client is another test's fault
    _check_stops(Server(scene).program, "the server ends")


@check(
    points=4, requirement="R10", milestone=4, name="Ctrl-C stops the server with a client connected"
)
def ctrl_c_stops_the_workers(scene: Scene) -> None:
    """Ctrl-C ends the server and all its workers, also while a client is connected."""
    server = Server(scene)
    server.check_serves()
    scene.note_step("connect a client that says nothing and stays")
    with server.connect():
        _check_stops(server.program, "with a client connected, the server and its workers end")


def _hang_up(scene: Scene) -> Program:
    """Take the client's first message, and go away without an answer."""
    client, sock = client_connects(scene)
    expected = "the client sends a number"
    with sock, contextlib.suppress(OSError):
        wait_for(lambda: select.select([sock], [], [], 0)[0], expected, client)
        require(data := sock.recv(4096), expected, client.tail())
        scene.trace.message(client.lane, f"{GRADER} as server", show(data))
    scene.note_step("close the connection without an answer")
    scene.trace.fault(client.lane, "connection cut")
    return client


@check(points=5, requirement="R3", milestone=1, name="The client ends if there is no server")
def client_ends_without_a_server(scene: Scene) -> None:
    """The client ends if no server is there, or if the server goes away at any time. It prints
    no verdict that it has not received.
    """
    if not scene.learned.get("pair works"):
        _hang_up(scene).stop()  # a client that does nothing ends too
    client = CLIENT.start(scene, scene.new_port())
    wait_for(lambda: client.ends(0), "the client ends: there is no server", client, idle=6)


@check(points=5, requirement="R3", milestone=1, name="The client ends when the server goes away")
def client_ends_when_the_server_goes(scene: Scene) -> None:
    """The client ends if no server is there, or if the server goes away at any time. It prints
    no verdict that it has not received.
    """
    if scene.learned.get("pair works") and not scene.learned["one message"]:
        server = Server(scene)
        relay = TcpRelay(scene, server.port, cut_after=scene.random.randint(3, 5))
        run = Run(server, primes.easy(scene.random, 12), relay)
        scene.note_step("cut the connection after a few answers")
        run.wait()
        require(relay.is_cut, "the client asks for several numbers", run.client.tail())
        client, numbers = run.client, run.numbers
        unanswered = numbers[sum(bool(reply) for _, reply in relay.exchanges()) :]
    else:
        client, numbers, unanswered = _hang_up(scene), primes.TWELVE, primes.TWELVE
    wait_for(lambda: client.ends(0), "the client ends when the server goes", client, idle=4)
    # Most such clients take an empty read for "no", and end only when a later send fails.
    invented = any(re.search(rf"\b{n} is not (a )?prime", client.out) for n in unanswered)
    last = results(client.out, numbers)[-1]
    require(
        last is None and not invented,
        "no result for a number that was never answered",
        client.tail(),
    )
