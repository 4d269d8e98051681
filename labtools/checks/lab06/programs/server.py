"""Labs 6 and 6b: one server under test, its config.conf, and calls to it."""

import contextlib
import copy
import re
import threading
from collections.abc import Sequence
from pathlib import Path

import grpc
from google.protobuf.descriptor import MethodDescriptor
from google.protobuf.message import Message

from labtools.author import (
    GRADER,
    HOST,
    Caller,
    Cluster,
    Failed,
    Scene,
    await_server,
    fill,
    flat,
    require,
    show,
    status_of,
    unfold,
)
from labtools.checks.lab06.programs.habits import SERVER, Habits
from labtools.checks.lab06.programs.settings import Settings, Times
from labtools.rules import startup
from labtools.rules.messages import build, numbers, places
from labtools.rules.task import APPEND, RPCS, VOTE

CALL_TIME = 3.0  # s
STATE = re.compile(r"I am (?:a |the )?(follower|candidate|leader)\W{1,4}Term:? *(\d+)", re.I)


def described(scene: Scene, name: str) -> MethodDescriptor:
    """Return the submission's method for one of RPCS."""
    settings = scene.known(Settings)
    expected = f"the RPC {settings.rpcs.get(name, name)}"
    method: MethodDescriptor = scene.services.find(settings.pattern_for(name), expected)
    return method


def offered(scene: Scene) -> dict[MethodDescriptor, str]:
    """Return the task's names for those of RPCS that the submission has."""
    names = {}
    for name in RPCS:
        with contextlib.suppress(Failed):  # only a check that needs an RPC fails without it
            names[described(scene, name)] = name
    return names


def choose_ports(scene: Scene, count: int) -> list[int]:
    """Return ports for a config.conf; for servers that ignore the file, their own."""
    if first := scene.known(Habits).fixed_port:
        return list(range(first, first + count))
    return [scene.new_port() for _ in range(count)]


def times_of(scene: Scene) -> Times:
    return scene.known(Settings).times


def patience(scene: Scene) -> float:
    """Return the timeout of a wait for an election; the gate has seen how soon they begin."""
    return scene.known(Habits).patience


def configure(scene: Scene, folder: Path, ports: Sequence[int]) -> None:
    """Write config.conf, or the file that a teacher's variation has in its place."""
    settings = scene.known(Settings)
    text = Cluster.config_text(settings.config_line, ports)
    startup.write_config(folder, scene.scripts.values(), text, settings.config)


class Server:
    """A server in a copy of the submission, whose config.conf has these ports."""

    def __init__(self, scene: Scene, number: int, ports: Sequence[int]) -> None:
        why = scene.known(Habits).no_server
        require(not why, "a server that listens on its port", why, certain=True)
        self.scene = scene
        self.id = number
        self.ports = ports
        self.port = ports[number]
        self.lane = f"server {number}"
        folder = scene.copy_folder()
        configure(scene, folder, ports)
        peers = ",".join(f"{HOST}:{port}" for port in ports)  # for a variation's command line
        self.program = SERVER.start(
            scene, lane=self.lane, folder=folder, id=number, port=self.port, peers=peers
        )
        self.program.title = self.lane
        self.caller = Caller(f"{HOST}:{self.port}", scene, self.lane)
        scene.callback(self.caller.close)

    def called_by(self, lane: str) -> Server:
        """Return the same server, with calls that come from another lane."""
        other = copy.copy(self)
        other.caller = Caller(f"{HOST}:{self.port}", self.scene, self.lane, lane)
        self.scene.callback(other.caller.close)
        return other

    def wait(self) -> set[int]:
        """Wait until it listens; return the ports."""
        expected = f"{self.lane} listens on port {self.port}"
        return await_server(self.program, self.port, expected)

    def states(self) -> list[tuple[str, int]]:
        """Return each (state, term) that it has printed."""
        return [(state.lower(), int(term)) for state, term in STATE.findall(self.program.out)]

    def call(self, name: str, *values: int | str, timeout: float = CALL_TIME) -> Message:
        """Return the reply to a call; raise Failed if there is none."""
        method = described(self.scene, name)
        if name in (VOTE, APPEND):
            request = build(method.input_type, *map(int, values))
        else:
            request = fill(method.input_type, values)
        if self.caller.sender == GRADER:  # concurrent clients are one step together
            self.scene.note_step(f"call {name}({show(request)}) at {self.lane}")
        return self.send(name, request, timeout)

    def send(self, name: str, request: Message, timeout: float = CALL_TIME) -> Message:
        """Return the reply to a request; raise Failed if there is none."""
        try:
            reply: Message = self.caller.send(described(self.scene, name), request, timeout)
        except grpc.RpcError as error:
            seen = f"{status_of(error)}\n{self.program.tail()}"
            certain = error.code() == grpc.StatusCode.UNIMPLEMENTED
            raise Failed(f"an answer to {name}", seen, self.lane, certain) from None
        return reply

    def attempt(self, name: str, *values: int | str, timeout: float = CALL_TIME) -> Message | None:
        """Return the reply to a call, or None if there is none."""
        with contextlib.suppress(Failed):
            return self.call(name, *values, timeout=timeout)
        return None

    def launch(self, name: str, *values: int | str) -> list[Message | None]:
        """Make a call that may block; return a list that gets its reply later."""
        described(self.scene, name)
        replies: list[Message | None] = []

        def call() -> None:
            replies.append(self.attempt(name, *values, timeout=30))

        threading.Thread(target=call, daemon=True).start()
        return replies

    def term(self) -> int:
        """Return its term, which it tells when it refuses a request of term 0, or else prints."""
        printed: list[tuple[str, int]] = []
        for name in (VOTE, APPEND):
            reply = self.attempt(name, 0, (self.id + 1) % len(self.ports))
            if reply is None:
                continue
            found = numbers(reply)
            if found and found[0]:
                return found[0]
            if not found:
                printed = self.states()
        return max((term for _, term in printed), default=0)

    def suspend(self, seconds: int) -> None:
        self.scene.trace.fault(self.lane, f"suspended for {seconds} s")
        self.launch("Suspend", seconds)

    def named(self, reply: Message | None) -> int | None:
        """Return the server whose id and address are in a reply of GetLeader."""
        if reply is None:
            return None
        if self.scene.known(Settings).leader_address:
            return self.named_in(" ".join(map(str, flat(unfold(reply)))))
        slots = places(reply)
        if not slots:
            return None
        holder, field = slots[0]
        if field.has_presence and not holder.HasField(field.name):
            return None
        found = numbers(reply)
        return found[0] if found and found[0] >= 0 else None

    def named_in(self, text: str) -> int | None:
        """Return the server whose id and address are in a text."""
        rest, hosts = re.subn(rf"{HOST}|localhost", " ", text)
        if not hosts:
            return None
        found = set(map(int, re.findall(r"\d+", rest)))
        return next((i for i, port in enumerate(self.ports) if {i, port} <= found), None)
