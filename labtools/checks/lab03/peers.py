"""Lab 3: each program alone, with the grader at the other end of all its sockets.

The gate tries many command lines, so these waits end when a program is idle, and not after the
fixed time of a ZmqPeer's own.
"""

import contextlib
import re
import time
from collections.abc import Iterator
from dataclasses import dataclass, field

from labtools.author import Failed, Program, Scene, ZmqPeer, listening_ports, wait
from labtools.checks.habits import Role
from labtools.common.words import listed

FORMS = "{0} {1}", "{1} {0}", "{host}:{0} {host}:{1}", "{host} {0} {1}", ""
SERVER_FORMS = (
    "{0} {1} {2} {3}",
    "{1} {0} {2} {3}",
    "{1} {0} {3} {2}",
    "{0} {1} {3} {2}",
    "{2} {3} {0} {1}",
    "{0} {2} {1} {3}",
    "{host} {0} {1} {2} {3}",
    "{host}:{0} {host}:{1} {host}:{2} {host}:{3}",
    "",
)
_OF_CLIENTS = ("CLIENT_IN", "CLIENT_OUT")
_OF_WORKERS = ("WORKER_IN", "WORKER_OUT")
SERVER = Role("server", SERVER_FORMS, (5555, 5556, 5557, 5558), words=_OF_CLIENTS + _OF_WORKERS)
CLIENT = Role("client", FORMS, (5555, 5556), words=_OF_CLIENTS)
PRIME = Role("prime", FORMS, (5557, 5558), words=_OF_WORKERS)
GCD = Role("gcd", FORMS, (5557, 5558), words=_OF_WORKERS)
SOCKETS = "client_inputs", "client_outputs", "worker_inputs", "worker_outputs"
# What makes a client look for answers. Some skip an empty line, or end at it.
NUDGE = "isprime 2"
NUDGE_ANSWER = "2 is prime"
JOIN_TIME = 0.1  # s from a handshake until the grader's own subscription has arrived
POLL_TIME = 4.0  # s for which a program may wait on one socket before it looks at the other
_RESULT_TIME = 0.2  # s to listen to a worker after a line that needs no answer
_SUBSCRIBING = frozenset({"subscribe", "setsockopt", "setsockopt_string", "set", "set_string"})
_BUSY_TIME = 2.0  # s for which a client may wait for answers before it reads the next line


@dataclass
class Habits:
    """What the gate has seen of the four programs."""

    is_complete: bool = False  # The gate has ended.
    server_listens: bool = False
    unbound: list[str] = field(default_factory=list)  # sockets that the server has not bound
    # By role, the socket that it binds where it should connect, or the reverse.
    reverses: dict[str, str] = field(default_factory=dict)
    confirmation: str = "ok"  # the server's reply to a line, with "{}" for that line
    together: list[str] = field(default_factory=list)  # roles that work with their own partners
    terse: set[str] = field(default_factory=set)  # workers whose answers do not name the numbers


