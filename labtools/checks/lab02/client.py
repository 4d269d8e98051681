"""The checks of the client, and of the verdicts."""

import contextlib
import re
import select
import socket
from collections import Counter

from labtools.author import (
    GRADER,
    Failed,
    Program,
    Scene,
    TcpRelay,
    check,
    require,
    show_bytes,
    wait,
)
from labtools.checks import primes
from labtools.checks.habits import OTHER_HOST, check_command_lines, forget
from labtools.checks.lab02.invariants import Answer
from labtools.checks.lab02.peers import (
    CLIENT,
    SERVER,
    Dialect,
    Habits,
    Run,
    Server,
    client_connects,
    results,
    wrong_among,
)

_READS_TO_THE_END = (
    "Your client takes an answer only when the connection ends, as read() does. The starter's"
    " server keeps it open for the next number, so both would wait for ever. Read one line."
)
_NO_RESULT = "no result for a number that was never answered"
_WORD = re.compile(r"[^\W\d]+|(?<![\d.])[01](?=\W*$)")  # A last 0 or 1 may be a verdict.
# Not "Asking whether N is prime", "N is prime?" or "N is prime: " without a value.
_VERDICT = r"(?im)\b{0} is not (a )?prime|^\W*{0}\W+(is )?(not )?(a )?prime( number)?[.!]?( \(.*)?$"


@check(points=5, requirement="R11", milestone=1, name="Both programs take the task's arguments")
def command_lines(scene: Scene) -> None:
    """The programs are started as server.py PORT and client.py HOST:PORT, with any port and
    host.
    """
    trials = {SERVER: Server, CLIENT: lambda scene: client_connects(scene, OTHER_HOST)}
    check_command_lines(scene, trials)


@check(
    points=16,
    requirement="R2",
    milestone=2,
    name="The client prints the right result for each of the twelve numbers",
)
def client_prints_all_results(scene: Scene) -> None:
    """The client prints the server's verdict on each of the twelve numbers, then ends."""
    server = Server(scene)
    run = Run(server, primes.TWELVE).finish()
    wrong = wrong_among(primes.TWELVE, run.results())
    if wrong or run.client.running:
        seen = f"wrong or missing for {wrong}" if wrong else "the client does not end"
        failed = run.failure("the right result for each of the twelve numbers, then the end", seen)
        raise server.blame_for(wrong[0], failed) if wrong else failed
    replies = {reply for _, reply in run.relay.exchanges()[:12]}
    if len(replies) == 1 and not scene.known(Habits).sends_one_message:
        raise run.failure("the server decides", f"it always answers {show_bytes(replies.pop())}")
    if server.dialect:
        server.program.stop()
        _check_results_are_the_servers(Server(scene), server.dialect)


def _check_results_are_the_servers(server: Server, dialect: Dialect) -> None:
    # A short run shows that most clients are right. It cannot show that one is wrong, since its
    # last line may be "Asking whether N is prime".
    run = _run_with_another_number(server, dialect, cut_after=2)
    wait(lambda: _first_verdict(run) is not None, run.client)
    if not _first_verdict(run):
        return
    scene = server.scene
    forget(scene)
    run = _run_with_another_number(Server(scene), dialect)
    run.wait()
    pieces = run.relay.pieces
    is_changed = pieces and dialect.number(primes.TWELVE[0] + 1) in pieces[0][1]
    if is_changed and _first_verdict(run):
        raise run.failure("the client prints the server's verdict", "it prints its own")


def _run_with_another_number(server: Server, dialect: Dialect, cut_after: int = 0) -> Run:
    """Start the client, and change its first number, a prime, on the way to the server."""
    scene = server.scene
    prime = primes.TWELVE[0]
    relay = TcpRelay(scene, server.port, cut_after=cut_after)
    relay.replaced = dialect.number(prime), dialect.number(prime + 1)
    scene.note_step(f"change {prime} to {prime + 1} on its way to the server")
    scene.trace.fault(server.program.lane, f"gets {prime + 1} for {prime}")
    return Run(server, primes.TWELVE, relay)


def _first_verdict(run: Run) -> bool | None:
    """Return the client's last verdict on its first number, or on the one that has replaced it."""
    prime = primes.TWELVE[0]
    return results(run.client.out.replace(str(prime + 1), str(prime)))[0]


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
    count = len(relay.exchanges())
    if count < 10:  # a number or two too few is not the point here
        expected = "each number is sent after the answer to the one before"
        raise run.failure(expected, f"twelve numbers in {count} exchanges")


def ask_others(scene: Scene, numbers: list[int]) -> None:
    server = Server(scene)
    if wrong := wrong_among(numbers, server.ask(numbers)):
        expected = "; ".join(map(primes.sentence, wrong))
        seen = f"another answer for {wrong}"
        answers = [answer for answer in scene.history.of(Answer) if answer.number == wrong[0]]
        failed = Failed(expected, seen, server.program.lane, bool(server.dialect), evidence=answers)
        raise server.blame_for(wrong[0], failed)


