"""Stand between two programs: pass on their gRPC calls, record them, and apply faults."""

import contextlib
import functools
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent import futures
from typing import Any, cast

import grpc
from google.protobuf import empty_pb2, message_factory
from google.protobuf.descriptor import Descriptor, MethodDescriptor
from google.protobuf.message import DecodeError, Message

from labtools.common.ports import listens
from labtools.harness.program import Program
from labtools.harness.protos import CHANNEL_OPTIONS, NO_SIZE_LIMITS, SILENCE
from labtools.harness.scene import START_TIME, Scene
from labtools.harness.verdicts import Failed
from labtools.harness.waits import wait
from labtools.records.calls import Call
from labtools.records.methods import path_of
from labtools.records.trace import GRADER

WORKERS = 1000  # calls in flight; a sleeping server holds many. Threads start only when needed.
_NO_DEADLINE = 1e9  # s; gRPC reports more than this for a call that has none
_DEADLINE_SKEW = 0.1  # s by which the sender's deadline may pass before the relay's
_LATE_CALL = 1.0  # s for a request that arrives after its sender has given up


def decode(descriptor: Descriptor, data: bytes) -> Message:
    """Return a message; an empty one if the program has sent another type."""
    try:
        message: Message = message_factory.GetMessageClass(descriptor).FromString(data)
    except DecodeError:
        return empty_pb2.Empty()
    return message


def serve(
    scene: Scene, port: int, handlers: dict[MethodDescriptor, grpc.RpcMethodHandler]
) -> grpc.Server:
    """Serve these methods on a port until the check ends. Unlike `GrpcPeer`, it allows streams."""
    generic = []
    for method, handler in handlers.items():
        service = method.containing_service.full_name
        generic.append(grpc.method_handlers_generic_handler(service, {method.name: handler}))
    pool: Any = scene.executor or futures.ThreadPoolExecutor(WORKERS)
    options = [("grpc.so_reuseport", 0), ("grpc.http2.max_ping_strikes", 0), *NO_SIZE_LIMITS]
    server = grpc.server(pool, generic, options=options)
    server.add_insecure_port(f"127.0.0.1:{port}")
    server.start()
    scene.callback(server.stop, 0)
    return server


def await_server(program: Program, port: int, expected: str) -> set[int]:
    """Wait until a gRPC server listens on this port, or else on others; return the ports."""
    scene = cast(Scene, program.scene)
    if sys.platform == "win32":  # under Wine, polling the table of sockets stalls all programs
        accepts = functools.partial(listens, port, timeout=0.1)
        with contextlib.suppress(Failed):
            wait(accepts, program, timeout=START_TIME, every=0.02, expected=expected)
            return {port}
    return scene.wait_for_port(program, port, expected)


