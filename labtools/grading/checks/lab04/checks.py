"""Lab 4, a gRPC service. The server is judged by its replies, and the client by what it sends and
whether it prints the replies, right or wrong.
"""

import contextlib
import re
import select
import socket
import string
from collections.abc import Callable

from labtools.author import GRADER, HOST, Failed, Scene, check, require, wait, wait_for
from labtools.grading.checks import primes
from labtools.grading.checks.habits import OTHER_HOST, check_command_lines, note_broken
from labtools.grading.checks.lab04.peers import (
    CLIENT,
    NAMES,
    SERVER,
    Call,
    Client,
    Server,
    in_order,
    method_of,
    parts,
    takes_lines,
    texts,
    values,
    verdicts,
)

EXAMPLES = {"reverse": "reverse abcd", "split": "split ab cd", "isprime": "isprime 7"}


def _words(scene: Scene, count: int) -> list[str]:
    """Return random words; the digits keep them apart from commands and labels."""
    letters = ("".join(scene.random.sample(string.ascii_lowercase, 4)) for _ in range(count))
    return [f"w{k}{word}z" for k, word in enumerate(letters)]


def _check_answers(server: Server, function: str, lane: str = GRADER) -> None:
    """Raise Failed unless a function answers, rightly or wrongly."""
    if function == "isprime":
        found = verdicts(server.ask([7, 8], lane))
    else:
        found = any(texts(server.call(function, "ab cd", " ", lane=lane)))
    require(found, f"an answer from {function}", "its reply is empty", certain=True)


def _learn_whether_it_takes_lines(server: Server) -> None:
    """Some servers have one method, which is given the typed line; an echo does not count."""
    scene, replies = server.scene, []
    scene.learned["takes lines"] = True
    with contextlib.suppress(Failed):
        replies = texts(server.call("reverse", "abcd"))
    scene.learned["takes lines"] = any("dcba" in text and "esrever" not in text for text in replies)


def _learn_functions(scene: Scene) -> None:
    server = Server(scene)
    scene.learned["served"] = []
    if len(scene.services.methods) == 1:
        _learn_whether_it_takes_lines(server)
    for function in NAMES:
        with contextlib.suppress(Failed):
            _check_answers(server, function)
            scene.learned["served"].append(function)


def _client_connects(scene: Scene, host: str = HOST) -> None:
    port = scene.new_port()
    with socket.create_server((host, port)) as listener:
        client = CLIENT.start(scene, port, host=host)
        for line in EXAMPLES.values():
            client.type(line)
        expected = f"the client connects to {host}:{port}"
        wait_for(lambda: select.select([listener], [], [], 0)[0], expected, client)


def gate(scene: Scene) -> None:
    """The server listens, or the client connects."""
    failures = SERVER.learn(scene, _learn_functions), CLIENT.learn(scene, _client_connects)
    if all(failures):
        raise failures[0]
    note_broken(scene, [SERVER, CLIENT])


@check(points=5, requirement="R10", milestone=1, name="Both programs take the task's arguments")
def command_lines(scene: Scene) -> None:
    """The programs are started as server.py PORT and client.py HOST:PORT, with any port and
    host.
    """
    trials = {SERVER: Server, CLIENT: lambda scene: _client_connects(scene, OTHER_HOST)}
    check_command_lines(scene, trials)


def _expect(client: Client, fact: Callable[[], object], expected: str) -> None:
    if not wait(fact, *client.programs):
        raise client.failure(expected)


def _reverse(client: Client, text: str) -> None:
    client.ask(f"reverse {text}")
    answers = [answer.strip() for answer in texts(client.replies) if answer.strip()]
    if text not in map(str.strip, client.arguments) and text[::-1] not in answers:
        raise client.failure(f"the client sends the text {text!r}")
    expected = "the client prints the server's reply"
    _expect(client, lambda: any(answer in client.output for answer in answers), expected)


