"""The checks of a server with several clients at once."""

import functools
from collections.abc import Sequence
from typing import Any

from labtools.author import GRADER, Scene, check, each_row, require, setting_up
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
    server = Server(scene)
    served = scene.known(Habits).served or list(NAMES)
    calls = []
    for k in range(count):
        lane = f"{GRADER} as client {k + 2}"
        if "isprime" in served and method_of(scene, "isprime").client_streaming:
            scene.note_step(f"client {k + 2} opens an isprime stream, and keeps it open")
            call = Call(server, "isprime", lane)
            calls.append(call)
            call.send(7)
            call.has_replies(1, idle=0.5)  # some answer only at the end
        else:
            check_answers(server, served[0], lane)
    for function in served:
        check_answers(server, function)
    for number, call in enumerate(calls, 2):
        scene.note_step(f"client {number} closes its isprime stream")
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


def _ask(server: Server, function: str, lane: str, items: Sequence[Any]) -> Sequence[object]:
    """Return the verdicts on some numbers, or the words that the replies to some are about."""
    if function == "isprime":
        return verdicts(server.ask(list(items), lane))
    replies = []
    for word in items:
        replies += server.call(function, word, " ", lane=lane)
    return invariants.subjects(texts(replies))


def _interleave_streams(server: Server, lists: Sequence[Sequence[object]]) -> list[list[bool]]:
    """Send numbers into open streams, in a seeded order; return the verdicts of each."""
    server.scene.note_step("open two isprime streams, and send numbers into them in turns")
    calls = [Call(server, "isprime", lane) for lane in _LANES[: len(lists)]]
    answers_at_once = True
    for count, numbers in enumerate(zip(*lists, strict=True), 1):
        turns = list(zip(calls, numbers, strict=True))
        if count > 1:
            turns = server.scene.random.sample(turns, len(turns))
        for call, number in turns:
            call.send(number)
            if answers_at_once:
                answers_at_once = call.has_replies(count, idle=0.5)
    return [verdicts(call.finish()) for call in calls]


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
    check_answers(server, served[0] if served else "reverse")

    def take(function: str) -> None:
        items = primes.easy(scene.random, 32) if function == "isprime" else some_words(scene, 12)
        lists = [items[k::4] for k in range(4)]
        asks = [functools.partial(_ask, server, function, _LANES[k], lists[k]) for k in range(4)]
        # Compare with what each client gets alone, so that a wrong answer hides no mixed one.
        with setting_up(_CHECK_OF[function]):
            alone = [ask() for ask in asks]
        scene.note_step("let the four clients do the same at once")
        found = list(enumerate(scene.concurrently(*asks)))
        if function == "isprime" and method_of(scene, function).client_streaming:
            found += enumerate(_interleave_streams(server, lists[:2]))
        for k, got in found:
            require(got == alone[k], f"the {_LANES[k]} gets {alone[k]}, as when it is alone", got)

    each_row(scene, served, take)
