"""Lab 6b: the gate, which lets a server lead and write, to learn the form of its messages."""

import contextlib
import itertools
import time

from google.protobuf.message import Message

from labtools.author import Call, Failed, Scene, Unobservable, failure, fill, unfold
from labtools.checks.lab06.driver import gate as elections
from labtools.checks.lab06.driver.extras import BALLOTS, ENTRIES, Sample
from labtools.checks.lab06.driver.subject import Subject
from labtools.checks.lab06.driver.wire import Command, Dialect
from labtools.checks.lab06.programs.server import described
from labtools.checks.lab06b.driver.store import APPLY_TIME, StoreCluster, carries, value_at
from labtools.checks.lab06b.driver.subject import LogSubject
from labtools.checks.lab06b.driver.wire import LARGE_TERM, LogHabits, LogWire, Template
from labtools.rules.messages import build, further, items, numbers
from labtools.rules.specs.lab6 import ME, AppendEntries, Entry, Request, RequestVote
from labtools.rules.task import APPEND, VOTE

_SAMPLES = [(f"x{number}", f"5{number}") for number in range(901, 906)]
_FIRST = _SAMPLES[:1]
_BATCH = _SAMPLES[1:-1]
_OF_THE_NEXT_TERM = _SAMPLES[-1:]
_ENOUGH = 3  # samples, to tell what varies in an entry


def gate(scene: Scene) -> None:
    """A server listens, or at least the client starts."""
    elections.gate(scene, _learn)


def _learn(server: Subject) -> None:
    scene = server.scene
    link = server.link
    habits = server.scene.known(LogHabits)
    server.habits.has_log = True
    _learn_extras(scene, elections.read(scene, link.calls, link.server.ports))
    with contextlib.suppress(Failed):  # The checks tell what is wrong.
        if server.habits.asks_for_votes:
            _among_fake_peers(server)
    link.close()
    own = elections.read(scene, link.calls, link.server.ports)
    count = len(_keys_in(link.calls))
    try:
        with contextlib.suppress(Failed):
            if count < _ENOUGH and not failure("", "", link.server.program).certain:
                own, count = _in_its_cluster(scene, count) or (own, count)
            if count < 2 and _appends(own) and "SetVal" in link.rpcs:
                _require_plain_setval(scene)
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


def _require_plain_setval(scene: Scene) -> None:
    """Raise Unobservable if SetVal has a field beside the key and the value."""
    fields = list(described(scene, "SetVal").input_type.fields)
    if len(fields) > 2:
        habits = scene.known(LogHabits)
        habits.unwritable = f"the grader cannot tell what {fields[2].name} in SetVal is for"
        raise Unobservable(habits.unwritable)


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
    return [sample for sample in own if sample.kind != BALLOTS]


def _keys_in(calls: list[Call]) -> set[str]:
    def is_carried(key: str) -> bool:
        return any(carries(call, key) for call in calls)

    return {key for key, _ in _SAMPLES if is_carried(key)}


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
    habits = server.scene.known(LogHabits)
    began = server.link.now()
    keys = {key for key, _ in writes}
    calls = server.link.calls
    server.pause(0.015)
    server.peers.silent = server.others  # Even a server that sends each write at once must batch.
    pending = [server.link.begin(Command("SetVal", write), APPLY_TIME) for write in writes]
    server.pause(0.025)
    server.peers.silent = ()

    def has_failed() -> bool:
        return pending[0].done() and bool(pending[0].result().error)

    server.wait(lambda: keys & _keys_in(calls) or has_failed(), seconds)
    server.require(keys & _keys_in(calls), "an entry", "none")
    habits.round = max(habits.round, 1.2 * (server.link.now() - began))
    has_sent_all = server.wait(lambda: keys <= _keys_in(calls), seconds)
    server.require(has_sent_all, "entries", "one")


def _in_its_cluster(scene: Scene, known: int) -> tuple[list[Sample], int] | None:
    """Return its requests and the number of samples in them, if its cluster sends more of those."""
    scene.stop_programs()
    try:
        store = StoreCluster(scene)
    except Failed:
        return None
    cluster = store.cluster
    habits = scene.known(LogHabits)

    def write(writes: list[tuple[str, str]]) -> None:
        def are_sent() -> bool:
            return all(store.carriers(key) for key, _ in writes)

        began = time.perf_counter()
        for key, value in writes:
            cluster.servers[store.leader].launch("SetVal", key, value)
        cluster.until(are_sent, "entries", APPLY_TIME)
        habits.round = max(habits.round, (time.perf_counter() - began) / len(writes))

    with contextlib.suppress(Failed):
        try:
            write(_FIRST)
            write(_BATCH)
        finally:
            cluster.kill(store.leader)  # So a follower can answer only from its own store.
        store.find_leader(store.followers, above=store.term)
        write(_OF_THE_NEXT_TERM)
    calls = [request.call for rpc in (VOTE, APPEND) for request in cluster.sent(rpc)]
    count = len(_keys_in(calls))
    if count > known:
        return elections.read(scene, calls, cluster.ports), count
    key, value = _SAMPLES[0]
    if not known and any(value_at(server, key) == value for server in cluster.servers.values()):
        raise Unobservable("its cluster replicates, but the grader finds no entry in AppendEntries")
    return None


