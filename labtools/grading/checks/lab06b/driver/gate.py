"""Lab 6b: the gate, which lets a server lead and write, to learn the form of its messages."""

import contextlib
import itertools
from collections.abc import Collection

from google.protobuf.message import Message

from labtools.author import Failed, Scene, Unobservable, fill, unfold
from labtools.grading.checks.lab06.driver import gate as elections
from labtools.grading.checks.lab06.driver.subject import Subject
from labtools.grading.checks.lab06.driver.wire import Command, Dialect
from labtools.grading.checks.lab06.programs.messages import agrees, build, numbers, places
from labtools.grading.checks.lab06.programs.server import APPEND, described
from labtools.grading.checks.lab06.spec import AppendEntries, Entry, RequestVote
from labtools.grading.checks.lab06b.driver.store import APPLY_TIME
from labtools.grading.checks.lab06b.driver.wire import (
    LogHabits,
    LogWire,
    Template,
    items,
    numbers_in,
)

_TERM = 731  # from which the samples are written: no other number of an entry is so large
_SAMPLES = ("x901", "5901"), ("x902", "5902"), ("x903", "5903")
_TRIES = 3  # of the samples, if the machine stalls


def gate(scene: Scene) -> None:
    """A server listens, or at least the client starts."""
    elections.gate(scene, _learn)


def _learn(server: Subject) -> None:
    scene, habits = server.scene, server.scene.known(LogHabits)
    server.habits.has_log = True
    try:
        with contextlib.suppress(Failed):  # The checks tell what is wrong.
            requests = _own_requests(server, habits)
            wire = _from_samples(scene, requests) or _guessed(scene, requests)
            scene.known(Dialect).wire = wire
            _learn_hints(scene, wire)
    except Unobservable as why:
        habits.unreadable = str(why)


def _own_requests(server: Subject, habits: LogHabits) -> list[Message]:
    """Return the AppendEntries of a leader that writes the samples."""
    append = described(server.scene, APPEND)

    def requests() -> list[Message]:
        return [call.requests[0] for call in server.link.calls if call.method is append]

    def write(samples: Collection[tuple[str, str]]) -> None:
        def are_sent() -> bool:
            sent = b"".join(request.SerializeToString() for request in requests()[-20:])
            return all(key.encode() in sent for key, _ in samples)

        began = server.link.now()
        pending = [server.link.begin(Command("SetVal", it), APPLY_TIME) for it in samples]
        server.wait(
            lambda: are_sent() or pending[0].done() and pending[0].result().error, APPLY_TIME
        )
        server.require(are_sent(), "an entry", "none")
        habits.round = max(habits.round, 1.2 * (server.link.now() - began))

    for tries_left in reversed(range(_TRIES if server.habits.asks_for_votes else 0)):
        try:
            server.dismiss()
            server.ask(RequestVote(_TERM, 0))
            server.lead()
            write(_SAMPLES[:1])
            write(_SAMPLES[1:])  # They come right after a round, so the next one can have both.
            break
        except Failed:
            if not (tries_left and server.peers.has_stalled):
                break
            server = Subject(server.scene)
    return requests()


def _from_samples(scene: Scene, requests: list[Message]) -> LogWire | None:
    loaded = [request for request in requests if items(request) and len(numbers(request)) >= 5]
    samples: dict[tuple[str, str], tuple[int, str, int]] = {}  # the index, the entry, the term
    for request in loaded:
        for index, text in enumerate(items(request), numbers(request)[2] + 1):
            samples |= {it: (index, text, numbers(request)[0]) for it in _SAMPLES if it[0] in text}
    if not samples:
        return None
    ((key, value), (index, text, term)), *later = sorted(samples.items(), key=lambda it: it[1])
    if term not in numbers_in(text, key, value) or value not in text:
        raise Unobservable(f"the grader finds no term and value in the entry {text}")
    wire, template = scene.known(Dialect).wire, Template(text, term, key, value)
    previous, previous_term, commit = numbers(loaded[0])[2:5]  # of an empty log
    if previous_term <= 0:
        wire.empty_heartbeat = min(previous, 0), previous_term
    for other, (_, its_text, _) in later[:1]:
        template.compare(index - wire.empty_heartbeat[0], its_text, *other)
    scene.known(LogHabits).sends_batches = any(len(items(request)) > 1 for request in loaded)
    return LogWire(wire, template, min(commit, 0))


def _guessed(scene: Scene, requests: list[Message]) -> LogWire:
    """Return the wire of a server that sends no entry, if its .proto has the starter's."""
    kind, sample = described(scene, APPEND).input_type, _SAMPLES[0]
    request = build(kind, 0)
    for field in kind.fields:
        if field.message_type and hasattr(listed := getattr(request, field.name), "append"):
            listed.append(fill(field.message_type, [_TERM, *sample]))
            if unfold(listed[0]) == [_TERM, *sample]:
                template = Template(items(request)[0], _TERM, *sample)
                return LogWire(scene.known(Dialect).wire, template)
    sizes = [request.ByteSize() for request in requests]
    if sizes and max(sizes) - min(sizes) >= len("".join(sample)):  # The write was in one of them.
        raise Unobservable("AppendEntries has no `repeated` field with entries as text or numbers")
    raise Failed("an entry", "none")


def _learn_hints(scene: Scene, wire: LogWire) -> None:
    """Learn how the server fills the further numbers of a reply, if it has any."""
    method = described(scene, APPEND)
    further = places(build(method.output_type, 0))[1:]
    if not any(isinstance(getattr(holder, field.name), int) for holder, field in further):
        return
    server, most = Subject(scene).link.server, 3 if scene.known(LogHabits).sends_batches else 1
    log = tuple(Entry(_TERM + i // 3, f"x9{i:02}", f"59{i:02}") for i in range(30))
    samples: dict[bool, list[tuple[AppendEntries, int, Message]]] = {True: [], False: []}
    length, terms = 0, itertools.count(_TERM + 20, 20)  # Its own elections do not catch up.
    for ahead, count in (0, 3), (2, 0), (0, 1), (0, 2), (-1, 0), (5, 1), (0, 1), (1, 2):
        at, fits = max(length + ahead, 0), ahead <= 0
        entries, before = log[at : at + min(count, most)], log[at - 1].term if at else 0
        request = AppendEntries(next(terms), 0, at, before, entries)
        length = max(length, request.last) if fits else length
        with contextlib.suppress(Failed):
            reply = server.send(APPEND, wire.write(method.input_type, request))
            if agrees(reply) == fits:
                samples[fits].append((request, length, reply))
    for result, found in samples.items():
        if unknown := found and wire.learn_hints(result, found):
            raise Unobservable(f"the grader cannot tell what {unknown[0]} in a reply stands for")
