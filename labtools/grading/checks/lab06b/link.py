"""Lab 6b: the link to a real server, and how the grader learns the form of its messages."""

import contextlib
import threading
from dataclasses import replace
from typing import Any, NamedTuple

from google.protobuf.message import Message

from labtools.author import Failed, Scene, Unobservable, fill, unfold
from labtools.grading.checks.lab06.driver import CALL_TIME, NoAnswer
from labtools.grading.checks.lab06.link import Peers, Wire
from labtools.grading.checks.lab06.messages import agrees, build, numbers, places
from labtools.grading.checks.lab06.server import APPEND, described
from labtools.grading.checks.lab06.steps import AppendEntries, RequestVote, Timeout, Votes
from labtools.grading.checks.lab06b.driver import APPLY_TIME, ROUND
from labtools.grading.checks.lab06b.spec import Entry
from labtools.grading.checks.lab06b.steps import GetVal, Returned, SetVal
from labtools.grading.checks.lab06b.store import value_in
from labtools.grading.checks.lab06b.wire import Hints, LogWire, Template, items, numbers_in

_WRITE_TIME = 60.0  # s; the task lets a write wait without a limit
_ELECTIONS = 4  # for one leader, since a busy machine can make the votes late
_TERM = 731  # in which the samples are written: no other number of an entry is that
_SAMPLES = SetVal("x901", "5901"), SetVal("x902", "5902"), SetVal("x903", "5903")


class LogPeers(Peers):
    """The peers of a server, and its clients."""

    def reply_of(self, step: Any, reply: Message) -> Any:
        return value_in(reply) if isinstance(step, GetVal) else super().reply_of(step, reply)

    def launch(self, step: Any) -> None:
        if not isinstance(step, SetVal):
            return super().launch(step)
        server, inbox = self.server, self.inbox
        described(self.scene, "SetVal")

        def write() -> None:
            result, is_stored, error = False, False, ""
            try:
                if result := agrees(self.send(server, step, _WRITE_TIME)):
                    is_stored = (
                        value_in(self.send(server, GetVal(step.key), CALL_TIME)) == step.value
                    )
            except NoAnswer as failed:
                error = "" if failed.is_late or result else str(failed)
            except ValueError:  # The check has ended, and has closed the channel.
                return
            inbox.put(Returned(self.now(), step, result, is_stored, error))

        threading.Thread(target=write, daemon=True).start()


class Dialect(NamedTuple):
    """How a submission's own leader talks. The fake leaders say nothing that it does not."""

    wire: LogWire
    most: int = 3  # entries in one request
    round: float = ROUND  # s until it sends a new entry


def learn(scene: Scene, peers: LogPeers) -> Dialect:
    """Let a server lead and write some values, and return what its requests show."""
    requests, delay = _own_requests(scene, peers)
    loaded = [it for it in requests if items(it) and len(numbers(it)) >= 5]
    if dialect := _from_samples(scene, peers, loaded):
        most = min(max(len(items(it)) for it in loaded), 3)
        dialect = dialect._replace(most=most, round=max(ROUND, 1.2 * delay))
    else:
        has_key = any(_SAMPLES[0].key.encode() in it.SerializeToString() for it in requests)
        dialect = Dialect(LogWire(scene, _guessed(described(scene, APPEND).input_type, has_key)))
    dialect.wire.hints = _learn_hints(scene, peers, dialect.wire, dialect.most)
    return dialect


def _from_samples(scene: Scene, peers: LogPeers, requests: list[Message]) -> Dialect | None:
    samples: dict[SetVal, tuple[int, str, int]] = {}  # the index, the entry, the term
    for request in requests:
        for index, text in enumerate(items(request), numbers(request)[2] + 1):
            samples |= {it: (index, text, numbers(request)[0]) for it in _SAMPLES if it.key in text}
    if not samples:
        return None
    (write, (index, text, term)), *later = sorted(samples.items(), key=lambda it: it[1])
    if term not in numbers_in(text, write.key, write.value) or write.value not in text:
        raise Unobservable(f"the grader finds no term and value in the entry {text}")
    previous, previous_term, commit = numbers(requests[0])[2:5]  # of an empty log
    if previous_term <= 0:
        peers.habits.empty_heartbeat = min(previous, 0), previous_term
    template = Template(text, term, write.key, write.value)
    for other, (_, its_text, _) in later[:1]:
        template.compare(index - peers.habits.empty_heartbeat[0], its_text, other.key, other.value)
    return Dialect(LogWire(scene, template, min(commit, 0)))