class _Link:
    """The grader's end of one of the task's sockets, with text for messages."""

    def __init__(self, scene: Scene, role: Role, kind: str, name: str, port: int = 0) -> None:
        self.scene = scene
        self.name = name
        self._awaits_subscription = kind == "PUB"
        self.peer = ZmqPeer(
            scene,
            kind,
            port=port or scene.new_port(),
            bind=self._binds_for(role),
            topics=[b"isprime", b"gcd", b"hello"] if name == "worker_inputs" else [b""],
            show=lambda data: f"{name}: {data.decode('latin-1')}",
            strict=True,
        )
        self.is_connected = self.peer.is_connected

    def _binds_for(self, role: Role) -> bool:
        """Tell whether the grader binds, because a program of this role connects."""
        self.is_reversed = self.name == self.scene.known(Habits).reverses.get(role.name)
        return (role is SERVER) == self.is_reversed

    def talk_to(self, program: Program) -> None:
        """Name the program at the other end."""
        self.program = program
        self.peer.program = program

    def send(self, text: str) -> None:
        """Send a message; publish it only once the program has subscribed."""
        self.await_subscription(POLL_TIME)
        self.peer.post(text.encode("latin-1"))

    @contextlib.contextmanager
    def awaiting_effect(self, text: str, output: _Link) -> Iterator[None]:
        """Mark the wait for what a program does with a published message, for its report."""
        try:
            yield
        except Failed as failed:
            topics = [topic.decode("latin-1") for topic in self.peer.subscriptions()]
            failed.notes.has_connected = bool(topics) and output.is_connected()
            if topics and not text.startswith(tuple(topics)):
                quoted = listed([f'"{topic}"' for topic in topics])
                why = f"{self.program.title} has not got `{text}`: it subscribes only to {quoted}"
                failed.seen = f"{why}\n{failed.seen}"
                failed.notes.methods = _SUBSCRIBING
                # The gate has yet to see whether the student's own server adds that topic.
                failed.certain |= self.scene.known(Habits).is_complete
            raise

    def await_subscription(self, idle: float = 2.0) -> None:
        """Raise Failed unless the program subscribes to anything, if the grader publishes."""
        if self._awaits_subscription:
            expected = f"{self.program.title} subscribes to {self.name} with a SUB socket"
            wait(self.peer.subscriptions, self.program, idle=idle, expected=expected)
            self._awaits_subscription = False

    def take(self, seconds: float = 0.01) -> list[str]:
        """Return the next message in a list, which is empty if none comes in this time."""
        data = self.peer.poll(seconds)
        return [] if data is None else [data.decode("latin-1")]

    def expect(self, text: str) -> None:
        """Wait for a message with this text; an echo of the command may come before or with it."""

        def has_come() -> bool:
            return any(text.strip() in message for message in self.take())

        expected = f"{self.program.title} sends `{text}` to {self.name}"
        wait(has_come, self.program, idle=POLL_TIME, expected=expected)


def _start(scene: Scene, role: Role, *links: _Link) -> Program:
    program = role.start(scene, *(link.peer.port for link in links))
    for link in links:
        link.talk_to(program)
    return program


class Worker:
    """A worker of the submission, with the grader as its server."""

    def __init__(self, scene: Scene, role: Role) -> None:
        self.inputs = _Link(scene, role, "PUB", "worker_inputs")
        self.outputs = _Link(scene, role, "SUB", "worker_outputs")
        self.program = _start(scene, role, self.inputs, self.outputs)
        self.inputs.await_subscription()
        # Some workers connect only when they have an answer.
        wait(self.outputs.is_connected, self.program, idle=0.5, busy=2)
        self.outputs.take(JOIN_TIME)

    def ask(self, command: str) -> str:
        """Return its answer to a command."""
        self.tell(command, 0)
        expected = f"{self.program.title} answers `{command}` on worker_outputs"
        try:
            with self.inputs.awaiting_effect(command, self.outputs):
                return wait(self.outputs.take, self.program, expected=expected)[0]
        except Failed as failed:
            self.blame(failed)
            raise

    def blame(self, failed: Failed) -> None:
        """Make a failure show only this worker's code, since no other program sends to it."""
        failed.lane = self.program.lane
        failed.notes.culprit = self.program.lane

    def tell(self, line: str, seconds: float = _RESULT_TIME) -> list[str]:
        """Send a line; return what is left of earlier ones, and what comes within this time."""
        texts = []
        for _ in range(10):
            texts += self.outputs.take(0)
        self.inputs.scene.note_step(f"send to {self.program.role}: {line}")
        self.inputs.send(line)
        if seconds:
            texts += self.outputs.take(seconds)
        return texts


