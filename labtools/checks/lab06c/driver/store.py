"""Lab 6c: a cluster under test, and its clients."""

import contextlib
import itertools
import os
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any, NamedTuple

from labtools.author import (
    GRADER,
    Call,
    ClusterClient,
    Failed,
    Fault,
    Scene,
    Spoiled,
    Unsafe,
    each_row,
    failure,
    pass_time,
    setting_up,
    wait,
)
from labtools.checks.habits import unless_failed_before
from labtools.checks.lab06.driver.delays import Delay, wait_with_extensions
from labtools.checks.lab06.programs.added_rpcs import Greetings, awaiting_an_election
from labtools.checks.lab06.programs.settings import HEARTBEAT
from labtools.checks.lab06b.driver.store import pair
from labtools.common.processor_waits import ProcessorWait
from labtools.raft_cluster import RaftCluster
from labtools.rules.pre_votes import is_pre_vote
from labtools.rules.specs import lab6c as spec
from labtools.rules.task import APPEND, VOTE

TIMEOUT = 6.0  # s for a result; that is many elections
SENDING_TIME = 0.5  # s after which a leader that has not sent a new entry is not going to
_RECENT_CALLS = 50


def new_key(scene: Scene) -> str:
    key, _ = pair(scene)
    return key


def is_append(call: Call) -> bool:
    return bool(call.method.name == APPEND)


def is_vote(call: Call) -> bool:
    return call.method.name == VOTE and not is_pre_vote(call)


class Servers:
    """The programs of a cluster, and the calls between them."""

    def __init__(self, scene: Scene, down: Sequence[int] = (), size: int = 3) -> None:
        self.scene = scene
        self.cluster = RaftCluster(scene, size, config="config.conf", down=down)
        self.grader = ClusterClient(scene, self.cluster, lane=GRADER, timeout=TIMEOUT)

    def each(self, rows: Iterable[Any], steps: Callable[..., None], goes_on: bool = False) -> None:
        """Call `steps(self, *row)` for each row; again, if a timer has disturbed it."""
        scene = self.scene

        def take(row: Iterable[Any]) -> None:
            if not scene.is_in_doubt and not scene.is_attached:
                with contextlib.suppress(Spoiled):
                    steps(self, *row)
                    if not scene.is_in_doubt:
                        return
                scene.is_in_doubt = False
            steps(self, *row)

        # After a failure, the servers' state is unknown, unless the steps see to it.
        each_row(scene, rows, take, most_failures=0 if goes_on else 1)

    def watch(self, number: int, *names: str) -> Callable[[], list[Any]]:
        """Return a function that lists a server's requests of these RPCs from now on."""
        now = time.perf_counter()

        def new_requests() -> list[Any]:
            new = [request for name in names for request in self.cluster.sent(name, since=now)]
            new.sort(key=lambda request: request.call.began)
            return [request.call.request for request in new if request.sender == number]

        return new_requests

    def term_of(self, number: int) -> int:
        """Return a server's term, which it tells in its reply to a request of term 0."""
        peer = (number + 1) % len(self.cluster.lanes)
        reply = self.grader.call(VOTE, [number], term=0, candidate_id=peer)
        return int(reply.term)

    def await_value(self, number: int, key: str) -> None:
        polling = ClusterClient(self.scene, self.cluster, spec.value_in, GRADER, TIMEOUT)
        try:
            polling.call("GetVal", [number], key=key)
        except Failed as failed:
            failed.expected = f"server {number} applies the committed write of {key}"
            raise

    def kill(self, *ids: int) -> None:
        for number in ids:
            self.cluster[number].kill()

    def doubt_after(self, term: int) -> None:
        """Ask for another try if a later election has begun, which can hide a bug."""
        self.scene.is_in_doubt |= any(later > term for later, _ in self.cluster.elections())

    def measure_delay(self) -> Delay:
        """Begin to measure how long a busy machine holds up a server or the grader."""
        pids = [self.cluster[number].pid for number in self.cluster.alive]
        return ProcessorWait([os.getpid(), *pids]).seconds

    def give_time(self, seconds: float, until: Callable[[], object]) -> None:
        """Wait for a fact that need not come, and longer under load."""

        def wait_once(timeout: float) -> object:
            return wait(until, timeout=timeout, every=0.02)

        wait_with_extensions(self.scene, wait_once, seconds, self.measure_delay())

    def until[T](self, fact: Callable[[], T | None], expected: str) -> T:
        """Wait for a fact, but not beyond an exception of a server."""
        programs = [self.cluster[number] for number in self.cluster.alive]

        def look() -> T | None:
            broken = [program for program in programs if program.crashed or program.has_own_error]
            if broken:
                raise failure(expected, "", *broken)
            return fact()

        return wait(look, *programs, timeout=TIMEOUT, every=0.02, expected=expected)


