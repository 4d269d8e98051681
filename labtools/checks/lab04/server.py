"""The checks of the server's three functions, by their replies."""

import re

from labtools.author import Scene, check, require
from labtools.checks import primes
from labtools.checks.lab04.habits import check_answers
from labtools.checks.lab04.messages import (
    method_of,
    parts,
    some_words,
    takes_lines,
    texts,
    values,
    verdicts,
)
from labtools.checks.lab04.peers import Call, Server


@check(points=7, requirement="R1", milestone=1, name="reverse returns the text backwards")
def server_reverses(scene: Scene) -> None:
    """reverse returns its text backwards, character by character."""
    server = Server(scene)
    for text in ("Hello there!", " ".join(some_words(scene, 3))):
        found = texts(server.call("reverse", text))  # a label around it is not the point here
        require(text[::-1] in " ".join(found), repr(text[::-1]), found, certain=True)


@check(points=3, requirement="R1", milestone=1, name="reverse takes any text")
def server_reverses_any_text(scene: Scene) -> None:
    """reverse returns its text backwards, character by character."""
    server = Server(scene)
    for text in ("a", "привет", " ab  ba\tc", "", " ".join(some_words(scene, 2000))):
        found = texts(server.call("reverse", text))
        require(text[::-1] in found, f"{text[::-1]!r:.200}", f"{found!r:.200}", certain=True)


def _check_split(server: Server, text: str, delimiter: str, with_number: bool) -> None:
    replies = server.call("split", text, delimiter)
    wanted = text.split(delimiter)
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
        _check_split(server, " ".join(some_words(scene, count)), " ", with_number=True)


@check(
    points=5, requirement="R2", milestone=2, name="split splits by the delimiter that it is given"
)
def server_splits_by_the_delimiter(scene: Scene) -> None:
    """split cuts its text at each delimiter, and returns the number of parts and the parts."""
    fields = [field.name for field in method_of(scene, "split").input_type.fields]
    require(len(fields) >= 2, "split takes a text and a delimiter", fields, certain=True)
    server = Server(scene)
    _check_split(server, ",".join(some_words(scene, 3)), ",", with_number=False)
    # A dot or a bar is special in a regular expression, and the last text has empty parts.
    long = scene.random.choice("-=:")
    special = scene.random.choice(".|")
    other = scene.random.choice(";/#")
    for form, delimiter in (
        (f"a{{0}}b{long}c{{0}}d", long * scene.random.randint(2, 4)),
        ("a{0}b", special),
        ("no", other),
        ("{0}a{0}{0}b c{0}", other),
    ):
        _check_split(server, form.format(delimiter), delimiter, with_number=False)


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
    check_answers(Server(scene), "isprime")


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
        found = verdicts(replies)
        seen = f"{values(replies)!r:.600}"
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
    _check_verdicts(scene, *([number] for number in primes.tricky(scene.random)))


@check(points=1, requirement="R4", milestone=3, name="0 and 1 are not prime")
def one_is_not_prime(scene: Scene) -> None:
    """isprime gives one answer for each number, in order: N is prime or N is not prime."""
    _check_verdicts(scene, [7], [1], [0])
