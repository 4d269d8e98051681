"""The channels of `grpc.aio`, for unary calls."""

import contextlib
from asyncio import CancelledError
from collections.abc import Callable, Generator, Iterable
from functools import partial
from typing import Any

from grpc import ChannelConnectivity, StatusCode, aio
from grpc.aio import _call, _channel  # type: ignore[attr-defined]

from labtools.simulation.world.modules.aio.tasks import awaiting
from labtools.simulation.world.modules.grpc_client import POLL, Options, Stream, port_of, size_error
from labtools.simulation.world.modules.overlays import Identified, stands_for
from labtools.simulation.world.modules.pools import call_back
from labtools.simulation.world.network import Outcome, Rpc
from labtools.simulation.world.scheduler import Killed, running

_CANCELLED = Outcome(StatusCode.CANCELLED, "Locally cancelled by application!")


def working_loop() -> Any:
    """Return the loop to which gRPC binds a new channel or server, even if another runs later."""
    asyncio = running().process.import_module("asyncio")
    with contextlib.suppress(RuntimeError):
        return asyncio.get_event_loop()
    asyncio.set_event_loop(asyncio.new_event_loop())
    return asyncio.get_event_loop()


@stands_for(_channel.Channel)
class Channel(Identified):
    def __init__(
        self,
        target: str,
        options: Options = None,
        compression: object = None,
        interceptors: object = None,
    ) -> None:
        self._process = running().process
        if interceptors:
            self._process.refuse("gives a channel of grpc.aio an interceptor")
        self._asyncio = self._process.import_module("asyncio")
        self._loop = working_loop()
        self._port = port_of(target)
        running().process.targets[self._port] = target
        self._options = dict(options or ())
        self._is_idle = True
        self._is_closed = False
        self._in_flight: dict[UnaryUnaryCall, None] = {}

    def unary_unary(
        self,
        method: str,
        request_serializer: Callable[[Any], bytes] | None = None,
        response_deserializer: Callable[[bytes], Any] | None = None,
        _registered_method: bool = False,
    ) -> UnaryUnaryMultiCallable:
        return UnaryUnaryMultiCallable(self, method, request_serializer, response_deserializer)

    def unary_stream(self, method: str, *arguments: object, **options: object) -> Stream:
        return Stream()

    stream_unary = unary_stream
    stream_stream = unary_stream

    def get_state(self, try_to_connect: bool = False) -> ChannelConnectivity:
        if self._is_closed:
            return ChannelConnectivity.SHUTDOWN
        if self._is_idle:
            self._is_idle = not try_to_connect
            return ChannelConnectivity.IDLE
        if self._port in self._process.around.network.listeners:
            return ChannelConnectivity.READY
        return ChannelConnectivity.TRANSIENT_FAILURE

    async def wait_for_state_change(self, last_observed_state: ChannelConnectivity) -> None:
        self._require_open()
        while self.get_state() is last_observed_state:
            await self._asyncio.sleep(POLL)

    async def channel_ready(self) -> None:
        while (state := self.get_state(try_to_connect=True)) is not ChannelConnectivity.READY:
            await self.wait_for_state_change(state)

    def _require_open(self) -> None:
        if self._is_closed:
            raise aio.UsageError("Channel is closed.")

    async def close(self, grace: float | None = None) -> None:
        self._is_closed = True
        if grace and self._in_flight:
            ends = [self._loop.create_task(call.code()) for call in self._in_flight]
            await self._asyncio.wait(ends, timeout=grace)
        for call in list(self._in_flight):
            call.cancel()

    async def __aenter__(self) -> Channel:
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.close()


@stands_for(_channel.UnaryUnaryMultiCallable)
class UnaryUnaryMultiCallable:
    def __init__(
        self,
        channel: Channel,
        path: str,
        serialize: Callable[[Any], bytes] | None,
        deserialize: Callable[[bytes], Any] | None,
    ) -> None:
        self._channel = channel
        self._path = path
        self._serialize = serialize
        self._deserialize = deserialize

    def __call__(
        self,
        request: Any,
        *,
        timeout: float | None = None,
        metadata: Iterable[tuple[str, Any]] | None = None,
        credentials: object = None,
        wait_for_ready: bool | None = None,
        compression: object = None,
    ) -> UnaryUnaryCall:
        channel = self._channel
        channel._require_open()
        channel._is_idle = False
        rpc = Rpc(channel._process, channel._port, self._path, b"", timeout)
        rpc.metadata = tuple(metadata or ())
        rpc.waits_for_ready = bool(wait_for_ready)
        running().activity.last_call = rpc
        rpc.sender.around.observer.called(rpc)
        call = UnaryUnaryCall(rpc, channel, self._deserialize)
        # As in gRPC, the request is read and sent only in the next turn of the loop.
        channel._loop.call_soon(call._send, partial(_converted, self._serialize, request))
        return call


