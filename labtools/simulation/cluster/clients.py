"""The clients of a run: they write, read, retry, and suspend servers."""

import itertools
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Any, NamedTuple

from google.protobuf.message import Message
from grpc import StatusCode

from labtools.records.batch import CLIENT
from labtools.records.messages import fill
from labtools.rules.messages import agrees
from labtools.simulation.cluster.calls import Method, brief
from labtools.simulation.cluster.lab import Habits
from labtools.simulation.cluster.servers import Cluster
from labtools.simulation.world.chance import Fault
from labtools.simulation.world.network import Rpc
from labtools.simulation.world.scheduler import running
from labtools.simulation.world.world import World

REQUEST = "request"
SUSPENSION = "suspension"
KEYS = "x", "y"
_LOCK = "lock"  # Only this key gets CompareAndSet, after which unconfirmed reads are not judged.
_MOST_WRITES = 6  # at once; many servers have only ten threads
_MOST_ON_A_KEY = 3  # at once in lab 6c; each makes the search for an order longer
_LARGE = 60_000  # characters of a value, so that one request of the starter has no two
_MOST_LARGE = 8  # in a run; a leader may send all its entries in one request
_ANONYMOUS = 0.15  # the share of the SetVal of lab 6c that have no client id
_TRY_TIME = 2.5  # s
_RETRY_PAUSE = 0.05  # s


@dataclass
class _Session:
    """A client of lab 6c, which has one write at a time. The id 0 is for writes without one."""

    client_id: int
    sequence: int = 0


class Write(NamedTuple):
    name: str  # of its RPC
    key: str
    request: Any
    session: _Session