def _own_requests(scene: Scene, peers: LogPeers) -> tuple[list[Message], float]:
    """Return the AppendEntries of a leader for the samples, and the longest wait for one."""
    peers.wire, driver = Wire(scene), peers.driver()
    driver.begin(3)
    append, delay = described(scene, APPEND), 0.0

    def requests() -> list[Message]:
        return [it.requests[0] for it in peers.calls if it.method is append]

    for _ in range(_ELECTIONS):
        driver.take(RequestVote(max(driver.term + 1, _TERM), 0))
        if not driver.take(Timeout()).calls(RequestVote) and not requests():
            break
        if driver.take(Votes(driver.term, driver.peers, may_lead=True)).calls(AppendEntries):
            break
    # Two writes come while the leader waits for replies, so one request can have both.
    for writes in (_SAMPLES[:1], _SAMPLES[1:]) if requests() else ():

        def are_sent(writes: tuple[SetVal, ...] = writes) -> bool:
            ends = (it for it in driver.events if isinstance(it, Returned) and it.error)
            sent = b"".join(it.SerializeToString() for it in requests()[-20:])
            return all(it.key.encode() in sent for it in writes) or any(ends)

        began = peers.now()
        for write in writes:
            peers.launch(write)
        driver.serve(lambda: False, driver.times.heartbeat * (len(writes) - 1))
        driver.serve(are_sent, APPLY_TIME, driver.follow)
        delay = max(delay, peers.now() - began if are_sent() else 0)
    return requests(), delay


def _guessed(kind: Any, has_key: bool) -> Template:
    """Return the template for a server that sends no entry, if its .proto has the starter's."""
    if has_key:
        raise Unobservable("the entries of an AppendEntries are no `repeated` field")
    write, request = _SAMPLES[0], build(kind, 0)
    for field in kind.fields:
        if field.message_type and hasattr(listed := getattr(request, field.name), "append"):
            listed.append(fill(field.message_type, [_TERM, write.key, write.value]))
            if unfold(listed[0]) == [_TERM, write.key, write.value]:
                return Template(items(request)[0], _TERM, write.key, write.value)
    raise Failed("a leader's AppendEntries carries an entry for a write", "none does")


def _learn_hints(scene: Scene, peers: LogPeers, wire: LogWire, most: int) -> Hints:
    """Return how the server fills the further numbers of a reply, if it has any."""
    hints, empty = Hints(wire), places(build(described(scene, APPEND).output_type, 0))[1:]
    if not any(isinstance(getattr(holder, field.name), int) for holder, field in empty):
        return hints
    scene.stop_programs()
    peers.wire = wire
    peers.start(3)
    log = tuple(Entry(_TERM + i // 3, f"x9{i:02}", f"59{i:02}") for i in range(30))
    samples: dict[bool, list[tuple[AppendEntries, int, Message]]] = {True: [], False: []}
    length, term = 0, _TERM + 20
    for ahead, count in ((0, 3), (2, 0), (0, 1), (0, 2), (-1, 0), (5, 1), (0, 1), (1, 2)):
        at = max(length + ahead, 0)
        entries, before = log[at : at + min(count, most)], log[at - 1].term if at else 0
        request = AppendEntries(term, 0, at, before, entries)
        fits = ahead <= 0
        length = max(length, request.last) if fits else length
        with contextlib.suppress(NoAnswer):
            reply = peers.send(peers.server, request, CALL_TIME)
            if numbers(reply)[0] > term:  # Its timer has run out, so this reply tells nothing.
                term = numbers(reply)[0] + 20
                request = replace(request, term=term)
                reply = peers.send(peers.server, request, CALL_TIME)
            if (result := agrees(reply)) == fits:
                samples[result].append((request, length, reply))
    for result, found in samples.items():
        if unknown := found and hints.learn(result, found):
            raise Unobservable(f"the grader cannot tell what {unknown[0]} in a reply stands for")
    return hints
