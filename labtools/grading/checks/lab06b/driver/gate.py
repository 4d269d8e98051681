"""Lab 6b: the gate, which lets a server lead and write, to learn the form of its messages."""

import contextlib
import itertools

from google.protobuf.message import Message

from labtools.author import Failed, Scene, Unobservable, fill, unfold
from labtools.grading.checks.lab06.driver import gate as elections
from labtools.grading.checks.lab06.driver.extras import Sample
from labtools.grading.checks.lab06.driver.subject import Subject
from labtools.grading.checks.lab06.driver.wire import Command, Dialect
from labtools.grading.checks.lab06.programs.messages import build, further, numbers
from labtools.grading.checks.lab06.programs.server import APPEND, VOTE, described
from labtools.grading.checks.lab06.spec import ME, AppendEntries, Entry, Request, RequestVote
from labtools.grading.checks.lab06b.driver.store import APPLY_TIME
from labtools.grading.checks.lab06b.driver.subject import LogSubject
from labtools.grading.checks.lab06b.driver.wire import (
    LogHabits,
    LogWire,
    Template,
    items,
    numbers_in,
)

_TERM = 731  # from which the samples are written: no other number of an entry is so large
_SAMPLES = [(f"x{number}", f"5{number}") for number in range(901, 905)]
_TRIES = 3  # of the samples; the last is only for a machine that stalls


def gate(scene: Scene) -> None:
    """A server listens, or at least the client starts."""
    elections.gate(scene, _learn)


def _learn(server: Subject) -> None:
    scene, habits = server.scene, server.scene.known(LogHabits)
    server.habits.has_log = True
    try:
        with contextlib.suppress(Failed):  # The checks tell what is wrong.
            _learn_requests(server, VOTE)
            server = _best_try(server)
            if _samples_sent(server) < 2 and _requests(server) and "SetVal" in server.link.rpcs:
                for field in list(described(scene, "SetVal").input_type.fields)[2:]:
                    habits.unwritable = f"the grader cannot tell what {field.name} in SetVal is for"
                    raise Unobservable(habits.unwritable)
            wire = _from_samples(scene, _requests(server)) or _guessed(server)
            scene.known(Dialect).wire = wire
            if names := _learn_requests(server, APPEND):
                _try_entries(scene, names)
            _learn_replies(scene)
    except Unobservable as why:
        habits.unreadable = str(why)


def _requests(server: Subject, rpc: str = APPEND) -> list[Message]:
    method = described(server.scene, rpc)
    return [call.requests[0] for call in server.link.calls if call.method is method]


def _samples_sent(server: Subject) -> int:
    sent = b"".join(request.SerializeToString() for request in _requests(server))
    return sum(key.encode() in sent for key, _ in _SAMPLES)


def _best_try(server: Subject) -> Subject:
    """Let servers lead and write the samples; return the one that has sent most of them."""
    tried = [server]
    for number in range(1, _TRIES + 1) if server.habits.asks_for_votes else ():
        with contextlib.suppress(Failed):
            server.dismiss()
            server.ask(RequestVote(_TERM, 0))
            server.lead()
            if number == 2:  # Without replies, no wrong count of them can make it skip an entry.
                server.peers.down = server.others
            _write(server, 0, 1, max(APPLY_TIME, server.soon))
            _write(server, 1, len(_SAMPLES), 10 * server.scene.known(LogHabits).round)
            break
        has_raised = server.link.server.program.has_own_error
        is_chance = server.peers.has_stalled and not any(map(_samples_sent, tried))
        if number == _TRIES or not is_chance and (has_raised or number == 2):
            break
        tried.append(server := Subject(server.scene))
    return max(tried, key=lambda it: (_samples_sent(it), not it.peers.has_stalled))


def _write(server: Subject, begin: int, end: int, seconds: float) -> None:
    """Write some samples between two rounds, and wait until it has sent them."""
    habits, began = server.scene.known(LogHabits), server.link.now()
    server.pause(0.015)
    server.peers.silent = server.others  # Even a server that sends each write at once must batch.
    first, *_ = [server.link.begin(Command("SetVal", it), APPLY_TIME) for it in _SAMPLES[begin:end]]
    server.pause(0.025)
    server.peers.silent = ()
    server.wait(
        lambda: _samples_sent(server) > begin or first.done() and first.result().error, seconds
    )
    server.require(_samples_sent(server) > begin, "an entry", "none")
    habits.round = max(habits.round, 1.2 * (server.link.now() - began))
    server.require(server.wait(lambda: _samples_sent(server) == end, seconds), "entries", "one")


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


