"""The server of `grpc.aio`, for unary calls."""

import contextvars
import inspect
import math
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from typing import Any, NoReturn

from grpc import StatusCode, aio
from grpc._cython import cygrpc  # type: ignore[import-untyped]
from grpc.aio import _server  # type: ignore[attr-defined]

from labtools.simulation.world.modules.aio.grpc_client import working_loop
from labtools.simulation.world.modules.aio.tasks import AsyncTask
from labtools.simulation.world.modules.grpc_client import Options, time_remaining
from labtools.simulation.world.modules.grpc_listener import PEER, Listener, as_metadata, details_of
from labtools.simulation.world.modules.overlays import Identified, ignore, stands_for
from labtools.simulation.world.modules.pools import call_back
from labtools.simulation.world.network import Outcome, Rpc
from labtools.simulation.world.process import text_of
from labtools.simulation.world.scheduler import Activity, running

_CANCELLED = Outcome(StatusCode.CANCELLED, "CANCELLED")


@stands_for(_server.Server)
class Server(Identified):
    def __init__(
        self,
        migration_thread_pool: Any = None,
        handlers: Sequence[Any] | None = None,
        interceptors: Sequence[Any] | None = None,
        options: Options = None,
        maximum_concurrent_rpcs: int | None = None,
        compression: object = None,
    ) -> None:
        self._interceptors = list(interceptors or ())
        if not all(isinstance(each, aio.ServerInterceptor) for each in self._interceptors):
            raise ValueError("Interceptor must be ServerInterceptor")
        self._process = running().process
        self._asyncio = self._process.import_module("asyncio")
        self._loop = working_loop()
        self._pool = migration_thread_pool
        self._variables: contextvars.Context | None = None  # as of its start; handlers get a copy
        self._stopped = self._asyncio.Event()
        on_stop = partial(self._loop.selector.post, self._stopped.set)
        self._listener = Listener(handlers, options, maximum_concurrent_rpcs, self._begin, on_stop)

    # What the program calls

    def add_generic_rpc_handlers(self, generic_rpc_handlers: Iterable[Any]) -> None:
        self._listener.add_handlers(generic_rpc_handlers)

    def add_registered_method_handlers(self, service: str, handlers: Mapping[str, Any]) -> None:
        self._listener.add_service(service, handlers)

    def add_insecure_port(self, address: str) -> int:
        return self._listener.add_port(address)

    async def start(self) -> None:
        if self._listener.is_stopping:
            raise aio.UsageError("Server not in ready state")
        if self._variables is None:
            self._variables = contextvars.copy_context()
            # As in gRPC, this fails if another loop runs than the one that it was made for.
            started = self._loop.create_future()
            self._loop.call_soon(started.set_result, None)
            await started
            self._listener.start()

    async def stop(self, grace: float | None) -> None:
        if self._variables is not None:
            self._listener.stop(grace)
            await self._stopped.wait()

    async def wait_for_termination(self, timeout: float | None = None) -> bool:
        try:
            await self._asyncio.wait_for(self._stopped.wait(), timeout)
        except self._asyncio.TimeoutError:
            return True
        return False

    # A call

    def _begin(self, rpc: Rpc) -> _Context:
        handler = AsyncTask(self._process, rpc.method)
        handler.serves = rpc
        handler.obstacle = self._loop.selector
        context = _Context(rpc, self._listener, handler, self._loop)
        self._loop.selector.post(partial(self._start_task, handler, context))
        return context

    def _start_task(self, handler: AsyncTask, context: _Context) -> None:
        assert self._variables is not None
        task = self._variables.copy().run(self._asyncio.Task, self._serve(context), loop=self._loop)
        handler.attach(task)
        handler.obstacle = None
        context._run_in(task)

    async def _serve(self, context: _Context) -> None:
        rpc = context._rpc
        try:
            method = await self._find_handler(self._interceptors, details_of(rpc))
            if method is None:
                context._answer(Outcome(StatusCode.UNIMPLEMENTED, "Method not found!"))
                return
            if not method.unary_unary:
                self._process.refuse(f"has the streaming RPC {rpc.method}")
            deserialize = method.request_deserializer
            request = deserialize(rpc.data) if deserialize else rpc.data
            rpc.parsed_request = request
            if inspect.iscoroutinefunction(method.unary_unary):
                reply = await method.unary_unary(request, context)
                context._reply(reply, method.response_serializer)
            else:
                await self._loop.run_in_executor(
                    self._pool, _serve_in_thread, method, request, context
                )
        except Exception as error:
            context._fail(error)

    async def _find_handler(self, interceptors: list[Any], details: Any) -> Any:
        if not interceptors:
            return self._listener.find_handler(details)
        first, *others = interceptors
        return await first.intercept_service(partial(self._find_handler, others), details)


def _serve_in_thread(method: Any, request: Any, context: _Context) -> None:
    """Run a handler that is no coroutine function. It goes on even if its call is cancelled."""
    thread = running()
    thread.serve(context._rpc)
    context._handler = thread
    thread_context = _ThreadContext(context)
    try:
        reply = method.unary_unary(request, thread_context)
        context._reply(reply, method.response_serializer)
    except Exception as error:
        context._fail(error)
    thread.serves = None