class Store(Servers):
    """A cluster that has elected a leader. `other` is a client for the steps around a test."""

    def __init__(self, scene: Scene, down: Sequence[int] = (), size: int = 3) -> None:
        super().__init__(scene, down, size)
        self.term = 0
        self._client_ids = itertools.count(3)
        self.cut_off: set[int] = set()
        self.other = Client(self, 1, "other client")
        threads = ThreadPoolExecutor(8)
        self.begin = threads.submit  # lets a client go on in the background
        scene.callback(threads.shutdown, wait=False)
        with setting_up(), scene.steps.polling(f"wait until {VOTE} has elected a leader"):
            self.term_of(0)  # A starter holds no election, and only a call shows its gap.
            self.leader()

    @staticmethod
    def shared(scene: Scene) -> Store:
        """Return the cluster of the check before in this batch, unless that has failed."""
        stores = scene.known(list[Store])
        if not stores or not stores[-1].cluster.alive:
            with unless_failed_before(scene):
                stores.append(Store(scene))
        return stores[-1]

    # Servers

    def leader(self) -> int:
        """Wait until a server that is not cut off sends heartbeats; return it, and set `term`."""

        def latest() -> tuple[int, int] | None:
            # Only recent calls count, since servers that forget their terms begin again at 0.
            recent = self.cluster.calls()[-_RECENT_CALLS:]
            since = min((call.began for call in recent), default=0.0)
            found = self.cluster.latest_leader(since=since)
            return found if found and found[0] in self.connected() else None

        leader, self.term = self.until(latest, f"the servers {self.connected()} elect a leader")
        return leader

    def follower(self) -> int:
        return min(set(self.connected()) - {self.leader()})

    def connected(self) -> list[int]:
        return [number for number in self.cluster.alive if number not in self.cut_off]

    def isolate(self, number: int) -> None:
        self.cut_off.add(number)
        self.scene.network.isolate(self.cluster.lanes[number])

    def isolate_pair(self, one: int, other: int) -> None:
        """Cut two servers off from the rest. They still reach each other."""
        self.cut_off |= {one, other}
        inside = {self.cluster.lanes[one], self.cluster.lanes[other]}
        self.scene.network.lose(
            lambda call: (call.sender in inside) != (call.receiver in inside),
            f"servers {one} and {other} reach only each other",
        )

    def heal(self) -> None:
        self.cut_off.clear()
        self.scene.network.heal()

    def hold_calls(
        self, number: int, replies: bool = False, spared: Greetings | None = None
    ) -> Fault:
        lane = self.cluster.lanes[number]
        what = f"the {'replies to' if replies else 'requests of'} {lane} are held back"

        def is_held(call: Call) -> bool:
            return call.sender == lane and not (spared and spared.includes(call))

        return self.scene.network.hold(is_held, what, replies=replies)

    def lose_calls_to(self, number: int) -> Fault:
        lane = self.cluster.lanes[number]
        return self.scene.network.lose(
            lambda call: call.receiver == lane, f"calls to {lane} are lost"
        )

    def change_leader(self) -> None:
        old = self.leader()
        followers = [number for number in self.connected() if number != old]
        self.hold_calls(old, spared=Greetings(self.scene, followers))
        if any(map(is_pre_vote, self.scene.history.of(Call))):
            # A leader refuses a pre-vote, and the next one may need its consent. So depose it.
            peer = (old + 1) % len(self.cluster.lanes)
            self.grader.attempt(VOTE, old, term=self.term + 1, candidate_id=peer)
        with awaiting_an_election(self.scene):
            self.until(lambda: self.leader() != old, "another server is elected")
        self.heal()
        self.settle()

    def restart_all(self) -> None:
        self.settle()
        pass_time(3 * HEARTBEAT)  # A save that is only late is for other checks.
        ids = self.cluster.alive
        self.kill(*ids)
        self.cluster.start(*ids)

    def block_commits(self) -> Fault:
        """Let the leader go on leading, but commit nothing."""
        return self.scene.network.lose(is_append, f"the replies to {APPEND} are lost", replies=True)

    def entries(self, key: str) -> dict[tuple[int, int], Any]:
        """Return the entries with a key that were sent so far, by index and term."""
        found = {}
        for beat in self.cluster.sent(APPEND):
            request: Any = beat.call.request
            for index, entry in enumerate(request.entries, request.prev_log_index + 1):
                if entry.key == key:
                    found[index, entry.term] = entry
        return found

    def doubt_after_write(self, key: str) -> None:
        """Ask for another try if an election has begun since the first entry with this key."""
        terms = [term for _, term in self.entries(key)]
        self.doubt_after(min(terms, default=self.term))

    # Clients

    def client(self) -> Client:
        """Return a new client. Every other one has an id that needs 63 bits, as drawn ones do."""
        number = next(self._client_ids)
        return Client(self, number if number % 2 else 9 * 10**18 + number, "client")

    def settle(self) -> str:
        """Write a new key, and return it. A server that has it has applied all earlier writes."""
        key = new_key(self.scene)
        self.other.set(key, "new").send()
        return key

    def begin_write[T](self, key: str, send: Callable[[], T]) -> Future[T]:
        """Send a write in the background, and wait until the leader has sent the entry."""
        before = len(self.entries(key))
        pending = self.begin(send)
        self.give_time(SENDING_TIME, until=lambda: len(self.entries(key)) > before)
        return pending

    def overlap(self, key: str, *writes: Write) -> None:
        """Send writes in this order, and let none be committed before the last is sent."""
        fault = self.block_commits()
        in_flight = [self.begin_write(key, write.send) for write in writes]
        fault.lift()
        self.scene.concurrently(*(pending.result for pending in in_flight))

    # Verdicts

    def steps(self, key: object, last: object = None) -> list[str]:
        """Return the faults and the calls about one key, perhaps only up to an operation."""
        own = [step for step in self.scene.tried if "(key=" not in step or f"(key={key!r}" in step]
        ends = [number for number, step in enumerate(own, 1) if step == str(last)]
        return own[: max(ends, default=None)]

    def judge(self, key: str, expected: str, harm: str) -> None:
        """Raise Unsafe unless the specification explains all that clients were told of a key."""
        operations = [
            operation
            for operation in self.cluster.operations
            if operation.sender != GRADER and operation.request.key == key
        ]
        found = spec.first_wrong(operations)
        if not found:
            return
        wrong, right = found
        seen = f"{wrong.answer}, but must be {right}"
        steps = self.steps(key, wrong)
        writes = [operation for operation in operations if operation.name != "GetVal"]
        # A busy machine causes retries. A bug about them must cost only in its own checks.
        if any(write.tries > 1 for write in writes):
            raise Spoiled(expected, seen, steps=steps)
        # A wrong answer may only show what the write before it has done.
        earlier = [write for write in writes if write.called < wrong.called]
        shown = [*earlier[-1:], wrong]
        step = 0
        retry = spec.applied_again(operations)
        if retry and retry.called <= wrong.called:
            shown = [wrong, retry]
            step = len(self.steps(key, retry))
            seen = f"the retry was applied again, as the answer in step {len(steps)} shows"
        calls = [operation.last_try for operation in shown if operation.last_try]
        unsafe = Unsafe(expected, seen, wrong.receiver, evidence=calls, steps=steps, harm=harm)
        unsafe.notes.wrong_step = step
        raise unsafe

    def require_kept(self, values: Mapping[str, str | None], expected: str) -> None:
        """Check that the leader has these values, without the confirmed reads of milestone 3."""
        marker = self.settle()
        leader = self.leader()
        self.await_value(leader, marker)
        for key, value in {**values, marker: "new"}.items():
            reply = self.grader.call("GetVal", [leader], key=key)
            found = spec.value_in(reply)
            if found != value:
                seen = f"server {leader} has {found!r} for {key}, but must have {value!r}"
                raise Unsafe(expected, seen, steps=self.steps(key))