def _guessed(server: Subject) -> LogWire:
    """Return the wire of a server that sends no entry, if its .proto has the starter's."""
    kind, sample = described(server.scene, APPEND).input_type, _SAMPLES[0]
    request = build(kind, 0)
    for field in kind.fields:
        if field.message_type and hasattr(listed := getattr(request, field.name), "append"):
            listed.append(fill(field.message_type, [_TERM, *sample]))
            if unfold(listed[0]) == [_TERM, *sample]:
                template = Template(items(request)[0], _TERM, *sample)
                return LogWire(server.scene.known(Dialect).wire, template)
    sizes = [request.ByteSize() for request in _requests(server)]
    if sizes and max(sizes) - min(sizes) >= len("".join(sample)):  # The write was in one of them.
        raise Unobservable("AppendEntries has no `repeated` field with entries as text or numbers")
    # It plainly replicates nothing only if a write changes none of its calls.
    has_changed = len({tuple(numbers(it)[2:]) for it in _requests(server)}) > 1
    is_elsewhere = any(sample[0].encode() in data for _, data in server.link.passed_on)
    if has_changed or is_elsewhere or server.peers.has_stalled and server.habits.asks_for_votes:
        raise Unobservable("the grader has seen no entry in AppendEntries, so it cannot write one")
    raise Failed("an entry", "none")


def _learn_requests(server: Subject, rpc: str) -> set[str]:
    """Learn how it fills the further fields of its requests; return those that it uses."""
    if rpc == APPEND and any(further(it, 5, has_result=False) for it in _requests(server)):
        server.peers.down = ()
        with contextlib.suppress(Failed):  # A request without entries may fill them otherwise.
            server.wait(lambda: not items(_requests(server)[-1]), server.soon)
    dialect, used = server.scene.known(Dialect), set[str]()
    read = dialect.wire.read_ballot if rpc == VOTE else dialect.wire.read_entries
    for message in _requests(server, rpc):
        dialect.extras.learn(sample := Sample(message, read(message), server.link.address(ME)))
        values = {name: getattr(holder, name) for (_, name), holder in sample.fields().items()}
        used |= {name for name, it in values.items() if it and str(it)[0] != "["}  # not its entries
    return used


def _try_entries(scene: Scene, names: set[str]) -> None:
    """See that it takes ordinary entries. If not, the grader may have misread these fields."""
    for _ in range(_TRIES):
        server = LogSubject(scene)
        with contextlib.suppress(Failed):
            server.fill(2)
            return server.commit()
        if not server.peers.has_stalled:
            break
    why = f"the grader cannot tell what {', '.join(sorted(names))} in AppendEntries stands for"
    scene.known(Dialect).extras.obstacle = why
    raise Unobservable(why)


def _learn_replies(scene: Scene) -> None:
    """Learn how it fills the further fields of its replies, if they have any."""
    replies = (build(described(scene, rpc).output_type, 0) for rpc in (VOTE, APPEND))
    if not any(further(reply, 1, has_result=True) for reply in replies):
        return
    server, most = Subject(scene), 3 if scene.known(LogHabits).sends_batches else 1
    log = tuple(Entry(_TERM + i // 3, f"x9{i:02}", f"59{i:02}") for i in range(30))
    length, terms = 0, itertools.count(_TERM + 20, 20)  # Its own elections do not catch up.

    def learn(request: Request, result: bool) -> list[str]:
        if (answer := server.call(request)).message is None or answer.result != result:
            return []
        sample = Sample(answer.message, request, server.link.address(ME), result, length)
        return scene.known(Dialect).extras.learn(sample)

    for candidate in server.others:
        learn(RequestVote(next(terms), candidate), True)
    for ahead, count in (0, 3), (2, 0), (0, 1), (0, 2), (-1, 0), (5, 1), (0, 1), (1, 2):
        at, fits = max(length + ahead, 0), ahead <= 0
        entries, before = log[at : at + min(count, most)], log[at - 1].term if at else 0
        request = AppendEntries(next(terms), server.others[count % 2], at, before, entries)
        length = max(length, request.last) if fits else length
        for name in learn(request, fits):
            if "term" not in name.lower():  # No term is a fair hint for a short log.
                raise Unobservable(f"the grader cannot tell what {name} in a reply stands for")