@stands_for(cygrpc._ServicerContext)
class _Context:
    """The `context` of a handler. It is also what its caller waits for."""

    wanted = "a handler"
    is_certain = True
    taken = math.inf

    def __init__(self, rpc: Rpc, listener: Listener, handler: Activity, loop: Any) -> None:
        self._rpc = rpc
        self._listener = listener
        self._handler = handler
        self._loop = loop
        self._task: Any = None
        self._code: StatusCode | None = None
        self._details = ""
        self._initial: tuple = ()
        self._trailing: tuple = ()
        self._is_answered = False  # by its handler
        self._callbacks: list[Callable[[], object]] = []

    # What the server and its listener call

    def holders(self) -> list[Activity]:
        return [self._handler]

    def _run_in(self, task: Any) -> None:
        self._task = task
        task.add_done_callback(self._finish)
        if self._rpc.outcome:  # The request has come late, and the caller's cancellation after it.
            self._loop.call_soon(self._cancel)
        else:
            self._rpc.on_end.append(self._end)

    def _end(self) -> None:
        """The call is over. gRPC cancels a handler that has not answered yet."""
        if not self._is_answered:
            self._loop.selector.post(self._cancel)

    def _cancel(self) -> None:
        if not self._is_answered and not self._task.cancel():
            self._listener.answer(self._rpc, _CANCELLED)

    def _finish(self, task: object) -> None:
        # If the program itself has cancelled the handler, gRPC lets the caller wait in vain.
        if self._rpc.outcome or self._rpc.is_copy:
            self._listener.answer(self._rpc, _CANCELLED)
        for callback in self._callbacks:
            call_back(callback)

    def _answer(self, outcome: Outcome) -> None:
        self._is_answered = True
        with_metadata = outcome._replace(
            initial_metadata=self._initial, trailing_metadata=self._trailing
        )
        self._listener.answer(self._rpc, with_metadata)

    def _reply(self, reply: Any, serialize: Callable[[Any], bytes] | None) -> None:
        if self._code not in (None, StatusCode.OK):
            self._answer(Outcome(self._code, self._details))
            return
        try:
            payload = reply.encode() if isinstance(reply, str) else reply
            data = serialize(payload) if serialize else payload
        except Exception as error:
            self._answer_with(error)
        else:
            self._answer(Outcome(StatusCode.OK, "", data or b""))

    def _fail(self, error: Exception) -> None:
        if not isinstance(error, aio.AbortError):
            activity = running().activity
            activity.process.around.observer.raised(activity, error, is_fatal=False)
            self._answer_with(error)

    def _answer_with(self, error: Exception) -> None:
        code = StatusCode.UNKNOWN if self._code in (None, StatusCode.OK) else self._code
        self._answer(Outcome(code, f"Unexpected {type(error)}: {text_of(error)}"))

    def _abort(self, code: StatusCode, details: str = "", trailing_metadata: Any = ()) -> NoReturn:
        if self._is_answered:
            raise aio.UsageError("Abort already called!")
        self._code = code
        self._details = details or self._details
        self._trailing = as_metadata(trailing_metadata) or self._trailing
        self._answer(Outcome(code, self._details))
        raise aio.AbortError("Locally aborted.")

    # What the handler calls

    async def abort(self, code: StatusCode, details: str = "", trailing_metadata: Any = ()) -> None:
        self._abort(code, details, trailing_metadata)

    async def abort_with_status(self, status: Any) -> None:
        self._abort(status.code, status.details, status.trailing_metadata or ())

    def set_code(self, code: StatusCode) -> None:
        self._code = code

    def code(self) -> StatusCode | None:
        return self._code

    def set_details(self, details: str) -> None:
        self._details = details

    def details(self) -> str:
        return self._details

    def done(self) -> bool:
        return self._is_answered

    def cancelled(self) -> bool:
        return self._code is StatusCode.CANCELLED

    def time_remaining(self) -> float | None:
        return time_remaining(self._rpc)

    def add_done_callback(self, callback: Callable[[_Context], object]) -> None:
        self._callbacks.append(partial(callback, self))

    def peer(self) -> str:
        return PEER

    def invocation_metadata(self) -> tuple:
        return as_metadata(self._rpc.metadata)

    async def send_initial_metadata(self, metadata: Iterable[tuple[str, Any]]) -> None:
        self._initial = as_metadata(metadata)

    def set_trailing_metadata(self, metadata: Iterable[tuple[str, Any]]) -> None:
        self._trailing = as_metadata(metadata)

    def trailing_metadata(self) -> tuple:
        return self._trailing

    set_compression = ignore


@stands_for(cygrpc._SyncServicerContext)
class _ThreadContext:
    """The `context` of a handler that is no coroutine function."""

    def __init__(self, context: _Context) -> None:
        self._context = context
        self.abort = context._abort
        self.add_callback = context._callbacks.append
        self.invocation_metadata = context.invocation_metadata
        self.peer = context.peer
        self.set_code = context.set_code
        self.set_compression = context.set_compression
        self.set_details = context.set_details
        self.set_trailing_metadata = context.set_trailing_metadata
        self.time_remaining = context.time_remaining

    def send_initial_metadata(self, metadata: Iterable[tuple[str, Any]]) -> None:
        self._context._initial = as_metadata(metadata)
