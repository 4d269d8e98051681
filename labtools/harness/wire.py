"""A TCP relay that records what client and server send."""

import contextlib
import socket
import threading
import time
from dataclasses import dataclass

from labtools.harness.program import HOST
from labtools.harness.scene import Scene
from labtools.records.history import Record
from labtools.records.trace import show_bytes

UP, DOWN = "up", "down"


@dataclass(eq=False)
class Segment(Record):
    """A piece of a TCP stream, as one read has returned it: part of a message, or several."""

    data: bytes
    connection: int = 1  # of its relay, counted from 1


def _shut(sock: socket.socket) -> None:
    with contextlib.suppress(OSError):
        sock.shutdown(socket.SHUT_RDWR)  # ends a waiting accept() or recv() as well
    sock.close()


class Recorder:
    """A TCP relay: give a client its `port` in place of the server's.

    It records each read in the history as a `Segment`. The faults of `scene.network` do not apply.

    Args:
        cut_after: the request after which it closes the connection and its port; 0 for never.
        delay: seconds for which it holds each piece from the server.
    """

    def __init__(
        self, scene: Scene, server_port: int, cut_after: int = 0, delay: float = 0.0, port: int = 0
    ) -> None:
        self.pieces: list[tuple[str, bytes]] = []
        self.connections = 0
        self.lanes: tuple[str, ...] = "client", "server"  # in the diagram; () to draw nothing
        self.replaced = b"", b""  # what it changes in the client's data
        self.is_cut = False
        self._scene = scene
        self._server_port = server_port
        self._cut_after = cut_after
        self._delay = delay
        self.port = port or scene.new_port()
        self._listener = scene.enter_context(socket.create_server((HOST, self.port)))
        scene.callback(_shut, self._listener)
        threading.Thread(target=self._run, daemon=True).start()

    def _run(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                near, _ = self._listener.accept()
                try:
                    far = socket.create_connection((HOST, self._server_port), 5)
                except OSError:  # the server may listen when the client tries again
                    near.close()
                    continue
                self.connections += 1
                for sock in (near, far):
                    self._scene.callback(sock.close)
                for way in ((near, far, UP), (far, near, DOWN)):
                    arguments = *way, self.connections
                    threading.Thread(target=self._pump, args=arguments, daemon=True).start()

    def _pump(
        self, source: socket.socket, target: socket.socket, direction: str, connection: int
    ) -> None:
        with contextlib.suppress(OSError):
            source.settimeout(None)
            while data := source.recv(65536):
                if direction == UP:
                    data = data.replace(*self.replaced)
                elif self._is_due():
                    self._cut(target)
                    break
                else:
                    time.sleep(self._delay)
                self._record(direction, Segment(data, connection))
                target.sendall(data)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_WR)

    def _record(self, direction: str, segment: Segment) -> None:
        lanes = self.lanes or ("client", "server")
        segment.sender, segment.receiver = lanes if direction == UP else lanes[::-1]
        if self.lanes:
            text = show_bytes(segment.data)
            segment.events.append(self._scene.trace.message(segment.sender, segment.receiver, text))
        self._scene.history.add(segment)
        self.pieces.append((direction, segment.data))

    def _is_due(self) -> bool:
        return bool(self._cut_after) and len(self.exchanges()) >= self._cut_after

    def _cut(self, near: socket.socket) -> None:
        self._scene.trace.fault(self.lanes[0], "connection cut")
        self.is_cut = True
        for sock in (self._listener, near):
            _shut(sock)

    def exchanges(self) -> list[tuple[bytes, bytes]]:
        """Return (request, reply) for each turn."""
        turns: list[list[bytes]] = []
        last = DOWN
        for direction, data in list(self.pieces):
            if direction == UP and last == DOWN:
                turns.append([b"", b""])
            if turns:
                turns[-1][direction == DOWN] += data
            last = direction
        return [(up, down) for up, down in turns]
