"""The watched programs, and what the page's buttons do to them.

A program listens on a hidden port. Its usual port is a relay, so the user's client gets a lane, and
every address that the user sees is the usual one.
"""

import re
import threading
from collections.abc import Callable, Sequence
from concurrent.futures import Executor, Future
from pathlib import Path
from typing import Any

from google.protobuf.message import Message

from labtools.author import Call, Cluster, GrpcRelay, Program, Scene
from labtools.grading.runner.judge import without_folders
from labtools.harness.addresses import text_with_ports, with_ports
from labtools.records.batch import CLIENT

_OUTPUT = 50_000  # bytes a second that are taken from a program
_ROUNDS = 10  # of a request that goes round in circles; each holds a thread in every relay
_IN_FLIGHT = 200  # calls on a link; without a deadline they pile up before a paused program
_FRAME = re.compile(r' +File "(.+)", line (\d+)(.*)(?:\n {4,}(.+))?')


class _ThreadPerCall(Executor):
    """A pool would keep, for each link, as many threads as its worst fault has ever needed."""

    def submit(self, fn: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        future: Future[Any] = Future()

        def run() -> None:
            try:
                future.set_result(fn(*args, **kwargs))
            except Exception as error:
                future.set_exception(error)

        threading.Thread(target=run, daemon=True).start()
        return future


class _Cluster(Cluster):
    """Its links lose a request when they are full."""

    def await_port(self, program: Program) -> None:
        """Do not wait: the page shows what becomes of a program that does not start."""

    def _new_relay(self, port: int, lane: str, number: int) -> GrpcRelay:
        relay: GrpcRelay = super()._new_relay(port, lane, number)

        def loses_request(call: Call) -> bool:
            in_flight = [other for other in relay.calls if not other.done]
            return self._is_full(in_flight, call)

        relay.loses_request = loses_request
        return relay

    def _is_full(self, in_flight: list[Call], call: Call) -> bool:
        return len(in_flight) > _IN_FLIGHT


class _LoopFreeCluster(_Cluster):
    """Its links also lose a request of which they carry many already."""

    def _is_full(self, in_flight: list[Call], call: Call) -> bool:
        request = call.method, call.requests
        rounds = sum((other.method, other.requests) == request for other in in_flight)
        return rounds > _ROUNDS or super()._is_full(in_flight, call)


class _Front(GrpcRelay):
    """The relay on a program's usual port."""

    def __init__(self, scene: Scene, port: int, program: Program, usual: Callable[[int], int]):
        self._usual = usual
        super().__init__(scene, port, program.port, CLIENT, program.lane)

    def translate(self, message: Message, lane: str) -> Message:
        return with_ports(message, self._usual) if lane == CLIENT else message


class Programs:
    """A Cluster with a program for each of the usual `ports`.

    Args:
        start, swaps_ports: see Cluster.
        is_relayed: False for programs that have chosen these ports themselves.
        forwards: they pass requests on, so that one may loop.
    """

    def __init__(
        self,
        scene: Scene,
        role: str,
        ports: Sequence[int],
        start: Callable[[Cluster, int], Program],
        *,
        swaps_ports: bool = False,
        is_relayed: bool = True,
        forwards: bool = False,
    ) -> None:
        self.is_relayed = is_relayed
        self.lanes = [CLIENT]
        self.names: dict[str, str] = {}  # for lanes that are known by another name meanwhile
        self.ports: dict[str, int] = {}  # the usual ones, by lane
        self._scene = scene
        scene.executor = _ThreadPerCall()
        self._fronts: dict[str, _Front] = {}
        self._paused: set[Program] = set()
        own_ports = () if is_relayed else ports
        cluster_class = _LoopFreeCluster if forwards else _Cluster
        self._all = cluster_class(
            scene, role, len(ports), start=start, ports=own_ports, swaps_ports=swaps_ports
        )
        for program, port in zip(self._all, ports, strict=True):
            self._admit(program, port)

    def __getitem__(self, lane: str) -> Program:
        return self._all[self._all.lanes.index(lane)]

    def join(self, lane: str, port: int) -> None:
        """Start one more program, with this usual port."""
        self._admit(self._all.join(lane), port)

    def _admit(self, program: Program, port: int) -> None:
        self.lanes.append(program.lane)
        self.ports[program.lane] = port
        if self.is_relayed:
            try:
                self._fronts[program.lane] = _Front(self._scene, port, program, self._usual)
            except RuntimeError:  # gRPC's way to say so
                raise OSError(f"port {port} is taken: try again, or give --port") from None

    def _usual(self, port: int) -> int:
        number = self._all.id_at(port)
        return port if number is None else self.ports[self._all.lanes[number]]

    def name(self, lane: str) -> str:
        return self.names.get(lane, lane)

    def public(self, text: str) -> str:
        """Return a text with the usual ports and names, and without the temporary folder."""
        text = re.sub(r"node on \d+", lambda lane: self.name(lane[0]), text)
        return without_folders(self._scene, text_with_ports(text, self._usual))

    def state(self, lane: str) -> str:
        """Return "runs", "paused" or "ended"."""
        if not self[lane].running:
            return "ended"
        return "paused" if self[lane] in self._paused else "runs"

    def exception(self, lane: str) -> tuple[str, str, str] | None:
        """Return a program's last exception, with the place and the text of its last own line."""
        output = self[lane].out_stream
        lines = output.traceback[1:]
        last = output.last_lines()
        if not lines and last and _FRAME.match(last[0]):
            lines = last  # Python prints a script's SyntaxError without the word "Traceback".
        lines = list(map(self.public, lines))
        unindented = (line for line in lines if line[:1].strip())
        error = next(unindented, None)
        if not error:
            return None
        frames = _FRAME.findall("\n".join(lines))
        for file, number, function, code in reversed(frames):
            if file.endswith(".py") and "_pb2" not in file and not Path(file).is_absolute():
                return error, f"{file}:{number}{function}", code
        return error, "", ""

    def buttons(self, lane: str) -> list[str]:
        """Return those of `press` that a program takes now."""
        by_state = {"runs": ["kill", "pause"], "paused": ["kill", "resume"], "ended": ["restart"]}
        return by_state[self.state(lane)]

    def press(self, button: str, lane: str) -> None:
        program = self[lane]
        if button == "restart":
            program.stop()  # Its children may still have its port.
            self._all.start(self._all.lanes.index(lane))
        elif button == "kill":
            program.kill()
        elif button == "pause":
            program.pause()
            self._paused.add(program)
        else:
            program.resume()
            self._paused.remove(program)

    def forget(self, calls: list[Call]) -> None:
        """Let the relays of these calls drop their own records of calls that have ended."""
        links = {(call.sender, call.receiver) for call in calls}
        for sender, receiver in links:
            if sender == CLIENT:
                relay = self._fronts[receiver]
            else:
                relay = self._all.relay(sender, self._all.lanes.index(receiver))
            relay.calls = [call for call in relay.calls if not call.done]

    def end_orphans(self) -> None:
        """Kill the children of ended programs: an exit gets its row when the output is closed."""
        for program in self._all:
            if not (program.running or program.out_stream.closed or program.stopped):
                program.stop()

    def renew_output(self) -> None:
        """Call this once a second: it bounds what a program that floods its output can cost."""
        for program in self._all:
            if program.out_stream.renew(_OUTPUT):
                self._scene.trace.add("printed", program.lane, "(more output than the page shows)")
