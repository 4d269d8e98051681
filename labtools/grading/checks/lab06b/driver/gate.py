"""Lab 6b: the gate, which lets a server lead and write, to learn the form of its messages."""

import contextlib
import itertools
import time

from labtools.author import Call, Failed, Scene, Unobservable, failure, fill, unfold
from labtools.grading.checks.lab06.driver import gate as elections
from labtools.grading.checks.lab06.driver.extras import BALLOTS, ENTRIES, Sample
from labtools.grading.checks.lab06.driver.subject import Subject
from labtools.grading.checks.lab06.driver.wire import Command, Dialect
from labtools.grading.checks.lab06.programs.messages import build, further, numbers
from labtools.grading.checks.lab06.programs.server import APPEND, VOTE, described
from labtools.grading.checks.lab06.spec import ME, AppendEntries, Entry, Request, RequestVote
from labtools.grading.checks.lab06b.driver.store import APPLY_TIME, StoreCluster, carries, value_at
from labtools.grading.checks.lab06b.driver.subject import LogSubject
from labtools.grading.checks.lab06b.driver.wire import (
    LARGE_TERM,
    LogHabits,
    LogWire,
    Template,
    items,
)

_SAMPLES = [(f"x{number}", f"5{number}") for number in range(901, 906)]
_FIRST, _BATCH, _OF_THE_NEXT_TERM = _SAMPLES[:1], _SAMPLES[1:-1], _SAMPLES[-1:]
_ENOUGH = 3  # samples, to tell what varies in an entry


def gate(scene: Scene) -> None:
    """A server listens, or at least the client starts."""
    elections.gate(scene, _learn)


def _learn(server: Subject) -> None:
    scene, link, habits = server.scene, server.link, server.scene.known(LogHabits)
    server.habits.has_log = True
    _learn_extras(scene, elections.read(scene, link.calls, link.server.ports))
    with contextlib.suppress(Failed):  # The checks tell what is wrong.
        if server.habits.asks_for_votes:
            _among_fake_peers(server)
    link.close()
    own, count = elections.read(scene, link.calls, link.server.ports), len(_keys_in(link.calls))
    try:
        with contextlib.suppress(Failed):
            if count < _ENOUGH and not failure("", "", link.server.program).certain:
                own, count = _in_its_cluster(scene, count) or (own, count)
            if count < 2 and _appends(own) and "SetVal" in link.rpcs:
                for field in list(described(scene, "SetVal").input_type.fields)[2:]:
                    habits.unwritable = f"the grader cannot tell what {field.name} in SetVal is for"
                    raise Unobservable(habits.unwritable)
            own = _learn_entries(scene, own)
            _learn_replies(scene)
    except Unobservable as why:
        habits.unreadable = str(why)
    _learn_extras(scene, own)
    elections.prove_elections(scene, own)
    wire = scene.known(Dialect).wire
    if isinstance(wire, LogWire):
        with contextlib.suppress(Failed, Unobservable):
            _prove_counting_of_entries(scene, wire)
            _prove_counting_of_votes(scene, wire)


def _prove_counting_of_entries(scene: Scene, wire: LogWire) -> None:
    """Count entries as the task does, if the server as a follower takes them only that way.

    Then its own requests are wrong. To copy them would blame a follower that is right. They are
    still read as the server counts, so that only `judge_counting` fails for this.
    """
    own = wire.empty_at_follower, wire.no_commit
    by_the_task = (0, 0), 0
    if own == by_the_task or elections.passes(scene, LogSubject, _takes_entries):
        return
    wire.empty_at_follower, wire.no_commit = by_the_task
    if not elections.passes(scene, LogSubject, _takes_entries):
        wire.empty_at_follower, wire.no_commit = own


def _prove_counting_of_votes(scene: Scene, wire: LogWire) -> None:
    """Repeat the proof of lab 6 with a log. Some servers compare logs only if they have entries."""
    empty_index, _ = wire.empty_ballot
    if empty_index:
        server = LogSubject(scene)
        server.fill(2)
        elections.prove_counting(server)


def _learn_extras(scene: Scene, own: list[Sample]) -> None:
    for sample in own:
        scene.known(Dialect).extras.learn(sample)


def _appends(own: list[Sample]) -> list[Sample]:
    return [it for it in own if it.kind != BALLOTS]


def _keys_in(calls: list[Call]) -> set[str]:
    return {key for key, _ in _SAMPLES if any(carries(call, key) for call in calls)}


def _among_fake_peers(server: Subject) -> None:
    """Let it lead two terms, and write the samples."""
    habits = server.scene.known(LogHabits)
    server.dismiss()
    server.ask(RequestVote(LARGE_TERM, 0))
    server.lead()
    _write(server, _FIRST, max(APPLY_TIME, server.soon))
    _write(server, _BATCH, 10 * habits.round)
    # A request without entries may fill further fields otherwise.
    server.wait(lambda: not items(server.link.calls[-1].requests[0]), server.soon)
    server.follow()
    server.lead()
    _write(server, _OF_THE_NEXT_TERM, 10 * habits.round)


