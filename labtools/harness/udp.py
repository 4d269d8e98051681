"""Datagrams: a fake peer, and a relay. Both apply the network's faults."""

import contextlib
import functools
import math
import select
import socket
import threading
import time
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field

from labtools.harness.network import Fate
from labtools.harness.program import ANSWER_TIME, HOST, Program, Stage
from labtools.harness.waits import failure, wait
from labtools.records.history import Record
from labtools.records.trace import GRADER, show_bytes

_LONGEST = 65535  # bytes in a datagram
_POLL_TIME = 0.02  # s for one poll of a socket
_Show = Callable[[bytes], str]


@dataclass(eq=False)
class Datagram(Record):
    """A datagram that the grader has sent, got or relayed, at a time of `time.perf_counter`."""

    data: bytes
    began: float = field(default_factory=time.perf_counter)
    lost: bool = False


def _bound(scene: Stage, host: str = HOST, port: int = 0) -> socket.socket:
    sock = scene.enter_context(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
    # macOS sends no datagram that is longer than this buffer, which has 9216 bytes at first.
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 2 * _LONGEST)
    sock.bind((host, port))
    return sock


def _transmit(scene: Stage, datagram: Datagram, deliver: Callable[[], object], show: _Show) -> None:
    """Record a datagram, and deliver it as often and as late as `scene.network` says."""

    def draw(note: str = "") -> None:
        lanes = (datagram.sender, datagram.receiver)
        text = show(datagram.data) + note
        datagram.events.append(scene.trace.message(*lanes, text, datagram.lost))

    def arrive(fate: Fate, note: str) -> None:
        if fate.is_late:
            fate.wait()
        draw(note)
        with contextlib.suppress(OSError):  # the program or the check has ended
            deliver()

    fate = Fate(lost=True) if datagram.lost else scene.network.fate(datagram)
    datagram.lost = fate.lost
    scene.history.add(datagram)
    if fate.lost:
        draw()
        return
    arrivals = [(fate, " (late)" if fate.gates else "")]
    for delay in fate.copies:
        arrivals.append((Fate(delay=delay, gates=fate.gates), " (duplicate)"))
    for arrival, note in arrivals:
        if arrival.is_late:
            threading.Thread(target=arrive, args=(arrival, note), daemon=True).start()
        else:
            arrive(arrival, note)


class UdpPeer:
    """A fake UDP client or server that exchanges bytes with one program, through `scene.network`.

    `UdpPeer(scene, server)` is a client. `UdpPeer(scene)` is a server: start the client with the
    peer's `port`, and set the peer's `program` to that client. It answers the last sender.

    Args:
        lane: its column in the sequence diagram. show: gives the text of a datagram in reports.
    """

    def __init__(
        self,
        scene: Stage,
        program: Program | None = None,
        lane: str = GRADER,
        *,
        host: str = HOST,
        port: int = 0,
        show: _Show = show_bytes,
    ) -> None:
        self.program = program
        self.lane = lane
        self._scene = scene
        self._socket = _bound(scene, host, port)
        self._show = show
        self._address = (HOST, program.port if program else 0)
        self._is_server = program is None
        self._arrived: deque[bytes] = deque()
        self.port: int = self._socket.getsockname()[1]

    def send(self, data: bytes) -> None:
        """Send one datagram, as a step of the report."""
        self._scene.note_step(f"send `{self._show(data)}`", each_time=True)
        self.post(data)

    def post(self, data: bytes, lost: bool = False) -> None:
        """Send one of many datagrams, which is no step of its own; or only show it as lost."""
        datagram = Datagram(data, lost=lost, sender=self.lane, receiver=self._other.lane)
        _transmit(
            self._scene, datagram, lambda: self._socket.sendto(data, self._address), self._show
        )

    def poll(self, seconds: float = _POLL_TIME) -> bytes | None:
        """Return the next datagram, or None if there is none within this time."""
        deadline = time.monotonic() + seconds
        while not self._arrived:
            # A late datagram arrives from another thread, so no single wait is long.
            left = max(deadline - time.monotonic(), 0)
            self._read(min(left, _POLL_TIME))
            if time.monotonic() >= deadline:
                break
        return self._arrived.popleft() if self._arrived else None

    def receive(self, timeout: float = ANSWER_TIME) -> bytes:
        """Return the next datagram; raise Failed if none comes."""
        timeout = self._scene.allow(timeout)
        found = wait(lambda: self._all_within(_POLL_TIME, most=1), self._other, timeout=timeout)
        if found:
            return found[0]
        raise failure(f"a datagram within {timeout:g} s", "none", self._other)

    def ask(self, data: bytes, timeout: float = ANSWER_TIME) -> bytes:
        """Send a datagram; return the next one that comes."""
        self.send(data)
        return self.receive(timeout)

    def listen(self, seconds: float) -> list[bytes]:
        """Return all datagrams that come within this time, perhaps none."""
        self._scene.note_step(f"listen for {seconds:g} s")
        return self._all_within(seconds)

    @property
    def _other(self) -> Program:
        if not self.program:
            raise ValueError("set the peer's `program` to the program that it talks to")
        return self.program

    def _all_within(self, seconds: float, most: float = math.inf) -> list[bytes]:
        found: list[bytes] = []
        deadline = time.monotonic() + seconds
        while len(found) < most:
            left = deadline - time.monotonic()
            if left <= 0:
                break
            data = self.poll(left)
            if data is not None:
                found.append(data)
        return found

    def _read(self, seconds: float) -> None:
        if select.select([self._socket], [], [], seconds)[0]:
            with contextlib.suppress(ConnectionError):  # how Windows reports a closed port
                data, source = self._socket.recvfrom(_LONGEST)
                if self._is_server:
                    self._address = source
                datagram = Datagram(data, sender=self._other.lane, receiver=self.lane)
                _transmit(self._scene, datagram, lambda: self._arrived.append(data), self._show)