class Client:
    """A client that tries the leader first, and then the other connected servers."""

    def __init__(self, store: Store, client_id: int, lane: str) -> None:
        self._store = store
        self.id = client_id
        self._sequences = itertools.count(1)
        self.connection = ClusterClient(store.scene, store.cluster, spec.has_result, lane, TIMEOUT)

    def set(self, key: str, value: str | None) -> Write:
        return self._write("SetVal", key=key, value=value)

    def swap(self, key: str, expected: str | None, value: str | None) -> Write:
        """Return a CompareAndSet; None stands for an absent value."""
        return self._write("CompareAndSet", key=key, expected=expected, value=value)

    def read(self, key: str) -> str | None:
        return spec.value_in(self.call("GetVal", key=key))

    def begin_read(self, number: int, key: str) -> Future[Any]:
        """Ask one server, which may leave the read unconfirmed; return when it has the request."""
        pending = self._store.begin(self.connection.attempt, "GetVal", number, key=key)
        self._store.give_time(2 * HEARTBEAT, until=pending.done)
        return pending

    def call(self, name: str, **fields: object) -> Any:
        leader = self._store.leader()
        ids = sorted(self._store.connected(), key=lambda number: number != leader)
        before = len(self._store.scene.history.of(Call))
        term = self._store.term
        try:
            return self.connection.call(name, ids, **fields)
        except Failed as failed:
            flag = "confirmed" if name == "GetVal" else "success"
            failed.expected = f"a leader with a majority answers {name} with `{flag}`"
            failed.certain |= _has_stable_leader(self._store.scene.history.of(Call)[before:], term)
            failed.steps = self._store.steps(fields["key"])
            raise

    def _write(self, name: str, **fields: object) -> Write:
        return Write(self, name, fields | {"client_id": self.id, "sequence": next(self._sequences)})


def _has_stable_leader(calls: list[Any], term: int) -> bool:
    """Tell whether one leader was followed all the time, so that load explains no failure."""
    beats = [call for call in calls if is_append(call) and call.returned and call.reply.success]
    has_election = any(is_vote(call) and call.request.term > term for call in calls)
    return len(beats) > TIMEOUT / HEARTBEAT / 2 and not has_election


class Write(NamedTuple):
    """A request with its sequence number. To send it again is a retry."""

    client: Client
    name: str
    fields: dict[str, object]

    def send(self) -> Any:
        return self.client.call(self.name, **self.fields)

    def send_once(self, number: int) -> Any:
        return self.client.connection.attempt(self.name, number, **self.fields)
