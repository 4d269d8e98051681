"""A TCP connection of the grader to a program."""

import contextlib
import select
import socket
import struct
import sys

from labtools.harness.program import ANSWER_TIME, HOST, Program, Stage
from labtools.harness.waits import failure, wait
from labtools.records.trace import GRADER, show_bytes


class TcpPeer:
    """A fake TCP client. It connects to the `port` of a program, and exchanges bytes with it."""

    def __init__(self, scene: Stage, program: Program, lane: str = GRADER) -> None:
        self.program = program
        self.lane = lane
        self._scene = scene
        self._unread = b""
        self._has_ended = False
        self._step("connects", "connect")
        try:
            connection = socket.create_connection((HOST, program.port), ANSWER_TIME)
        except OSError as error:
            raise failure("the server takes a connection", str(error), program) from None
        self._socket = scene.enter_context(connection)

    def send(self, data: bytes) -> None:
        """Send some bytes."""
        self._step(f"sends `{show_bytes(data)}`", show_bytes(data))
        with contextlib.suppress(OSError):  # the next wait shows that the connection has ended
            self._socket.sendall(data)

    def receive(self, end: bytes | int = b"\n", timeout: float = ANSWER_TIME) -> bytes:
        """Read up to and including the bytes `end`, or that number of bytes; or fail the check."""

        def length() -> int:
            if isinstance(end, int):
                return end if len(self._unread) >= end else 0
            return self._unread.find(end) + len(end) if end in self._unread else 0

        def is_complete_or_closed() -> bool:
            if length():
                return True
            has_ended = self._read()
            return has_ended or bool(length())

        limit = {"idle": ANSWER_TIME} if self._scene.is_attached else {"timeout": timeout}
        wait(is_complete_or_closed, self.program, **limit)
        size = length()
        if not size:
            wanted = f"{end} bytes" if isinstance(end, int) else f"a reply that ends in {end!r}"
            then = "the end of the connection" if self._has_ended else f"nothing for {timeout:g} s"
            raise failure(wanted, f"{self._unread[:200]!r}, then {then}", self.program)
        data = self._unread[:size]
        self._unread = self._unread[size:]
        return data

    def ask(self, data: bytes, end: bytes | int = b"\n", timeout: float = ANSWER_TIME) -> bytes:
        """Send some bytes; return what `receive` returns."""
        self.send(data)
        return self.receive(end, timeout)

    def is_closed(self, timeout: float = ANSWER_TIME) -> bool:
        """Tell whether the server ends the connection within this time."""
        return bool(wait(self._read, timeout=timeout))

    def half_close(self) -> None:
        """Tell the server that no more will be sent, and keep the connection open for replies."""
        self._step("closes its sending side", "half-close")
        with contextlib.suppress(OSError):  # the server has reset it
            self._socket.shutdown(socket.SHUT_WR)

    def close(self, reset: bool = False) -> None:
        """End the connection; with `reset`, in the way that a crashed client does."""
        if reset:
            self._step("resets its connection", "reset")
            linger = struct.pack("HH" if sys.platform == "win32" else "ii", 1, 0)
            self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, linger)
        else:
            self._step("closes", "close")
        self._socket.close()

    def _step(self, step: str, message: str) -> None:
        self._scene.note_step(f"{self.lane} {step}", each_time=True)
        self._scene.trace.message(self.lane, self.program.lane, message)

    def _read(self) -> bool:
        """Take in what has come; tell whether the connection has ended."""
        if not self._has_ended and select.select([self._socket], [], [], 0.02)[0]:
            data = b""
            with contextlib.suppress(ConnectionError):
                data = self._socket.recv(65536)
            self._unread += data
            self._has_ended = not data
            self._scene.trace.message(self.program.lane, self.lane, show_bytes(data) or "close")
        return self._has_ended