def _write(server: Subject, writes: list[tuple[str, str]], seconds: float) -> None:
    """Make writes between two rounds, and wait until it has sent them."""
    habits, began, keys = server.scene.known(LogHabits), server.link.now(), set(dict(writes))
    calls = server.link.calls
    server.pause(0.015)
    server.peers.silent = server.others  # Even a server that sends each write at once must batch.
    first, *_ = [server.link.begin(Command("SetVal", it), APPLY_TIME) for it in writes]
    server.pause(0.025)
    server.peers.silent = ()
    server.wait(lambda: keys & _keys_in(calls) or first.done() and first.result().error, seconds)
    server.require(keys & _keys_in(calls), "an entry", "none")
    habits.round = max(habits.round, 1.2 * (server.link.now() - began))
    server.require(server.wait(lambda: keys <= _keys_in(calls), seconds), "entries", "one")


def _in_its_cluster(scene: Scene, known: int) -> tuple[list[Sample], int] | None:
    """Return its requests and the number of samples in them, if its cluster sends more of those."""
    scene.stop_programs()
    try:
        store = StoreCluster(scene)
    except Failed:
        return None
    cluster, habits, (key, value) = store.cluster, scene.known(LogHabits), _SAMPLES[0]

    def write(writes: list[tuple[str, str]]) -> None:
        began = time.perf_counter()
        for it in writes:
            cluster.servers[store.leader].launch("SetVal", *it)
        cluster.until(lambda: all(store.carriers(it) for it, _ in writes), "entries", APPLY_TIME)
        habits.round = max(habits.round, (time.perf_counter() - began) / len(writes))

    with contextlib.suppress(Failed):
        try:
            write(_FIRST)
            write(_BATCH)
        finally:
            cluster.kill(store.leader)  # So a follower can answer only from its own store.
        store.find_leader(store.followers, above=store.term)
        write(_OF_THE_NEXT_TERM)
    calls = [it.call for rpc in (VOTE, APPEND) for it in cluster.sent(rpc)]
    if (count := len(_keys_in(calls))) > known:
        return elections.read(scene, calls, cluster.ports), count
    if not known and any(value_at(it, key) == value for it in cluster.servers.values()):
        raise Unobservable("its cluster replicates, but the grader finds no entry in AppendEntries")
    return None


def _learn_entries(scene: Scene, own: list[Sample]) -> list[Sample]:
    """Learn the form of its entries, and prove it; return its requests as they then read."""
    dialect = scene.known(Dialect)
    loaded = [it.message for it in own if items(it.message) and len(numbers(it.message)) >= 5]
    previous, previous_term, commit = numbers(loaded[0])[2:5] if loaded else (0, 1, 0)
    if previous_term <= 0:  # That was the end of an empty log.
        dialect.wire.empty_heartbeat = min(previous, 0), previous_term
    samples: dict[tuple[int, Entry], str] = {}
    for key, value in _SAMPLES:
        for request in loaded:  # The first request with an entry is of that entry's term.
            term, _, before = numbers(request)[:3]
            placed = enumerate(items(request), before - dialect.wire.empty_heartbeat[0] + 1)
            if found := [(i, text) for i, text in placed if key in text and value in text]:
                samples[found[0][0], Entry(term, key, value)] = found[0][1]
                break
    starter = _as_in_the_starter(scene)
    if samples:
        scene.known(LogHabits).sends_batches = any(len(items(it)) > 1 for it in loaded)
    elif not starter:
        sizes = [it.message.ByteSize() for it in _appends(own)] or [0]
        if max(sizes) - min(sizes) >= len("".join(_SAMPLES[0])):  # The write was in one of them.
            raise Unobservable("AppendEntries has no list of entries as text or numbers")
        raise Failed("an entry", "none")
    wire = LogWire(dialect.wire, Template(samples or starter), min(commit, 0))
    own, dialect.wire = wire.reread(own, _SAMPLES), wire
    _learn_extras(scene, own)
    is_thin = len(samples) < _ENOUGH and not starter
    doubt = "the grader has seen too few entries to be sure of their form" if is_thin else ""
    elections.prove(scene, ENTRIES, _appends(own), LogSubject, _takes_entries, doubt)
    return own


def _as_in_the_starter(scene: Scene) -> dict[tuple[int, Entry], str]:
    """Return an entry with its text, if the .proto has the starter's kind of entries."""
    kind, entry = described(scene, APPEND).input_type, Entry(LARGE_TERM, *_SAMPLES[0])
    request = build(kind, 0)
    for field in kind.fields:
        if field.message_type and hasattr(listed := getattr(request, field.name), "append"):
            listed.append(fill(field.message_type, entry))
            if unfold(listed[0]) == list(entry):
                return {(1, entry): items(request)[0]}
    return {}


def _takes_entries(server: LogSubject) -> None:
    server.fill(2)
    server.commit()


def _learn_replies(scene: Scene) -> None:
    """Learn how it fills the further fields of its replies, if they have any."""
    replies = (build(described(scene, rpc).output_type, 0) for rpc in (VOTE, APPEND))
    if not any(further(reply, 1, has_result=True) for reply in replies):
        return
    server, most = Subject(scene), 3 if scene.known(LogHabits).sends_batches else 1
    log = tuple(Entry(LARGE_TERM + i // 3, f"x9{i:02}", f"59{i:02}") for i in range(30))
    length, terms = 0, itertools.count(LARGE_TERM + 20, 20)  # Its own elections do not catch up.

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
