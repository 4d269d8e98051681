"""gRPC's channels: blocking unary calls, and futures."""

import re
from collections.abc import Callable, Sequence
from functools import partial
from types import TracebackType
from typing import Any

import grpc
from grpc import StatusCode, _channel, _utilities  # type: ignore[attr-defined]

from labtools.simulation.world.modules.overlays import Identified, refused, stands_for
from labtools.simulation.world.modules.pools import Pool, call_back
from labtools.simulation.world.network import Outcome, Rpc
from labtools.simulation.world.scheduler import Killed, running, running_or_none

_LARGEST_MESSAGE = 4 * 1024 * 1024  # bytes, by default
POLL = 0.05  # s between two looks at whether a server is there

Options = Sequence[tuple[str, Any]] | None


def port_of(address: str | bytes) -> int:
    """Return the port at the end of an address; -1, where nothing listens, if it has none."""
    if isinstance(address, bytes):
        address = address.decode()
    if address.startswith("unix"):
        running().process.refuse("uses a Unix socket")
    found = re.search(r":\s*\+?(\d+)\s*(\?.*)?$", address)  # gRPC accepts all of these.
    return int(found[1]) if found else -1


def size_error(data: bytes, options: dict[str, Any]) -> Outcome | None:
    """Return the outcome of a call whose receiver has these options, if a message is too large."""
    limit = options.get("grpc.max_receive_message_length", _LARGEST_MESSAGE)
    if 0 <= limit < len(data):
        details = f"Received message larger than max ({len(data)} vs. {limit})"
        return Outcome(StatusCode.RESOURCE_EXHAUSTED, details)
    return None


@stands_for(_channel.Channel)
class Channel(Identified):
    def __init__(self, target: str, options: Options = None, compression: object = None) -> None:
        self._port = port_of(target)
        running().process.targets[self._port] = target
        self._options = dict(options or ())
        self._is_closed = False
        self._in_flight: dict[Call, None] = {}
        # As in gRPC, the callbacks of one channel run one after another.
        self._callbacks = Pool(running().process, 1, "gRPC callbacks")

    def unary_unary(
        self,
        method: str,
        request_serializer: Callable[[Any], bytes] | None = None,
        response_deserializer: Callable[[bytes], Any] | None = None,
        _registered_method: bool = False,
    ) -> _Method:
        return _Method(self, method, request_serializer, response_deserializer)

    def unary_stream(self, method: str, *arguments: object, **options: object) -> Stream:
        return Stream()

    stream_unary = unary_stream
    stream_stream = unary_stream
    subscribe = refused("Channel.subscribe")
    unsubscribe = subscribe

    def close(self) -> None:
        self._is_closed = True
        for call in list(self._in_flight):
            call._rpc.end(Outcome(StatusCode.CANCELLED, "Channel closed!"))

    def __enter__(self) -> Channel:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()


class Stream:
    """A streaming RPC. A stub may have one, as long as it is not called."""

    def __call__(self, *arguments: object, **options: object) -> None:
        running().process.refuse("uses a streaming RPC")

    future = __call__
    with_call = __call__


@stands_for(_channel._UnaryUnaryMultiCallable)
class _Method:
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

    def __call__(self, *arguments: Any, **options: Any) -> Any:
        return self.future(*arguments, **options).result()

    def with_call(self, *arguments: Any, **options: Any) -> tuple[Any, Call]:
        call = self.future(*arguments, **options)
        return call.result(), call

    def future(
        self,
        request: Any,
        timeout: float | None = None,
        metadata: Sequence[tuple[str, Any]] | None = None,
        credentials: object = None,
        wait_for_ready: bool | None = None,
        compression: object = None,
    ) -> Call:
        task = running()
        if task.process.is_dead:
            raise Killed
        rpc = Rpc(task.process, self._channel._port, self._path, b"", timeout)
        rpc.metadata = tuple(metadata or ())
        rpc.waits_for_ready = bool(wait_for_ready)
        call = Call(rpc, self._channel, self._deserialize)
        try:
            rpc.data = self._serialize(request) if self._serialize else request
        except Exception:
            rpc.end(Outcome(StatusCode.INTERNAL, "Exception serializing request!"))
            raise call from None
        if self._channel._is_closed:
            raise ValueError("Cannot invoke RPC on closed channel!")
        self._channel._in_flight[call] = None
        task.activity.last_call = rpc
        task.process.around.observer.called(rpc)
        task.process.around.network.send(rpc)
        return call


