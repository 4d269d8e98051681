"""The checks of a server with several clients at once."""

import functools

from labtools.author import GRADER, Scene, check, require, setting_up
from labtools.grading.checks import primes
from labtools.grading.checks.lab04 import invariants
from labtools.grading.checks.lab04.habits import check_answers
from labtools.grading.checks.lab04.messages import (
    NAMES,
    Habits,
    method_of,
    some_words,
    texts,
    verdicts,
)
from labtools.grading.checks.lab04.peers import Call, Server

_LANES = [f"{GRADER} as client {k}" for k in range(1, 5)]


def _serve_beside_streams(scene: Scene, count: int) -> None:
    """Call the server while other clients are in the middle of a call of isprime, if it has one."""
    server, served = Server(scene), scene.known(Habits).served or list(NAMES)
    calls = []
    for k in range(count):
        lane = f"{GRADER} as client {k + 2}"
        if "isprime" in served and method_of(scene, "isprime").client_streaming:
            scene.note_step(f"client {k + 2} opens an isprime stream, and keeps it open")
            calls.append(Call(server, "isprime", lane))
            calls[-1].send(7)
            calls[-1].has_replies(1, idle=0.5)  # some answer only at the end
        else:
            check_answers(server, served[0], lane)
    for function in served:
        check_answers(server, function)
    for call in calls:
        require(verdicts(call.finish()), "an answer in each stream", "none")


@check(
    points=6, requirement="R5", milestone=4, name="A client is served while another is connected"
)
def several_clients_at_once(scene: Scene) -> None:
    """The server serves several clients at once, also while some keep a stream open."""
    _serve_beside_streams(scene, 1)


@check(points=2, requirement="R5", milestone=4, name="Four clients at once are served")
def four_streams_at_once(scene: Scene) -> None:
    """The server serves several clients at once, also while some keep a stream open."""
    _serve_beside_streams(scene, 3)


def _check_verdicts(numbers: list[int], found: list[bool], lane: str) -> None:
    expected = f"the {lane} gets one right answer to each of {numbers}"
    require(found == list(map(primes.is_prime, numbers)), expected, found)


def _interleave_streams(server: Server, numbers: list[int]) -> None:
    """Send numbers into two open streams, in a seeded order."""
    scene = server.scene
    scene.note_step("open two isprime streams, and send numbers into them in turns")
    sent: dict[Call, list[int]] = {Call(server, "isprime", lane): [] for lane in _LANES[:2]}
    answers_at_once = True
    for place, number in enumerate(numbers):
        call = list(sent)[place if place < len(sent) else scene.random.randrange(len(sent))]
        sent[call].append(number)
        call.send(number)
        answers_at_once = answers_at_once and call.has_replies(len(sent[call]), idle=0.5)
    found = {call: verdicts(call.finish()) for call in sent}
    for call, own in sent.items():
        _check_verdicts(own, found[call], call.lane)


def _call(server: Server, function: str, lane: str, words: list[str], numbers: list[int]) -> None:
    if function == "isprime":
        return _check_verdicts(numbers, verdicts(server.ask(numbers, lane)), lane)
    for word in words:
        found = texts(server.call(function, word, " ", lane=lane))
        wanted = word[::-1] if function == "reverse" else word
        require(wanted in " ".join(found), f"the {lane} gets {wanted!r}", found)


def _call_each(server: Server, lane: str, words: list[str], numbers: list[int]) -> None:
    for function in server.scene.known(Habits).served:
        _call(server, function, lane, words, numbers)


_CHECK_OF = {
    "reverse": "server_reverses",
    "split": "server_splits",
    "isprime": "each_number_has_an_answer_in_order",
}


@check(
    points=5,
    requirement="R5",
    milestone=4,
    name="Clients at the same time each get their own answers",
    invariants=[invariants.replies_are_the_clients_own],
    outcome=invariants.MIXED,
)
def each_client_gets_its_own_answers(scene: Scene) -> None:
    """Clients that call the server at the same time each get the answers to their own requests."""
    served = scene.known(Habits).served
    server = Server(scene)
    check_answers(server, next(iter(served), "reverse"))
    words, numbers = some_words(scene, 12), primes.easy(scene.random, 44)
    for function in served:  # One client alone gets right answers.
        with setting_up(_CHECK_OF[function]):
            _call(server, function, _LANES[0], words[::4], numbers[:32:4])
    if "isprime" in served and method_of(scene, "isprime").client_streaming:
        _interleave_streams(server, numbers[32:])
    scene.concurrently(
        *(
            functools.partial(_call_each, server, lane, words[k::4], numbers[k:32:4])
            for k, lane in enumerate(_LANES)
        )
    )