def _learn_entries(scene: Scene, own: list[Sample]) -> list[Sample]:
    """Learn the form of its entries, and prove it; return its requests as they then read."""
    dialect = scene.known(Dialect)
    messages = [sample.message for sample in own]
    loaded = [message for message in messages if items(message) and len(numbers(message)) >= 5]
    previous, previous_term, commit = numbers(loaded[0])[2:5] if loaded else (0, 1, 0)
    if previous_term <= 0:  # That was the end of an empty log.
        dialect.wire.empty_heartbeat = min(previous, 0), previous_term
    empty_index, _ = dialect.wire.empty_heartbeat
    samples = _find_samples(loaded, empty_index)
    starter = _as_in_the_starter(scene)
    if samples:
        scene.known(LogHabits).sends_batches = any(len(items(message)) > 1 for message in loaded)
    elif not starter:
        sizes = [sample.message.ByteSize() for sample in _appends(own)] or [0]
        if max(sizes) - min(sizes) >= len("".join(_SAMPLES[0])):  # The write was in one of them.
            raise Unobservable("AppendEntries has no list of entries as text or numbers")
        raise Failed("an entry", "none")
    wire = LogWire(dialect.wire, Template(samples or starter), min(commit, 0))
    own = wire.reread(own, _SAMPLES)
    dialect.wire = wire
    _learn_extras(scene, own)
    is_thin = len(samples) < _ENOUGH and not starter
    doubt = "the grader has seen too few entries to be sure of their form" if is_thin else ""
    elections.prove(scene, ENTRIES, _appends(own), LogSubject, _takes_entries, doubt)
    return own


def _find_samples(requests: list[Message], empty_index: int) -> dict[tuple[int, Entry], str]:
    """Return the text of each sample write in these requests, by its index and its entry."""
    samples: dict[tuple[int, Entry], str] = {}
    for key, value in _SAMPLES:
        for request in requests:  # The first request with an entry is of that entry's term.
            term, _, previous = numbers(request)[:3]
            placed = enumerate(items(request), previous - empty_index + 1)
            if found := [(i, text) for i, text in placed if key in text and value in text]:
                index, text = found[0]
                samples[index, Entry(term, key, value)] = text
                break
    return samples


def _as_in_the_starter(scene: Scene) -> dict[tuple[int, Entry], str]:
    """Return an entry with its text, if the .proto has the starter's kind of entries."""
    kind = described(scene, APPEND).input_type
    entry = Entry(LARGE_TERM, *_SAMPLES[0])
    request = build(kind, 0)
    for field in kind.fields:
        if not field.message_type:
            continue
        listed = getattr(request, field.name)
        if hasattr(listed, "append"):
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
    server = Subject(scene)
    most = 3 if scene.known(LogHabits).sends_batches else 1
    log = tuple(Entry(LARGE_TERM + i // 3, f"x9{i:02}", f"59{i:02}") for i in range(30))
    length = 0
    terms = itertools.count(LARGE_TERM + 20, 20)  # Its own elections do not catch up.

    def learn(request: Request, result: bool) -> list[str]:
        answer = server.call(request)
        if answer.message is None or answer.result != result:
            return []
        sample = Sample(answer.message, request, server.link.address(ME), result, length)
        return scene.known(Dialect).extras.learn(sample)

    for candidate in server.others:
        learn(RequestVote(next(terms), candidate), True)
    for ahead, count in (0, 3), (2, 0), (0, 1), (0, 2), (-1, 0), (5, 1), (0, 1), (1, 2):
        previous = max(length + ahead, 0)
        previous_term = log[previous - 1].term if previous else 0
        entries = log[previous : previous + min(count, most)]
        leader = server.others[count % 2]
        request = AppendEntries(next(terms), leader, previous, previous_term, entries)
        fits = ahead <= 0
        if fits:
            length = max(length, request.last)
        for name in learn(request, fits):
            if "term" not in name.lower():  # A hint for a short log may leave its term unset.
                raise Unobservable(f"the grader cannot tell what {name} in a reply stands for")
