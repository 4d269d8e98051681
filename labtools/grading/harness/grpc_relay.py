"""Stand between two programs: pass on their gRPC calls, record them, and apply faults."""

import contextlib
import functools
import socket
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent import futures
from typing import Any, NoReturn, cast

import grpc
from google.protobuf import empty_pb2, message_factory
from google.protobuf.descriptor import Descriptor, MethodDescriptor
from google.protobuf.message import DecodeError, Message

from labtools.grading.common.trace import GRADER
from labtools.grading.harness.calls import Call
from labtools.grading.harness.patience import wait
from labtools.grading.harness.program import Program
from labtools.grading.harness.protos import CHANNEL_OPTIONS, SILENCE, path_of
from labtools.grading.harness.scene import START_TIME, Scene
from labtools.grading.harness.verdicts import Failed

WORKERS = 64  # calls in flight; a sleeping server holds many
LONGEST_CALL = 120.0  # s, for calls without a deadline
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
    """Answer these methods on a port until the check ends."""
    generic = [
        grpc.method_handlers_generic_handler(method.containing_service.full_name, {method.name: it})
        for method, it in handlers.items()
    ]
    pool = futures.ThreadPoolExecutor(WORKERS)
    server = grpc.server(pool, generic, options=[("grpc.so_reuseport", 0)])
    server.add_insecure_port(f"127.0.0.1:{port}")
    server.start()
    scene.callback(server.stop, 0)
    return server


def await_server(program: Program, port: int, expected: str) -> set[int]:
    """Wait until a gRPC server listens on this port, or else on others; return the ports."""

    def accepts() -> bool:
        with socket.socket() as probe:
            probe.settimeout(0.1)
            return probe.connect_ex(("127.0.0.1", port)) == 0

    scene = cast(Scene, program.scene)
    if sys.platform == "win32":  # under Wine, polling the table of sockets stalls all programs
        with contextlib.suppress(Failed):
            wait(accepts, program, timeout=START_TIME, every=0.02, expected=expected)
            return {port}
    return scene.wait_for_port(program, port, expected)


class _Loss:
    """Turns `relay.loses_request = when`, as version 1.1.0 has it, into a fault of the network."""

    def __init__(self, replies: bool) -> None:
        self._replies = replies

    def __get__(self, relay: "Relay | None", owner: type) -> Callable[[Call], bool]:
        return vars(relay or owner).get(f"_loses {self._replies}", lambda call: False)

    def __set__(self, relay: "Relay", when: Callable[[Call], bool]) -> None:
        def is_lost(call: Call) -> bool:
            return self.__get__(relay, Relay) is when and call in relay.calls and when(call)

        vars(relay)[f"_loses {self._replies}"] = when
        relay.scene.network.lose(is_lost, replies=self._replies)


class Relay:
    """Listens on `port`, and passes every call of the submission's .proto on to `target`.

    Args:
        sender, receiver: the lanes of the two programs in the diagram.

    Unary calls meet the faults of `scene.network`; one that is lost fails as UNAVAILABLE.
    """

    loses_request, loses_reply = _Loss(replies=False), _Loss(replies=True)

    def __init__(self, scene: Scene, port: int, target: int, sender: str, receiver: str) -> None:
        self.scene, self.port, self.target = scene, port, target
        self.sender, self.receiver = sender, receiver
        self.calls: list[Call] = []
        self._channel = grpc.insecure_channel(f"127.0.0.1:{target}", options=CHANNEL_OPTIONS)
        scene.callback(self._channel.close)
        serve(scene, port, {method: self._handler(method) for method in scene.services.methods})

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
        call.sender, call.receiver = self.sender, self.receiver
        if not call.is_copy:
            self.calls.append(call)
        return self.scene.history.add(call)

    def _unary(self, method: MethodDescriptor, data: bytes, context: grpc.ServicerContext) -> bytes:
        call = Call(method)
        data = self._pass(method.input_type, data, call.requests, self.receiver)
        self._begin(call)
        try:
            fate = self.scene.network.fate(call)
            if fate.lost:
                call.draw_request(self.scene.trace, lost=True)
                _cut(context)
            fate.wait()
            for delay in fate.copies:
                threading.Timer(delay, self._repeat, [call, data]).start()
            timeout = min(context.time_remaining(), LONGEST_CALL)
            data = self._deliver(call, data, max(timeout, _LATE_CALL) if fate.is_late else timeout)
            fate = self.scene.network.fate(call, is_reply=True)
            if fate.lost:
                call.draw_reply(self.scene.trace, lost=True)
                _cut(context)
            fate.wait()
            call.returned = time.perf_counter()
            call.draw_reply(self.scene.trace, lost=not context.is_active())
            return data
        except grpc.RpcError as error:
            self._fail(call, error, context)
        finally:
            call.done = True

    def _deliver(self, call: Call, data: bytes, timeout: float) -> bytes:
        call.draw_request(self.scene.trace)
        call.delivered = time.perf_counter()
        stub: Any = self._channel.unary_unary(path_of(call.method))
        reply: bytes = stub(data, timeout=timeout)
        reply = self._pass(call.method.output_type, reply, call.replies, self.sender)
        call.answered = time.perf_counter()
        return reply

    def _repeat(self, first: Call, data: bytes) -> None:
        copy = self._begin(Call(first.method, requests=first.requests, is_copy=True))
        with contextlib.suppress(grpc.RpcError, ValueError):  # ValueError: the check has ended
            self._deliver(copy, data, _LATE_CALL)
            copy.draw_reply(self.scene.trace, lost=True)
        copy.done = True

    def _stream(
        self, method: MethodDescriptor, requests: Iterator[bytes], context: grpc.ServicerContext
    ) -> Iterator[bytes]:
        call = self._begin(Call(method))
        call.delivered = call.began

        def recorded() -> Iterator[bytes]:
            for data in requests:
                passed = self._pass(method.input_type, data, call.requests, self.receiver)
                call.draw_request(self.scene.trace)
                yield passed

        stub: Any = self._channel.stream_stream(path_of(method))
        replies = stub(recorded())
        context.add_callback(replies.cancel)
        try:
            for data in replies:
                passed = self._pass(method.output_type, data, call.replies, self.sender)
                call.answered = call.returned = time.perf_counter()
                call.draw_reply(self.scene.trace)
                yield passed
        except grpc.RpcError as error:
            self._fail(call, error, context)
        finally:
            call.done = True

    def _fail(self, call: Call, error: grpc.RpcError, context: grpc.ServicerContext) -> NoReturn:
        call.error = error.code().name
        call.draw_reply(self.scene.trace, lost=error.code() in SILENCE)
        context.abort(error.code(), error.details() or "")
        raise error  # not reached: abort raises


def _cut(context: grpc.ServicerContext) -> None:
    context.abort(grpc.StatusCode.UNAVAILABLE, "the grader has cut this link")
