"""gRPC's server, for unary calls."""

import math
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from typing import Any, NoReturn

from grpc import StatusCode, _server  # type: ignore[attr-defined]

from labtools.simulation.world.modules.grpc_client import Options, time_remaining
from labtools.simulation.world.modules.grpc_listener import PEER, Listener, as_metadata, details_of
from labtools.simulation.world.modules.locks import Event
from labtools.simulation.world.modules.overlays import Identified, stands_for
from labtools.simulation.world.modules.pools import Pool
from labtools.simulation.world.network import Outcome, Rpc
from labtools.simulation.world.process import text_of
from labtools.simulation.world.scheduler import Task, running


@stands_for(_server._Server)
class Server(Identified):
    def __init__(
        self,
        thread_pool: Any,
        handlers: Sequence[Any] | None = None,
        interceptors: Sequence[Any] | None = None,
        options: Options = None,
        maximum_concurrent_rpcs: int | None = None,
        compression: object = None,
        xds: bool = False,
    ) -> None:
        self._process = running().process
        if not hasattr(thread_pool, "simulated_pool"):
            self._process.refuse("gives gRPC a pool that is no ThreadPoolExecutor")
        self._pool: Pool = thread_pool.simulated_pool
        self._interceptors = list(interceptors or ())
        self._is_started = False
        self._stopped = Event()
        self._listener = Listener(
            handlers, options, maximum_concurrent_rpcs, self._begin, self._stopped.set
        )

    # What the program calls

    def add_generic_rpc_handlers(self, generic_rpc_handlers: Iterable[Any]) -> None:
        self._listener.add_handlers(generic_rpc_handlers)

    def add_registered_method_handlers(self, service: str, handlers: Mapping[str, Any]) -> None:
        self._listener.add_service(service, handlers)

    def add_insecure_port(self, address: str) -> int:
        return self._listener.add_port(address)

    def start(self) -> None:
        if self._is_started:
            raise ValueError("Cannot start already-started server!")
        self._is_started = True
        self._listener.start()

    def stop(self, grace: float | None) -> Event:
        self._listener.stop(grace)
        return self._stopped

    def wait_for_termination(self, timeout: float | None = None) -> bool:
        return not self._stopped.wait(timeout)

    # A call

    def _begin(self, rpc: Rpc) -> _Context:
        context = _Context(rpc, self._pool, self._listener.calls)
        self._pool.add(partial(self._serve, rpc, context))
        return context

    def _serve(self, rpc: Rpc, context: _Context) -> None:
        task = running()
        # gRPC leaves out a call whose sender has given up while it waited for a thread.
        if rpc not in self._listener.calls or (rpc.outcome and not context._was_in_time):
            self._listener.answer(rpc, Outcome(StatusCode.CANCELLED, "CANCELLED"))
            return
        task.serve(rpc)
        context._task = task
        try:
            outcome = self._handle(rpc, context)
        except (Exception, SystemExit) as error:
            if not context._is_aborted:
                self._process.around.observer.raised(task, error, is_fatal=False)
            details = f"Exception calling application: {type(error).__name__}: {text_of(error)}"
            outcome = context._failure(StatusCode.UNKNOWN, details)
        task.serves = None
        self._listener.answer(rpc, outcome)

    def _handle(self, rpc: Rpc, context: _Context) -> Outcome:
        find: Callable[[Any], Any] = self._listener.find_handler
        for interceptor in reversed(self._interceptors):
            find = partial(interceptor.intercept_service, find)
        handler = find(details_of(rpc))
        if handler is None:
            return Outcome(StatusCode.UNIMPLEMENTED, "Method not found!")
        if not handler.unary_unary:
            self._process.refuse(f"has the streaming RPC {rpc.method}")
        deserialize = handler.request_deserializer
        try:
            request = deserialize(rpc.data) if deserialize else rpc.data
        except Exception:
            return context._failure(StatusCode.INTERNAL, "Exception deserializing request!")
        rpc.parsed_request = request
        reply = handler.unary_unary(request, context)
        serialize = handler.response_serializer
        try:
            data = serialize(reply) if serialize else reply
        except Exception:
            data = None
        if data is None:
            return context._failure(StatusCode.INTERNAL, "Failed to serialize response!")
        if context._code in (None, StatusCode.OK):
            return Outcome(StatusCode.OK, "", data, context._initial, context._trailing)
        return context._failure(StatusCode.UNKNOWN, "")


@stands_for(_server._Context)
class _Context:
    """The `context` of a handler. It is also what its caller waits for."""

    wanted = "a handler"
    is_certain = True
    taken = math.inf

    def __init__(self, rpc: Rpc, pool: Pool, open_calls: Mapping[Rpc, object]) -> None:
        self._rpc = rpc
        self._pool = pool
        self._open_calls = open_calls
        self._was_in_time = not pool.is_full
        self._task: Task | None = None
        self._code: StatusCode | None = None
        self._details: str | None = None
        self._initial: tuple = ()
        self._trailing: tuple = ()
        self._is_aborted = False
        self._callbacks: list[Callable[[], object]] = []

    def holders(self) -> list[Task]:
        return [self._task] if self._task else self._pool.holders()

    def _failure(self, code: StatusCode, details: str) -> Outcome:
        """Return the outcome of a failed call. What the handler has set goes first."""
        code = code if self._code in (None, StatusCode.OK) else self._code
        details = details if self._details is None else self._details
        return Outcome(code, details, b"", self._initial, self._trailing)

    def _end(self) -> None:
        """Tell the handler that the call is over, by its reply or because its sender has gone."""
        while self._callbacks:
            pool = Pool(self._pool.process, 1, "gRPC callbacks")
            pool.add(self._callbacks.pop(0))

    def abort(self, code: StatusCode, details: str) -> NoReturn:
        is_ok = code is StatusCode.OK
        self._code = StatusCode.UNKNOWN if is_ok else code
        self._details = "" if is_ok else details
        self._is_aborted = True
        raise Exception()

    def abort_with_status(self, status: Any) -> NoReturn:
        self.set_trailing_metadata(status.trailing_metadata or ())
        self.abort(status.code, status.details)

    def cancel(self) -> None:
        self._code = StatusCode.CANCELLED

    def set_code(self, code: StatusCode) -> None:
        self._code = code

    def code(self) -> StatusCode | None:
        return self._code

    def set_details(self, details: str) -> None:
        self._details = details

    def details(self) -> bytes | None:
        return None if self._details is None else self._details.encode()

    def is_active(self) -> bool:
        is_open = self._rpc in self._open_calls and self._code is not StatusCode.CANCELLED
        return is_open and self._rpc.outcome is None

    def time_remaining(self) -> float:
        left = time_remaining(self._rpc)
        return float(2**63) if left is None else left  # gRPC gives a huge number, and not None.

    def add_callback(self, callback: Callable[[], object]) -> bool:
        if self.is_active():
            self._callbacks.append(callback)
            self._rpc.on_end.append(self._end)
        return self.is_active()

    def peer(self) -> str:
        return PEER

    def invocation_metadata(self) -> tuple:
        return as_metadata(self._rpc.metadata)

    def send_initial_metadata(self, initial_metadata: Iterable[tuple[str, Any]]) -> None:
        self._initial = as_metadata(initial_metadata)

    def set_trailing_metadata(self, trailing_metadata: Iterable[tuple[str, Any]]) -> None:
        self._trailing = as_metadata(trailing_metadata)

    def trailing_metadata(self) -> tuple:
        return self._trailing

    def set_compression(self, compression: object) -> None:
        """Compression changes nothing that a program sees."""
