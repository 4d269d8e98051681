"""Lab 6: the link of a driver to a real server, with fake peers over gRPC."""

import functools
import queue
import re
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any

import grpc
from google.protobuf.message import Message

from labtools.author import HOST, Call, GrpcPeer, Scene, failure, fill, status_of, wait
from labtools.grading.checks.lab06.driver import CALL_TIME, Driver, NoAnswer, OpenCall
from labtools.grading.checks.lab06.habits import Habits
from labtools.grading.checks.lab06.messages import agrees, build, numbers, places, renumber
from labtools.grading.checks.lab06.server import (
    APPEND,
    VOTE,
    Server,
    choose_ports,
    described,
    offered,
    times_of,
)
from labtools.grading.checks.lab06.spec import ME
from labtools.grading.checks.lab06.steps import (
    AppendEntries,
    Called,
    GetLeader,
    Reply,
    Request,
    RequestVote,
    Suspend,
)

_FIELDS = "key", "value"  # of a client's step, which its request carries
_BLOCKED = 0.1  # s without a reply, after which the server may be waiting for its own calls
_OWN_ID = re.compile(
    r"(?i)^(?!.*(?:ind|idx|leader)).*(?:id\b|id_|node|server|peer|from|sender|er$)"
)


class Wire:
    """Writes and reads the messages of elections, as a submission's .proto lays them out."""

    def __init__(self, scene: Scene) -> None:
        self.scene, self.habits = scene, scene.known(Habits)
        self.led = 0  # the latest term in which the server has sent a heartbeat
        # Gives the further numbers of a reply, from the call, the result and the peer's log length.
        self.hints: Callable[[Call, bool, int | None], dict[int, int]] = lambda *reply: {}

    def write(self, step: Any) -> Message:
        kind = described(self.scene, type(step).__name__).input_type
        if isinstance(step, AppendEntries):
            return build(kind, step.term, step.sender, *self.habits.empty_heartbeat)
        if isinstance(step, RequestVote):
            # A server with a log may have added an entry as the leader, which a candidate needs.
            end = (1000, self.led) if 0 < self.led <= step.term else self.habits.empty_ballot
            return build(kind, step.term, step.sender, *end)
        message: Message = fill(kind, [getattr(step, it) for it in _FIELDS if hasattr(step, it)])
        return message

    def read(self, name: str, message: Message) -> Request:
        term, sender = [*numbers(message), 0, 0][:2]
        if name == APPEND:
            self.led = max(self.led, term)
        return RequestVote(term, sender) if name == VOTE else AppendEntries(term, sender)

    def reply(self, call: Call, peer: int, reply: Reply, length: int | None) -> Message:
        message = build(call.method.output_type, reply.term or 0, reply.result)
        names = [field.name for _, field in places(message)]
        ids = {place: peer for place, name in enumerate(names) if place and _OWN_ID.match(name)}
        renumber(message, self.hints(call, reply.result, length) | ids)
        return message