def _split(client: Client, words: list[str]) -> None:
    client.ask(f"split {' '.join(words)}")
    text, delimiter, *_ = *in_order(method_of(client.scene, "split"), client.arguments), "", ""
    got = [part for part in parts(client.replies) if part]
    if words not in (text.split(delimiter or None), got):
        raise client.failure(f"the client sends {' '.join(words)!r}, and a blank as the delimiter")
    patterns = ["(?s)" + ".*".join(word for part in got for word in re.findall(r"\w+", part))]
    # The test of the server charges for a reply without the number.
    if counts := [str(value) for value in values(client.replies) if str(value).isdigit()]:
        patterns.append(rf"\b({len(words)}|{counts[0]})\b")
    expected = "the client prints the number of parts and the parts from the server's reply"
    _expect(client, lambda: got and all(re.search(p, client.output) for p in patterns), expected)


def _isprime(client: Client, numbers: list[int]) -> None:
    def are_sent() -> bool:
        sent = map(int, re.findall(r"\d+", str(values(client.requests))))
        is_over = len(verdicts(client.replies)) >= len(numbers) or all(c.done for c in client.calls)
        return [n for n in sent if n] == numbers and is_over

    def are_printed() -> bool:
        pieces = re.split(r"\\n|[\n,;]|(?<=prime) (?=\d)", client.output)
        printed, got = map(primes.verdict, pieces), verdicts(client.replies)
        return bool(got) and all(verdict in printed for verdict in got)  # in this order

    client.ask(f"isprime {' '.join(map(str, numbers))}")
    _expect(client, are_sent, f"the client sends the numbers {numbers}")
    _expect(client, are_printed, "the client prints each of the server's answers")


@check(points=8, requirement="R6", milestone=1, name="The client has a text reversed")
def client_reverses(scene: Scene) -> None:
    """For reverse TEXT, the client calls reverse with the rest of the line, unchanged, and
    prints the reply.
    """
    client = Client(scene, "reverse")
    _reverse(client, "hello there!")
    _reverse(client, " ".join(_words(scene, 3)))


@check(
    points=2,
    requirement="R6",
    milestone=1,
    name="The text may have capitals, several blanks and the names of commands",
)
def client_sends_the_whole_text(scene: Scene) -> None:
    """For reverse TEXT, the client calls reverse with the rest of the line, unchanged, and
    prints the reply.
    """
    _reverse(Client(scene, "reverse"), "See  reverse split isprime exit 12 reverse")


@check(points=9, requirement="R7", milestone=2, name="The client has a text split at its blanks")
def client_splits(scene: Scene) -> None:
    """For split TEXT, the client calls split with a blank as the delimiter, and prints the
    number of parts and the parts.
    """
    client = Client(scene, "split")
    _split(client, ["hello", "there!"])
    _split(client, _words(scene, scene.random.randint(4, 7)))


@check(
    points=9,
    requirement="R8",
    milestone=3,
    name="The client asks for several numbers in one command",
)
def client_asks_for_primes(scene: Scene) -> None:
    """For isprime N1 N2 ..., the client sends all the numbers to isprime, and prints each
    answer.
    """
    client = Client(scene, "isprime")
    _isprime(client, [2, 10, 5555, 14567])
    _isprime(client, primes.easy(scene.random, 7))


def _working_client(scene: Scene) -> tuple[Client, str]:
    """Return a client that has made a call, and the command for it."""
    failures = []
    for function, line in EXAMPLES.items():
        try:
            client = Client(scene, function)
            client.command(line)
            if not client.replies:
                raise client.failure(f"the client calls {function}")
            require(not client.program.ends(0.2), "the client runs on", client.program.tail())
            return client, line
        except Failed as failure:
            failures.append(failure)
        if not CLIENT.works(scene):
            break
    raise failures[0]


@check(points=5, requirement="R9", milestone=4, name="exit ends the client")
def client_exits(scene: Scene) -> None:
    """The client takes one command after the other, until exit ends it."""
    client = _working_client(scene)[0].program
    scene.note_step("type in the client: exit")
    client.type("exit")
    wait_for(lambda: client.ends(0), "exit ends the client", client, idle=3)


