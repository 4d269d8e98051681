"""A server's process, the calls to it, and the ports of its peers.

The server's own calls wait in a queue until the scenario's thread answers them. So the grader does
one thing at a time, and the specification sees all in the order in which it happened.
"""

import contextlib
import functools
import queue
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from dataclasses import dataclass
from typing import NamedTuple

import grpc
from google.protobuf.message import Message

from labtools.author import HOST, Call, GrpcPeer, Scene, fill, pass_time, status_of, wait
from labtools.checks.lab06.driver.delays import Delay
from labtools.checks.lab06.driver.extras import Sample
from labtools.checks.lab06.driver.wire import Dialect, Step, rpc_of, sign
from labtools.checks.lab06.programs.added_rpcs import grant
from labtools.checks.lab06.programs.habits import Habits
from labtools.checks.lab06.programs.server import Server, choose_ports, described, offered
from labtools.common.processor_waits import ProcessorWait
from labtools.rules.messages import agrees, build, numbers, value_in
from labtools.rules.pre_votes import is_pre_vote
from labtools.rules.specs.lab6 import ME, AppendEntries, Request
from labtools.rules.task import APPEND, VOTE

_START_MARGIN = 0.5  # s by which a late start may take longer than in the gate


class Answer(NamedTuple):
    """How a call to the server has ended. Each RPC uses only some of the fields."""

    began: float
    ended: float
    term: int | None = None
    result: bool = False
    leader: int | None = None
    value: str | None = None
    message: Message | None = None
    error: str = ""
    is_late: bool = False  # The error is only that no reply has come.
    request: Message | None = None
    step: int = 0  # the number of the step that reports it, if any


class Reply(NamedTuple):
    """The reply of a fake peer, whose log has `length` entries."""

    term: int
    result: bool
    length: int = 0


@dataclass(eq=False)
class PeerCall:
    """A call of the server. `end` takes its reply, or None to make it fail."""

    time: float
    deadline: float
    peer: int
    request: Request
    end: Callable[[Reply | None], object]
    record: Call | None = None


def _links(scene: Scene) -> list[Link]:
    return []


class Link:
    """Starts a server in a cluster of this size, in place of the one that the scene has."""

    def __init__(self, scene: Scene, size: int) -> None:
        while links := scene.once(_links):
            links.pop().close()
        scene.stop_programs()
        self.calls: list[Call] = []  # of the server, as it has sent them
        self.passed_on: list[tuple[int, bytes]] = []  # its calls of other RPCs: peer and request
        self.failing = {"GetVal"}  # those of these RPCs that fail
        self._scene = scene
        self._dialect = scene.known(Dialect)
        self._names = offered(scene)
        self.rpcs = set(self._names.values())  # that it has, by the task's names
        self._inbox: queue.Queue[PeerCall | None] = queue.Queue()
        self._replies: list[queue.Queue[Reply | None]] = []
        ports = choose_ports(scene, size)
        self._peers = [self._listen(peer, port) for peer, port in enumerate(ports) if peer != ME]
        links.append(self)
        scene.callback(self.close)
        self.server = Server(scene, ME, ports)
        self.ports = self.server.wait()  # on which it listens
        habits = scene.known(Habits)
        if habits.starts_late and habits.asks_for_votes:
            expected = "RequestVote when its timer has run out"
            program = self.server.program
            wait(lambda: self.calls, program, timeout=habits.patience, expected=expected)
        elif habits.starts_late:
            # No election shows that it is ready, and a request would change its state.
            pass_time(habits.start_delay + _START_MARGIN)

    def _listen(self, peer: int, port: int) -> GrpcPeer:
        answer = functools.partial(self._answer, peer)
        return GrpcPeer(self._scene, port, answer, f"server {ME}", f"grader as server {peer}")

    def close(self) -> None:
        for replies in self._replies:
            replies.put(None)
        while self._peers:
            self._peers.pop().close()

    def now(self) -> float:
        return time.perf_counter()

    def measure_delay(self) -> Delay:
        return ProcessorWait([self.server.program.pid]).seconds

    def has_ended(self) -> bool:
        return not self.server.program.running

    def last_words(self) -> str:
        return self.server.program.tail()

    def address(self, server: int) -> str:
        return f"{HOST}:{self.server.ports[server]}"

    def receive(self, timeout: float) -> PeerCall | None:
        """Return the server's next call; None after the timeout, or when a call to it ends."""
        try:
            return self._inbox.get(timeout > 0, timeout or None)
        except queue.Empty:
            return None

    def begin(self, step: Step, timeout: float) -> Future[Answer]:
        """Call the server, and return at once."""
        method = described(self._scene, rpc_of(step))
        began = self.now()
        request = self._dialect.wire.write(method.input_type, step)
        if isinstance(step, Request):
            self._dialect.extras.fill(Sample(request, step, self.address(step.sender)))
        future: Future[Answer] = Future()

        def call() -> Answer:
            try:
                reply = self.server.caller.send(method, request, timeout)
            except grpc.RpcError as error:
                is_late = error.code().name in ("DEADLINE_EXCEEDED", "UNAVAILABLE")
                return Answer(began, self.now(), error=status_of(error), is_late=is_late)
            term = next(iter(numbers(reply)), None)
            named = self.server.named(reply)
            return Answer(began, self.now(), term, agrees(reply), named, value_in(reply), reply)

        def run() -> None:
            try:
                future.set_result(call()._replace(request=request))
            except Exception as error:
                future.set_exception(error)
            self._inbox.put(None)

        threading.Thread(target=run, daemon=True).start()
        return future

    def records_of(self, answer: Answer) -> list[Call]:
        """Return the call of the history that has this answer."""
        return [call for call in self._scene.history.of(Call) if call.request is answer.request]

    def _answer(self, peer: int, call: Call) -> Message | None:
        kind = call.method.output_type
        wire = self._dialect.wire
        name = self._names.get(call.method)
        if is_pre_vote(call):
            self.passed_on.append((peer, call.requests[0].SerializeToString()))
            granted = grant(call)
            sign(granted, peer)
            return granted
        if name not in (VOTE, APPEND):
            # A forwarded write gets False, and an RPC of the student's own an empty reply.
            self.passed_on.append((peer, call.requests[0].SerializeToString()))
            return None if name in self.failing else fill(kind, [])
        message = call.requests[0]
        request = wire.read_ballot(message) if name == VOTE else wire.read_entries(message)
        replies: queue.Queue[Reply | None] = queue.Queue()
        self._replies.append(replies)
        self.calls.append(call)
        self._inbox.put(PeerCall(call.began, call.deadline, peer, request, replies.put, call))
        timeout = min(call.deadline - call.began, self._scene.time_limit)
        with contextlib.suppress(queue.Empty):
            if reply := replies.get(timeout=timeout):
                return self._reply(call, peer, request, reply)
        return None

    def _reply(self, call: Call, peer: int, request: Request, reply: Reply) -> Message:
        """Return a peer's reply as a message of the submission's .proto."""
        message = build(call.method.output_type, reply.term, reply.result)
        length = reply.length
        if reply.result and isinstance(request, AppendEntries) and not request.entries:
            # A follower may still have a dead leader's entries after those that agree.
            length += 2 if request.previous_term != request.term else 0
        sample = Sample(message, request, self.address(peer), reply.result, length)
        self._dialect.extras.fill(sample, asked=call.requests[0])
        sign(message, peer)
        return message
