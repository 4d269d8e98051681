"""A ZeroMQ socket of the grader: REQ, REP, PUB or SUB.

A PUB socket drops what it sends before a subscription has arrived (the slow joiner). The grader
publishes on an XPUB socket, which shows the subscriptions, so it waits for that fact. Nothing tells
a SUB socket that its own subscription has arrived, so there it waits for the handshake and then
for a fixed time.

The faults of `scene.network` do not apply, because ZeroMQ runs over TCP.
"""

import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass

import zmq

from labtools.common.waiting import pass_time
from labtools.harness.program import ANSWER_TIME, HOST, Program, Stage
from labtools.harness.waits import failure, wait
from labtools.records.history import Record
from labtools.records.trace import GRADER, show_bytes

# A ROUTER socket stands in for REP, because it can leave a request unanswered and take the next.
_TYPES = {"REQ": zmq.REQ, "REP": zmq.ROUTER, "PUB": zmq.XPUB, "SUB": zmq.SUB}
_PARTNERS = {"REQ": "REP", "REP": "REQ", "PUB": "SUB", "SUB": "PUB"}
_POLL_TIME = 0.02  # s for one poll of a socket
_JOIN_TIME = 0.1  # s from a handshake until the grader's own subscription has arrived
_TOPICS_TIME = 1.0  # s after a program's subscription in which another may follow
_LINGER = 1000  # ms for a request to leave a socket that is replaced


@dataclass(eq=False)
class ZmqMessage(Record):
    """A message that the grader has sent or got. It is lost if no subscription has matched it."""

    frames: list[bytes]
    lost: bool = False

    @property
    def data(self) -> bytes:
        """Its frames, with a space between them."""
        return b" ".join(self.frames)