class Peers:
    """Starts one server after another, and listens on the ports of its peers."""

    def __init__(self, scene: Scene) -> None:
        self.scene, self.wire = scene, Wire(scene)
        self.habits, self._names = scene.known(Habits), offered(scene)
        self.ports = choose_ports(scene, self.habits.largest)
        self.calls: list[Call] = []  # of the present server
        self.inbox: queue.SimpleQueue[Any] = queue.SimpleQueue()
        self._peers: list[GrpcPeer] = []
        self._stopped = threading.Event()
        self._calling_since: float | None = None
        scene.callback(self.stop)

    def driver(self, kind: type[Driver] = Driver) -> Any:
        return kind(
            self, self.habits.patience, not self.habits.counts_refusals, times_of(self.scene)
        )

    def start(self, size: int) -> None:
        # New peers, since the last calls of a server that has ended may still be on their way.
        self.stop()
        self.inbox, self.calls, self.wire.led = queue.SimpleQueue(), [], 0
        for peer in set(range(size)) - {ME}:
            answer = functools.partial(self._answer, peer, self.inbox, self._stopped)
            lanes = f"server {ME}", f"grader as server {peer}"
            self._peers.append(GrpcPeer(self.scene, self.ports[peer], answer, *lanes))
        self.server = Server(self.scene, ME, self.ports[:size])
        self.listens_on = self.server.wait()
        if self.habits.starts_late:
            expected, program = "RequestVote when its timer has run out", self.server.program
            wait(lambda: self.calls, program, timeout=self.habits.patience, expected=expected)

    def stop(self) -> None:
        """Free the ports of the peers."""
        self._stopped.set()
        self._stopped = threading.Event()
        while self._peers:
            self._peers.pop().close()

    def now(self) -> float:
        return time.perf_counter()

    def has_ended(self) -> bool:
        return not self.server.program.running

    def is_unfinished(self) -> bool:
        return failure("", "", self.server.program).certain

    def printed(self) -> str:
        return self.server.program.out

    def address(self, server: int) -> str:
        return f"{HOST}:{self.ports[server]}"

    def receive(self, timeout: float) -> Any:
        try:
            return self.inbox.get(timeout > 0, timeout or None)
        except queue.Empty:
            return None

    def call(self, step: Any, timeout: float) -> Any:
        self._calling_since = self.now()
        try:
            return self.reply_of(step, self.send(self.server, step, timeout))
        finally:
            self._calling_since = None

    def send(self, server: Server, step: Any, timeout: float) -> Message:
        method = described(self.scene, type(step).__name__)
        try:
            reply: Message = server.caller.send(method, self.wire.write(step), timeout)
        except grpc.RpcError as error:
            code = grpc.StatusCode
            is_late = error.code() in (code.DEADLINE_EXCEEDED, code.UNAVAILABLE)
            raise NoAnswer(status_of(error), is_late) from None
        return reply

    def reply_of(self, step: Any, reply: Message) -> Any:
        if isinstance(step, GetLeader):
            return self.server.named(reply)
        return Reply(next(iter(numbers(reply)), None), agrees(reply))

    def launch(self, step: Any) -> None:
        assert isinstance(step, Suspend)
        self.server.suspend(step.seconds)

    def begin(self, step: Any) -> Future[Any]:
        future: Future[Any] = Future()
        inbox = self.inbox

        def call() -> None:
            try:
                future.set_result(self.reply_of(step, self.send(self.server, step, CALL_TIME)))
            except Exception as error:
                future.set_exception(error)
            inbox.put(None)  # This wakes the driver.

        threading.Thread(target=call, daemon=True).start()
        return future

    def _answer(
        self, peer: int, inbox: queue.SimpleQueue[Any], stopped: threading.Event, call: Call
    ) -> Message | None:
        """Hand a call to the driver, and wait for what that makes of it."""
        if (name := self._names.get(call.method)) not in (VOTE, APPEND):
            # A forwarded write gets False, and an RPC of the student's own an empty reply.
            return None if name == "GetVal" else fill(call.method.output_type, [])
        ended = threading.Event()
        replies: list[Message | None] = []

        def end(reply: Reply | None, length: int | None) -> bool:
            if reply and name == VOTE and reply.result and self.habits.counts_only_refusals:
                reply = reply._replace(result=False)
            replies.append(message := reply and self.wire.reply(call, peer, reply, length))
            ended.set()
            return replies[0] is message and self.now() < call.deadline

        if stopped.is_set():
            return None
        self.calls.append(call)
        request = self.wire.read(name, call.requests[0])
        inbox.put(OpenCall(Called(call.began, peer, request), end))
        while not ended.wait(_BLOCKED / 2) and not stopped.is_set() and self.now() < call.deadline:
            if self.now() > (self._calling_since or self.now()) + _BLOCKED:
                break  # The server may hold its lock until this call ends.
        replies.append(None)  # Whichever thread comes first decides.
        return replies[0]
