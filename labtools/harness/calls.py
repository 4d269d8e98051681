"""A gRPC client that needs no generated code, and records its calls."""

import time
from collections.abc import Iterator
from functools import partial
from typing import Any

import grpc
from google.protobuf import message_factory
from google.protobuf.descriptor import MethodDescriptor
from google.protobuf.message import Message

from labtools.harness.program import Stage
from labtools.harness.protos import CHANNEL_OPTIONS, SILENCE
from labtools.records.calls import Call
from labtools.records.messages import fill, unfold
from labtools.records.methods import path_of
from labtools.records.trace import GRADER, Trace


class Caller:
    """A gRPC client that needs no generated code.

    Args:
        scene: records the calls, as messages from the lane `sender` to `lane`.
    """

    def __init__(
        self, address: str, scene: Stage | None = None, lane: str = "server", sender: str = GRADER
    ) -> None:
        # A shared connection could still be backing off from the time before the server listened.
        own_connection = ("grpc.use_local_subchannel_pool", 1)
        self.channel = grpc.insecure_channel(address, options=[*CHANNEL_OPTIONS, own_connection])
        self.scene = scene
        self.lane = lane
        self.sender = sender
        self._trace = scene.trace if scene else Trace()

    def call(self, method: MethodDescriptor, *values: object, timeout: float = 5.0) -> list[object]:
        """Make a unary call; return the reply's values. Raise grpc.RpcError if there is none."""
        request = fill(method.input_type, values)
        reply = self.send(method, request, timeout)
        return unfold(reply)

    def send(self, method: MethodDescriptor, request: Message, timeout: float = 5.0) -> Any:
        """Make a unary call with a message; return the reply's message."""
        call = self._begin(Call(method, requests=[request]))
        call.draw_request(self._trace)
        try:
            stub = self._stub("unary_unary", method, timeout)
            reply = stub(request)
            return self._got(call, reply)
        except grpc.RpcError as error:
            self._failed(call, error)
            raise
        finally:
            call.done = True

    def stream(self, method: MethodDescriptor, requests: Iterator, timeout: float) -> Iterator[Any]:
        """Open a stream of requests, each a message or one value; return its replies."""
        call = self._begin(Call(method))

        def record_request(value: object) -> Message:
            request = value if isinstance(value, Message) else fill(method.input_type, [value])
            call.requests.append(request)
            call.draw_request(self._trace)
            return request

        stub = self._stub("stream_stream", method, timeout)
        replies = stub(map(record_request, requests))
        return self._replies(call, replies)

    def close(self) -> None:
        self.channel.close()

    def _begin(self, call: Call) -> Call:
        call.sender = self.sender
        call.receiver = self.lane
        call.delivered = call.began
        return self.scene.history.add(call) if self.scene else call

    def _replies(self, call: Call, replies: Iterator[Message]) -> Iterator[Message]:
        try:
            for reply in replies:
                yield self._got(call, reply)
        except grpc.RpcError as error:
            self._failed(call, error)
            raise
        finally:
            call.done = True

    def _got(self, call: Call, reply: Message) -> Message:
        call.replies.append(reply)
        call.answered = time.perf_counter()
        call.returned = call.answered
        call.draw_reply(self._trace)
        return reply

    def _failed(self, call: Call, error: grpc.RpcError) -> None:
        call.error = error.code().name
        call.draw_reply(self._trace, lost=error.code() in SILENCE)

    def _stub(self, kind: str, method: MethodDescriptor, timeout: float) -> Any:
        stub = getattr(self.channel, kind)(
            path_of(method),
            request_serializer=lambda message: message.SerializeToString(),
            response_deserializer=message_factory.GetMessageClass(method.output_type).FromString,
        )
        if self.scene and self.scene.is_attached:  # It may be stopped before it has begun to serve.
            return partial(stub, wait_for_ready=True)
        return partial(stub, timeout=timeout)
