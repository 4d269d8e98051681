"""The steps that a check takes with the submission's client, as its server.

The client's timer may run out at any time, so a retry of the message in flight is always allowed.
"""

import socket
import time

from labtools.author import GRADER, HOST, Failed, Scene, UdpPeer, failure
from labtools.checks.lab01 import peers, protocol
from labtools.checks.lab01.protocol import DATA, SENDS, Dialect, Habits, content, show

# The messages of a file.
START = 0
FIRST = 1
MIDDLE = 5
LAST = protocol.ALL

_HOLD_TIME = 0.12  # s; far less than the client's timeout
_MOST_WITHOUT_PROGRESS = 200  # datagrams that bring nothing new; some clients retry for ever


class FakeServer:
    """Starts the client with a file, by default 13 pieces of text, and takes its start message.

    Args:
        is_basic: judge the check even if the client works only with its own server.
    """

    def __init__(
        self,
        scene: Scene,
        data: bytes | None = None,
        *,
        name: str = "",
        buf_size: int = 1024,
        host: str = HOST,
        is_basic: bool = False,
    ) -> None:
        self._scene = scene
        self._habits = scene.known(Habits)
        self._is_basic = is_basic
        if self._habits.takes_pictures:
            data = protocol.PICTURE_HEADER + content(scene, protocol.PICTURE_SIZE)
        self._data = content(scene, 12_345) if data is None else data
        self._name = name or protocol.new_name(scene)
        self._buf_size = buf_size
        port = scene.new_port(socket.SOCK_DGRAM)
        self._udp = UdpPeer(scene, lane=f"{GRADER} as server", host=host, port=port, show=show)
        self._client = peers.start_client(scene, port, self._data, self._name, host)
        self._udp.program = self._client
        self.waits: list[float] = []  # s before each datagram, and before the client's end
        scene.tried.append(f"the file has {len(self._data)} bytes; wait for the start message")
        first = self._next(idle=3)
        self._report(first)
        start = protocol.START.fullmatch(first)
        if not start:
            # An exception here is not final: the gate may yet find the client's command line.
            expected = "a start message `s | seqno0 | filename | total_size`"
            raise failure(expected, peers.answer(self._client, first), self._client)
        self._fields = [field.strip() for field in start[2].decode("latin-1").split("|")]
        converts = self._habits.takes_pictures and self._fields[-1].isdigit()
        self._size = int(self._fields[-1]) if converts else len(self._data)
        self.messages = [first]  # without retries
        self.pieces: list[bytes] = []  # the data of those messages
        self._done = 0  # bytes
        self._steps = [len(scene.tried)]  # the number of the step in which each message has come

    def ack_up_to(self, number: int) -> None:
        """Acknowledge each message, until this one is in flight."""
        first = len(self.pieces)
        while len(self.pieces) < number and self._done < self._size:
            if len(self.pieces) < first + 3:
                self._scene.tried.append(f"send `{show(self._ack())}`")
            else:  # A long run is one step of the report.
                self._scene.tried[-1] = f"and so on, up to `{show(self._ack())}`"
            self._udp.post(self._ack())
            for _ in range(max(SENDS)):  # Retries may have crossed the ack.
                message = self._next()
                if message != self.messages[-1]:
                    break
            self._report(message)
            data = DATA.fullmatch(message)
            if message == self.messages[-1] or not data:
                if not (self._is_basic or self._habits.client_sends_a_file):
                    peers.leave_to_teacher_if_incompatible(self._scene)
                raise self._missing(f"the data message that follows {self._in_flight()}", message)
            self.messages.append(message)
            self.pieces.append(data[2])
            self._steps.append(len(self._scene.tried))
            # If even plain text differs, the header may have a form that the grader misreads.
            if self._habits.client_sends_a_file:
                self._expect_bytes(len(self.pieces), self._done, protocol.CORRUPT)
            self._done += len(data[2]) or 1

    def hold_ack(self) -> None:
        """Send nothing for a moment, in which the client must wait."""
        self._scene.tried.append("hold back the ack")
        self._expect_waiting(_HOLD_TIME)

    def send_other_ack(self, offset: int, seconds: float = _HOLD_TIME) -> bool:
        """Send the ack to another message, -1 for the one before; return whether a retry comes."""
        ack = self._ack(offset)
        if self._is_the_tasks_ack(ack):
            self._scene.tried.append("hold back the ack")
        else:
            self._scene.tried.append(f"send `{show(ack)}`, which is not the awaited ack")
            self._udp.post(ack)
        return self._expect_waiting(seconds)

    def lose_ack(self, times: int = 1) -> None:
        """Lose the ack, so that the client must send the same message again."""
        for _ in range(times):
            message = self._lose()
            if not message:
                expected = f"{self._in_flight()} again, since its ack was lost"
                raise self._missing(expected, certain=self._client.running)
            self._expect_retry(message)

    def fall_silent(self) -> int:
        """Lose all acks, so that the client must end; return how often it has sent the message."""
        sends = 1
        message = self._lose()
        while message == self.messages[-1] and sends < max(SENDS):
            sends += 1
            message = self._lose()
        if message or self._client.running:
            expected = f"{self._in_flight()} and 5 retries, then the client ends"
            raise self._missing(expected, message, certain=True)
        return sends

    def expect_end(self) -> None:
        """Acknowledge the last message, so that the client must end. An empty piece may follow."""
        for _ in range(2 * max(SENDS)):
            self._scene.tried.append(f"send `{show(self._ack())}`")
            self._udp.post(self._ack())
            message = self._next(idle=3)
            self._report(message)
            if not message:
                break
            if DATA.fullmatch(message):
                self.messages.append(message)
        if self._client.running:
            raise self._missing("the client ends after the last ack", message)

    def expect_name(self) -> None:
        if len(self._fields) != 2 or not (self._habits.own_file or self._fields[0] == self._name):
            raise self.wrong(f"s | seqno0 | {self._name} | {self._size}", show(self.messages[0]))

    def expect_size(self) -> None:
        if self._fields[-1] != str(self._size):
            raise self.wrong_in(START, f"the total_size {self._size}", show(self.messages[START]))

    def expect_the_file(self) -> None:
        """Compare all pieces with the file."""
        size = 0
        for number, piece in enumerate(self.pieces, FIRST):
            self._expect_bytes(number, size)
            size += len(piece)
        if size < self._size:
            raise self.wrong(f"all {self._size} bytes of the file", f"{size}, and empty pieces")

    def wrong(self, expected: str, seen: str, certain: bool = True, harm: str = "") -> Failed:
        return peers.wrong(self._client, expected, seen, certain, harm)

    def wrong_in(self, number: int, expected: str, seen: str, harm: str = "") -> Failed:
        """Return the failure of this message of the file, with the steps up to that message."""
        failed = self.wrong(expected, seen, harm=harm)
        failed.steps = failed.steps[: self._steps[number]]
        return failed

    def _expect_bytes(self, number: int, offset: int, harm: str = "") -> None:
        sent = self.pieces[number - FIRST]
        if not self._data.startswith(sent, offset):
            due = self._data[offset:]
            same = protocol.common_length(sent, due)
            expected = f"the file's bytes; from offset {offset + same} on: {due[same:][:20]!r}"
            raise self.wrong_in(number, expected, repr(sent[same:][:20]), harm)

    def _expect_waiting(self, seconds: float) -> bool:
        deadline = time.monotonic() + seconds
        message = b""
        while message in (b"", self.messages[-1]):
            left = deadline - time.monotonic()
            if left <= 0:
                break
            message = self._udp.poll(left) or message
        self._report(message)
        if message:
            self._expect_retry(message)
        if not self._client.running:
            raise self._missing(f"the client waits for the ack to {self._in_flight()}", message)
        return bool(message)

    def _expect_retry(self, message: bytes) -> None:
        if message != self.messages[-1]:
            expected = f"no other message before the ack to {self._in_flight()}"
            seen = f"`{show(message)}`"
            if seen == self._in_flight():
                seen += " with other bytes"
            failed = self.wrong(expected, seen)
            if self.pieces and self._leaves_the_piece_out():
                seen += "; it has ended without sending the lost piece again"
                unsafe = self.wrong(expected, seen, harm=protocol.INCOMPLETE)
                unsafe.notes.wrong_step = len(failed.steps)
                raise unsafe
            raise failed

    def _leaves_the_piece_out(self) -> bool:
        """Go on as if the piece in flight was lost. A client that returns to it does no harm."""
        if self._is_the_tasks_ack(self._ack(-1)):
            return False
        step = f"take {self._in_flight()} for lost, and answer all with `{show(self._ack(-1))}`"
        self._scene.tried.append(step)
        for _ in range(_MOST_WITHOUT_PROGRESS):
            self._udp.post(self._ack(-1))
            message = self._next()
            if not message or message.endswith(self.pieces[-1]):
                break
        return not message and not self._client.running

    def _ack(self, offset: int = 0) -> bytes:
        place = max(len(self.messages) - 1 + min(offset, 0), START)
        delimiter = " | " if b" | " in self.messages[0] else "|"
        dialect = Dialect(delimiter, *self._habits.client_steps)
        is_start = place == START
        number = protocol.seqno(self.messages[place]) + dialect.step(is_start) + max(offset, 0)
        return dialect.join("a", number, self._buf_size) if is_start else dialect.join("a", number)

    def _is_the_tasks_ack(self, ack: bytes) -> bool:
        """Tell whether a right client takes this ack, although the dialect means another by it."""
        has_own_numbers = self._habits.client_steps != Habits.client_steps
        return has_own_numbers and protocol.seqno(ack) == protocol.seqno(self.messages[-1]) + 1

    def _lose(self) -> bytes:
        self._scene.tried.append(f"lose `{show(self._ack())}`")
        self._udp.post(self._ack(), lost=True)
        message = self._next(protocol.RETRY_TIME)
        self._report(message)
        return message

    def _next(self, idle: float = 2.0) -> bytes:
        begun = time.monotonic()
        message = peers.next_datagram(self._udp, self._client, idle)
        self.waits.append(time.monotonic() - begun)
        return message

    def _report(self, message: bytes) -> None:
        self._scene.tried[-1] += f" -> {peers.answer(self._client, message)}"

    def _in_flight(self) -> str:
        return f"`{show(self.messages[-1])}`"

    def _missing(self, expected: str, message: bytes = b"", certain: bool = False) -> Failed:
        return self.wrong(expected, peers.answer(self._client, message), certain)
