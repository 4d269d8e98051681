"""Stop-and-wait file transfer over UDP: the protocol alone, without a socket, a file or a clock.

The client sends one message, waits for its acknowledgement (ack), and then sends the next. An ack
names the sequence number that the server expects next. Three rules make this reliable over a
network that loses, duplicates, delays and reorders datagrams:

1. The client sends the next message only after the expected ack. It repeats a message only after
   RETRY_AFTER seconds without that ack, and never because a stale or duplicate ack arrives. If it
   did, one duplicate would double every later message (the "sorcerer's apprentice" bug, RFC 1123
   §4.2.3.1).
2. The server appends a data message only if it has the expected sequence number. It answers every
   other data message too, with an ack that names the number it still expects.
3. The server sends the last ack only after the file is on disk: acknowledged means saved.

The states of a session at the server:

    none --start--> unfinished --last byte saved--> finished --KEEP_FINISHED of silence--> none
                        |
                        +-- ABANDON_AFTER of silence, another start, too many bytes, a disk error,
                            or too many sessions --> none, and the file is removed

`Sender` is the client's side of one session, `Receiver` is the server's side of all sessions, and
messages.py has the messages between them. Time is an argument, `now`: seconds of any monotonic
clock.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Protocol

from messages import (
    DELIMITERS,
    MAX_DATAGRAM,
    Refused,
    Start,
    decode_ack,
    decode_data,
    decode_start,
    encode_ack,
    encode_data,
)

RETRY_AFTER = 0.5  # s without the expected ack until the client sends the message again
MAX_RETRIES = 5  # for each message; then the client gives up
ABANDON_AFTER = 3.0  # s of silence until the server abandons an unfinished session
KEEP_FINISHED = 1.0  # s of silence during which a finished session still answers duplicates
MAX_SESSIONS = 500  # each unfinished session keeps a file open
EVICT_AFTER = 1.0  # s of silence after which a session is abandoned if there are MAX_SESSIONS


class TransferFailed(Exception):
    """The upload cannot succeed; the message says why."""


# --- The client's side ---


class Sender:
    """The client's side of one session.

    Send the message that `start` returns. Pass each datagram from the server to `receive` and call
    `tick` in between, until `receive` returns True: the message is acknowledged. Then do the same
    with `data` and the next `room` bytes of the file, until the session is `finished`.
    """

    def __init__(self, filename: str, total_size: int, seqno0: int = 0) -> None:
        self.filename = filename
        self.total_size = total_size  # bytes
        self.seqno = seqno0  # of the last message
        self.sent = 0  # bytes of the file that are acknowledged
        self.room: int  # bytes of the file that the next data message takes
        self.buf_size: int | None = None  # bytes; known from the ack to start
        self.retransmissions = 0
        self._in_flight: bytes | None = None  # the message that is not acknowledged yet
        self._data_in_flight: int  # bytes of the file in it
        self._retries: int  # how often it has been sent again
        self._deadline: float  # when it is due to be sent again

    @property
    def finished(self) -> bool:
        """Whether the server has acknowledged everything."""
        return self.buf_size is not None and self.sent == self.total_size

    def start(self, now: float) -> bytes:
        """Return the start message to send."""
        return self._send(Start(self.seqno, self.filename, self.total_size).encode(), 0, now)

    def data(self, data: bytes, now: float) -> bytes:
        """Return the next data message to send."""
        self.seqno += 1
        return self._send(encode_data(self.seqno, data), len(data), now)

    def _send(self, message: bytes, data_size: int, now: float) -> bytes:
        self._in_flight = message
        self._data_in_flight = data_size
        self._retries = 0
        self._deadline = now + RETRY_AFTER
        return message

    def receive(self, datagram: bytes) -> bool:
        """Take a datagram from the server; return whether it is the expected ack (rule 1).

        Raise TransferFailed if the server's buf_size leaves no room for data.
        """
        next_seqno = self.seqno + 1
        buf_size = None
        if datagram != encode_ack(next_seqno, DELIMITERS[0]):  # Comparing is faster than decoding.
            try:
                next_seqno, buf_size = decode_ack(datagram)
            except Refused:
                return False
        if self._in_flight is None or next_seqno != self.seqno + 1:
            return False
        if self.buf_size is None:
            if buf_size is None:  # The ack to start must have one.
                return False
            self.buf_size = min(buf_size, MAX_DATAGRAM)
        self._in_flight = None
        self.sent += self._data_in_flight
        header = encode_data(next_seqno, b"")
        self.room = min(self.total_size - self.sent, self.buf_size - len(header))
        if self.room < 1 and not self.finished:
            raise TransferFailed(f"the server's buf_size of {self.buf_size} is too small for data")
        return True

    def timeout(self, now: float) -> float:
        """Return the seconds until the message in flight is due to be sent again."""
        return max(0.0, self._deadline - now)

    def tick(self, now: float) -> bytes | None:
        """Return the message in flight if it is due to be sent again, else None.

        Raise TransferFailed if it has been sent again MAX_RETRIES times.
        """
        if self._in_flight is None or now < self._deadline:
            return None
        if self._retries == MAX_RETRIES:
            raise TransferFailed("the server is malfunctioning: it does not acknowledge")
        self._retries += 1
        self.retransmissions += 1
        self._deadline = now + RETRY_AFTER
        return self._in_flight


# --- The server's side ---


class Upload(Protocol):
    """A file that the server is receiving. `write` and `save` may raise OSError."""

    def write(self, data: bytes | memoryview) -> object: ...

    def save(self) -> None:
        """Write the complete file to disk and give it its final name."""

    def discard(self) -> None:
        """Remove the unfinished file."""


@dataclass
class Session:
    """What the server knows of one upload.

    Some clients use one port for several uploads. A start message from there may then be a new one,
    or a late copy: `replaced` and `beginnings` help to tell which.
    """

    start: Start
    buf_size: int  # bytes in a datagram
    upload: Upload
    next_seqno: int  # the expected one
    heard_at: float  # when the last message came
    opened_at: float
    replaced: Start | None  # the client's upload before, whose start message may come late
    received: int = 0  # bytes
    finished: bool = False  # the file is saved
    # Signs that the client has begun another upload of the same name and size: 1 when the start
    # message has come again, and one more for each first data message after it; 0 after progress.
    beginnings: int = 0

    @property
    def patience(self) -> float:
        """Seconds of silence after which the session ends."""
        begins_again = self.beginnings and self.received  # perhaps: the first data will tell
        return KEEP_FINISHED if self.finished and not begins_again else ABANDON_AFTER


class Receiver[Address]:
    """The server's side of all sessions: one for each client address.

    Args:
        create: returns the Upload for a file name and a size in bytes, or raises OSError.
        buf_size: returns the size in bytes of the largest datagram that the client at an address
            may send.
    """

    def __init__(
        self, create: Callable[[str, int], Upload], buf_size: Callable[[Address], int]
    ) -> None:
        self._create = create
        self._buf_size = buf_size
        self.sessions: dict[Address, Session] = {}

    def receive(self, datagram: bytes, address: Address, now: float) -> bytes:
        """Take a datagram from a client; return the ack to send, or raise Refused."""
        if datagram[:1] == b"d":
            return self._receive_data(datagram, address, now)
        return self._receive_start(decode_start(datagram), address, now)

    def _receive_start(self, start: Start, address: Address, now: float) -> bytes:
        session = self.sessions.get(address)
        if session and start == session.start:
            session.beginnings = max(1, session.beginnings)
        elif session and start == session.replaced and now - session.opened_at <= KEEP_FINISHED:
            raise Refused(
                f"{start.filename}: a late copy of the start message of this client's previous"
                f" upload; if it is a new upload, a retry after {KEEP_FINISHED:g} s is accepted"
            )
        else:
            session = self._open(start, address, now)
        session.heard_at = now
        return encode_ack(start.seqno0 + 1, start.delimiter, session.buf_size)

    def _open(self, start: Start, address: Address, now: float) -> Session:
        """Open a session in place of the client's last one."""
        before = self.sessions.get(address)
        self.abandon(address)
        self._make_room(now)
        try:
            upload = self._create(start.filename, start.total_size)
        except OSError as error:
            raise Refused(f"{start.filename}: {error.strerror}") from error
        buf_size = self._buf_size(address)
        replaced = before.start if before else None
        session = Session(start, buf_size, upload, start.seqno0 + 1, now, now, replaced)
        self.sessions[address] = session
        self._append(session, address, b"")  # an empty file is complete already
        return session

    def _make_room(self, now: float) -> None:
        """If there are too many sessions, abandon the one silent for longest, or raise Refused."""
        unfinished = self.unfinished()
        if len(unfinished) < MAX_SESSIONS:
            return
        address = min(unfinished, key=lambda address: unfinished[address].heard_at)
        if now - self.sessions[address].heard_at < EVICT_AFTER:
            raise Refused(f"more than {MAX_SESSIONS} sessions")
        self.abandon(address)

    def unfinished(self) -> dict[Address, Session]:
        """Return the sessions whose file is not saved yet, by address."""
        return {address: s for address, s in self.sessions.items() if not s.finished}

    def _receive_data(self, datagram: bytes, address: Address, now: float) -> bytes:
        session = self.sessions.get(address)
        if session is None:
            raise Refused("a data message without a session")
        seqno, data = decode_data(datagram, session.start.delimiter)
        if len(datagram) > session.buf_size:
            raise Refused(f"a datagram longer than the buf_size of {session.buf_size}")
        if session.beginnings and seqno == session.start.seqno0 + 1 < session.next_seqno:
            session = self._begin_again(session, address, now)
        if seqno == session.next_seqno and not session.finished:
            self._append(session, address, data)
            session.next_seqno += 1
            session.beginnings = 0
        elif seqno == session.next_seqno and not data:
            session.next_seqno += 1  # some clients end with an empty message
        session.heard_at = now
        return encode_ack(session.next_seqno, session.start.delimiter)

    def _begin_again(self, session: Session, address: Address, now: float) -> Session:
        """Return a new session: the start message and the first data message have come again.

        Either the client has begun another upload of the same name and size, or both are late
        duplicates. If the server has only this data, a new session is right in both cases. If it
        has more, or has saved the file, which another client may have replaced since, it refuses
        the data message once: a client that has begun again gets no ack, and repeats the message.
        """
        session.beginnings += 1
        has_more = session.finished or session.next_seqno > session.start.seqno0 + 2
        if has_more and session.beginnings == 2:
            raise Refused(
                f"{session.start.filename}: a late duplicate of the first data message, which does"
                " no harm; if it is a new upload of the file, the client's retry is accepted"
            )
        another = self._open(session.start, address, now)
        another.buf_size = max(another.buf_size, session.buf_size)  # that the client knows
        return another

    def _append(self, session: Session, address: Address, data: bytes | memoryview) -> None:
        """Append data to the file, and save the file if that completes it.

        Abandon the session and raise Refused if the data is too long or the disk has an error.
        """
        start = session.start
        session.received += len(data)
        if session.received > start.total_size:
            self.abandon(address)
            raise Refused(f"{start.filename}: more bytes than announced")
        try:
            session.upload.write(data)
            if session.received == start.total_size:
                session.upload.save()
                session.finished = True
        except OSError as error:
            self.abandon(address)
            raise Refused(f"{start.filename}: {error.strerror}") from error

    def abandon(self, address: Address) -> None:
        """End the session of a client, if there is one, and remove its file if unfinished."""
        session = self.sessions.pop(address, None)
        if session and not session.finished:
            session.upload.discard()

    def expire(self, now: float) -> list[Session]:
        """End each session that was silent for too long; return those that were unfinished."""
        expired = {
            address: session
            for address, session in self.sessions.items()
            if now - session.heard_at > session.patience
        }
        for address in expired:
            self.abandon(address)
        return [session for session in expired.values() if not session.finished]

    def abandon_all(self) -> None:
        """End all sessions and remove the unfinished files, because the server stops."""
        for address in list(self.sessions):
            self.abandon(address)