@check(
    points=9,
    requirement="R4",
    milestone=2,
    name="The server is right about small numbers and squares of primes",
)
def other_numbers_are_right(scene: Scene) -> None:
    """The server decides whether each number is prime, and sends the verdict back."""
    ask_others(scene, primes.tricky(scene.random, digits=8))


@check(points=0, requirement="R5", milestone=2, name="1 is not prime")
def one_is_not_prime(scene: Scene) -> None:
    """The number 1 is not prime."""
    ask_others(scene, [*primes.easy(scene.random, 11), 1])


def _hang_up(scene: Scene) -> Program:
    """Take the client's first message, and go away without an answer."""
    client, sock = client_connects(scene)
    expected = "the client sends a number"
    with contextlib.suppress(OSError):
        wait(lambda: select.select([sock], [], [], 0)[0], client, expected=expected)
        data = sock.recv(4096)
        require(data, expected, client.tail())
        scene.trace.message(client.lane, f"{GRADER} as server", show_bytes(data))
    sock.close()
    scene.note_step("close the connection without an answer")
    scene.trace.fault(client.lane, "connection cut")
    return client


def _warn_of_reading_to_the_end(scene: Scene) -> None:
    """Answer as the starter's server does. The student chooses the messages, so this only warns."""
    client, sock = client_connects(scene)

    def sends() -> bool:
        return bool(select.select([sock], [], [], 0)[0])

    def has_printed() -> bool:
        return results(client.out)[0] is not None

    if wait(sends, client) and sock.recv(4096).strip() == b"%d" % primes.TWELVE[0]:
        sock.sendall(f"{primes.sentence(primes.TWELVE[0])}\n".encode())
        if not wait(lambda: sends() or has_printed(), client, idle=1):
            sock.shutdown(socket.SHUT_WR)
            if wait(lambda: has_printed() or (sends() and sock.recv(1)), client, idle=1):
                scene.remark(_READS_TO_THE_END)
    client.stop()


@check(points=5, requirement="R3", milestone=1, name="The client ends if there is no server")
def client_ends_without_a_server(scene: Scene) -> None:
    """The client ends if no server is there, or if the server goes away at any time. It prints
    no verdict that it has not received.
    """
    if not scene.known(Habits).pair_works:
        _hang_up(scene).stop()  # a client that does nothing ends too
        with contextlib.suppress(Failed, OSError):
            _warn_of_reading_to_the_end(scene)
    client = CLIENT.start(scene, scene.new_port())
    wait(lambda: client.ends(0), client, idle=6, expected="the client ends: there is no server")


def _phrases(output: str) -> Counter[str]:
    """Count the lines and the items of lists by their words, without the numbers."""
    items = (_WORD.findall(item) for item in re.split(r"[\n,]", output))
    return Counter(map(" ".join, filter(None, items)))


def _check_misses_the_last_answer(scene: Scene, numbers: list[int]) -> None:
    """Without its last answer a client prints fewer verdicts, whatever their words are."""
    forget(scene)
    whole_run = Run(Server(scene), numbers).finish()
    whole = _phrases(whole_run.client.out)
    # Half of the numbers are prime. A question or a label comes with all twelve.
    verdicts = [phrase for phrase, count in whole.items() if count == len(numbers) // 2]
    forget(scene)
    run = _cut_run(scene, numbers, len(numbers))
    cut = _phrases(run.client.out)
    due = sum(whole[verdict] for verdict in verdicts)
    printed = sum(cut[verdict] for verdict in verdicts)
    is_invented = run.relay.is_cut and printed >= due >= len(numbers)
    require(not is_invented, _NO_RESULT, run.client.tail())


def _cut_run(scene: Scene, numbers: list[int], place: int) -> Run:
    server = Server(scene)
    run = Run(server, numbers, TcpRelay(scene, server.port, cut_after=place))
    scene.note_step(f"cut the connection in place of answer {place}")
    run.wait()
    return run


@check(points=5, requirement="R3", milestone=1, name="The client ends when the server goes away")
def client_ends_when_the_server_goes(scene: Scene) -> None:
    """The client ends if no server is there, or if the server goes away at any time. It prints
    no verdict that it has not received.
    """
    habits = scene.known(Habits)
    numbers = primes.easy(scene.random, 12)
    has_turns = habits.pair_works and not habits.sends_one_message
    if has_turns:
        run = _cut_run(scene, numbers, scene.random.randint(3, 5))
        require(run.relay.is_cut, "the client asks for several numbers", run.client.tail())
        client = run.client
        answered = sum(bool(reply) for _, reply in run.relay.exchanges())
        unanswered = run.numbers[answered:]
    else:
        client = _hang_up(scene)
        unanswered = primes.TWELVE
    wait(lambda: client.ends(0), client, idle=4, expected="the client ends when the server goes")
    invented = any(re.search(_VERDICT.format(number), client.out) for number in unanswered)
    require(not invented, _NO_RESULT, client.tail())
    if has_turns:
        _check_misses_the_last_answer(scene, numbers)
    else:
        require(results(client.out)[-1] is None, _NO_RESULT, client.tail())