class Relay:
    """A gRPC relay: give a client its `port` in place of the server's port, `target`.

        relay = GrpcRelay(scene, scene.new_port(), server.port, "client", "server")

    `sender` and `receiver` are the lanes of the two programs. Calls of any size pass with their
    metadata, deadlines and errors. Unary calls meet the faults of `scene.network`; one that is lost
    fails as UNAVAILABLE. So does one for which `loses_request` or `loses_reply` holds.
    """

    def __init__(self, scene: Scene, port: int, target: int, sender: str, receiver: str) -> None:
        self.scene = scene
        self.port = port
        self.target = target
        self.sender = sender
        self.receiver = receiver
        self.calls: list[Call] = []
        self.loses_request: Callable[[Call], bool] = lambda call: False
        self.loses_reply: Callable[[Call], bool] = lambda call: False
        self._channel = grpc.insecure_channel(f"127.0.0.1:{target}", options=CHANNEL_OPTIONS)
        scene.callback(self._channel.close)
        handlers = {method: self._handler(method) for method in scene.services.methods}
        serve(scene, port, handlers)

    def translate(self, message: Message, lane: str) -> Message:
        """Return a message as it is to reach a lane, or the history if that is GRADER.

        A subclass may return a changed copy, such as one with the addresses of other relays.
        """
        return message

    def _pass(self, kind: Descriptor, data: bytes, record: list[Message], lane: str) -> bytes:
        """Add a message to a call's record; return the bytes that go on to a lane."""
        message = decode(kind, data)
        record.append(self.translate(message, GRADER))
        passed = self.translate(message, lane)
        return data if passed is message else passed.SerializeToString()

    def _handler(self, method: MethodDescriptor) -> grpc.RpcMethodHandler:
        if method.client_streaming or method.server_streaming:
            return grpc.stream_stream_rpc_method_handler(functools.partial(self._stream, method))
        return grpc.unary_unary_rpc_method_handler(functools.partial(self._unary, method))

    def _begin(self, call: Call) -> Call:
        call.sender = self.sender
        call.receiver = self.receiver
        if not call.is_copy:
            self.calls.append(call)
        return self.scene.history.add(call)

    def _unary(self, method: MethodDescriptor, data: bytes, context: grpc.ServicerContext) -> bytes:
        call = Call(method)
        data = self._pass(method.input_type, data, call.requests, self.receiver)
        self._begin(call)
        metadata = context.invocation_metadata()
        timeout = _time_left(context)
        try:
            fate = self.scene.network.fate(call)
            if self.loses_request(call) or fate.lost:
                call.draw_request(self.scene.trace, lost=True)
                _abort_as_lost(context)
            fate.wait()
            for delay in fate.copies:
                threading.Timer(delay, self._repeat, [call, data, metadata]).start()
            if fate.is_late and timeout is not None:
                timeout = max(context.time_remaining(), _LATE_CALL)
            onward = self._deliver(call, data, metadata, timeout)
            if not fate.is_late:  # A late request arrives even if its sender has given up.
                _cancel_with(context, onward)
            if headers := onward.initial_metadata():
                _send_headers(context, headers)
            try:
                data = self._take_reply(call, onward)
            except grpc.RpcError:
                self._fail(call, onward, context)
            fate = self.scene.network.fate(call, is_reply=True)
            if self.loses_reply(call) or fate.lost:
                call.draw_reply(self.scene.trace, lost=True)
                _abort_as_lost(context)
            fate.wait()
            call.returned = time.perf_counter()
            call.draw_reply(self.scene.trace, lost=not context.is_active())
            _set_trailers(context, onward)
            return data
        finally:
            call.done = True

    def _deliver(self, call: Call, data: bytes, metadata: Any, timeout: float | None) -> Any:
        """Forward a request. The call is a stream, so its headers can be read before its reply."""
        call.draw_request(self.scene.trace)
        call.delivered = time.perf_counter()
        stub: Any = self._channel.unary_stream(path_of(call.method))
        return stub(data, timeout=timeout, metadata=metadata)

    def _take_reply(self, call: Call, onward: Any) -> bytes:
        (data,) = onward
        reply = self._pass(call.method.output_type, data, call.replies, self.sender)
        call.answered = time.perf_counter()
        return reply

    def _repeat(self, first: Call, data: bytes, metadata: Any) -> None:
        copy = self._begin(Call(first.method, requests=first.requests, is_copy=True))
        with contextlib.suppress(grpc.RpcError, ValueError):  # ValueError: the check has ended
            onward = self._deliver(copy, data, metadata, _LATE_CALL)
            self._take_reply(copy, onward)
            copy.draw_reply(self.scene.trace, lost=True)
        copy.done = True

    def _stream(
        self, method: MethodDescriptor, requests: Iterator[bytes], context: grpc.ServicerContext
    ) -> Iterator[bytes]:
        call = self._begin(Call(method))
        call.delivered = call.began
        self._disturb_stream(call, context, is_reply=False)

        def recorded() -> Iterator[bytes]:
            for data in requests:
                passed = self._pass(method.input_type, data, call.requests, self.receiver)
                call.draw_request(self.scene.trace)
                yield passed

        stub: Any = self._channel.stream_stream(path_of(method))
        onward = stub(recorded(), _time_left(context), context.invocation_metadata())
        _cancel_with(context, onward)
        try:
            # The sender may wait for the headers, also for empty ones, before its first request.
            headers = onward.initial_metadata()
            if headers or not onward.done():
                _send_headers(context, headers)
            for data in onward:
                passed = self._pass(method.output_type, data, call.replies, self.sender)
                self._disturb_stream(call, context, is_reply=True)
                call.answered = time.perf_counter()
                call.returned = call.answered
                call.draw_reply(self.scene.trace)
                yield passed
            _set_trailers(context, onward)
        except grpc.RpcError:
            self._fail(call, onward, context)
        finally:
            call.done = True

    def _disturb_stream(self, call: Call, context: grpc.ServicerContext, is_reply: bool) -> None:
        """Delay a stream's start and its first reply; end it if its start or a reply is lost."""
        if not self.scene.network.reaches_streams:
            return
        fate = self.scene.network.fate(call, is_reply)
        if fate.lost:
            ends = (call.receiver, call.sender) if is_reply else (call.sender, call.receiver)
            event = self.scene.trace.message(*ends, call.method.name, lost=True)
            call.events.append(event)
            call.done = True
            _abort_as_lost(context)
        if not call.returned:
            fate.wait()

    def _fail(self, call: Call, onward: grpc.Call, context: grpc.ServicerContext) -> None:
        """End a call with the receiver's error. This raises."""
        call.error = onward.code().name
        call.details = onward.details() or ""
        call.draw_reply(self.scene.trace, lost=onward.code() in SILENCE or not context.is_active())
        _set_trailers(context, onward)
        context.abort(onward.code(), call.details)


def _time_left(context: grpc.ServicerContext) -> float | None:
    """Return the seconds until a call's deadline, or None if it has none."""
    left = context.time_remaining()
    return left if left < _NO_DEADLINE else None


def _cancel_with(context: grpc.ServicerContext, onward: grpc.Call) -> None:
    """Cancel the relay's own call if the sender cancels. At a deadline, it ends by itself."""

    def cancel() -> None:
        if context.time_remaining() > _DEADLINE_SKEW:
            onward.cancel()

    if not context.add_callback(cancel):
        cancel()


def _send_headers(context: grpc.ServicerContext, headers: Any) -> None:
    with contextlib.suppress(grpc.RpcError):  # The sender has given up.
        context.send_initial_metadata(headers or ())


def _set_trailers(context: grpc.ServicerContext, onward: grpc.Call) -> None:
    context.set_trailing_metadata(onward.trailing_metadata() or ())
    context.set_details(onward.details() or "")


def _abort_as_lost(context: grpc.ServicerContext) -> None:
    context.abort(grpc.StatusCode.UNAVAILABLE, "the grader has cut this link")
