"""Calls in flight. A router decides which of their packets are late, lost or repeated."""

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any, NamedTuple, Protocol

from grpc import StatusCode

from labtools.simulation.world.scheduler import Activity, Alarm, Obstacle, Scheduler, Waiters

_RECONNECT = 0.1  # s between the tries of a call that waits for its server


class Outcome(NamedTuple):
    """How a call has ended."""

    code: StatusCode
    details: str = ""
    data: bytes = b""
    initial_metadata: tuple = ()
    trailing_metadata: tuple = ()


@dataclass(eq=False)
class Rpc:
    """A unary call. It is also the obstacle of a thread that waits for the reply."""

    sender: Any  # a Process
    port: int
    path: str
    data: bytes
    timeout: float | None = None
    metadata: tuple = ()
    waits_for_ready: bool = False
    is_copy: bool = False  # The network has made it, so no thread waits for its reply.
    on_end: list[Callable[[], object]] = field(default_factory=list)
    outcome: Outcome | None = None  # as the sender sees it
    parsed_request: object = None  # the very objects that the programs have got
    parsed_reply: object = None
    handler: Obstacle | None = None  # while the receiver has the call
    deadline: Alarm | None = None
    waiters: Waiters = field(default_factory=Waiters)
    is_certain: bool = True
    taken: float = math.inf

    @property
    def method(self) -> str:
        return self.path.rpartition("/")[2]

    @property
    def wanted(self) -> str:
        return f"the reply to {self.method}, without a deadline"

    def holders(self) -> Sequence[Activity]:
        return self.handler.holders() if self.handler else []

    def end(self, outcome: Outcome) -> None:
        """Give the sender an outcome, unless it has one."""
        if self.outcome is not None:
            return
        self.outcome = outcome
        if self.deadline:
            Scheduler.cancel(self.deadline)
        self.waiters.wake_all()
        for callback in self.on_end:
            callback()

    def wait(self) -> Outcome:
        while self.outcome is None:
            self.waiters.wait(obstacle=self if self.timeout is None else None)
        return self.outcome


class Packet(NamedTuple):
    """A request, or with an outcome its reply."""

    rpc: Rpc
    outcome: Outcome | None = None
    extra_delay: float = 0.0  # s


class Listener(Protocol):
    """A gRPC server."""

    process: Any

    def accept(self, rpc: Rpc) -> None:
        """Take a request, and call `Network.answer` in the end."""

    def break_off(self) -> None:
        """End all its calls at once."""

    def serves(self, path: str) -> bool: ...

    def servicer_of(self, path: str) -> object: ...


class Router:
    """Decides the fate of packets. This one delivers each at once."""

    def route(self, network: Network, packet: Packet) -> None:
        """Call `deliver` or `drop` of the network, now or later."""
        network.deliver(packet, 0.0005)

    def carry(self, network: Network, packet: Packet, delay: float) -> None:
        """Let a packet that is to be delivered `arrive` after this delay."""
        network.scheduler.after(delay, partial(network.arrive, packet))

    def listens(self, process: Any) -> None:
        """Take note that a process has started a server."""

    def arrives(self, packet: Packet) -> None:
        """Take note that a packet is about to reach a server, or a sender that still waits."""


class Network:
    """All servers are on one host, so a port is their whole address."""

    def __init__(self, scheduler: Scheduler, router: Router) -> None:
        self.listeners: dict[int, Listener] = {}
        self.owners: dict[int, str] = {}  # by port: the process that has last listened there
        self.scheduler = scheduler
        self._router = router

    def listen(self, listener: Listener, ports: list[int]) -> None:
        self.listeners.update(dict.fromkeys(ports, listener))
        self._router.listens(listener.process)

    def send(self, rpc: Rpc) -> None:
        if rpc.timeout is not None:
            too_late = Outcome(StatusCode.DEADLINE_EXCEEDED, "Deadline Exceeded")
            give_up = partial(rpc.end, too_late)
            rpc.deadline = self.scheduler.after(max(rpc.timeout, 0), give_up, rpc.sender)
        self._router.route(self, Packet(rpc))

    def answer(self, rpc: Rpc, outcome: Outcome) -> None:
        rpc.handler = None
        self._router.route(self, Packet(rpc, outcome))

    def deliver(self, packet: Packet, delay: float) -> None:
        self._router.carry(self, packet, delay + packet.extra_delay)

    def drop(self, packet: Packet, delay: float) -> None:
        """Lose a packet. As with TCP, the sender learns of it in the end, even without deadline."""
        broken = Outcome(StatusCode.UNAVAILABLE, "Connection reset by peer")
        self.scheduler.after(delay, partial(packet.rpc.end, broken), packet.rpc.sender)

    def repeat(self, request: Packet, delay: float) -> None:
        """Let a copy of a request arrive later. It sets out now, also if its sender is dead."""
        first = request.rpc
        rpc = Rpc(first.sender, first.port, first.path, first.data, first.timeout, first.metadata)
        rpc.is_copy = True
        self._router.route(self, Packet(rpc, extra_delay=delay))

    def disconnect(self, process: object) -> None:
        """Close the ports of a process that has ended."""
        for listener in list(self.listeners.values()):
            if listener.process is process:
                listener.break_off()

    def arrive(self, packet: Packet) -> None:
        rpc = packet.rpc
        if packet.outcome:
            if rpc.outcome is None and not rpc.is_copy:
                self._router.arrives(packet)
                rpc.end(packet.outcome)
        elif listener := self.listeners.get(rpc.port):
            self._router.arrives(packet)
            listener.accept(rpc)
        elif rpc.waits_for_ready and rpc.outcome is None and not rpc.is_copy:
            self.deliver(packet, _RECONNECT)
        else:
            self.answer(rpc, Outcome(StatusCode.UNAVAILABLE, "failed to connect to all addresses"))
