"""Lab 4: call the submission's server, and watch the calls of its client.

On the wire a unary call is a stream of one message. The judge treats all calls as streams, so it
can use a function whichever kind the student has declared.
"""

import contextlib
import functools
import queue
import re
import threading
from collections.abc import Iterable, Iterator, Sequence

import grpc
from google.protobuf import message_factory
from google.protobuf.descriptor import Descriptor, FieldDescriptor, MethodDescriptor
from google.protobuf.message import Message

from labtools.author import GRADER, HOST, Failed, Scene, failure, wait, wait_for
from labtools.grading.checks import primes
from labtools.grading.checks.habits import CLIENT_FORMS, SERVER_FORMS, Role
from labtools.grading.harness import grpc_relay, patience
from labtools.grading.harness.protos import (
    CHANNEL_OPTIONS,
    fill,
    flat,
    path_of,
    show,
    status_of,
    unfold,
)

SERVER = Role("server", SERVER_FORMS, (5555,))
CLIENT = Role("client", CLIENT_FORMS, (5555,))
NAMES = {"reverse": "rev", "split": "spl", "isprime": "prim"}  # what a method's name contains
DELIMITER = re.compile(r"(?i)del|sep")


def takes_lines(scene: Scene) -> bool:
    """Tell whether the server has one method for all three functions, which takes typed lines."""
    return bool(scene.learned.get("takes lines"))


def method_of(scene: Scene, function: str) -> MethodDescriptor:
    """Return a function's method: by its name, else by the order of the task's three."""
    methods: list[MethodDescriptor] = scene.services.methods
    if takes_lines(scene):
        return methods[0]
    if len(methods) == 3 and not any(NAMES[function] in each.name.lower() for each in methods):
        return methods[list(NAMES).index(function)]
    return scene.services.find(NAMES[function], f"a function {function}")


def values(messages: Iterable[Message]) -> list[object]:
    """Return the values of all fields, in order."""
    return flat([unfold(message) for message in messages])


def texts(messages: Iterable[Message]) -> list[str]:
    """Return the values of the text fields, in order."""
    return [value for value in values(messages) if isinstance(value, str)]


def parts(messages: Sequence[Message]) -> list[str]:
    """Return the parts in the replies of split: their list, or without one, all their texts."""
    lists = [value for message in messages for value in unfold(message) if isinstance(value, list)]
    return [value for value in flat(lists) if isinstance(value, str)] or texts(messages)


def verdicts(messages: Iterable[Message]) -> list[bool]:
    """Return what the replies of isprime say, in words or else as booleans."""
    said = [primes.verdict(line) for text in texts(messages) for line in text.splitlines()]
    flags = [value for value in values(messages) if isinstance(value, bool)]
    return [verdict for verdict in said if verdict is not None] or flags


def build(kind: Descriptor, single: Sequence[object], many: Sequence[object] = ()) -> Message:
    """Return a message with `single` in its plain fields, and `many` in a repeated one."""
    message: Message = fill(kind, single)
    fields = sorted(kind.fields, key=lambda field: field.number)
    for field, value in zip(fields, unfold(message), strict=True):
        if isinstance(value, list):
            is_text = field.type == FieldDescriptor.TYPE_STRING
            with contextlib.suppress(TypeError, AttributeError):  # it is for something else
                getattr(message, field.name).extend(map(str, many) if is_text else many)
    return message


def in_order(method: MethodDescriptor, arguments: Sequence[str]) -> list[str]:
    """Swap the text and the delimiter, if the method's request has the delimiter first."""
    fields = sorted(method.input_type.fields, key=lambda field: field.number)
    return list(reversed(arguments) if fields and DELIMITER.match(fields[0].name) else arguments)


