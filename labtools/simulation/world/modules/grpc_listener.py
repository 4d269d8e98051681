"""What the servers of `grpc` and `grpc.aio` have in common: ports, handlers and open calls."""

import itertools
from collections.abc import Callable, Iterable, Mapping
from types import MethodType
from typing import Any, NamedTuple, Protocol

import grpc
from grpc import StatusCode

from labtools.simulation.world.modules.grpc_client import Options, port_of, size_error
from labtools.simulation.world.network import Outcome, Rpc
from labtools.simulation.world.scheduler import Obstacle, running

_FIRST_FREE_PORT = 40000
PEER = f"ipv4:127.0.0.1:{_FIRST_FREE_PORT}"  # of each call


class _Metadatum(NamedTuple):
    key: str
    value: Any


class _Details(NamedTuple):
    """What an interceptor is told of a call."""

    method: str
    invocation_metadata: tuple


def as_metadata(pairs: Iterable[tuple[str, Any]]) -> tuple:
    return tuple(_Metadatum(*pair) for pair in pairs)


def details_of(rpc: Rpc) -> _Details:
    return _Details(rpc.path, as_metadata(rpc.metadata))


class Context(Obstacle, Protocol):
    """A call that a server has taken."""

    def _end(self) -> None:
        """Take note that it has been answered, or broken off. Programs do not see this method."""


class Listener:
    """The network's side of a server.

    Args:
        begin: takes a request, and sees to it that `answer` is called in the end.
        on_stop: is called when the server has stopped.
    """

    def __init__(
        self,
        handlers: Iterable[Any] | None,
        options: Options,
        most_calls: int | None,
        begin: Callable[[Rpc], Context],
        on_stop: Callable[[], None],
    ) -> None:
        self.process = running().process
        self.calls: dict[Rpc, Context] = {}  # that are open
        self.is_stopping = False
        self._network = self.process.around.network
        self._handlers = list(handlers or ())
        self._options = dict(options or ())
        self._most_calls = most_calls
        self._begin = begin
        self._on_stop = on_stop
        self._ports: list[int] = []

    # What its server calls

    def add_handlers(self, generic_handlers: Iterable[Any]) -> None:
        self._handlers += generic_handlers

    def add_service(self, name: str, handlers: Mapping[str, Any]) -> None:
        self._handlers.append(grpc.method_handlers_generic_handler(name, dict(handlers)))

    def add_port(self, address: str) -> int:
        port = port_of(address)
        if port == 0:
            ports = itertools.count(_FIRST_FREE_PORT)
            port = next(port for port in ports if port not in self._network.owners)
        self.process.addresses[port] = address
        is_taken = port in self._network.listeners and not self._options.get("grpc.so_reuseport", 1)
        if is_taken or not 0 < port < 65536:
            raise RuntimeError(f"Failed to bind to address {address}")
        self._network.owners[port] = self.process.name
        self._ports.append(port)
        return port

    def start(self) -> None:
        self._network.listen(self, self._ports)

    def stop(self, grace: float | None) -> None:
        self.is_stopping = True
        if grace is None or not self.calls:
            self.break_off()
        else:
            self.process.around.scheduler.after(grace, self.break_off, self.process)

    def find_handler(self, details: Any) -> Any:
        for generic in self._handlers:
            if handler := generic.service(details):
                return handler
        return None

    def answer(self, rpc: Rpc, outcome: Outcome) -> None:
        """End a call, unless it has ended."""
        if not (context := self.calls.pop(rpc, None)):
            return
        self._network.answer(rpc, outcome)
        context._end()
        if self.is_stopping and not self.calls:
            self.break_off()

    # What the network calls

    def accept(self, rpc: Rpc) -> None:
        refusal = size_error(rpc.data, self._options)
        if self.is_stopping:
            refusal = Outcome(StatusCode.UNAVAILABLE, "failed to connect to all addresses")
        elif self._most_calls is not None and len(self.calls) >= self._most_calls:
            refusal = Outcome(StatusCode.RESOURCE_EXHAUSTED, "Concurrent RPC limit exceeded!")
        if refusal:
            self._network.answer(rpc, refusal)
            return
        self.calls[rpc] = self._begin(rpc)
        rpc.handler = self.calls[rpc]

    def break_off(self) -> None:
        for port in self._ports:
            if self._network.listeners.get(port) is self:
                del self._network.listeners[port]
        for rpc in list(self.calls):
            self.answer(rpc, Outcome(StatusCode.UNAVAILABLE, "Socket closed"))
        self._on_stop()

    def serves(self, path: str) -> bool:
        """Tell whether it may handle an RPC, other than by the generated method that refuses it."""
        function = self._function_of(path)
        if function is None:
            return any(self.process.defines(type(generic)) for generic in self._handlers)
        return not getattr(function, "__module__", "").endswith("_pb2_grpc")

    def servicer_of(self, path: str) -> object:
        """Return the object whose method handles an RPC, if there is one."""
        function = self._function_of(path)
        return function.__self__ if type(function) is MethodType else None

    def _function_of(self, path: str) -> Any:
        """Return what handles an RPC, as far as that is known without the program's own code."""
        details = _Details(path, ())
        for generic in self._handlers:
            if self.process.defines(type(generic)):
                continue
            if handler := generic.service(details):
                return handler.unary_unary
        return None
