"""Lab 2: start server and client, read the client's results, and ask as it does."""

import contextlib
import itertools
import re
import select
import socket
import struct
from dataclasses import dataclass, field

from labtools.author import (
    GRADER,
    HOST,
    Failed,
    Program,
    Record,
    Scene,
    Segment,
    TcpRelay,
    Unobservable,
    failure,
    pass_time,
    show_bytes,
    sources,
    wait,
)
from labtools.checks import primes
from labtools.checks.habits import CLIENT_FORMS, SERVER_FORMS, Role
from labtools.checks.lab02.invariants import Answer, Question

PORT = 5555
SERVER = Role("server", SERVER_FORMS, (PORT,), words=["PORT"])
CLIENT = Role("client", CLIENT_FORMS, (PORT,), words=["PORT"])
NUMBER_TIME = 40.0  # s for one answer; some programs divide by every smaller number
# s that a program may sleep, such as a worker between two looks at the queue. Programs choose 3 or
# 5 s, and a limit equal to theirs would leave the verdict to chance.
PAUSE_TIME = 4.0
STOP_TIME = 5.0  # s
ADDRESS = re.compile(r"\('[^']*', \d+\)|(?:\d+\.){3}\d+(?::\d+)?|localhost(?::\d+)?")
PACKINGS = ">q", "<q", ">i", "<i"


def results(output: str, numbers: list[int] = primes.TWELVE) -> list[bool | None]:
    """Return the client's verdicts on its twelve numbers, from any form of output."""
    text = ADDRESS.sub("", output)
    found = primes.verdicts(text, numbers)
    if len(set(found)) > 1:
        return found
    lines = [verdict for verdict in map(primes.verdict, text.splitlines()) if verdict is not None]
    words = re.findall(r"\b(true|false|0|1)\b", text, re.I)
    tokens = [word.lower() in ("true", "1") for word in words]
    listed: list[bool] = tokens if len(tokens) == 12 else max(lines, tokens, key=len)
    return [*listed[-12:]] if len(listed) >= 12 else found


def _time_for(number: int) -> float:
    """Return the seconds that a server may compute for a number; 0 for the usual time."""
    return NUMBER_TIME if number > 10**6 else 0.0


def wrong_among(numbers: list[int], found: list[bool | None]) -> list[int]:
    """Return the numbers whose verdict is wrong or missing."""
    pairs = zip(numbers, found, strict=True)
    return [number for number, verdict in pairs if verdict != primes.is_prime(number)]


@dataclass
class Dialect:
    """The messages that a student has chosen. Bytes are kept as Latin-1 text."""

    packing: str = ""  # a format of `struct`, or "" for decimal digits
    before: str = ""
    after: str = ""
    farewell: str = ""  # what the client sends after its last number
    connects_anew: bool = False  # for each number
    replies: dict[str, bool] = field(default_factory=dict)  # the verdict, by `shape`

    def number(self, number: int) -> bytes:
        return struct.pack(self.packing, number) if self.packing else b"%d" % number

    def request(self, number: int) -> bytes:
        return self.before.encode("latin-1") + self.number(number) + self.after.encode("latin-1")

    def shape(self, number: int, reply: bytes) -> str:
        """Return a reply without its number, to compare it with others."""
        if reply.decode("latin-1") not in self.replies:  # "1" may be a verdict
            reply = reply.replace(self.number(number), b"#", 1).replace(b"%d" % number, b"#", 1)
        return reply.decode("latin-1")


@dataclass
class Habits:
    """What the gate has seen of the two programs."""

    pair_works: bool = False
    sends_one_message: bool = False  # with all twelve numbers
    dialect: Dialect | None = None  # None: only the student's client can ask the server


