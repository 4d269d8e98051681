"""Lab 1's messages, and what the gate has learned about a submission's reading of them."""

import random
import re
import string
from dataclasses import dataclass
from typing import NamedTuple, Protocol

ABANDON_AFTER = 3.0  # s of silence
KEEP_FINISHED = 1.0  # s
RETRIES = 5
ALL = 10**6  # messages; more than any file has
MAX_DATAGRAM = 65507  # bytes
SAVE_TIME = 4.5  # s; some servers write the file when they remove its session
RETRY_TIME = 6.0  # s for a retry, where another check is about the timeout
PICTURE_HEADER, PICTURE_SIZE = b"P6 160 160 255\n", 160 * 160 * 3  # in the format PPM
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
    client_binds: bool = False  # unused, and kept for checks of version 1.2.0
    takes_pictures: bool = False  # only
    own_file: str = ""  # which the client opens, whatever it is given
    first_acks: tuple[bytes, ...] = ()  # to `s | 0` and to `d | 1`
    is_slow: bool = True  # to acknowledge or to save
    needs_own_peer: bool = False  # The two copy a file, but one does not with the grader's peer.


class Disk(NamedTuple):
    """What a server has made of a file."""

    names: tuple[str, ...] = ()  # of the files that have its data
    left: tuple[str, ...] = ()  # files that are named like it, and are not empty
    found: bytes | None = None  # under its name, if no file has its data
    older: bytes | None = None  # under its name before the transfer
    is_final: bool = False  # the server has closed it, and has since ended or answered a client


def ack_number(datagram: bytes) -> int | None:
    """Return the next_seqno of an ack, or None for any other datagram."""
    return int(ack[1]) if (ack := ACK.fullmatch(datagram)) else None


def show(datagram: bytes) -> str:
    """Return a datagram as reports have it."""
    if data := DATA.fullmatch(datagram):
        return f"{datagram[: data.start(2)].decode()}<{len(data[2])} bytes>"
    return repr(datagram[:80])[2:-1] or "an empty datagram"


class _Seeded(Protocol):  # a scene or a world
    random: random.Random


def content(scene: _Seeded, size: int) -> bytes:
    """Return random letters: only the checks about raw data need more than text."""
    return scene.random.randbytes(size).translate((string.ascii_letters.encode() * 5)[:256])


def binary(scene: _Seeded) -> bytes:
    """Return data that a program changes if it decodes, strips or splits it."""
    return b" | d | 2 | " + bytes(range(256)) + scene.random.randbytes(1500) + b"| |\r\n | 7 | \n"


def new_name(scene: _Seeded) -> str:
    return f"{content(scene, 6).decode().lower()}.txt"