class ZmqPeer:
    """A fake ZeroMQ peer that exchanges bytes with one program.

    Given the program, it connects to `port` or else to the program's, and waits as `join` does.
    Given none, it binds: start the program with the peer's `port`, and set `program`. A PUB peer
    queues every message that the program has not read yet.

    Args:
        kind: the grader's end, "REQ", "REP", "PUB" or "SUB".
        bind: whether it binds, in place of that rule.
        topics: what a SUB peer subscribes to.
        show: gives the text of a message in reports.
        strict: a REP peer must answer each request before it takes the next, as a REP socket does.
    """

    def __init__(
        self,
        scene: Stage,
        kind: str,
        program: Program | None = None,
        lane: str = GRADER,
        *,
        port: int = 0,
        bind: bool | None = None,
        topics: Iterable[bytes] = (b"",),
        show: Callable[[bytes], str] = show_bytes,
        strict: bool = False,
    ) -> None:
        if kind not in _TYPES:
            raise ValueError(f"a peer's kind is one of {', '.join(_TYPES)}, not {kind!r}")
        self.program = program
        self.lane = lane
        self.port = port
        self._scene = scene
        self._kind = kind
        self._show = show
        self._type = zmq.REP if strict and kind == "REP" else _TYPES[kind]
        self._binds = program is None if bind is None else bind
        if not self._binds:
            self.port = port or self._other.port
            if not self.port:
                raise ValueError("give the peer the `port` that the program binds")
        self._topics = list(topics) if kind == "SUB" else []
        self._subscriptions: list[bytes] = []
        self._subscribed_at = 0.0
        self._envelope: list[bytes] = []  # of the request that a REP peer may answer
        self._open()
        if program:
            self.join()

    def send(self, data: bytes | list[bytes]) -> None:
        """Send a message, or a list of frames, as a step of the report.

        A PUB peer first waits until the program has subscribed, and raises Failed if it does not.
        """
        message = self._outgoing(data)
        self._scene.note_step(f"{self.lane} sends `{self._show(message.data)}`", each_time=True)
        if self._kind == "PUB":
            self.join()
            # Topics arrive one by one, and nothing tells which is the last.
            left = self._subscribed_at + _TOPICS_TIME - time.monotonic()
            wait(lambda: self._is_wanted(message), self._other, timeout=left)
        self.post(data)

    def post(self, data: bytes | list[bytes]) -> None:
        """Send one of many messages, which is no step of its own and waits for no subscription."""
        message = self._outgoing(data)
        if self._kind == "REQ":
            self._prepare_request()
        message.lost = self._kind == "PUB" and not self._is_wanted(message)
        self._record(message)
        if not message.lost:
            self.sock.send_multipart(self._envelope + message.frames, zmq.NOBLOCK)
        self._envelope = []
        self._awaits_reply = self._kind == "REQ"

    def poll(self, seconds: float = _POLL_TIME) -> bytes | None:
        """Return the next message, or None if there is none within this time."""
        if self._kind == "PUB":
            raise ValueError("a PUB peer cannot receive")
        if not self.sock.poll(round(max(seconds, 0) * 1000)):
            return None
        frames = self.sock.recv_multipart()
        self._awaits_reply = False
        if self._type == zmq.ROUTER:
            if b"" not in frames[:-1]:  # A REP socket also drops a request without an envelope.
                return None
            body = frames.index(b"") + 1
            self._envelope = frames[:body]
            frames = frames[body:]
        message = ZmqMessage(frames, sender=self._other.lane, receiver=self.lane)
        self._record(message)
        return message.data

    def receive(self, timeout: float = ANSWER_TIME) -> bytes:
        """Return the next message, its frames joined by spaces; raise Failed if none comes."""
        timeout = self._scene.allow(timeout)
        if found := wait(self._next, self._other, timeout=timeout):
            return found[0]
        seen = "none" if self.is_connected() else f"no {_PARTNERS[self._kind]} socket has connected"
        raise failure(f"a message on port {self.port} within {timeout:g} s", seen, self._other)

    def ask(self, data: bytes | list[bytes], timeout: float = ANSWER_TIME) -> bytes:
        """Send a message; return the next one that comes."""
        self.send(data)
        return self.receive(timeout)

    def listen(self, seconds: float) -> list[bytes]:
        """Return all messages that come within this time, perhaps none."""
        self._scene.note_step(f"listen for {seconds:g} s")
        found: list[bytes] = []
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            found += self._next()
        return found

    def join(self, timeout: float = ANSWER_TIME) -> None:
        """Wait until messages can pass; raise Failed if the program's end does not come.

        ZeroMQ does not confirm a subscription, so a SUB peer waits for the handshake and 0.1 s
        more. If a SUB peer binds, call this before the step that makes the program publish.
        """
        verb = "connects" if self._binds else "binds"
        expected = f"{self._other.title} {verb} a {_PARTNERS[self._kind]} socket to {self.port}"
        wait(self.is_connected, self._other, timeout=timeout, expected=expected)
        if self._kind == "PUB":
            wait(
                self.subscriptions,
                self._other,
                timeout=timeout,
                expected=f"{expected} and subscribes",
            )
        elif self._kind == "SUB":
            pass_time(_JOIN_TIME)

    def is_connected(self) -> bool:
        """Tell whether a socket of a fitting type has made its handshake with this one."""
        while self._monitor.poll(0):
            self._monitor.recv_multipart()
            self._has_connected = True
        self.sock.poll(0)  # A bound SUB socket subscribes at a new peer only when it is used.
        return self._has_connected

    def subscriptions(self) -> list[bytes]:
        """Return the topics that are subscribed at a PUB peer now, once for each subscriber."""
        while self._kind == "PUB" and self.sock.poll(0):
            frame = self.sock.recv()
            if frame[:1] == b"\x01":
                self._subscriptions.append(frame[1:])
                self._subscribed_at = time.monotonic()
            elif frame[:1] == b"\x00" and frame[1:] in self._subscriptions:
                self._subscriptions.remove(frame[1:])
        return list(self._subscriptions)

    @property
    def _other(self) -> Program:
        if not self.program:
            raise ValueError("set the peer's `program` to the program that it talks to")
        return self.program

    def _open(self) -> None:
        sock: zmq.Socket[bytes] = zmq.Context.instance().socket(self._type)
        self.sock = sock
        self._monitor = sock.get_monitor_socket(zmq.EVENT_HANDSHAKE_SUCCEEDED)
        self._has_connected = False
        self._awaits_reply = False
        self._scene.callback(self._close)
        sock.setsockopt(zmq.SNDHWM, 0)  # With a limit, it would drop messages to a slow program.
        if self._kind == "PUB":
            sock.setsockopt(zmq.XPUB_VERBOSER, 1)  # It then shows a topic for each subscriber.
        for topic in self._topics:
            sock.subscribe(topic)
        address = f"tcp://{HOST}:{self.port or '*'}"
        if self._binds:
            sock.bind(address)
        else:
            sock.connect(address)
        if not self.port:
            endpoint = sock.getsockopt_string(zmq.LAST_ENDPOINT)
            self.port = int(endpoint.rpartition(":")[2])

    def _close(self, linger: int = 0) -> None:
        if not self.sock.closed:
            self.sock.disable_monitor()
            self._monitor.close(0)
            self.sock.close(linger)

    def _prepare_request(self) -> None:
        """Give up on an unanswered request, so that its late reply is not taken for the next."""
        if self._awaits_reply and self.poll(0) is None:
            if self._binds:
                # A program that connects would send its late reply to a new socket too.
                self.sock.setsockopt(zmq.REQ_RELAXED, 1)
                self.sock.setsockopt(zmq.REQ_CORRELATE, 1)
            else:
                # A new socket needs no frame with a request id, which a ROUTER may not expect.
                self._close(_LINGER)
                self._open()
        expected = f"{self._other.title} has a REP socket at port {self.port}"
        wait(
            lambda: self.sock.poll(0, zmq.POLLOUT),
            self._other,
            timeout=ANSWER_TIME,
            expected=expected,
        )

    def _outgoing(self, data: bytes | list[bytes]) -> ZmqMessage:
        if self._kind == "SUB":
            raise ValueError("a SUB peer cannot send")
        if self._type == zmq.ROUTER and not self._envelope:
            raise ValueError("a REP peer sends only one reply to a request that it has received")
        frames = list(data) if isinstance(data, list) else [data]
        if not frames or not all(isinstance(frame, bytes) for frame in frames):
            raise TypeError(f"a message is bytes or a list of bytes, not {data!r}")
        return ZmqMessage(frames, sender=self.lane, receiver=self._other.lane)

    def _is_wanted(self, message: ZmqMessage) -> bool:
        return message.frames[0].startswith(tuple(self.subscriptions()))

    def _next(self) -> list[bytes]:
        """Return a list with the next message, because an empty message is false."""
        data = self.poll()
        return [] if data is None else [data]

    def _record(self, message: ZmqMessage) -> ZmqMessage:
        text = self._show(message.data) + (" (not subscribed)" if message.lost else "")
        lanes = message.sender, message.receiver
        message.events.append(self._scene.trace.message(*lanes, text, message.lost))
        return self._scene.history.add(message)
