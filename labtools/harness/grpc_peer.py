"""A fake gRPC server, for a program under test to call."""

import functools
import time
from collections.abc import Callable

import grpc
from google.protobuf.descriptor import MethodDescriptor
from google.protobuf.message import Message

from labtools.harness.grpc_relay import decode, serve
from labtools.harness.scene import Scene
from labtools.records.calls import Call


class GrpcPeer:
    """A fake gRPC server for the unary methods of the submission's .proto. It lists its `calls`.

    Args:
        answer: gets a `Call`, and returns the reply's message, or None to fail the call. It may
            take its time.
        sender, lane: the lanes of the program that calls, and of this peer.
    """

    def __init__(
        self,
        scene: Scene,
        port: int,
        answer: Callable[[Call], Message | None],
        sender: str = "client",
        lane: str = "grader as server",
    ) -> None:
        self.port = port
        self.sender = sender
        self.lane = lane
        self.calls: list[Call] = []
        self._scene = scene
        self._answer = answer
        handlers: dict[MethodDescriptor, grpc.RpcMethodHandler] = {
            method: grpc.unary_unary_rpc_method_handler(functools.partial(self._handle, method))
            for method in scene.services.methods
        }
        self._server = serve(scene, port, handlers)

    def close(self) -> None:
        """Drop its connections, and free its port."""
        self._server.stop(None)

    def _handle(
        self, method: MethodDescriptor, data: bytes, context: grpc.ServicerContext
    ) -> bytes:
        request = decode(method.input_type, data)
        call = Call(method, requests=[request], sender=self.sender, receiver=self.lane)
        call.delivered = call.began
        call.deadline = call.began + context.time_remaining()
        call.draw_request(self._scene.trace)
        self._scene.history.add(call)
        self.calls.append(call)
        try:
            reply = self._answer(call)
            if reply is None:
                call.error = grpc.StatusCode.UNAVAILABLE.name
                call.draw_reply(self._scene.trace, lost=True)
                context.abort(grpc.StatusCode.UNAVAILABLE, "the grader does not answer this call")
            call.replies.append(reply)
            call.answered = time.perf_counter()
            call.returned = call.answered
            call.draw_reply(self._scene.trace, lost=not context.is_active())
            return reply.SerializeToString()
        finally:
            call.done = True
