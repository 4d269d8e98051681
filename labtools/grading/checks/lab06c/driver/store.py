"""Lab 6c: a cluster of three under test, and its clients."""

import contextlib
import itertools
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any, NamedTuple, TypeVar

from labtools.author import (
    GRADER,
    Call,
    Cluster,
    ClusterClient,
    Failed,
    Fault,
    Scene,
    Spoiled,
    Unsafe,
    failure,
    pass_time,
    wait,
)
from labtools.grading.checks.lab06.programs.runs import number_of
from labtools.grading.checks.lab06.programs.server import APPEND, VOTE
from labtools.grading.checks.lab06.programs.settings import HEARTBEAT
from labtools.grading.checks.lab06b.driver.store import LOSS, pair
from labtools.grading.checks.lab06c import spec

TIMEOUT = 6.0  # s for a result; that is many elections
SENDING_TIME = 0.5  # s after which a leader that has not sent a new entry is not going to
_T = TypeVar("_T")


def new_key(scene: Scene) -> str:
    return pair(scene)[0]


def is_append(call: Call) -> bool:
    return bool(call.method.name == APPEND)


@contextlib.contextmanager
def _expecting(expected: str) -> Iterator[None]:
    try:
        yield
    except Failed as failed:
        failed.expected = expected
        raise


class Servers:
    """The programs of a cluster, and the calls between them."""

    def __init__(self, scene: Scene, down: Sequence[int] = ()) -> None:
        self.scene, self._earlier = scene, len(scene.history.of(Call))  # of a spoiled scenario
        self.cluster = Cluster(scene, "server", 3, config="config.conf", down=down)
        self.grader = ClusterClient(scene, self.cluster, lane=GRADER, timeout=TIMEOUT)

    def sent(self, *names: str) -> list[tuple[int, Any]]:
        """Return each request of these RPCs that a server has made, after that server's id."""
        calls = self.scene.history.of(Call)[self._earlier :]
        own = (it for it in calls if it.method.name in names and it.sender in self.cluster.lanes)
        return [(number_of(call.sender), call.request) for call in own]

    def term_of(self, number: int) -> int:
        """Return a server's term, which it tells in its reply to a request of term 0."""
        return int(self.grader.call(VOTE, [number], term=0, candidate_id=(number + 1) % 3).term)

    def await_value(self, number: int, key: str) -> None:
        polling = ClusterClient(self.scene, self.cluster, spec.value_in, GRADER, TIMEOUT)
        with _expecting(f"server {number} applies the committed write of {key}"):
            polling.call("GetVal", [number], key=key)

    def doubt_after(self, term: int) -> None:
        """Ask for another try if a later election has begun, which can hide a bug."""
        self.scene.is_in_doubt |= any(request.term > term for _, request in self.sent(VOTE))

    def until(self, fact: Callable[[], _T | None], expected: str) -> _T:
        """Wait for a fact, but not beyond an exception of a server."""
        programs = [self.cluster[number] for number in self.cluster.alive]

        def look() -> _T | None:
            if broken := [it for it in programs if it.crashed or it.has_own_error]:
                raise failure(expected, "", *broken)
            return fact()

        return wait(look, *programs, timeout=TIMEOUT, every=0.02, expected=expected)