class Server:
    """The submission's server, with the grader as a client and as the workers."""

    def __init__(self, scene: Scene) -> None:
        self.scene = scene
        self.ports = [scene.new_port() for _ in range(4)]
        self.program = SERVER.listen(scene, *self.ports)
        bound = listening_ports()
        sockets = zip(SOCKETS, self.ports, strict=True)
        self.unbound = [name for name, port in sockets if port not in bound]
        habits = scene.known(Habits)
        if not habits.server_listens:
            habits.server_listens = True
            habits.unbound = self.unbound
        self.client_inputs = self._connect(0, "REQ", "REP")
        self.client_outputs = self._connect(1, "SUB", "PUB")

    def _connect(self, place: int, kind: str, server_kind: str) -> _Link:
        name = SOCKETS[place]
        port = self.ports[place]
        link = _Link(self.scene, SERVER, kind, name, port)
        link.talk_to(self.program)
        expected = f"the server binds {name}, a {server_kind} socket, to port {port}"
        # Some servers bind a PUB socket only when they have something to publish.
        if kind != "SUB" or name not in self.unbound or link.is_reversed:
            wait(link.is_connected, self.program, idle=1, expected=expected)
        return link

    def connect_workers(self) -> None:
        """Connect to the workers' two sockets."""
        self.worker_inputs = self._connect(2, "SUB", "PUB")
        self.worker_outputs = self._connect(3, "PUB", "SUB")
        self.worker_inputs.take(JOIN_TIME)

    def submit(self, line: str) -> None:
        """Send a line as a client."""
        self.scene.note_step(f"send to client_inputs: {line}")
        self.client_inputs.send(line)

    def pass_on(self, answer: str) -> None:
        """Send an answer as a worker, and wait until it comes to the clients."""
        self.worker_outputs.send(answer)
        with self.worker_outputs.awaiting_effect(answer, self.client_outputs):
            self.client_outputs.expect(answer)

    def confirmation(self) -> str:
        """Return its reply to the last line, which may be any text."""
        expected = "the server replies to each line on client_inputs"
        return wait(self.client_inputs.take, self.program, idle=POLL_TIME, expected=expected)[0]


class Client:
    """The submission's client, with the grader as its server."""

    def __init__(self, scene: Scene) -> None:
        self.scene = scene
        self.inputs = _Link(scene, CLIENT, "REP", "client_inputs")
        self.outputs = _Link(scene, CLIENT, "PUB", "client_outputs")
        self.program = _start(scene, CLIENT, self.inputs, self.outputs)

    def _confirm(self) -> list[str]:
        """Return the client's next line, if any, and reply as its own server would."""
        if lines := self.inputs.take():
            self.inputs.send(self.scene.known(Habits).confirmation.replace("{}", lines[0]))
            if lines[0].strip() == NUDGE:
                self.outputs.send(NUDGE_ANSWER)
        return [line.strip() for line in lines]

    def submit(self, line: str) -> None:
        """Type a line, and wait until the client has sent it."""
        self.scene.note_step(f"type in the {self.program.lane}: {line}")
        self.program.type(line)
        expected = f"the client sends `{line}` to client_inputs with a REQ socket"
        wait(self.inputs.is_connected, self.program, expected=expected)
        wait(lambda: line in self._confirm(), self.program, idle=POLL_TIME, expected=expected)

    def show(self, answer: str) -> None:
        """Publish an answer, and wait until the client prints it."""
        screen = Screen(self.program, NUDGE)
        self.scene.note_step(f"send to client_outputs: {answer}")
        self.outputs.send(answer)

        def is_printed() -> bool:
            self._confirm()
            return bool(screen.find(re.escape(answer.strip())))

        with self.outputs.awaiting_effect(answer, self.inputs):
            wait(is_printed, self.program, idle=POLL_TIME, expected=f"the client prints `{answer}`")


class Screen:
    """What a client prints from now on. Many print answers only after a line is typed."""

    def __init__(self, client: Program, line: str = "", pause: float = 0.4) -> None:
        self.client = client
        self.line = line
        self.pause = pause
        self.begin = len(client.out)
        self.pressed = time.monotonic()

    @property
    def text(self) -> str:
        return self.client.out[self.begin :]

    def find(self, pattern: str) -> re.Match[str] | None:
        """Return the first match so far; without one, type the line now and then."""
        match = re.search(pattern, self.text)
        late = time.monotonic() - self.pressed - self.pause
        # Lines pile up in a client that is still busy with one, but not every system shows that.
        if not match and late > 0 and (self.client.awaits_input() or late > _BUSY_TIME):
            self.client.type(self.line)
            self.pressed = time.monotonic()
            self.pause *= 1.3
        return match