class Server:
    """The submission's server, running."""

    def __init__(self, scene: Scene) -> None:
        self.scene = scene
        self.port = scene.new_port()
        self.program = SERVER.listen(scene, self.port)
        self.program.port = self.port
        self.dialect = scene.known(Habits).dialect

    def connect(self, lane: str = f"{GRADER} as idle client") -> socket.socket:
        """Open a connection and send nothing."""
        self.scene.trace.message(lane, self.program.lane, "connect")
        try:
            return self.scene.enter_context(socket.create_connection((HOST, self.port), 5))
        except OSError as error:
            raise failure("a connection", str(error), self.program) from None

    def ask(self, numbers: list[int]) -> list[bool | None]:
        """Return its verdicts on twelve numbers; where its messages are unknown, by its client."""
        if self.dialect:
            return LearnedClient(self, self.dialect).ask(numbers)
        run = Run(self, numbers).finish()
        if run.numbers != numbers:
            raise Unobservable("the messages are of an unknown kind, and no source has the numbers")
        return run.results()

    def blame_for(self, number: int, failed: Failed) -> Failed:
        """If it has sent its client a wrong verdict on this number, show the lines behind that."""
        lane = self.program.lane
        wrong_verdict = not primes.is_prime(number)
        for request, reply in itertools.pairwise(self.scene.history.of(Segment)):
            is_asked = request.receiver == lane and re.search(rb"\b%d\b" % number, request.data)
            verdict = primes.verdict(reply.data.decode("latin-1"))
            if is_asked and reply.sender == lane and verdict is wrong_verdict:
                failed.evidence = [request, reply]
                failed.lane = lane
                failed.notes.culprit = lane
        return failed

    def check_serves(self) -> None:
        """Raise Failed unless it answers a client, rightly or wrongly."""
        numbers = primes.easy(self.scene.random, 12)
        if self.dialect:
            self.ask(numbers)
        else:
            Run(self, numbers).finish()


class Run:
    """The submission's client at work, behind a relay that records its messages.

    Args:
        numbers: replace the task's twelve in its source, if they stand there.
    """

    def __init__(self, server: Server, numbers: list[int], relay: TcpRelay | None = None) -> None:
        scene = server.scene
        code = b"".join(path.read_bytes() for path in sources(scene.folder))
        can_change = sum(b"%d" % number in code for number in primes.TWELVE) > 6
        self.numbers = numbers if can_change else primes.TWELVE
        pairs = zip(primes.TWELVE, self.numbers, strict=True)
        changes = {old: new for old, new in pairs if old != new}
        self.server = server
        self.relay = relay or TcpRelay(scene, server.port)
        step = f"relay port {self.relay.port} to {server.port}, to see the messages"
        scene.note_step(step, is_own=True)
        self.client = CLIENT.start(scene, self.relay.port, numbers=changes)
        self.client.close_stdin()  # some wait for Enter before they end
        self.relay.lanes = self.client.lane, server.program.lane

    def results(self) -> list[bool | None]:
        return results(self.client.out, self.numbers)

    def record_results(self) -> None:
        """Put the printed verdicts into the history, unless the client may have made some up."""
        if all(reply for _, reply in self.relay.exchanges()[: len(self.numbers)]):
            server = self.server.program.lane
            client = self.client.lane
            for number, verdict in zip(self.numbers, self.results(), strict=True):
                said = {True: b"prime", False: b"not prime", None: b""}[verdict]
                answer = Answer(number, said, verdict, sender=server, receiver=client)
                self.server.scene.history.add(answer)

    def wait(self) -> None:
        """Wait until the client ends, or no more messages pass."""
        programs = (self.client, self.server.program)
        count = 0
        busy = _time_for(max(self.numbers))

        def goes_on() -> bool:
            return len(self.relay.pieces) > count or not self.client.running

        while count < 200 and wait(goes_on, *programs, idle=PAUSE_TIME, busy=busy):
            count = len(self.relay.pieces)
            if self.client.ends(0):
                break

    def finish(self) -> Run:
        """Wait for the client; raise Failed unless the server has answered most of its numbers."""
        self.wait()
        exchanges = self.relay.exchanges()
        sent = sum(len(request) for request, _ in exchanges)
        got = sum(len(reply) for _, reply in exchanges)
        is_served = len(exchanges) > 6 or self.results().count(None) < 6
        is_echo = all(request == reply for request, reply in exchanges)
        if min(sent, got) < 6 or not is_served or is_echo:
            raise self._broken_off(exchanges)
        return self

    def _broken_off(self, exchanges: list[tuple[bytes, bytes]]) -> Failed:
        expected = "the client sends its numbers, and the server its verdicts"
        if not exchanges:
            return self.failure(expected, "the client sends nothing")
        turns = ["..."] if len(exchanges) > 3 else []
        for request, reply in exchanges[-3:]:
            turns.append(f"{request[:60]!r} -> {reply[:60]!r}" if reply else repr(request[:60]))
        sent = f"the client sends {'; '.join(turns)}"
        _, last_reply = exchanges[-1]
        if last_reply:
            return self.failure(expected, f"{sent}, and no more")
        seen = f"{sent}, and the server does not answer"
        if self.server.dialect:  # It has answered the grader's own client.
            return self.failure(expected, seen)
        return failure(expected, seen, self.server.program, self.client)

    def failure(self, expected: str, seen: str = "") -> Failed:
        return failure(expected, seen, self.client, self.server.program)