class Store(Servers):
    """A cluster that has elected a leader. `key` is for the scenario's use."""

    def __init__(self, scene: Scene, down: Sequence[int] = ()) -> None:
        super().__init__(scene, down)
        self.key, self.term = new_key(scene), 0
        self._cut_off: set[int] = set()
        self._client_ids = itertools.count(1)
        self._threads = ThreadPoolExecutor(4)
        scene.callback(self._threads.shutdown, wait=False)
        self.term_of(0)  # A starter holds no election, and only a call shows its gap.
        self.leader()

    # Servers

    def leader(self) -> int:
        """Wait until a server that is not cut off sends heartbeats; return it, and set `term`."""

        def latest() -> tuple[int, int] | None:
            among = self.connected()
            reigns = ((it.term, sender) for sender, it in self.sent(APPEND) if sender in among)
            return max(reigns, default=None)

        self.term, leader = self.until(latest, f"the servers {self.connected()} elect a leader")
        return leader

    def connected(self) -> list[int]:
        return [number for number in self.cluster.alive if number not in self._cut_off]

    def isolate(self, number: int) -> None:
        self._cut_off.add(number)
        self.scene.network.isolate(self.cluster.lanes[number])

    def kill(self, *ids: int) -> None:
        for number in ids:
            self.cluster[number].kill()

    def kill_all_at_rest(self) -> None:
        """Kill all servers after a further write and a pause: a late save is for other checks."""
        self.client().set(new_key(self.scene), "last").send()
        pass_time(3 * HEARTBEAT)
        self.kill(*self.cluster.alive)

    def block_commits(self) -> Fault:
        """Keep the leader in office, but let it commit nothing."""
        return self.scene.network.lose(is_append, f"the replies to {APPEND} are lost", replies=True)

    def entries(self, key: str) -> dict[tuple[int, int], Any]:
        """Return the entries with a key that were sent so far, by index and term."""
        return {
            (index, entry.term): entry
            for _, request in self.sent(APPEND)
            for index, entry in enumerate(request.entries, request.prev_log_index + 1)
            if entry.key == key
        }

    # Clients

    def client(self) -> "Client":
        return Client(self, next(self._client_ids))

    def begin(self, operation: Callable[[], _T]) -> Future[_T]:
        """Let a client go on in the background."""
        return self._threads.submit(operation)

    def overlap(self, *writes: "Write") -> None:
        """Send writes of `key` in this order, and let none be committed before the last is sent."""
        fault = self.block_commits()

        def append(write: Write) -> Future[Any]:
            before, pending = len(self.entries(self.key)), self.begin(write.send)
            wait(lambda: len(self.entries(self.key)) > before, timeout=SENDING_TIME, every=0.02)
            return pending

        in_flight = [append(write) for write in writes]
        fault.lift()
        for pending in in_flight:
            pending.result()

    # Verdicts

    def require_order(self, expected: str, harm: str) -> None:
        """Raise Unsafe unless spec.py explains all that the clients were told."""
        self.grader.require_order(_apply, expected, harm)

    def judge(self, expected: str, harm: str) -> None:
        """Do `require_order`, but begin again if it fails after an unplanned retry.

        A busy machine can cause such a retry. A bug about retries must cost only in its own checks.
        """
        try:
            self.require_order(expected, harm)
        except Unsafe as unsafe:
            if self._has_unplanned_retry():
                raise Spoiled(expected, unsafe.seen, steps=unsafe.steps) from None
            raise

    def _has_unplanned_retry(self) -> bool:
        swaps = (it.request for it in self.cluster.operations if it.name == "CompareAndSet")
        planned = Counter((it.client_id, it.sequence) for it in swaps)
        logged = Counter((it.client_id, it.sequence) for it in self.entries(self.key).values())
        return any(logged[write] > count for write, count in planned.items())

    def require_kept(self, values: dict[str, str], expected: str) -> None:
        """Check that the leader has these values, without the confirmed reads of milestone 3.

        A new write comes first: a server that shows it has applied all earlier ones.
        """
        self.client().set(marker := new_key(self.scene), "new").send()
        self.await_value(leader := self.leader(), marker)
        for key, value in {**values, marker: "new"}.items():
            if (found := spec.value_in(self.grader.call("GetVal", [leader], key=key))) != value:
                seen = f"server {leader} has {found or 'no value'} for {key}, and not {value},"
                seen += " though it has applied a later write"
                raise Unsafe(expected, seen, steps=self.scene.tried, harm=LOSS)


def _apply(operation: Any, state: spec.State | None) -> object:
    return state if operation.sender == GRADER else spec.apply(operation, state)


class Client:
    """A client with a session. It tries the leader first, and then the other connected servers."""

    def __init__(self, store: Store, number: int) -> None:
        self._store, self.id, self._sequences = store, number, itertools.count(1)
        self.connection = ClusterClient(
            store.scene, store.cluster, spec.has_result, f"client {number}", TIMEOUT
        )

    def set(self, key: str, value: str) -> "Write":
        return self._write("SetVal", key=key, value=value)

    def swap(self, expected: str | None, value: str | None) -> "Write":
        """Return a CompareAndSet of the store's `key`; None stands for an absent value."""
        return self._write("CompareAndSet", key=self._store.key, expected=expected, value=value)

    def probe(self, value: str | None) -> None:
        """Ask whether `key` has a value, without the confirmed reads of milestone 3."""
        self.swap(value, value).send()

    def read(self, key: str) -> str | None:
        return spec.value_in(self.call("GetVal", key=key))

    def read_at(self, number: int, key: str) -> None:
        """Ask one server, which may leave the read unconfirmed."""
        self.connection.attempt("GetVal", number, key=key)

    def call(self, name: str, **fields: object) -> Any:
        leader = self._store.leader()
        ids = sorted(self._store.connected(), key=lambda number: number != leader)
        flag = "confirmed" if name == "GetVal" else "success"
        with _expecting(f"a leader with a majority answers {name} with `{flag}`"):
            before, term = len(self._store.scene.history.of(Call)), self._store.term
            try:
                return self.connection.call(name, ids, **fields)
            except Failed as failed:
                failed.certain |= _is_calm(self._store.scene.history.of(Call)[before:], term)
                raise

    def _write(self, name: str, **fields: object) -> "Write":
        return Write(self, name, fields | {"client_id": self.id, "sequence": next(self._sequences)})


def _is_calm(calls: list[Any], term: int) -> bool:
    """Tell whether one leader was followed all the time, so that load explains no failure."""
    beats = [call for call in calls if is_append(call) and call.returned and call.reply.success]
    has_election = any(it.method.name == VOTE and it.request.term > term for it in calls)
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
