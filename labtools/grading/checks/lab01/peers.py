"""Lab 1: the judge as a client or server that can lose, repeat and delay messages."""

import contextlib
import re
import select
import socket
import string
import time
from pathlib import Path
from typing import NamedTuple

from labtools.author import GRADER, HOST, Failed, Program, Scene, failure, require, wait, wait_for
from labtools.grading.checks.habits import SERVER_FORMS, Role

PORT = 12300
SERVER = Role("server", SERVER_FORMS, (PORT,))
CLIENT_FORMS = (
    *("{host}:{0} {path} {name}", "{host}:{0} {name} {path}", "{host} {0} {path} {name}"),
    *("{0} {path} {name}", "{path} {name} {host}:{0}", "{path} {host}:{0} {name}"),
    *("{host}:{0} {path}", "{path} {name}"),
)
CLIENT = Role("client", CLIENT_FORMS, (PORT,))
MAX_DATAGRAM = 65507  # bytes
SAVE_TIME = 4.5  # s; some servers write the file when they remove its session
RETRY_TIME = 6.0  # s for a retry, where another test is about the timeout
PICTURE_HEADER, PICTURE_SIZE = b"P6 160 160 255\n", 160 * 160 * 3  # in the format PPM
ACK = re.compile(rb"\s*a\s*\|\s*(\d+)\s*(?:\|\s*(\d+)\s*)?")
START = re.compile(rb"s\s*\|\s*(\d+)\s*\|(.*)", re.S)
# A blank after the second | belongs to the data if there is none before it.
DATA = re.compile(rb"d\s*\|\s*(\d+)(?: \| |\s*\|)(.*)", re.S)


class Dialect(NamedTuple):
    """How a program reads the protocol; the judge follows it unless a test is about that."""

    delimiter: str = " | "
    start_step: int = 1  # next_seqno less seqno, in the ack to a start message
    data_step: int = 1


def content(scene: Scene, size: int) -> bytes:
    """Return random letters: only the tests about raw data need more than text."""
    return bytes(scene.random.choices(string.ascii_letters.encode(), k=size))


def binary(scene: Scene) -> bytes:
    """Return data that a program changes if it decodes, strips or splits it."""
    return b" | d | 2 | " + bytes(range(256)) + scene.random.randbytes(1500) + b"| |\r\n | 7 | \n"


def new_name(scene: Scene) -> str:
    return f"{content(scene, 6).decode().lower()}.txt"


def own_file(scene: Scene, name: str) -> Path | None:
    """Return a file that the client opens by a fixed name, unless that leads out of its copy."""
    path = ((scene.folder / scene.scripts.get("client", "")).parent / name).resolve()
    is_inside = path.is_relative_to(scene.folder.resolve())
    return path if name and is_inside and path.suffix != ".py" and not path.is_dir() else None


def show(datagram: bytes) -> str:
    """Return a datagram as reports have it."""
    if data := DATA.fullmatch(datagram):
        return f"{datagram[: data.start(2)].decode()}<{len(data[2])} bytes>"
    return repr(datagram[:80])[2:-1] or "an empty datagram"


class Peer:
    """A UDP socket of the judge that talks to one program, and records what it sends and gets."""

    program: Program
    address: tuple[str, int]

    def __init__(self, scene: Scene, lane: str, host: str = HOST, port: int = 0):
        self.scene, self.lane = scene, lane
        self.sock = scene.enter_context(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
        # macOS sends no datagram that is longer than this buffer, which has 9216 bytes at first.
        self.sock.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 2 * MAX_DATAGRAM)
        self.sock.bind((host, port))

    def send(self, message: bytes, lost: bool = False) -> None:
        """Send a datagram, or lose it as a network would."""
        self.scene.trace.message(self.lane, self.program.lane, show(message), lost)
        if not lost:
            with contextlib.suppress(ConnectionError):  # a program that has ended
                self.sock.sendto(message, self.address)

    def listen(self, seconds: float = 0.02) -> bytes:
        """Return the next datagram, or b"" if there is none within this time."""
        if select.select([self.sock], [], [], seconds)[0]:
            with contextlib.suppress(ConnectionError):  # how Windows reports a closed port
                datagram, sender = self.sock.recvfrom(65535)
                if self.program.role == "client":
                    self.address = sender
                self.scene.trace.message(self.program.lane, self.lane, show(datagram))
                return datagram
        return b""

    def replies(self, seconds: float) -> list[bytes]:
        """Return all datagrams that come within this time."""
        found, deadline = [], time.monotonic() + seconds
        while (left := deadline - time.monotonic()) > 0:
            found.append(self.listen(left))
        return list(filter(None, found))

    def failure(self, expected: str, datagram: bytes | None) -> Failed:
        seen = f"`{show(datagram)}`" if datagram else "no datagram"
        return failure(expected, seen, self.program)


