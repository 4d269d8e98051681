"""Datagrams: a peer that the grader plays, and a relay that applies the network's faults."""

import contextlib
import select
import socket
import threading
import time
from dataclasses import dataclass, field

from labtools.grading.harness.history import Record
from labtools.grading.harness.network import Fate
from labtools.grading.harness.patience import failure, wait
from labtools.grading.harness.program import ANSWER_TIME, HOST, Program, Stage
from labtools.grading.harness.trace import GRADER, show_bytes

_LONGEST = 65535  # bytes in a datagram


@dataclass(eq=False)
class Datagram(Record):
    """A datagram that the grader has sent, got or relayed, at a time of `time.perf_counter`."""

    data: bytes
    began: float = field(default_factory=time.perf_counter)
    lost: bool = False


def _bound(scene: Stage, port: int = 0) -> socket.socket:
    sock = scene.enter_context(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
    # macOS sends no datagram that is longer than this buffer, which has 9216 bytes at first.
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 2 * _LONGEST)
    sock.bind((HOST, port))
    return sock


def _draw(scene: Stage, datagram: Datagram, note: str = "") -> None:
    text = show_bytes(datagram.data) + note
    event = scene.trace.message(datagram.sender, datagram.receiver, text, datagram.lost)
    datagram.events.append(event)


class UdpPeer:
    """A socket of the grader that talks to one program.

    As a client it is given the program. As a server it is given none: start the program with the
    peer's `port`, and set `program`. It then answers to where the last datagram came from.
    """

    def __init__(self, scene: Stage, program: Program | None = None, lane: str = GRADER) -> None:
        self.program, self.lane = program, lane
        self._scene, self._socket = scene, _bound(scene)
        self._address = (HOST, program.port if program else 0)
        self.port: int = self._socket.getsockname()[1]

    def send(self, data: bytes) -> None:
        """Send one datagram."""
        self._scene.note_step(f"send `{show_bytes(data)}`")
        self._record(Datagram(data, sender=self.lane, receiver=self._other.lane))
        with contextlib.suppress(ConnectionError):  # the next wait shows that the program has ended
            self._socket.sendto(data, self._address)

    def receive(self, timeout: float = ANSWER_TIME) -> bytes:
        """Return the next datagram; raise Failed if none comes."""
        if found := wait(self._read, self._other, timeout=timeout):
            return found.data
        raise failure(f"a datagram within {timeout:g} s", "none", self._other)

    def ask(self, data: bytes, timeout: float = ANSWER_TIME) -> bytes:
        """Send a datagram; return the next one that comes."""
        self.send(data)
        return self.receive(timeout)

    def listen(self, seconds: float) -> list[bytes]:
        """Return all datagrams that come within this time, perhaps none."""
        self._scene.note_step(f"listen for {seconds:g} s")
        found, deadline = [], time.monotonic() + seconds
        while (left := deadline - time.monotonic()) > 0:
            if datagram := self._read(left):
                found.append(datagram.data)
        return found

    @property
    def _other(self) -> Program:
        if not self.program:
            raise ValueError("set the peer's `program` to the program that it talks to")
        return self.program

    def _read(self, seconds: float = 0.02) -> Datagram | None:
        if select.select([self._socket], [], [], seconds)[0]:
            with contextlib.suppress(ConnectionError):  # how Windows reports a closed port
                data, self._address = self._socket.recvfrom(_LONGEST)
                return self._record(Datagram(data, sender=self._other.lane, receiver=self.lane))
        return None

    def _record(self, datagram: Datagram) -> Datagram:
        _draw(self._scene, datagram)
        return self._scene.history.add(datagram)


class UdpRelay:
    """Stands between one client, which is given its `port`, and a server.

    It records each datagram, and does to it what `scene.network` says.

    Args:
        lane: the client's.
    """

    def __init__(self, scene: Stage, server: Program, lane: str = "client") -> None:
        self._scene = scene
        self._socket = _bound(scene)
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
                        self._carry(data, *reversed(self._lanes), target=client)
                    else:
                        client = source
                        self._carry(data, *self._lanes, target=self._server)

    def _carry(self, data: bytes, *lanes: str, target: tuple[str, int]) -> None:
        datagram = self._scene.history.add(Datagram(data, sender=lanes[0], receiver=lanes[1]))
        fate = self._scene.network.fate(datagram)
        datagram.lost = fate.lost
        if fate.lost:
            _draw(self._scene, datagram)
            return
        copies = [(Fate(delay=delay, gates=fate.gates), " (duplicate)") for delay in fate.copies]
        for own, note in [(fate, ""), *copies]:
            arguments = datagram, own, target, note
            if own.is_late:
                threading.Thread(target=self._deliver, args=arguments, daemon=True).start()
            else:
                self._deliver(*arguments)

    def _deliver(self, datagram: Datagram, fate: Fate, target: tuple[str, int], note: str) -> None:
        fate.wait()
        _draw(self._scene, datagram, note)
        with contextlib.suppress(OSError):
            self._socket.sendto(datagram.data, target)