@stands_for(_channel._InactiveRpcError, _channel._MultiThreadedRendezvous)
class Call(grpc.RpcError, grpc.Call, grpc.Future):
    """As in gRPC, one object is the future of a call, its status, and its exception."""

    def __init__(
        self, rpc: Rpc, channel: Channel, deserialize: Callable[[bytes], Any] | None
    ) -> None:
        self._rpc = rpc
        self._channel = channel
        self._deserialize = deserialize
        self._number = rpc.sender.next_number("call")
        self._reply: Any = None
        self._is_cancelled = False
        self._callbacks: list[Callable[[], object]] = []
        rpc.on_end.append(self._end)

    def __hash__(self) -> int:
        return self._number

    def __str__(self) -> str:
        if not (outcome := self._rpc.outcome):
            return "<RPC in flight>"
        return f'<RPC that terminated with: status = {outcome.code}, details = "{outcome.details}">'

    __repr__ = __str__

    def _end(self) -> None:
        self._channel._in_flight.pop(self, None)
        outcome = self._rpc.outcome
        if outcome and outcome.code is StatusCode.OK:
            self._rpc.outcome = size_error(outcome.data, self._channel._options) or outcome
        for callback in self._callbacks:
            self._channel._callbacks.add(partial(self._call_back, callback))

    def _call_back(self, callback: Callable[[], object]) -> None:
        running().last_call = self._rpc
        call_back(callback)

    def _wait(self, timeout: float | None) -> Outcome:
        if task := running_or_none():
            task.activity.last_call = self._rpc
        if timeout is not None and not self.done() and not self._rpc.waiters.wait(timeout):
            raise grpc.FutureTimeoutError()
        outcome = self._rpc.wait()
        if self._is_cancelled:
            raise grpc.FutureCancelledError()
        return outcome

    def result(self, timeout: float | None = None) -> Any:
        outcome = self._wait(timeout)
        if outcome.code is not StatusCode.OK:
            raise self
        if self._reply is None:
            try:
                self._reply = self._deserialize(outcome.data) if self._deserialize else outcome.data
                self._rpc.parsed_reply = self._reply
            except Exception:
                self._rpc.outcome = Outcome(
                    StatusCode.INTERNAL, "Exception deserializing response!"
                )
                raise self from None
        return self._reply

    def exception(self, timeout: float | None = None) -> Exception | None:
        return None if self._wait(timeout).code is StatusCode.OK else self

    def traceback(self, timeout: float | None = None) -> TracebackType | None:
        try:
            self.result(timeout)
        except Call as error:
            return error.__traceback__
        return None

    def done(self) -> bool:
        return self._rpc.outcome is not None

    def running(self) -> bool:
        return not self.done()

    def is_active(self) -> bool:
        return not self.done()

    def cancel(self) -> bool:
        if self.done():
            return False
        self._is_cancelled = True
        self._rpc.end(Outcome(StatusCode.CANCELLED, "Locally cancelled by application!"))
        return True

    def cancelled(self) -> bool:
        return self._is_cancelled

    def add_done_callback(self, fn: Callable[[Any], object]) -> None:
        if not self.add_callback(partial(fn, self)):
            fn(self)

    def add_callback(self, callback: Callable[[], object]) -> bool:
        if not self.done():
            self._callbacks.append(callback)
        return not self.done()

    def time_remaining(self) -> Any:
        return time_remaining(self._rpc)

    def code(self) -> StatusCode:
        return self._rpc.wait().code

    def details(self) -> str:
        return self._rpc.wait().details

    def debug_error_string(self) -> str:
        return str(self)

    def initial_metadata(self) -> Any:
        return self._rpc.wait().initial_metadata

    def trailing_metadata(self) -> Any:
        return self._rpc.wait().trailing_metadata


def time_remaining(rpc: Rpc) -> float | None:
    return max(rpc.deadline[0] - running().scheduler.now, 0) if rpc.deadline else None


@stands_for(_utilities._ChannelReadyFuture)
class ReadyFuture(Identified):
    """What `grpc.channel_ready_future` returns."""

    add_done_callback = refused("a callback of channel_ready_future")

    def __init__(self, channel: Channel) -> None:
        self._port = channel._port
        self._is_cancelled = False

    def done(self) -> bool:
        return self._is_cancelled or self._port in running().process.around.network.listeners

    def running(self) -> bool:
        return not self.done()

    def cancel(self) -> bool:
        self._is_cancelled |= not self.done()
        return self._is_cancelled

    def cancelled(self) -> bool:
        return self._is_cancelled

    def result(self, timeout: float | None = None) -> None:
        task = running()
        left = float("inf") if timeout is None else timeout
        while not self.done():
            if left <= 0:
                raise grpc.FutureTimeoutError()
            task.wait(min(left, POLL))
            left -= POLL
        if self._is_cancelled:
            raise grpc.FutureCancelledError()

    exception = result