def _converted(convert: Callable[[Any], Any] | None, value: Any) -> Any:
    """Return None if the conversion fails, since `grpc.aio` only logs that."""
    with contextlib.suppress(Exception):
        return convert(value) if convert else value
    return None


@stands_for(_call.UnaryUnaryCall)
class UnaryUnaryCall(Identified):
    """It learns how its RPC has ended only in its loop."""

    def __init__(
        self, rpc: Rpc, channel: Channel, deserialize: Callable[[bytes], Any] | None
    ) -> None:
        self._rpc = rpc
        self._channel = channel
        self._deserialize = deserialize
        self._deadline = None if rpc.timeout is None else rpc.sender.now + rpc.timeout
        self._outcome: Outcome | None = None
        self._reply: Any = None
        self._waiters: list[Any] = []  # a future for each task, which may be cancelled alone
        self._callbacks: list[Callable[[UnaryUnaryCall], object]] = []
        channel._in_flight[self] = None
        rpc.on_end.append(partial(channel._loop.selector.post, self._take_outcome))

    def __repr__(self) -> str:
        return f"<UnaryUnaryCall of {self._rpc.method}>"

    def _send(self, serialize: Callable[[], bytes | None]) -> None:
        if self._rpc.sender.is_dead:
            raise Killed
        if not self.done():
            self._rpc.data = serialize() or b""
            self._rpc.timeout = self.time_remaining()
            self._rpc.sender.around.network.send(self._rpc)

    def _take_outcome(self) -> None:
        assert self._rpc.outcome
        if not self.done():
            outcome = self._rpc.outcome
            self._end(size_error(outcome.data, self._channel._options) or outcome)

    def _end(self, outcome: Outcome) -> None:
        self._outcome = outcome
        del self._channel._in_flight[self]
        if outcome.code is StatusCode.OK:
            self._reply = _converted(self._deserialize, outcome.data)
            self._rpc.parsed_reply = self._reply
        for waiter in self._waiters:
            if not waiter.done():
                waiter.set_result(None)
        for callback in self._callbacks:
            call_back(callback, self)

    async def _wait(self) -> Outcome:
        while not self._outcome:
            waiter = self._channel._loop.create_future()
            self._waiters.append(waiter)
            with awaiting(self._rpc if self._deadline is None else None):
                await waiter
        return self._outcome

    async def _result(self) -> Any:
        try:
            outcome = await self._wait()
        except CancelledError:
            self.cancel()
            raise
        if outcome is _CANCELLED:
            raise CancelledError
        if outcome.code is not StatusCode.OK:
            initial = aio.Metadata(*outcome.initial_metadata)
            trailing = aio.Metadata(*outcome.trailing_metadata)
            raise aio.AioRpcError(outcome.code, initial, trailing, outcome.details, "")
        return self._reply

    def __await__(self) -> Generator[Any, None, Any]:
        return self._result().__await__()

    async def wait_for_connection(self) -> None:
        await self._result()

    def cancel(self) -> bool:
        if self.done():
            return False
        self._rpc.end(_CANCELLED)
        self._end(_CANCELLED)
        return True

    def cancelled(self) -> bool:
        return self._outcome is not None and self._outcome.code is StatusCode.CANCELLED

    def done(self) -> bool:
        return self._outcome is not None

    def add_done_callback(self, callback: Callable[[UnaryUnaryCall], object]) -> None:
        if self.done():
            callback(self)
        else:
            self._callbacks.append(callback)

    def time_remaining(self) -> float | None:
        return None if self._deadline is None else max(self._deadline - self._rpc.sender.now, 0)

    async def code(self) -> StatusCode:
        return (await self._wait()).code

    async def details(self) -> str:
        return (await self._wait()).details

    debug_error_string = details

    async def initial_metadata(self) -> aio.Metadata:
        return aio.Metadata(*(await self._wait()).initial_metadata)

    async def trailing_metadata(self) -> aio.Metadata:
        return aio.Metadata(*(await self._wait()).trailing_metadata)
