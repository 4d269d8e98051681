"""Start several programs with a relay on every link, so that all their messages are seen.

Each program has ports of its own for its peers: where program 0 listens on 13001, program 1 is
told the port of the relay from 1 to 0. A program's own port stays what it is, since it listens
there, and may look for itself in a list.
"""

import contextlib
import socket
import threading
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

from google.protobuf.message import Message

from labtools.harness import commands
from labtools.harness.addresses import with_ports
from labtools.harness.grpc_relay import Relay, await_server
from labtools.harness.grpc_server import GrpcServer
from labtools.harness.network import Fault
from labtools.harness.program import HOST, Program
from labtools.harness.scene import Scene
from labtools.harness.steps import OwnStep
from labtools.harness.udp import UdpLink
from labtools.harness.verdicts import require
from labtools.harness.wire import Recorder
from labtools.records.history import Record

_PROTOCOLS = {"grpc": socket.SOCK_STREAM, "tcp": socket.SOCK_STREAM, "udp": socket.SOCK_DGRAM}


class Cluster:
    """Start `count` programs of a role, each in its own folder, with a relay on every link.

        nodes = Cluster(scene, "node", 3, config="nodes.conf")
        scene.network.isolate("node 0")
        nodes.grpc(1).call("Add", 2)

    A relay is a proxy of the grader, which records messages and can drop them. The ids begin at 0.
    `nodes[0]` is a `Program`, which faults and diagrams know as "node 0". The role's command
    line may have ID, PORT and PEERS, which is `host:port,...` of all nodes in the order of their
    ids. It may also have DATA, a folder that the node finds again after a restart: see `data`.

    Args:
        protocol: "grpc", "tcp", or "udp" for programs that send from the port on which they listen.
        config, config_line: the name of a file that each node gets in its folder, with a line in
            this format for every node.
        start: a function `start(cluster, id)` that starts a node in another way.
        ports: on which the nodes listen (default: new ones).
        swaps_ports: for gRPC messages that carry addresses, as in Chord. The relays replace those
            ports by their own, so that no call bypasses them. The history has the real ports.
        down: the ids of nodes that do not run until you pass them to the method `start`.
    """

    def __init__(
        self,
        scene: Scene,
        role: str,
        count: int,
        protocol: str = "grpc",
        *,
        config: str = "",
        config_line: str = "{id} {host} {port}",
        start: Callable[[Cluster, int], Program] | None = None,
        ports: Sequence[int] = (),
        swaps_ports: bool = False,
        down: Sequence[int] = (),
    ) -> None:
        if protocol not in _PROTOCOLS:
            raise ValueError(f"the protocol is one of {', '.join(_PROTOCOLS)}, not {protocol!r}")
        self.config_text(config_line, [0])  # This raises for a bad format before any start.
        self._config_line = config_line
        self.lanes: list[str] = []  # by id
        self.ports: list[int] = []  # on which they listen, by id
        self._scene = scene
        self._role = role
        self._config = config
        self._protocol = protocol
        self._kind = _PROTOCOLS[protocol]
        self._swaps_ports = swaps_ports
        self._start = start or Cluster._run
        self._programs: dict[int, Program] = {}
        self._folders: dict[int, Path] = {}
        self._data: dict[int, Path] = {}
        self._operations: list[Any] = []
        self._aliases: dict[tuple[str, int], int] = {}  # by the sender's lane and the receiver's id
        self._ids: dict[int, int] = {}  # by port, real or alias
        self._relays: dict[int, Any] = {}  # by alias; each starts when its port is first given out
        self._lock = threading.Lock()
        for number in range(count):
            self._add("", ports[number] if ports else 0)
        self.start(*(number for number in range(count) if number not in down))

    @staticmethod
    def config_text(line: str, ports: Sequence[int]) -> str:
        """Return a configuration file with a line in this format for each port."""
        with contextlib.suppress(AttributeError, LookupError, TypeError, ValueError):
            if "{port" in line:
                rows = (line.format(id=i, host=HOST, port=port) for i, port in enumerate(ports))
                return "".join(f"{row}\n" for row in rows)
        raise ValueError(f"config_line has {{port}}, and perhaps {{id}} and {{host}}; not {line!r}")

    def __getitem__(self, number: int) -> Program:
        return self._programs[number]

    def __iter__(self) -> Iterator[Program]:
        return iter(self._programs.values())

    @property
    def operations(self) -> list[Any]:
        """A property: the operations of all its clients; see ClusterClient."""
        return self._operations

    @property
    def alive(self) -> list[int]:
        """A property: the ids of the programs that the check has started, and has not killed."""
        return sorted(number for number, program in self._programs.items() if not program.stopped)

    def kill_at(
        self,
        when: Callable[[Any], object],
        what: str = "a chosen message",
        *,
        replies: bool = False,
    ) -> Fault:
        """Kill the sender of the first message for which `when(message)` holds.

        With `replies`, kill the node that replies to it. The message arrives after the kill. `what`
        names the message in the report.
        """

        def kill(message: Record) -> bool:
            lane = message.receiver if replies else message.sender
            is_due = lane in self.lanes and bool(when(message))
            if is_due:
                self[self.lanes.index(lane)].kill()
            return is_due

        return self._scene.network.once(kill, f"the sender of {what} will be killed", replies)

    def start(self, *ids: int) -> None:
        """Start the nodes with these ids, as after `nodes[0].kill()`; wait until they listen."""
        for number in ids:
            self._launch(number)
        with self._scene.essential():
            for number in ids:
                self.await_port(self[number])

    def await_port(self, program: Program) -> None:
        """Wait until one of its programs listens; raise Failed if it does not."""
        expected = f"{program.title} listens on port {program.port}"
        if self._protocol == "udp":
            found = self._scene.wait_for_port(program, program.port, expected, self._kind)
        else:
            found = await_server(program, program.port, expected)
        require(program.port in found, expected, f"on {sorted(found)}")

    def join(self, lane: str = "", port: int = 0) -> Program:
        """Add a node with the next id. This does not wait for it: pass it to `await_port`."""
        return self._launch(self._add(lane, port))

    def grpc(self, number: int) -> GrpcServer:
        """Return the grader's connection to a program. It meets no fault of the network."""
        return GrpcServer(self._scene, self._scene.services, self[number])

    def data(self, number: int) -> Path:
        """Return the folder that a node gets for DATA. At first it is empty.

        A slow disk on the grading machine must not make a program time out. Therefore `os.fsync`
        and SQLite's syncs return at once in Python programs that have DATA. In other languages,
        syncs are that fast only in the sandbox with namespaces, which keeps all files in memory.
        """
        if number not in self._data:
            self._data[number] = self._scene.new_folder() / f"data-{number}"
            self._data[number].mkdir()
            self._scene.sandbox.give(self._data[number])
        return self._data[number]

    def ports_for(self, number: int) -> list[int]:
        """Return the port at which this node reaches each node, including itself."""
        return [self._port_for(self.lanes[number], port) for port in self.ports]

    def id_at(self, port: int) -> int | None:
        """Return the program that a port leads to, be it its own or that of a relay to it."""
        return self._ids.get(port)

    def relay(self, lane: str, number: int) -> Any:
        """Return the relay from a lane to a program. A client's lane gets a new one each time."""
        with self._lock:
            alias = self._aliases.get((lane, number))
            if not alias:
                return self._new_relay(self._scene.new_port(self._kind), lane, number)
            if alias not in self._relays:
                self._relays[alias] = self._new_relay(alias, lane, number)
            return self._relays[alias]

    def _add(self, lane: str, port: int) -> int:
        """Register a program and return its id. Draw its ports now, so that a seed repeats them."""
        with self._lock:
            new = len(self.ports)
            self.lanes.append(lane or f"{self._role} {new}")
            self.ports.append(port or self._scene.new_port(self._kind))
            self._ids[self.ports[new]] = new
            for old in range(new):
                for sender, receiver in ((new, old), (old, new)):
                    alias = self._scene.new_port(self._kind)
                    self._aliases[self.lanes[sender], receiver] = alias
                    self._ids[alias] = receiver
            return new

    def _launch(self, number: int) -> Program:
        if number in self._programs:
            self._scene.tried.append(f"restart {self.lanes[number]}")
        program = self._start(self, number)
        self._programs[number] = program
        program.port = self.ports[number]
        return program

    def _run(self, number: int) -> Program:
        scene = self._scene
        ports = self.ports_for(number)
        if number not in self._folders:  # A program finds its files again after a restart.
            self._folders[number] = scene.copy_folder()
        folder = self._folders[number]
        if self._config:
            text = self.config_text(self._config_line, ports)
            script = folder / scene.scripts.get(self._role, "-")
            script.with_name(self._config).write_text(text)
            step = OwnStep(f"write {self._config} with the ports {self.ports}")
            if step not in scene.tried:
                scene.note_step(step)
        values: dict[str, object] = {"ID": number, "PORT": ports[number]}
        command_line = scene.command_lines.get(self._role, "")
        if "DATA" in commands.BLANK.findall(command_line):
            values["DATA"] = self.data(number)
            scene.sandbox.environment["LABS_NO_SYNC"] = "1"  # See sandbox/startup.py.
        peers = ",".join(f"{HOST}:{port}" for port in ports)
        program = scene.run(
            self._role, lane=self.lanes[number], folder=folder, PEERS=peers, **values
        )
        program.title = program.lane
        return program

    def _port_for(self, lane: str, port: int) -> int:
        """Return the port by which a lane knows a program; any other number stays as it is."""
        number = self._ids.get(port)
        if number is None:
            return port
        if (lane, number) not in self._aliases:
            return self.ports[number]
        relay_port: int = self.relay(lane, number).port
        return relay_port

    def _new_relay(self, port: int, lane: str, number: int) -> Any:
        scene = self._scene
        target = self.ports[number]
        lanes = (lane, self.lanes[number])
        if self._protocol == "tcp":
            recorder = Recorder(scene, target, port=port)
            recorder.lanes = lanes
            return recorder
        if self._protocol == "udp":
            return self._udp_link(port, lane, number)
        if self._swaps_ports:
            return _SwappingRelay(self._port_for, scene, port, target, *lanes)
        return Relay(scene, port, target, *lanes)

    def _udp_link(self, port: int, lane: str, number: int) -> UdpLink:
        if lane not in self.lanes:
            raise ValueError("a client reaches a UDP program through UdpPeer or UdpRelay")
        sender = self.lanes.index(lane)
        receiver = self.lanes[number]
        link = UdpLink(self._scene, port, self.ports[number], lane, receiver)
        back_port = self._aliases[receiver, sender]
        back = UdpLink(self._scene, back_port, self.ports[sender], receiver, lane)
        self._relays[back_port] = back
        link.pair_with(back)
        return link


class _SwappingRelay(Relay):
    def __init__(self, port_for: Callable[[str, int], int], *relay: Any) -> None:
        self._port_for = port_for
        super().__init__(*relay)

    def translate(self, message: Message, lane: str) -> Message:
        return with_ports(message, lambda port: self._port_for(lane, port))
