"""The grader as the server of the submission's client."""

import re
import socket

from labtools.author import GRADER, HOST, Scene, failure, wait, wait_for
from labtools.compat.udp.invariants import Saved
from labtools.compat.udp.peers import Peer, note_end
from labtools.grading.checks.lab01.peers import start_client
from labtools.grading.checks.lab01.protocol import (
    DATA,
    PICTURE_HEADER,
    PICTURE_SIZE,
    RETRY_TIME,
    START,
    Dialect,
    Habits,
    content,
    new_name,
    show,
)

_MOST_IN_VAIN = 40  # datagrams in a row that bring nothing new; some clients retry for ever
_Message = re.Match[bytes]


class RawServer(Peer):
    """Starts the submission's client, and takes its start message."""

    def __init__(self, scene: Scene, data: bytes | None = None, host: str = HOST) -> None:
        for earlier in scene.programs:  # a client may bind a fixed port of its own
            if not earlier.stopped:
                earlier.stop()
        super().__init__(scene, f"{GRADER} as server", host, scene.new_port(socket.SOCK_DGRAM))
        self.habits = scene.known(Habits)
        self.data = content(scene, scene.random.randint(4200, 4900)) if data is None else data
        self.name, self.buf_size = new_name(scene), 1024
        if self.habits.takes_pictures:
            self.data = PICTURE_HEADER + content(scene, PICTURE_SIZE)
        self.program = start_client(scene, self.udp.port, self.data, self.name, host)
        self.udp.program = self.program
        with scene.essential():
            first = wait(self.listen, self.program, idle=3)
            if not (start := START.fullmatch(first or b"")):
                raise self.failure("a start message `s | seqno0 | filename | total_size`", first)
        self.start, self.size = start, len(self.data)
        if self.habits.takes_pictures and (size := re.search(rb"\|\s*(\d+)\s*$", start[2])):
            self.size = int(size[1])  # it may have converted the picture
        self.dialect = Dialect(" | " if b" | " in start[0] else "|", *self.habits.client_steps)

    def ack(self, message: _Message, lost: bool = False) -> None:
        """Acknowledge a start or data message."""
        if lost:
            self.scene.note_step(f"lose the ack to `{show(message[0])}`")
        parts = ["a", int(message[1]) + self.dialect.data_step]
        if message is self.start:
            parts = ["a", int(message[1]) + self.dialect.start_step, self.buf_size]
        self.send(self.dialect.join(*parts), lost)

    def follow(self, message: _Message) -> _Message:
        """Acknowledge a message; return the next data message. A retry may cross the ack."""
        self.scene.note_step(f"send acks, with the buf_size {self.buf_size}")
        self.ack(message)
        for _ in range(4):
            if (datagram := wait(self.listen, self.program)) != message[0]:
                break
        if datagram != message[0] and (data := DATA.fullmatch(datagram or b"")):
            return data
        raise self.failure(f"the next data message after the ack to `{show(message[0])}`", datagram)

    def retry(self, message: _Message) -> bytes | None:
        """Lose the ack to a message; return the client's next datagram."""
        self.ack(message, lost=True)
        return wait(self.listen, self.program, idle=RETRY_TIME)

    def collect(self) -> list[_Message]:
        """Acknowledge messages until the file's size is reached; return the data messages."""
        messages, left = [self.start], self.size
        while left > 0:
            messages.append(self.follow(messages[-1]))
            left -= len(messages[-1][2]) or 1
        self.ack(messages[-1])
        return messages[1:]

    def serve(self) -> list[_Message]:
        """Do as the task's server does until the client ends; return the stored data messages."""
        self.scene.note_step("store the awaited data, and acknowledge it and each duplicate")
        taken, in_vain = [self.start], 0
        self.ack(self.start)
        while in_vain < _MOST_IN_VAIN and len(taken) <= self.size + 1:
            if not (datagram := wait(self.listen, self.program, idle=RETRY_TIME)):
                break
            data, in_vain = DATA.fullmatch(datagram), in_vain + 1
            if data and int(data[1]) == int(taken[-1][1]) + 1:
                taken.append(data)
                in_vain = 0
            if not data or len(taken) > 1:
                self.ack(taken[-1] if data else self.start)
        note_end(self.scene, self.program)
        return taken[1:]

    def check_file(self) -> list[_Message]:
        """Receive the file and compare it; return the data messages."""
        messages = self.collect()
        self.compare(messages)
        return messages

    def compare(self, messages: list[_Message]) -> None:
        """Check that these messages make up the file; a wrong one goes into the history."""
        if (found := b"".join(message[2] for message in messages)) == self.data:
            return
        # With another header, a blank may belong to the delimiter or to the data.
        is_plain = all(m[0].startswith(self.dialect.join("d", int(m[1]), "")) for m in messages)
        if is_plain and self.habits.client_sends_a_file:
            saved = Saved(
                sender=self.lane,
                receiver=self.program.lane,
                name=self.name,
                pieces=[self.data],
                found=found,
                is_final=False,  # a client may give up
            )
            self.scene.record(saved, f"has acknowledged {len(found)} bytes")
        expected = f"the {len(self.data)} bytes of the file, in order"
        kind = "of them" if self.data.startswith(found) else "other bytes"
        raise failure(expected, f"{len(found)} {kind}", self.program)

    def check_end(self) -> None:
        """Check that the client ends after the last ack; it may send an empty piece first."""

        def has_ended() -> bool:
            if last := DATA.fullmatch(self.listen()):
                self.ack(last)
            return not self.program.running

        wait_for(has_ended, "the client ends after the last ack", self.program, idle=3)

    def fall_silent(self, message: _Message) -> int:
        """Lose every ack until the client ends; return how often it has sent the message."""
        count, expected = 1, "the client ends when no ack comes"
        while datagram := self.retry(message):
            count += 1
            if DATA.fullmatch(datagram) and datagram != message[0]:
                raise self.failure(f"{expected} to `{show(message[0])}`", datagram)
            if count > 12:
                raise failure(expected, f"it has sent {count} datagrams", self.program)
        if self.program.running:
            seen = f"it neither sends nor ends for {RETRY_TIME:g} s: has its socket a timeout?"
            raise failure(expected, seen, self.program)
        return count
