"""A running gRPC server, called through the submission's .proto by the names of its methods."""

from collections.abc import Iterable, Iterator
from typing import Any

import grpc
from google.protobuf import json_format
from google.protobuf.descriptor import MethodDescriptor
from google.protobuf.message import Message

from labtools.harness.calls import Caller
from labtools.harness.program import ANSWER_TIME, GRACE_TIME, HOST, Program, Stage
from labtools.harness.protos import Services, status_of
from labtools.harness.verdicts import Failed
from labtools.harness.waits import failure
from labtools.records.messages import fill, show
from labtools.records.trace import GRADER


class GrpcServer:
    """A client's connection to a gRPC server, which has the server's `program` and `port`.

    Calls use the submission's .proto, ignore the case of a method's name, and wait 5 s for a reply.
    In `call("Add", 2)`, the value takes the first free field of its type; `call("Add", n=2)` names
    the field. Give enums (by name), lists and inner messages (as dicts) by keyword.
    """

    def __init__(
        self, scene: Stage, services: Services, program: Program, lane: str = GRADER
    ) -> None:
        self.program = program
        self.port = program.port
        self._scene = scene
        self._services = services
        self._lane = lane
        self._caller = Caller(f"{HOST}:{program.port}", scene, program.lane, lane)
        scene.callback(self._caller.close)

    def client(self, lane: str) -> GrpcServer:
        """Return another client's connection, with a lane of its own in the diagram."""
        return GrpcServer(self._scene, self._services, self.program, lane)

    def call(self, name: str, /, *values: object, **fields: object) -> Any:
        """Make a unary call; return the reply. Raise Failed if it ends with an error."""
        try:
            return self._send(name, values, fields)
        except grpc.RpcError as error:
            raise self._failure(f"a reply to {name}", error) from None

    def status(self, name: str, /, *values: object, **fields: object) -> str:
        """Make a unary call; return the name of its status code, such as "OK" or "NOT_FOUND"."""
        return self.attempt(name, *values, **fields)[0]

    def attempt(self, name: str, /, *values: object, **fields: object) -> tuple[str, Any]:
        """Make a unary call; return the name of its status code, and the reply or None."""
        try:
            return "OK", self._send(name, values, fields)
        except grpc.RpcError as error:
            return error.code().name, None

    def stream(self, name: str, requests: Iterable[object]) -> Iterator[Any]:
        """Make a call with a stream on either side; return its replies as they come.

        Each request is one value, or a dict of fields. Raise Failed if it ends with an error.
        """
        method = method_named(self._services, name)
        self._scene.note_step(f"{self._lane} calls {name}")
        messages = []
        for request in requests:
            if isinstance(request, dict):
                messages.append(request_of(method, (), request))
            else:
                messages.append(request_of(method, [request], {}))
        replies = self._caller.stream(method, iter(messages), 2 * ANSWER_TIME)
        return self._replies(name, replies)

    def _replies(self, name: str, replies: Iterator[Message]) -> Iterator[Message]:
        try:
            yield from replies
        except grpc.RpcError as error:
            raise self._failure(f"replies to {name}", error) from None

    def _failure(self, expected: str, error: grpc.RpcError) -> Failed:
        if error.code() == grpc.StatusCode.UNAVAILABLE:
            self.program.ends(GRACE_TIME)  # Its connections break a moment before it has ended.
        return failure(expected, status_of(error), self.program)

    def _send(self, name: str, values: Iterable[object], fields: dict[str, object]) -> Any:
        method = method_named(self._services, name)
        request = request_of(method, values, fields)
        step = f"{self._lane} calls {name}({show(request)}) at {self.program.lane}"
        self._scene.note_step(step, each_time=True)
        return self._caller.send(method, request, ANSWER_TIME)


def method_named(services: Services, name: str) -> MethodDescriptor:
    return services.find(f"^{name.lower().replace('_', '')}$", f"the RPC {name}")


def request_of(
    method: MethodDescriptor, values: Iterable[object], fields: dict[str, Any]
) -> Message:
    request: Message = fill(method.input_type, values)
    try:
        for name, value in fields.items():
            if isinstance(value, bytes):  # JSON would want them in base64
                setattr(request, name, value)
            else:
                json_format.ParseDict({name: value}, request)
    except (json_format.ParseError, AttributeError, TypeError) as error:
        expected = f"the request of {method.name} takes {fields}"
        raise Failed(expected, str(error), certain=True) from None
    return request
