"""The clients of a run: they write, read, retry, and suspend servers."""

import itertools
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Any

from google.protobuf.message import Message
from grpc import StatusCode

from labtools.records.batch import CLIENT
from labtools.records.messages import fill
from labtools.rules.messages import agrees
from labtools.simulation.chance import Fault
from labtools.simulation.network import Rpc
from labtools.simulation.raft.calls import Method, brief
from labtools.simulation.raft.cluster import Cluster
from labtools.simulation.scheduler import running
from labtools.simulation.world import World

REQUEST = "request"
SUSPENSION = "suspension"
_KEYS = "x", "x", "y"
_LOCK = "lock"  # Only this key gets CompareAndSet, after which unconfirmed reads are not judged.
_MOST_WRITES = 3  # at once; each without a result makes the search for an order longer
_TRY_TIME = 2.5  # s
_RETRY_PAUSE = 0.05  # s


@dataclass
class _Session:
    """A client of lab 6c, which has one write at a time."""

    client_id: int
    sequence: int = 0


class Clients:
    """Each request has a thread of its own, so that taking one away delays no other.

    Args:
        on_written: gets the key of each write that has succeeded.
    """

    def __init__(
        self,
        world: World,
        cluster: Cluster,
        methods: dict[str, Method],
        has_sessions: bool,
        on_written: Callable[[str], None],
    ) -> None:
        self.leader = cluster.lanes[0]  # the latest that is known
        self._keys: dict[str, None] = {}  # that were written with success, in that order
        self._holder: str | None = None  # the last value that CompareAndSet has given its key
        self._world = world
        self._cluster = cluster
        self._methods = {method.name: method for method in methods.values()}
        self._has_sessions = has_sessions
        self._on_written = on_written
        self._process = world.add(CLIENT, CLIENT, [])
        self._writing = 0
        self._idle: list[_Session] = []
        self._ids = itertools.count(1)
        self._numbers = itertools.count(1)

    @property
    def can_suspend(self) -> bool:
        return "Suspend" in self._methods

    def suspend(self, fault: Fault, lane: str, when: str = "") -> None:
        seconds = fault.chance.pick((1, 1, 2), "seconds")
        fault.text = f"a client suspends {lane} for {seconds} s {when}".strip()
        self._start(partial(self._call, "Suspend", lane, self._filled("Suspend", seconds)))

    def write(self, fault: Fault, lane: str, retries: bool = True) -> None:
        if self._writing == _MOST_WRITES:
            return
        keys = list(_KEYS)
        if self._has_sessions:
            keys += [_LOCK] * 3
        key = fault.chance.pick(keys, "key")
        session = self._session()
        request = self._write_request(key, session)
        fault.text = f"a client asks {lane}: {self._in_words(_rpc_for(key), request)}"
        # Without sessions a retry writes again, which hides a write that was lost.
        tries = 6 if self._has_sessions else fault.chance.pick((1, 1, 3), "tries")
        self._writing += 1
        self._start(partial(self._write, key, request, session, lane, tries if retries else 1))

    def read(self, fault: Fault, lane: str, key: str = "") -> None:
        key = key or fault.chance.pick([*self._keys] or _KEYS, "key")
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

    def write_at_last(self, then: Callable[[], None]) -> None:
        """Try to write until that succeeds."""

        def persist() -> None:
            lanes = itertools.cycle(self._cluster.lanes)
            session = self._session()
            request = self._write_request("end", session)
            lane = self.leader
            while not agrees(self._call("SetVal", lane, request)):
                running().wait(2 * _RETRY_PAUSE)
                lane = self.leader if lane != self.leader else next(lanes)
            then()

        self._start(persist)

    def _start(self, work: Callable[[], object]) -> None:
        self._process.spawn("a client", work)

    def _session(self) -> _Session:
        session = self._idle.pop() if self._idle else _Session(next(self._ids))
        session.sequence += 1
        return session

    def _write_request(self, key: str, session: _Session) -> Message:
        name = _rpc_for(key)
        value = f"v{next(self._numbers)}"  # Each is new, so a read tells which write it has seen.
        if not self._has_sessions:
            return self._filled(name, key, value)
        fields: dict[str, Any] = {"key": key, "value": value, **vars(session)}
        if name == "CompareAndSet":
            fields["expected"] = self._holder
        return self._methods[name].request(**fields)

    def _write(self, key: str, request: Any, session: _Session, lane: str, tries: int) -> None:
        for attempt in range(tries):
            reply = self._call(_rpc_for(key), lane, request)
            if agrees(reply):
                self._succeed(key, request, reply, session)
                break
            running().wait(_RETRY_PAUSE * 2**attempt)
            lane = self.leader
        self._writing -= 1

    def _succeed(self, key: str, request: Any, reply: Any, session: _Session) -> None:
        self._idle.append(session)
        self._keys[key] = None
        if key == _LOCK and reply.swapped:
            self._holder = request.value
        self._on_written(key)

    def _call(self, name: str, lane: str, request: Message) -> Message | None:
        """Return the reply, or None if the call has failed."""
        method = self._methods[name]
        port = self._cluster.port_of(lane)
        rpc = Rpc(self._process, port, method.path, request.SerializeToString(), _TRY_TIME)
        self._world.network.send(rpc)
        outcome = rpc.wait()
        return method.reply.FromString(outcome.data) if outcome.code is StatusCode.OK else None

    def _filled(self, name: str, *values: object) -> Message:
        return fill(self._methods[name].descriptor.input_type, values)

    def _in_words(self, name: str, request: Message) -> str:
        return f"{self._methods[name].descriptor.name}({brief(request, CLIENT)})"


def _rpc_for(key: str) -> str:
    return "CompareAndSet" if key == _LOCK else "SetVal"
