"""The grader as a client of the submission's server."""

import re
import time
from collections.abc import Callable

from labtools.author import GRADER, require, wait
from labtools.compat.udp.invariants import GaveUp
from labtools.compat.udp.peers import Peer, Server, Upload, note_end
from labtools.grading.checks.lab01.protocol import ACK, RETRIES, ack_number, content, show

_TIMEOUT = 0.12  # s for an ack before a retry; one that is merely slow costs only a duplicate
_REFUSAL_TIME = 0.4  # s without an ack, after which a message counts as not taken
_Ack = re.Match[bytes]


class RawClient(Peer, Upload):
    """Sends one file. It retries only once there are faults, since the loopback loses nothing."""

    def __init__(
        self, server: Server, data: bytes | None = None, seqno0: int = 0, name: str = ""
    ) -> None:
        scene, lane = server.scene, f"{GRADER} as client {server.clients + 1}"
        data = content(scene, scene.random.randint(1300, 1500)) if data is None else data
        Peer.__init__(self, scene, lane, program=server.program)
        Upload.__init__(self, server, lane, data, name)
        self.dialect, self.seqno0 = self.habits.dialect, seqno0
        self.buf_size = 0
        self.retries = False
        self._messages: list[bytes] = []
        self._since = time.perf_counter()  # when the latest message with an ack was first sent

    def join(self, *parts: object) -> bytes:
        return self.dialect.join(*parts)

    @property
    def start(self) -> bytes:
        return self.join("s", self.seqno0, self.name, len(self.data))

    def next_seqno(self, message: bytes) -> int:
        step = self.dialect.start_step if message == self.start else self.dialect.data_step
        return int(message.split(b"|")[1]) + step

    def any_ack(self, message: bytes) -> _Ack:
        """Send a message; return its ack, whatever number it has."""
        self.udp.send(message)
        reply = wait(self.listen, self.program)
        if ack := ACK.fullmatch(reply or b""):
            return ack
        raise self.failure(f"an ack to `{show(message)}`", reply)

    def exchange(self, message: bytes, note: str = "") -> _Ack:
        """Send a message; return its ack. Other replies, such as older acks, are ignored."""
        awaited, others, begun = self.next_seqno(message), [b""], time.perf_counter()

        def acked(seconds: float = 0.02) -> _Ack | None:
            if ack_number(reply := self.listen(seconds)) == awaited:
                return ACK.fullmatch(reply)
            others[0] = reply or others[0]
            return None

        is_special = note or message == self.start
        step = f"`{show(message)}`{note}" if is_special else "data messages, each after an ack"
        self.scene.note_step(f"send {step}")
        self.send(message)
        if ack := self._insist(message, acked) if self.retries else wait(acked, self.program):
            self._since = begun
            return ack
        if self.habits.saved_as:  # it may have taken the file for complete too early
            self.note_file(is_acknowledged=False)
        expected = f"an ack with next_seqno {awaited} to `{show(message)}`{note}"
        raise self.failure(expected, others[0])

    def _insist(self, message: bytes, acked: Callable[[], _Ack | None]) -> _Ack | None:
        """Retry a message. If that is in vain, let the history show whether the server was slow."""
        timeout = min(_TIMEOUT + 4 * self.habits.ack_time, 0.5)
        for retry in range(1 + RETRIES):
            if retry:
                self.send(message)
            if ack := wait(acked, timeout=timeout):
                return ack
        sequence = [self.start, *self._messages]
        following = sequence[sequence.index(message) + 1 :] if message in sequence else []
        note_end(self.scene, self.program)
        if following:
            self.send(following[0])
        other = self.server.probe()

        def acked_late() -> _Ack | None:
            other.listen(0)
            return acked()

        if not (ack := wait(acked_late, self.program)) and self.habits.acks_a_file:
            gave_up = GaveUp(
                sender=self.lane,
                receiver=self.program.lane,
                message=message,
                awaited=self.next_seqno(message),
                since=self._since,
                is_last=not following,
            )
            self.scene.record(gave_up, f"gives up after {RETRIES} retries")
        return ack

    def repeat(self, message: bytes) -> _Ack:
        """Send a duplicate; return its ack."""
        self.listen(0)  # a server may send each ack twice
        self.scene.trace.fault(self.lane, "takes the ack as lost")
        self.retries = True
        return self.exchange(message, " again, as if its ack was lost")

    def is_acked(self, message: bytes) -> bool:
        """Send a message once; tell whether an ack says that the server has taken it."""
        self.udp.send(message)
        awaited = self.next_seqno(message)
        return bool(wait(lambda: ack_number(self.listen()) == awaited, timeout=_REFUSAL_TIME))

    def begin(self) -> list[bytes]:
        """Send the start message; return the data messages."""
        self.pieces()  # a retry of the start message has to know whether data follows
        self.buf_size = int(self.exchange(self.start)[2] or 0)
        return self.pieces()

    def pieces(self, size: int = 0) -> list[bytes]:
        """Cut the file into data messages of this size, by default well within the buf_size."""
        size = size or min(300, max(16, self.buf_size // 2 or 100))
        self._messages, self.parts, done = [], [], 0
        while done < len(self.data):
            header = self.join("d", self.seqno0 + 1 + len(self.parts), "")
            room = size - len(header)
            require(room > 0, "a buf_size with room for a header and data", f"buf_size {size}")
            self.parts.append(self.data[done : done + room])
            self._messages.append(header + self.parts[-1])
            done += room
        return list(self._messages)

    def deliver(self, messages: list[bytes]) -> None:
        for message in messages:
            self.exchange(message)

    def transfer(self) -> "RawClient":
        """Send the whole file."""
        self.deliver(self.begin())
        return self