class UdpRelay:
    """Stands between one client and a server, records datagrams, and applies the network's faults.

    Give each client a relay of its own, and that relay's `port` in place of the server's:

        relay = UdpRelay(scene, scene.serve_udp("server"))
        scene.network.lose(lambda datagram: datagram.sender == "server", times=1)
        client = scene.run("client", PORT=relay.port)

    Args:
        lane: the client's, such as "client 2". show: gives the text of a datagram in reports.
    """

    def __init__(
        self, scene: Stage, server: Program, lane: str = "client", *, show: _Show = show_bytes
    ) -> None:
        self._scene = scene
        self._socket = _bound(scene)
        self._show = show
        self._lanes = lane, server.lane
        self._server = HOST, server.port
        self.port: int = self._socket.getsockname()[1]
        threading.Thread(target=self._run, daemon=True).start()

    def _run(self) -> None:
        client = HOST, 0
        with contextlib.suppress(OSError):  # the check has ended, and has closed the socket
            while True:
                with contextlib.suppress(ConnectionError):
                    data, source = self._socket.recvfrom(_LONGEST)
                    if source == self._server:
                        self._pass_on(data, *reversed(self._lanes), target=client)
                    else:
                        client = source
                        self._pass_on(data, *self._lanes, target=self._server)

    def _pass_on(self, data: bytes, *lanes: str, target: tuple[str, int]) -> None:
        datagram = Datagram(data, sender=lanes[0], receiver=lanes[1])
        _transmit(self._scene, datagram, lambda: self._socket.sendto(data, target), self._show)


class UdpLink:
    """One direction between two peers that send from the ports on which they listen.

    A datagram leaves by the socket of the other direction. So the receiver sees it come from the
    port by which it knows the sender, and may answer there.
    """

    def __init__(self, scene: Stage, port: int, target: int, sender: str, receiver: str) -> None:
        self.port = port
        self._scene = scene
        self._socket = _bound(scene, port=port)
        self._target = (HOST, target)
        self._sender = sender
        self._receiver = receiver

    def pair_with(self, back: UdpLink) -> None:
        """Begin to relay in both directions."""
        for link, other in ((self, back), (back, self)):
            threading.Thread(target=link._run, args=[other._socket], daemon=True).start()

    def _run(self, outlet: socket.socket) -> None:
        with contextlib.suppress(OSError):  # The check has ended, and has closed the socket.
            self._socket.settimeout(0.2)  # Closing a socket does not end a call that waits.
            while True:
                with contextlib.suppress(ConnectionError, TimeoutError):
                    data = self._socket.recv(_LONGEST)
                    datagram = Datagram(data, sender=self._sender, receiver=self._receiver)
                    deliver = functools.partial(outlet.sendto, data, self._target)
                    _transmit(self._scene, datagram, deliver, show_bytes)
