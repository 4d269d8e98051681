"""The submission's client behind a relay, with its own server or a fake one."""

import contextlib
import functools
import re
from collections.abc import Iterator

import grpc
from google.protobuf import message_factory
from google.protobuf.descriptor import MethodDescriptor
from google.protobuf.message import Message

from labtools.author import GRADER, Call, Failed, GrpcRelay, Scene, failure, serve_rpcs, show, wait
from labtools.checks import primes
from labtools.checks.lab04.messages import (
    NAMES,
    Habits,
    build,
    method_of,
    takes_lines,
    text_and_delimiter,
    texts,
    values,
)
from labtools.checks.lab04.peers import CLIENT, Server
from labtools.checks.unanswered import note_if_ready, reaction


def _answer(
    function: str, method: MethodDescriptor, requests: Iterator[bytes]
) -> Iterator[Message]:
    """Yield the replies of a right server."""
    kind = message_factory.GetMessageClass(method.input_type)
    for request in map(kind.FromString, requests):
        text, delimiter = text_and_delimiter(method, texts([request]))
        if function == "reverse":
            yield build(method.output_type, [text[::-1]])
        elif function == "split":
            parts = text.split(delimiter or None)
            yield build(method.output_type, [len(parts)], parts)
        else:
            for number in map(int, re.findall(r"\d+", str(values([request])))):
                line = primes.sentence(number)
                yield build(method.output_type, [line, number, primes.is_prime(number)], [line])


def fake_server(scene: Scene) -> int:
    """Serve the submission's .proto in place of its server; return the port."""

    def handle(function: str, requests: Iterator[bytes], _context: object) -> Iterator[bytes]:
        replies = _answer(function, method_of(scene, function), requests)
        return (reply.SerializeToString() for reply in replies)

    handler: grpc.RpcMethodHandler[bytes, bytes]
    port = scene.new_port()
    handlers = {}
    for function in NAMES:
        with contextlib.suppress(Failed):  # the .proto lacks it
            handler = grpc.stream_stream_rpc_method_handler(functools.partial(handle, function))
            handlers[method_of(scene, function)] = handler
    serve_rpcs(scene, port, handlers)
    return port


class Client:
    """The submission's client behind a relay.

    Args:
        functions: what the check needs; if the student's server lacks one, a fake one is used.
    """

    def __init__(self, scene: Scene, *functions: str) -> None:
        self.scene = scene
        port = scene.new_port()
        if functions and set(functions) <= set(scene.known(Habits).served):
            server = Server(scene)
            target = server.port
            lane = server.program.lane
            others = [server.program]
            scene.note_step(f"relay port {port} to {target}, to see the calls", is_own=True)
        else:
            target = fake_server(scene)
            lane = f"{GRADER} as server"
            others = []
            scene.note_step(f"serve the .proto's functions on port {port}", is_own=True)
        self.relay = GrpcRelay(scene, port, target, "client", lane)
        self.program = CLIENT.start(scene, port)
        self.programs = [self.program, *others]
        # The calls that had ended before the last command, and how many messages and characters
        # came before it. A client may keep one stream open for all its commands.
        self._ended: set[int] = set()
        self._requests = 0
        self._replies = 0
        self._printed = 0

    def command(self, line: str) -> None:
        """Type a line, and wait until the client has made a call."""
        self._ended = {id(call) for call in self.relay.calls if call.done}
        self._requests += len(self.requests)
        self._replies += len(self.replies)
        self._printed = len(self.program.out)
        self.scene.note_step(f"type in the client: {line}")
        self.program.type(line)
        expected = f"the client calls the server for `{line}`"
        try:
            wait(self._is_answered, *self.programs, expected=expected)
        except Failed as failed:
            if not self.calls and self.program.awaits_input():
                failed.seen = f"no call came; {reaction(self.program, self.output)}\n{failed.seen}"
                note_if_ready(failed, self.program)
            raise

    ask = command

    def _is_answered(self) -> bool:
        has_ended = (
            call.done or (call.method.client_streaming and self.replies) for call in self.calls
        )
        return bool(self.requests) and any(has_ended)

    @property
    def calls(self) -> list[Call]:
        return [call for call in self.relay.calls if id(call) not in self._ended]

    @property
    def requests(self) -> list[Message]:
        requests = [request for call in self.relay.calls for request in call.requests]
        return requests[self._requests :]

    @property
    def replies(self) -> list[Message]:
        replies = [reply for call in self.relay.calls for reply in call.replies]
        return replies[self._replies :]

    @property
    def arguments(self) -> list[str]:
        """The texts that it has sent for the last command."""
        sent = texts(self.requests)
        if takes_lines(self.scene):
            return [line.partition(" ")[2] for line in sent]
        return sent

    @property
    def output(self) -> str:
        return self.program.out[self._printed :]

    def failure(self, expected: str) -> Failed:
        """Return a failure with the messages of the last command."""
        sent = "; ".join(map(show, self.requests))
        got = "; ".join(map(show, self.replies))
        seen = f"it sent {sent or 'nothing'}, and got {got or 'nothing'}"
        return failure(expected, seen, *self.programs)