class Clients:
    """Each request has a thread of its own, so that taking one away delays no other.

    Args:
        stretch: of the run's seed.
        open_writes: how many writes each server has not answered yet.
        on_written: gets the key of each write that has succeeded, and the server that has said so.
    """

    def __init__(
        self,
        world: World,
        cluster: Cluster,
        methods: dict[str, Method],
        habits: Habits,
        stretch: int,
        open_writes: Counter[str],
        on_written: Callable[[str, str], None],
    ) -> None:
        self.leader = cluster.lanes[0]  # the latest that is known
        self.deletes = habits.deletes
        self._keys: dict[str, None] = {}  # that were written with success, in that order
        self._holder: str | None = None  # the last value that CompareAndSet has given its key
        self._stretch = stretch
        self._try_time = _TRY_TIME * stretch
        self._retry_pause = _RETRY_PAUSE * stretch
        self._world = world
        self._cluster = cluster
        self._methods = {method.name: method for method in methods.values()}
        self._has_sessions = habits.lab == "6c"
        self._on_written = on_written
        self._process = world.add(CLIENT, CLIENT, [])
        self._writing: Counter[str] = Counter()  # by key
        self._open_writes = open_writes
        self._large_values = 0
        self._idle: list[_Session] = []
        self._ids = itertools.count(1)
        self._numbers = itertools.count(1)

    @property
    def can_suspend(self) -> bool:
        return "Suspend" in self._methods

    def suspend(self, fault: Fault, lane: str, when: str = "") -> None:
        seconds = fault.chance.pick((1, 1, 2), "seconds") * self._stretch
        fault.text = f"a client suspends {lane} for {seconds} s {when}".strip()
        self._start(partial(self._call, "Suspend", lane, self._filled("Suspend", seconds)))

    def write(self, fault: Fault, lane: str, retries: bool, is_large: bool) -> Write | None:
        """Begin a write, unless too many are open."""
        keys = [KEYS[0], *KEYS]
        if self._has_sessions:
            keys += [_LOCK] * 3
        key = fault.chance.pick(keys, "key")
        is_crowded = self._has_sessions and self._writing[key] == _MOST_ON_A_KEY
        if is_crowded or self._writing.total() == _MOST_WRITES or self._is_busy():
            return None
        write = self._any_write(fault, key, is_large)
        fault.text = f"a client asks {lane}: {self._in_words(write.name, write.request)}"
        # Without sessions a retry writes again, which hides a write that was lost.
        has_session = self._has_sessions and write.session.client_id
        tries = 6 if has_session else fault.chance.pick((1, 1, 3), "tries")
        self._writing[key] += 1
        self._start(partial(self._write, write, lane, tries if retries else 1))
        return write

    def resend(self, fault: Fault, write: Write) -> None:
        """Send a write once more, whatever has become of it, and look what that has done."""

        def write_and_read(lane: str) -> None:
            self._call(write.name, lane, write.request)
            self._call("GetVal", lane, self._filled("GetVal", write.key))

        if not self._is_busy():
            words = self._in_words(write.name, write.request)
            fault.text = f"a client asks {self.leader}: {words}"
            self._start(partial(write_and_read, self.leader))

    def read(self, fault: Fault, lane: str, key: str = "") -> None:
        key = key or fault.chance.pick([*self._keys] or KEYS, "key")
        if "GetVal" in self._methods:
            request = self._filled("GetVal", key)
            fault.text = f"a client asks {lane}: {self._in_words('GetVal', request)}"
            self._start(partial(self._call, "GetVal", lane, request))

    def ask_for_leader(self, fault: Fault, lane: str) -> None:
        """No rule judges the answer, but the handler may race with others, and raise."""
        if "GetLeader" in self._methods:
            request = self._filled("GetLeader")
            fault.text = f"a client asks {lane}: {self._in_words('GetLeader', request)}"
            self._start(partial(self._call, "GetLeader", lane, request))

    def read_all(self, lanes: list[str]) -> None:
        """Ask these servers for each key."""
        if "GetVal" not in self._methods:
            return
        for key, lane in itertools.product(self._keys, lanes):
            self._start(partial(self._call, "GetVal", lane, self._filled("GetVal", key)))

    def write_at_last(self, lanes: list[str], then: Callable[[], None]) -> None:
        """Try to write at these servers until that succeeds."""

        def persist() -> None:
            others = itertools.cycle(lanes)
            write = self._set("end", self._new_value(), self._session())
            lane = ""
            while True:
                is_leaders_turn = lane != self.leader and self.leader in lanes
                lane = self.leader if is_leaders_turn else next(others)
                if agrees(self._call(write.name, lane, write.request)):
                    break
                running().wait(2 * self._retry_pause)
            if self._has_sessions and self.deletes is None:
                self.deletes = not self._keeps_deleted_key(lane)
            then()

        self._start(persist)

    def _keeps_deleted_key(self, lane: str) -> bool:
        """Tell whether a server has no deletes, as a teacher may leave them out of the task."""
        results = []
        for expected, value in (None, "first"), ("first", None), (None, "second"):
            write = self._swap(expected, value, self._session())
            reply: Any = self._call(write.name, lane, write.request)
            results.append(reply.swapped if agrees(reply) else None)
        return results == [True, True, False]

    def _is_busy(self) -> bool:
        """A write may wait without a limit, so more of them could take all threads of a server."""
        return max(self._open_writes.values(), default=0) >= _MOST_WRITES

    def _start(self, work: Callable[[], object]) -> None:
        self._process.spawn("a client", work)

    def _session(self) -> _Session:
        session = self._idle.pop() if self._idle else _Session(next(self._ids))
        session.sequence += 1
        return session

    def _new_value(self) -> str:
        """Each value is new, so a read tells which write it has seen."""
        return f"v{next(self._numbers)}"

    def _set(self, key: str, value: str, session: _Session) -> Write:
        if self._has_sessions:
            fields = {"key": key, "value": value, **vars(session)}
            request = self._methods["SetVal"].request(**fields)
        else:
            request = self._filled("SetVal", key, value)
        return Write("SetVal", key, request, session)

    def _swap(self, expected: str | None, value: str | None, session: _Session) -> Write:
        fields = {"key": _LOCK, "expected": expected, "value": value, **vars(session)}
        request = self._methods["CompareAndSet"].request(**fields)
        return Write("CompareAndSet", _LOCK, request, session)

    def _any_write(self, fault: Fault, key: str, is_large: bool) -> Write:
        pick = fault.chance.pick
        value = self._new_value()
        if key == _LOCK:
            # The key often returns to an earlier value, so that a stale request could swap again.
            free = None if self.deletes else ""
            expected = pick((self._holder, self._holder, free), "expected")
            new = pick((value, value, "", free, free), "value")
            return self._swap(expected, new, self._session())
        if is_large and self._large_values < _MOST_LARGE:
            self._large_values += 1
            value = value.ljust(_LARGE, ".")
        is_anonymous = self._has_sessions and fault.chance.number("id") < _ANONYMOUS
        return self._set(key, value, _Session(0, 1) if is_anonymous else self._session())

    def _write(self, write: Write, lane: str, tries: int) -> None:
        for attempt in range(tries):
            reply = self._call(write.name, lane, write.request)
            if agrees(reply):
                self._succeed(write, reply, lane)
                break
            running().wait(self._retry_pause * 2**attempt)
            if self._is_busy():
                break
            lane = self.leader
        self._writing[write.key] -= 1

    def _succeed(self, write: Write, reply: Any, lane: str) -> None:
        if write.session.client_id:
            self._idle.append(write.session)
        self._keys[write.key] = None
        if write.key == _LOCK and reply.swapped:
            self._holder = write.request.value if write.request.HasField("value") else None
        self._on_written(write.key, lane)

    def _call(self, name: str, lane: str, request: Message) -> Message | None:
        """Return the reply, or None if the call has failed."""
        method = self._methods[name]
        port = self._cluster.port_of(lane, method.path)
        rpc = Rpc(self._process, port, method.path, request.SerializeToString(), self._try_time)
        self._world.network.send(rpc)
        outcome = rpc.wait()
        return method.reply.FromString(outcome.data) if outcome.code is StatusCode.OK else None

    def _filled(self, name: str, *values: object) -> Message:
        return fill(self._methods[name].descriptor.input_type, values)

    def _in_words(self, name: str, request: Message) -> str:
        return f"{self._methods[name].descriptor.name}({brief(request, CLIENT)})"
