"""Lab 1's messages, and what the gate has learned about a submission's reading of them."""

import re
import string
from dataclasses import dataclass
from typing import NamedTuple

from labtools.author import Scene

CORRUPT = "a corrupt file"
INCOMPLETE = "a client that leaves out a piece of the file"
STALLED = "a transfer that one lost or repeated message stalls for good"

ABANDON_AFTER = 3.0  # s of silence
KEEP_FINISHED = 1.0  # s
SWEEP_TIME = 1.3  # s by which a server may be late: many look for old sessions once a second
RETRIES = 5
SENDS = 5, 6  # of one message; "5 retries" is read with and without the first
OWN_NAME = "{}.txt"  # of an ordinary file
NAMES = "My  {} 2.tar.GZ", "s{}d", "{}" + "-long" * 20 + "..txt"
ALL = 10**6  # messages; more than any file has
MAX_DATAGRAM = 65507  # bytes
SAVE_TIME = 4.5  # s; some servers write the file when they remove its session
RETRY_TIME = 6.0  # s for a retry, where another check is about the timeout
PICTURE_HEADER = b"P6 160 160 255\n"  # in the format PPM
PICTURE_SIZE = 160 * 160 * 3
ACK = re.compile(rb"\s*a\s*\|\s*(\d+)\s*(?:\|\s*(\d+)\s*)?")
START = re.compile(rb"s\s*\|\s*(\d+)\s*\|(.*)", re.S)
# A blank after the second | belongs to the data if there is none before it.
DATA = re.compile(rb"d\s*\|\s*(\d+)(?: \| |\s*\|)(.*)", re.S)


class Dialect(NamedTuple):
    """How a program reads the protocol; the grader follows it unless a check is about that."""

    delimiter: str = " | "
    start_step: int = 1  # next_seqno less seqno, in the ack to a start message
    data_step: int = 1

    def step(self, is_start: bool) -> int:
        return self.start_step if is_start else self.data_step

    def join(self, *parts: object) -> bytes:
        return self.delimiter.join(map(str, parts)).encode()


@dataclass
class Habits:
    """What the gate has seen of the two programs on a network without faults."""

    dialect: Dialect = Dialect()  # the server's
    buf_size: int = 0
    acks_a_file: bool = False
    ack_time: float = 0.0  # s; some servers sleep between messages
    saved_as: str = ""  # the name of a saved file, with "{}" for the stem of the name that was sent
    save_time: float = SAVE_TIME
    only_saving_fails: bool = False  # it saves nothing, but has sessions, as no mere echo has
    has_one_session: bool = False  # or none: it acknowledges the data of any address
    client_steps: tuple[int, int] = 1, 1  # those of a Dialect
    client_sends_a_file: bool = False
    takes_pictures: bool = False  # The client sends nothing but pictures.
    own_file: str = ""  # which the client opens, whatever it is given
    first_acks: tuple[bytes, ...] = ()  # to `s | 0` and to `d | 1`
    needs_own_peer: bool = False  # The two work together, but one fails with the fake peer.
    client_piece: int = 1016  # bytes in its first data message, for a buf_size of 1024
    many_pieces: int = 50  # of a long file; more would flood a socket, unless the client waits

    @property
    def piece(self) -> int:
        """The bytes in an ordinary data message to the server: well below its buf_size."""
        return min(292, max(8, (self.buf_size // 2 or 100) - 8))


def seqno(message: bytes) -> int:
    return int(message.split(b"|", 2)[1])


def buf_size_in(datagram: bytes) -> int:
    """Return the buf_size of an ack, or 0 if it has none."""
    ack = ACK.fullmatch(datagram)
    return int(ack[2]) if ack and ack[2] else 0


def ack_number(datagram: bytes) -> int | None:
    """Return the next_seqno of an ack, or None for any other datagram."""
    ack = ACK.fullmatch(datagram)
    return int(ack[1]) if ack else None


def show(datagram: bytes) -> str:
    """Return a datagram as reports have it."""
    if data := DATA.fullmatch(datagram):
        return f"{datagram[: data.start(2)].decode()}<{len(data[2])} bytes>"
    return repr(datagram[:160])[2:-1] or "an empty datagram"


def common_length(first: bytes, second: bytes) -> int:
    """Return how many bytes at the beginning of the two are equal."""
    for offset, (byte, other_byte) in enumerate(zip(first, second, strict=False)):
        if byte != other_byte:
            return offset
    return min(len(first), len(second))


def content(scene: Scene, size: int) -> bytes:
    """Return random letters: only the checks about raw data need more than text."""
    letter_of_byte = (string.ascii_letters.encode() * 5)[:256]
    return scene.random.randbytes(size).translate(letter_of_byte)


def binary(scene: Scene) -> bytes:
    """Return data that a program changes if it decodes, strips or splits it."""
    return b" | d | 2 | " + bytes(range(256)) + scene.random.randbytes(1500) + b"| |\r\n | 7 | \n"


def raw_files(scene: Scene) -> list[bytes]:
    """Return binary data, UTF-8 text, and files of equal pieces that look like padding."""
    return [binary(scene), "añ€\r\n".encode() * 300, b" " * 3100, bytes(3100)]


def new_name(scene: Scene, form: str = OWN_NAME) -> str:
    return form.format(content(scene, 6).decode().lower())