@check(points=5, requirement="R9", milestone=4, name="The client takes one command after the other")
def client_takes_command_after_command(scene: Scene) -> None:
    """The client takes one command after the other, until exit ends it."""
    client, line = _working_client(scene)
    for k in range(12):
        client.command(f"{line}{k}")


@check(points=8, requirement="R1", milestone=1, name="reverse returns the text backwards")
def server_reverses(scene: Scene) -> None:
    """reverse returns its text backwards, character by character."""
    server = Server(scene)
    for text in ("Hello there!", " ".join(_words(scene, 3))):
        found = texts(server.call("reverse", text))  # the next test minds a label around it
        require(text[::-1] in " ".join(found), repr(text[::-1]), found, certain=True)


@check(points=3, requirement="R1", milestone=1, name="reverse takes any text")
def server_reverses_any_text(scene: Scene) -> None:
    """reverse returns its text backwards, character by character."""
    server = Server(scene)
    for text in ("a", "привет", " ab  ba\tc", "", " ".join(_words(scene, 2000))):
        found = texts(server.call("reverse", text))
        require(text[::-1] in found, f"{text[::-1]!r:.200}", f"{found!r:.200}", certain=True)


def _check_split(server: Server, text: str, delimiter: str, with_number: bool) -> None:
    replies, wanted = server.call("split", text, delimiter), text.split(delimiter)
    found = values(replies)
    got = [part for part in parts(replies) if part != str(len(wanted))]
    has_number = str(len(wanted)) in map(str, found)
    fits = got == wanted and (has_number or not with_number)
    require(fits, f"{len(wanted)} and {wanted}", found, certain=True)


@check(
    points=7, requirement="R2", milestone=2, name="split returns the number of parts and the parts"
)
def server_splits(scene: Scene) -> None:
    """split cuts its text at each delimiter, and returns the number of parts and the parts."""
    server = Server(scene)
    for count in (2, 1, scene.random.randint(20, 40)):
        _check_split(server, " ".join(_words(scene, count)), " ", with_number=True)


@check(
    points=5, requirement="R2", milestone=2, name="split splits by the delimiter that it is given"
)
def server_splits_by_the_delimiter(scene: Scene) -> None:
    """split cuts its text at each delimiter, and returns the number of parts and the parts."""
    fields = [field.name for field in method_of(scene, "split").input_type.fields]
    require(len(fields) >= 2, "split takes a text and a delimiter", fields, certain=True)
    server = Server(scene)
    _check_split(server, ",".join(_words(scene, 3)), ",", with_number=False)
    for text, delimiter in (("a--b-c--d", "--"), ("a.b", "."), ("no", ";"), ("a;;b c;", ";")):
        _check_split(server, text, delimiter, with_number=False)


def _check_streams(scene: Scene) -> None:
    method = method_of(scene, "isprime")
    sides = {"request": method.client_streaming, "reply": method.server_streaming}
    missing = " and ".join(side for side, is_stream in sides.items() if not is_stream)
    expected = "isprime takes a stream of numbers and returns a stream of answers"
    require(not missing, expected, f"no `stream` before its {missing}", certain=True)


@check(points=5, requirement="R3", milestone=3, name="isprime takes a stream and returns a stream")
def isprime_is_a_stream(scene: Scene) -> None:
    """isprime takes a stream of numbers and returns a stream of texts. It answers each number
    as it arrives, without waiting for the end of the stream.
    """
    seen = "one method takes all commands as text"
    require(not takes_lines(scene), "a function isprime that takes numbers", seen, certain=True)
    _check_streams(scene)
    _check_answers(Server(scene), "isprime")