class LearnedClient:
    """Asks the server for any number, with messages like those that its client has sent."""

    def __init__(self, server: Server, dialect: Dialect, lane: str = f"{GRADER} as client") -> None:
        self.server = server
        self.dialect = dialect
        self.lane = lane
        self.scene = server.scene
        self.program = server.program
        self.answers = 0

    def ask(self, numbers: list[int], pause: float = 0.0) -> list[bool | None]:
        """Return the server's verdicts; raise Failed if an answer is missing."""
        known = self.dialect.replies
        return [known.get(shape, primes.verdict(shape)) for shape in self.shapes(numbers, pause)]

    def shapes(self, numbers: list[int], pause: float = 0.0) -> list[str]:
        asked = numbers if len(numbers) <= 12 else f"{len(numbers)} numbers"
        self.scene.note_step(f"connect, ask for {asked}, and disconnect")
        found: list[str] = []
        groups = [[number] for number in numbers] if self.dialect.connects_anew else [numbers]
        for group in groups:
            sock = self.server.connect(self.lane)
            for number in group:
                pass_time(pause if found else 0)
                self._ask(sock, number)
                found.append(self._receive(sock, number))
            if self.dialect.farewell:
                self._send(sock, self.dialect.farewell.encode("latin-1"))
                self._read(sock, 0.05)
            sock.close()  # After a failure it stays open, or the server would stop hanging.
        return found

    def _ask(self, sock: socket.socket, number: int) -> None:
        question = self.scene.history.add(Question(number, sender=self.lane))
        self._send(sock, self.dialect.request(number), question)

    def _send(self, sock: socket.socket, data: bytes, record: Record | None = None) -> None:
        event = self.scene.trace.message(self.lane, self.program.lane, show_bytes(data))
        if record:
            record.events.append(event)
        with contextlib.suppress(OSError):  # the missing answer shows it
            sock.sendall(data)

    @staticmethod
    def _read(sock: socket.socket, seconds: float) -> bytes:
        with contextlib.suppress(OSError):
            if select.select([sock], [], [], seconds)[0]:
                return sock.recv(4096)
        return b""

    def _receive(self, sock: socket.socket, number: int) -> str:
        """Return a reply's shape: everything until it equals a known one, or until a pause."""
        busy = _time_for(number)
        wait(
            lambda: select.select([sock], [], [], 0.02)[0], self.program, idle=PAUSE_TIME, busy=busy
        )
        reply = b""
        shape = ""
        while shape not in self.dialect.replies and len(reply) < 4096:
            data = self._read(sock, 0.1)
            if not data:
                break
            reply += data
            shape = self.dialect.shape(number, reply)
        if not reply:
            raise failure(f"an answer to {number}", "none", self.program)
        answer = Answer(
            number,
            reply,
            self.dialect.replies.get(shape),
            sender=self.program.lane,
            receiver=self.lane,
        )
        event = self.scene.trace.message(answer.sender, self.lane, show_bytes(reply))
        answer.events.append(event)
        self.scene.history.add(answer)
        self.answers += 1
        return shape


def client_connects(scene: Scene, host: str = HOST) -> tuple[Program, socket.socket]:
    """Start the client with the grader as its server; return it with its connection."""
    port = scene.new_port()
    with socket.create_server((host, port)) as listener:
        client = CLIENT.start(scene, port, host=host)
        expected = f"the client connects to {host}:{port}"
        wait(lambda: select.select([listener], [], [], 0)[0], client, idle=3, expected=expected)
        scene.trace.message(client.lane, f"{GRADER} as server", "connect")
        connection, _ = listener.accept()
        return client, scene.enter_context(connection)
