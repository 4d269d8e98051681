"""The checks of the client: what it sends, and whether it prints the replies, right or wrong."""

import functools
import re
from collections.abc import Callable

from labtools.author import Failed, Scene, check, relying_on, wait
from labtools.checks import primes
from labtools.checks.habits import OTHER_HOST, check_command_lines
from labtools.checks.lab04.habits import check_connects, working_client
from labtools.checks.lab04.messages import (
    method_of,
    parts,
    some_words,
    text_and_delimiter,
    texts,
    values,
    verdicts,
)
from labtools.checks.lab04.peers import CLIENT, SERVER, Server
from labtools.checks.lab04.watched_client import Client


@check(points=5, requirement="R10", milestone=1, name="Both programs take the task's arguments")
def command_lines(scene: Scene) -> None:
    """The programs are started as server.py PORT and client.py HOST:PORT, with any port and
    host.
    """
    connects = functools.partial(check_connects, host=OTHER_HOST)
    check_command_lines(scene, {SERVER: Server, CLIENT: connects})


def _expect(client: Client, fact: Callable[[], object], expected: str) -> None:
    if not wait(fact, *client.programs):
        raise client.failure(expected)


def _check_twice[T](
    scene: Scene, function: str, give: Callable[[Client, T], None], first: T, second: T
) -> None:
    """Give a client two commands. Excuse a failure of the second only if it works in a new one."""
    client = Client(scene, function)
    give(client, first)
    try:
        give(client, second)
    except Failed as failed:
        failed.seen = scene.with_exceptions(failed.seen)
        failed.steps = failed.steps or list(scene.tried)
        scene.stop_programs()
        give(Client(scene, function), second)
        with relying_on(scene, "client_takes_command_after_command"):
            raise


def _reverse(client: Client, text: str) -> None:
    client.command(f"reverse {text}")
    answers = [answer.strip() for answer in texts(client.replies) if answer.strip()]
    if text not in map(str.strip, client.arguments) and text[::-1] not in answers:
        raise client.failure(f"the client sends the text {text!r}")

    def is_printed() -> bool:
        return any(answer in client.output for answer in answers)

    _expect(client, is_printed, "the client prints the server's reply")


def _split(client: Client, words: list[str]) -> None:
    client.command(f"split {' '.join(words)}")
    text, delimiter = text_and_delimiter(method_of(client.scene, "split"), client.arguments)
    got = [part for part in parts(client.replies) if part]
    if words not in (text.split(delimiter or None), got):
        raise client.failure(f"the client sends {' '.join(words)!r}, and a blank as the delimiter")
    got_words = [word for part in got for word in re.findall(r"\w+", part)]
    patterns = ["(?s)" + ".*".join(got_words)]
    # A client can print the number only if the reply has one.
    counts = [str(value) for value in values(client.replies) if str(value).isdigit()]
    if counts:
        patterns.append(rf"\b({len(words)}|{counts[0]})\b")

    def is_printed() -> bool:
        return bool(got) and all(re.search(pattern, client.output) for pattern in patterns)

    expected = "the client prints the number of parts and the parts from the server's reply"
    _expect(client, is_printed, expected)


def _isprime(client: Client, numbers: list[int]) -> None:
    def are_sent() -> bool:
        sent = map(int, re.findall(r"\d+", str(values(client.requests))))
        is_answered = len(verdicts(client.replies)) >= len(numbers)
        is_over = is_answered or all(call.done for call in client.calls)
        return [number for number in sent if number] == numbers and is_over

    def are_printed() -> bool:
        pieces = re.split(r"\\n|[\n,;]|(?<=prime) (?=\d)", client.output)
        printed = map(primes.verdict, pieces)
        got = verdicts(client.replies)
        # Each `in` consumes the iterator, so the verdicts must come in this order.
        return bool(got) and all(verdict in printed for verdict in got)

    client.command(f"isprime {' '.join(map(str, numbers))}")
    _expect(client, are_sent, f"the client sends the numbers {numbers}")
    _expect(client, are_printed, "the client prints each of the server's answers")


@check(
    points=8, requirement="R6", milestone=1, name="The client calls reverse and prints the reply"
)
def client_reverses(scene: Scene) -> None:
    """For reverse TEXT, the client calls reverse with the rest of the line, unchanged, and
    prints the reply.
    """
    _check_twice(scene, "reverse", _reverse, "hello there!", " ".join(some_words(scene, 3)))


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


@check(points=8, requirement="R7", milestone=2, name="The client calls split and prints the parts")
def client_splits(scene: Scene) -> None:
    """For split TEXT, the client calls split with a blank as the delimiter, and prints the
    number of parts and the parts.
    """
    words = some_words(scene, scene.random.randint(4, 7))
    _check_twice(scene, "split", _split, ["hello", "there!"], words)


@check(
    points=8,
    requirement="R8",
    milestone=3,
    name="The client asks for several numbers in one command",
)
def client_asks_for_primes(scene: Scene) -> None:
    """For isprime N1 N2 ..., the client sends all the numbers to isprime, and prints each
    answer.
    """
    first = primes.easy(scene.random, 4)
    second = primes.spread(scene.random)
    _check_twice(scene, "isprime", _isprime, first, second)


@check(points=5, requirement="R9", milestone=4, name="exit ends the client")
def client_exits(scene: Scene) -> None:
    """The client takes one command after the other, until exit ends it."""
    client = working_client(scene)[0].program
    scene.note_step("type in the client: exit")
    client.type("exit")
    wait(lambda: client.ends(0), client, idle=3, expected="exit ends the client")


@check(points=5, requirement="R9", milestone=4, name="The client takes one command after the other")
def client_takes_command_after_command(scene: Scene) -> None:
    """The client takes one command after the other, until exit ends it."""
    client, line = working_client(scene)
    for k in range(12):
        client.command(f"{line}{k}")