@check(points=2, requirement="R3", milestone=3, name="isprime answers with text")
def isprime_answers_with_text(scene: Scene) -> None:
    """isprime takes a stream of numbers and returns a stream of texts. It answers each number
    as it arrives, without waiting for the end of the stream.
    """
    replies = Server(scene).ask(primes.easy(scene.random, 4))
    require(any(texts(replies)), "answers as text", values(replies), certain=True)


@check(points=3, requirement="R3", milestone=3, name="isprime answers while its stream is open")
def answers_come_while_the_stream_is_open(scene: Scene) -> None:
    """isprime takes a stream of numbers and returns a stream of texts. It answers each number
    as it arrives, without waiting for the end of the stream.
    """
    _check_streams(scene)
    call = Call(Server(scene), "isprime")
    numbers = list(filter(primes.is_prime, primes.easy(scene.random, 6)))
    scene.note_step(f"open an isprime stream, and send {numbers}, each after an answer")
    for count, number in enumerate(numbers, 1):
        call.send(number)
        if not call.has_replies(count) or not verdicts(call.replies):
            raise call.failure(f"an answer to {number} while the stream is open")


def _check_verdicts(scene: Scene, *groups: list[int]) -> None:
    server = Server(scene)
    for numbers in groups:
        replies = server.ask(numbers)
        found, seen = verdicts(replies), f"{values(replies)!r:.600}"
        require(len(found) == len(numbers), f"one answer to each of {numbers}", seen, certain=True)
        for number, verdict in zip(numbers, found, strict=True):
            require(verdict is primes.is_prime(number), primes.sentence(number), seen, certain=True)
        named = list(map(int, re.findall(r"\d+", " ".join(texts(replies)))))
        require(not named or {*numbers} <= {*named}, f"answers to {numbers}", seen, certain=True)


@check(points=8, requirement="R4", milestone=3, name="isprime answers every number, in order")
def each_number_has_an_answer_in_order(scene: Scene) -> None:
    """isprime gives one answer for each number, in order: N is prime or N is not prime."""
    numbers = primes.easy(scene.random, 30)
    _check_verdicts(scene, [*numbers, numbers[0]])


@check(
    points=5,
    requirement="R4",
    milestone=3,
    name="isprime is right about small numbers, squares and large factors",
)
def small_numbers_and_squares_are_right(scene: Scene) -> None:
    """isprime gives one answer for each number, in order: N is prime or N is not prime."""
    _check_verdicts(scene, *([number] for number in [*primes.tricky(scene.random), 5555, 14567]))


@check(points=1, requirement="R4", milestone=3, name="0 and 1 are not prime")
def one_is_not_prime(scene: Scene) -> None:
    """isprime gives one answer for each number, in order: N is prime or N is not prime."""
    _check_verdicts(scene, [7], [1], [0])


def _serve_beside_streams(scene: Scene, count: int) -> None:
    """Call the server while other clients are in the middle of a call of isprime, if it has one."""
    server, served = Server(scene), scene.learned.get("served") or list(NAMES)
    calls = []
    for k in range(count):
        lane = f"{GRADER} as client {k + 2}"
        if "isprime" in served and method_of(scene, "isprime").client_streaming:
            scene.note_step(f"client {k + 2} opens an isprime stream, and keeps it open")
            calls.append(Call(server, "isprime", lane))
            calls[-1].send(7)
            calls[-1].has_replies(1, idle=0.5)  # some answer only at the end
        else:
            _check_answers(server, served[0], lane)
    for function in served:
        _check_answers(server, function)
    for call in calls:
        require(verdicts(call.finish()), "an answer in each stream", "none")


@check(
    points=8, requirement="R5", milestone=4, name="A client is served while another is connected"
)
def several_clients_at_once(scene: Scene) -> None:
    """The server serves several clients at once, also while some keep a stream open."""
    _serve_beside_streams(scene, 1)


@check(points=2, requirement="R5", milestone=4, name="Four clients at once are served")
def four_streams_at_once(scene: Scene) -> None:
    """The server serves several clients at once, also while some keep a stream open."""
    _serve_beside_streams(scene, 3)