class Server:
    """The submission's server, running."""

    def __init__(self, scene: Scene):
        self.scene, self.port = scene, scene.new_port(socket.SOCK_DGRAM)
        self.program = SERVER.listen(scene, self.port, kind=socket.SOCK_DGRAM)
        self.clients = 0

    def files(self) -> list[Path]:
        """Return the files in its folder and around it."""
        paths = self.scene.folder.parent.rglob("*")
        return [path for path in paths if path.is_file() and not path.is_symlink()]

    def pause(self, seconds: float) -> None:
        self.scene.note_step(f"send nothing for {seconds:g} s")
        self.scene.trace.fault(self.program.lane, f"no message for {seconds:g} s")
        self.program.ends(seconds)


class RawClient(Peer):
    """The judge as a client that sends one file to the submission's server."""

    def __init__(self, server: Server, data: bytes | None = None, seqno0: int = 0):
        scene = server.scene
        server.clients += 1
        super().__init__(scene, f"{GRADER} as client {server.clients}")
        self.server, self.program, self.address = server, server.program, (HOST, server.port)
        self.dialect = Dialect(*scene.learned.get("dialect of server", ()))
        self.data = content(scene, scene.random.randint(1300, 1500)) if data is None else data
        self.name, self.seqno0 = new_name(scene), seqno0
        self.buf_size = 0
        self._last_ack = b""

    def join(self, *parts: object) -> bytes:
        return self.dialect.delimiter.join(map(str, parts)).encode()

    @property
    def start(self) -> bytes:
        return self.join("s", self.seqno0, self.name, len(self.data))

    def next_seqno(self, message: bytes) -> int:
        step = self.dialect.start_step if message == self.start else self.dialect.data_step
        return int(message.split(b"|")[1]) + step

    def any_ack(self, message: bytes) -> re.Match[bytes]:
        """Send a message; return its ack, whatever number it has."""
        self.scene.note_step(f"send `{show(message)}`")
        self.send(message)
        return self._ack(f"an ack to `{show(message)}`")

    def _ack(self, expected: str) -> re.Match[bytes]:
        reply = wait(self.listen, self.program)
        if ack := ACK.fullmatch(reply or b""):
            return ack
        raise self.failure(expected, reply)

    def exchange(self, message: bytes, note: str = "") -> re.Match[bytes]:
        """Send a message once, since the loopback loses none; return its ack."""
        awaited = self.next_seqno(message)
        expected = f"an ack with next_seqno {awaited} to `{show(message)}`{note}"
        is_special = note or message == self.start
        step = f"`{show(message)}`{note}" if is_special else "data messages, each after an ack"
        self.scene.note_step(f"send {step}")
        self.send(message)
        ack = self._ack(expected)
        if int(ack[1]) != awaited and ack[0] == self._last_ack:  # a server may repeat an ack
            ack = ACK.fullmatch(self.listen(1)) or ack
        if int(ack[1]) != awaited:
            raise self.failure(expected, ack[0])
        self._last_ack = ack[0]
        return ack

    def repeat(self, message: bytes) -> re.Match[bytes]:
        """Send a duplicate; return its ack."""
        self.scene.trace.fault(self.lane, "takes the ack as lost")
        return self.exchange(message, " again, as if its ack was lost")

    def is_acked(self, message: bytes) -> bool:
        """Send a message; tell whether an ack says that the server has taken it."""
        self.scene.note_step(f"send `{show(message)}`")
        self.send(message)
        acks = filter(None, map(ACK.fullmatch, self.replies(0.4)))
        return any(int(ack[1]) == self.next_seqno(message) for ack in acks)

    def begin(self) -> list[bytes]:
        """Send the start message; return the data messages."""
        self.buf_size = int(self.exchange(self.start)[2] or 0)
        return self.pieces()

    def pieces(self, size: int = 0) -> list[bytes]:
        """Cut the file into data messages of this size, by default well within the buf_size."""
        size = size or min(300, max(16, self.buf_size // 2 or 100))
        messages, data = [], self.data
        while data:
            header = self.join("d", self.seqno0 + 1 + len(messages), "")
            room = size - len(header)
            require(room > 0, "a buf_size with room for a header and data", f"buf_size {size}")
            messages.append(header + data[:room])
            data = data[room:]
        return messages

    def deliver(self, messages: list[bytes]) -> None:
        for message in messages:
            self.exchange(message)

    def transfer(self) -> "RawClient":
        """Send the whole file."""
        self.deliver(self.begin())
        return self

    def namesakes(self) -> list[Path]:
        return [path for path in self.server.files() if Path(self.name).stem in path.name]

    def saved(self) -> list[Path]:
        """Return the files that have the data, under any name."""
        found = []
        for path in self.server.files() if self.data else self.namesakes():
            with contextlib.suppress(OSError):  # a temporary file that has been renamed
                if path.stat().st_size == len(self.data) and path.read_bytes() == self.data:
                    found.append(path)
        return found

    def check_saved(self) -> None:
        seconds = self.scene.learned.get("time to save", SAVE_TIME)
        if not wait(self.saved, self.program, idle=seconds):
            seen = "it has acknowledged all data, but there is no such file"
            if paths := self.namesakes():
                path = min(paths, key=lambda path: len(path.name))
                seen = f"{path.name} has {path.stat().st_size} bytes that differ from what was sent"
            expected = f"the server has saved {self.name} with the {len(self.data)} bytes sent"
            raise failure(expected, seen, self.program)

    def check_name(self, exact: bool = True) -> None:
        """Check the file and its name. A prefix or suffix is charged only where `exact` is set."""

        def names() -> list[str]:
            return [path.name.strip() for path in self.saved()]  # blanks come from the delimiter

        def fits(name: str) -> bool:
            return name == self.name or (not exact and Path(self.name).stem in name)

        self.check_saved()
        if not wait(lambda: any(map(fits, names())), self.program):
            raise Failed(f"the file is called {self.name}", ", ".join(names()), certain=True)

    def check_received(self) -> None:
        """Check the file; a server that keeps sessions but saves none pays for that elsewhere."""
        if not self.scene.learned.get("only saving fails"):
            self.check_saved()


class RawServer(Peer):
    """The judge as the server to which the submission's client, now started, sends a file."""

    def __init__(self, scene: Scene, data: bytes | None = None, host: str = HOST):
        for earlier in scene.programs:  # a client may bind a fixed port of its own
            if not earlier.stopped:
                earlier.stop()
        port = scene.new_port(socket.SOCK_DGRAM)
        super().__init__(scene, f"{GRADER} as server", host, port)
        self.data = content(scene, scene.random.randint(4200, 4900)) if data is None else data
        self.name, self.buf_size = new_name(scene), 1024
        path = scene.work() / new_name(scene)
        if takes_pictures := scene.learned.get("pictures"):
            self.data = PICTURE_HEADER + content(scene, PICTURE_SIZE)
        path.write_bytes(self.data)
        if own := own_file(scene, scene.learned.get("own file", "")):
            own.parent.mkdir(parents=True, exist_ok=True)
            own.write_bytes(self.data)
        self.program = CLIENT.start(scene, port, host=host, path=path, name=self.name)
        first = wait(self.listen, self.program, idle=3)
        if not (start := START.fullmatch(first or b"")):
            raise self.failure("a start message `s | seqno0 | filename | total_size`", first)
        self.start, self.size = start, len(self.data)
        if takes_pictures and (size := re.search(rb"\|\s*(\d+)\s*$", start[2])):
            self.size = int(size[1])  # it may have converted the picture
        delimiter = " | " if b" | " in start[0] else "|"
        self.dialect = Dialect(delimiter, *scene.learned.get("steps of client", ()))

    def ack(self, message: re.Match[bytes], lost: bool = False) -> None:
        """Acknowledge a start or data message."""
        if lost:
            self.scene.note_step(f"lose the ack to `{show(message[0])}`")
        parts = ["a", int(message[1]) + self.dialect.data_step]
        if message is self.start:
            parts = ["a", int(message[1]) + self.dialect.start_step, self.buf_size]
        self.send(self.dialect.delimiter.join(map(str, parts)).encode(), lost)

    def follow(self, message: re.Match[bytes]) -> re.Match[bytes]:
        """Acknowledge a message; return the next data message. A retry may cross the ack."""
        self.scene.note_step(f"send acks, with the buf_size {self.buf_size}")
        self.ack(message)
        for _ in range(4):
            if (datagram := wait(self.listen, self.program)) != message[0]:
                break
        if datagram != message[0] and (data := DATA.fullmatch(datagram or b"")):
            return data
        raise self.failure(f"the next data message after the ack to `{show(message[0])}`", datagram)

    def retry(self, message: re.Match[bytes]) -> bytes | None:
        """Lose the ack to a message; return the client's next datagram."""
        self.ack(message, lost=True)
        return wait(self.listen, self.program, idle=RETRY_TIME)

    def collect(self) -> list[re.Match[bytes]]:
        """Acknowledge messages until the file's size is reached; return the data messages."""
        messages, left = [self.start], self.size
        while left > 0:
            messages.append(self.follow(messages[-1]))
            left -= len(messages[-1][2]) or 1
        self.ack(messages[-1])
        return messages[1:]

    def check_file(self) -> list[re.Match[bytes]]:
        """Receive the file and compare it; return the data messages."""
        messages = self.collect()
        found = b"".join(message[2] for message in messages)
        expected = f"the {len(self.data)} bytes of the file, in order"
        require(found == self.data, expected, f"{len(found)} other bytes")
        return messages

    def check_end(self) -> None:
        """Check that the client ends after the last ack; it may send an empty piece first."""

        def has_ended() -> bool:
            if last := DATA.fullmatch(self.listen()):
                self.ack(last)
            return not self.program.running

        wait_for(has_ended, "the client ends after the last ack", self.program, idle=3)

    def fall_silent(self, message: re.Match[bytes]) -> int:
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