class Server:
    """The submission's server, running."""

    def __init__(self, scene: Scene) -> None:
        self.scene, self.port = scene, scene.new_port()
        self.program = SERVER.listen(scene, self.port)

    def call(self, function: str, *arguments: str, lane: str = GRADER) -> list[Message]:
        """Call reverse or split; return the replies."""
        self.scene.note_step(f"call {function}({', '.join(map(repr, arguments)):.200})")
        call = Call(self, function, lane)
        call.send(*in_order(call.method, arguments))
        return call.finish()

    def ask(self, numbers: list[int], lane: str = GRADER) -> list[Message]:
        """Call isprime, with a stream if it takes one; return the replies."""
        self.scene.note_step(f"call isprime with {numbers}")
        is_stream = method_of(self.scene, "isprime").client_streaming
        if takes_lines(self.scene):
            return self.call("isprime", " ".join(map(str, numbers)), lane=lane)
        replies = []
        for group in [numbers] if is_stream else [[number] for number in numbers]:
            call = Call(self, "isprime", lane)
            for number in group:
                call.send(number)
            replies += call.finish()
        return replies


class Call:
    """An open call of the judge, on a connection of its own."""

    def __init__(self, server: Server, function: str, lane: str = GRADER) -> None:
        self.scene, self.program, self.lane = server.scene, server.program, lane
        self.function, self.method = function, method_of(self.scene, function)
        self.replies: list[Message] = []
        self.error = ""
        self.done = False
        self._requests: queue.SimpleQueue[bytes | None] = queue.SimpleQueue()
        options = [*CHANNEL_OPTIONS, ("grpc.use_local_subchannel_pool", 1)]
        channel = self.scene.enter_context(grpc.insecure_channel(f"{HOST}:{server.port}", options))
        stub: grpc.StreamStreamMultiCallable[bytes, bytes]
        stub = channel.stream_stream(path_of(self.method))
        stream = stub(iter(self._requests.get, None), wait_for_ready=True)
        threading.Thread(target=self._read, args=(stream,), daemon=True).start()

    def _read(self, stream: Iterable[bytes]) -> None:
        try:
            for data in stream:
                reply = grpc_relay.decode(self.method.output_type, data)
                self._draw(f"reply {show(reply)}")
                self.replies.append(reply)
        except grpc.RpcError as error:
            self.error = status_of(error)
            self._draw(f"failed: {self.error}")
        self.done = True

    def _draw(self, text: str) -> None:
        self.scene.trace.message(self.program.lane, self.lane, f"{self.method.name} {text}")

    def send(self, *arguments: object) -> None:
        """Send one request."""
        if takes_lines(self.scene):
            arguments = (f"{self.function} {arguments[0]}",)
        request = build(self.method.input_type, arguments, arguments)
        text = f"{self.method.name} {show(request)}"
        self.scene.trace.message(self.lane, self.program.lane, text)
        self._requests.put(request.SerializeToString())

    def has_replies(self, count: int, idle: float = patience.IDLE_TIME) -> bool:
        """Tell whether so many replies come while the call stays open."""
        wait(lambda: len(self.replies) >= count or self.done, self.program, idle=idle)
        return len(self.replies) >= count

    def finish(self) -> list[Message]:
        """End the requests; return all replies."""
        self._requests.put(None)
        if not wait(lambda: self.done, self.program, idle=3) or self.error:
            raise self.failure(f"{self.method.name} answers")
        return self.replies

    def failure(self, expected: str) -> Failed:
        """Return a failure with the call's status and the server's last lines."""
        failed = failure(expected, self.error or "no answer", self.program)
        failed.certain |= self.error.startswith(("UNIMPLEMENTED", "UNKNOWN"))
        return failed


def _answer(
    function: str, method: MethodDescriptor, requests: Iterator[bytes]
) -> Iterator[Message]:
    """Yield the replies of a right server."""
    kind = message_factory.GetMessageClass(method.input_type)
    for request in map(kind.FromString, requests):
        text, delimiter, *_ = *in_order(method, texts([request])), "", ""
        if function == "reverse":
            yield build(method.output_type, [text[::-1]])
        elif function == "split":
            parts = text.split(delimiter or None)
            yield build(method.output_type, [len(parts)], parts)
        else:
            for number in map(int, re.findall(r"\d+", str(values([request])))):
                line = primes.sentence(number)
                yield build(method.output_type, [line, number, primes.is_prime(number)], [line])


