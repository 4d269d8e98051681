"""The grader as a client of the submission's server.

On the wire a unary call is a stream of one message. The grader treats all calls as streams, so it
can use a function whichever kind the student has declared.
"""

import queue
import threading
from collections.abc import Iterable

import grpc
from google.protobuf.message import Message

from labtools.author import GRADER, HOST, Caller, Failed, Scene, failure, status_of, wait
from labtools.checks.habits import CLIENT_FORMS, SERVER_FORMS, Role
from labtools.checks.lab04.messages import build, in_order, method_of, takes_lines

SERVER = Role("server", SERVER_FORMS, (5555,), words=["PORT"])
CLIENT = Role("client", CLIENT_FORMS, (5555,), words=["PORT"])
_LONGEST_CALL = 120.0  # s; each wait for a reply has its own, shorter limit


class Server:
    """The submission's server, running."""

    def __init__(self, scene: Scene) -> None:
        self.scene = scene
        self.port = scene.new_port()
        self.program = SERVER.listen(scene, self.port)

    def call(self, function: str, *arguments: str, lane: str = GRADER) -> list[Message]:
        """Call reverse or split; return the replies."""
        shown = ", ".join(map(repr, arguments[:1] if function == "reverse" else arguments))
        self.scene.note_step(f"call {function}({shown:.200})")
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
        groups = [numbers] if is_stream else [[number] for number in numbers]
        for group in groups:
            call = Call(self, "isprime", lane)
            for number in group:
                call.send(number)
            replies += call.finish()
        return replies


class Call:
    """An open call of the grader, on a connection of its own."""

    def __init__(self, server: Server, function: str, lane: str = GRADER) -> None:
        self.scene = server.scene
        self.program = server.program
        self.lane = lane
        self.function = function
        self.method = method_of(self.scene, function)
        self.replies: list[Message] = []
        self.error = ""
        self.done = False
        self._requests: queue.SimpleQueue[Message | None] = queue.SimpleQueue()
        caller = Caller(f"{HOST}:{server.port}", self.scene, self.program.lane, lane)
        self.scene.callback(caller.close)
        stream = caller.stream(self.method, iter(self._requests.get, None), _LONGEST_CALL)
        threading.Thread(target=self._read, args=(stream,), daemon=True).start()

    def _read(self, stream: Iterable[Message]) -> None:
        try:
            for reply in stream:
                self.replies.append(reply)
        except grpc.RpcError as error:
            self.error = status_of(error)
        self.done = True

    def send(self, *arguments: object) -> None:
        """Send one request."""
        if takes_lines(self.scene):
            arguments = (f"{self.function} {arguments[0]}",)
        self._requests.put(build(self.method.input_type, arguments, arguments))

    def has_replies(self, count: int, idle: float = 2.0) -> bool:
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
