"""The checks of a server with several clients at once."""

import functools
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from google.protobuf.message import Message

from labtools.author import GRADER, Failed, Scene, check, each_row, relying_on, require, setting_up
from labtools.checks import primes
from labtools.checks.lab04 import invariants
from labtools.checks.lab04.habits import check_answers
from labtools.checks.lab04.messages import NAMES, Habits, method_of, some_words, texts, verdicts
from labtools.checks.lab04.peers import Call, Server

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


@dataclass
class _Run:
    """A client's replies to the same requests, without and with other clients at the same time."""

    lane: str
    alone: list[Message]
    together: list[Message]


def _ask(server: Server, function: str, lane: str, items: Sequence[Any]) -> list[Message]:
    """Call a function with some numbers or words; return all replies."""
    if function == "isprime":
        return server.ask(list(items), lane)
    replies = []
    for word in items:
        replies += server.call(function, word, " ", lane=lane)
    return replies


def _stream_in_turns(
    server: Server, lanes: list[str], lists: Sequence[Sequence[object]]
) -> list[list[Message]]:
    """Send numbers into one open stream for each lane, in a seeded order; return their replies."""
    calls = [Call(server, "isprime", lane) for lane in lanes]
    answers_at_once = True
    for count, numbers in enumerate(zip(*lists, strict=True), 1):
        turns = list(zip(calls, numbers, strict=True))
        if count > 1:
            turns = server.scene.random.sample(turns, len(turns))
        for call, number in turns:
            call.send(number)
            if answers_at_once:
                answers_at_once = call.has_replies(count, idle=0.5)
    return [call.finish() for call in calls]


_CHECK_OF = {
    "reverse": "server_reverses",
    "split": "server_splits",
    "isprime": "each_number_has_an_answer_in_order",
}


def _answers(function: str, replies: list[Message]) -> Sequence[object]:
    """Return the verdicts of isprime, or the words that another function's replies are about."""
    if function == "isprime":
        return verdicts(replies)
    return invariants.subjects(texts(replies))


def _only_order_differs(first: list[Message], second: list[Message]) -> bool:
    """Tell whether two lists of replies have the same lines, each about a number that it names."""
    first_lines = "\n".join(texts(first)).splitlines()
    second_lines = "\n".join(texts(second)).splitlines()
    are_named = len(invariants.subjects(first_lines)) == len(verdicts(first))
    return are_named and sorted(first_lines) == sorted(second_lines)


def _require_same(function: str, run: _Run) -> None:
    wanted = _answers(function, run.alone)
    got = _answers(function, run.together)
    require(got == wanted, f"the {run.lane} gets {wanted}, as when it is alone", got)


def _require_own_answers(function: str, runs: list[_Run]) -> None:
    """Raise Failed if other clients have changed more than the order of a client's answers."""
    for run in runs:
        if function != "isprime" or not _only_order_differs(run.alone, run.together):
            _require_same(function, run)


def _interleave_streams(server: Server, lists: Sequence[Sequence[object]]) -> list[_Run]:
    """Let two clients stream their numbers, first alone and then in turns."""
    lanes = _LANES[: len(lists)]
    # `Server.ask` is no baseline: it may put all numbers in one request, which runs other code.
    alone = []
    with setting_up(_CHECK_OF["isprime"]):
        for lane, numbers in zip(lanes, lists, strict=True):
            server.scene.note_step(f"open an isprime stream, and send {numbers} one by one")
            alone += _stream_in_turns(server, [lane], [numbers])
    server.scene.note_step("open two isprime streams, and send numbers into them in turns")
    together = _stream_in_turns(server, lanes, lists)
    return list(map(_Run, lanes, alone, together, strict=True))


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
        together = scene.concurrently(*asks)
        runs = list(map(_Run, _LANES, alone, together, strict=True))
        try:
            if function == "isprime" and method_of(scene, function).client_streaming:
                runs += _interleave_streams(server, lists[:2])
        except Failed:
            _require_own_answers(function, runs)  # An excused set-up must hide no mixed answer.
            raise
        _require_own_answers(function, runs)
        # Only the order can still differ, and some servers do not keep it for one client either.
        for run in runs:
            if _answers(function, run.alone) != _answers(function, run.together):
                with relying_on(scene, _CHECK_OF[function]):
                    _require_same(function, run)

    each_row(scene, served, take)