def play_server(scene: Scene) -> int:
    """Serve the submission's .proto in place of its server; return the port."""

    def handle(function: str, requests: Iterator[bytes], _context: object) -> Iterator[bytes]:
        replies = _answer(function, method_of(scene, function), requests)
        return (reply.SerializeToString() for reply in replies)

    handler: grpc.RpcMethodHandler[bytes, bytes]
    port, handlers = scene.new_port(), {}
    for function in NAMES:
        with contextlib.suppress(Failed):  # the .proto lacks it
            handler = grpc.stream_stream_rpc_method_handler(functools.partial(handle, function))
            handlers[method_of(scene, function)] = handler
    grpc_relay.serve(scene, port, handlers)
    return port


class Client:
    """The submission's client behind a relay.

    Args:
        functions: what the test needs; if the student's server lacks one, the judge plays it.
    """

    def __init__(self, scene: Scene, *functions: str) -> None:
        self.scene, port = scene, scene.new_port()
        if functions and set(functions) <= set(scene.learned.get("served", [])):
            server = Server(scene)
            target, lane, others = server.port, server.program.lane, [server.program]
            scene.note_step(f"relay port {port} to {target}, to see the calls")
        else:
            target, lane, others = play_server(scene), f"{GRADER} as server", []
            scene.note_step(f"serve the .proto's functions on port {port}")
        self.relay = grpc_relay.Relay(scene, port, target, "client", lane)
        self._others = others
        self._start()
        # Before the last command. A client may keep one stream open for all its commands.
        self._ended: set[int] = set()
        self._requests = self._replies = self._printed = 0

    def _start(self) -> None:
        self.program = CLIENT.start(self.scene, self.relay.port)
        self.relay.sender = self.program.lane
        self.programs = [self.program, *self._others]

    def ask(self, line: str) -> None:
        """Give a command; a client that has ended after an earlier one is started again."""
        had_calls = bool(self.relay.calls)
        try:
            self.command(line)
        except Failed:
            if self.program.running or not had_calls:
                raise
            self._start()
            self.command(line)

    def command(self, line: str) -> None:
        """Type a line, and wait until the client has made a call."""
        self._ended = {id(call) for call in self.relay.calls if call.done}
        self._requests += len(self.requests)
        self._replies += len(self.replies)
        self._printed = len(self.program.out)
        self.scene.note_step(f"type in the client: {line}")
        self.program.type(line)
        expected = f"the client calls the server for `{line}`"
        wait_for(self._is_answered, expected, *self.programs)

    def _is_answered(self) -> bool:
        has_ended = (c.done or (c.method.client_streaming and self.replies) for c in self.calls)
        return bool(self.requests) and any(has_ended)

    @property
    def calls(self) -> list[grpc_relay.Call]:
        return [call for call in self.relay.calls if id(call) not in self._ended]

    @property
    def requests(self) -> list[Message]:
        return [each for call in self.relay.calls for each in call.requests][self._requests :]

    @property
    def replies(self) -> list[Message]:
        return [each for call in self.relay.calls for each in call.replies][self._replies :]

    @property
    def arguments(self) -> list[str]:
        """The texts that it has sent for the last command."""
        sent = texts(self.requests)
        return [line.partition(" ")[2] for line in sent] if takes_lines(self.scene) else sent

    @property
    def output(self) -> str:
        return self.program.out[self._printed :]

    def failure(self, expected: str) -> Failed:
        """Return a failure with the messages of the last command."""
        sent, got = ("; ".join(map(show, each)) for each in (self.requests, self.replies))
        seen = f"it sent {sent or 'nothing'}, and got {got or 'nothing'}"
        return failure(expected, seen, *self.programs)
