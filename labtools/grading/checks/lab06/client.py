"""Labs 6 and 6b: the client under test, with a server that the judge plays or relays."""

import contextlib
import functools
from collections.abc import Sequence

import grpc
from google.protobuf.descriptor import MethodDescriptor

from labtools.author import Call, Failed, Program, Scene, require
from labtools.grading.checks.lab06.server import HOST, configure, described
from labtools.grading.harness.grpc_relay import decode, serve
from labtools.grading.harness.protos import fill, flat, show, unfold

SEPARATORS = " ", ":"  # between the host and the port of `connect`; one of them is enough


def start_client(scene: Scene, ports: Sequence[int]) -> Program:
    configure(scene, scene.folder, ports)  # some clients read it
    return scene.start_client()


class Played:
    """A server that gives fixed replies: `replies` has their values by the RPC's name."""

    def __init__(self, scene: Scene, replies: dict[str, list[object]]) -> None:
        self.scene, self.replies, self.port = scene, replies, scene.new_port()
        self.calls: list[Call] = []
        self._names = {described(scene, name): name for name in replies}
        handlers: dict[MethodDescriptor, grpc.RpcMethodHandler] = {
            method: grpc.unary_unary_rpc_method_handler(functools.partial(self._answer, method))
            for method in scene.services.methods
        }
        serve(scene, self.port, handlers)

    def _answer(self, method: MethodDescriptor, data: bytes, context: object) -> bytes:
        request = decode(method.input_type, data)
        reply = fill(method.output_type, self.replies.get(self._names.get(method, ""), []))
        client, me = self.scene.programs[-1].lane, f"grader on {self.port}"
        self.scene.trace.message(client, me, f"{method.name} {show(request)}")
        self.scene.trace.message(me, client, f"{method.name} reply {show(reply)}")
        self.calls.append(Call(method, requests=[request], replies=[reply], done=True))
        return bytes(reply.SerializeToString())


class Client:
    """A client whose `line` has reached the server on this port, which records `calls`."""

    def __init__(self, scene: Scene, port: int, calls: list[Call], line: str) -> None:
        self.scene = scene
        seen = []
        for separator in SEPARATORS:
            self.separator, self.program = separator, start_client(scene, [port])
            self.connect(port, calls)
            self.program.answer(line, timeout=2)
            with contextlib.suppress(Failed):
                scene.until(lambda: calls, "a call", 0.5, self.program)
                return
            seen.append(self.program.tail())
        raise Failed(f"{line} calls the server that connect has named", "\n".join(seen))

    def connect(self, port: int, calls: list[Call]) -> None:
        self.calls = calls
        self.program.answer(f"connect {HOST}{self.separator}{port}", timeout=0.5)

    def run(self, line: str, name: str, *values: object) -> str:
        """Type a command, check that it makes this call, and return what the client prints."""
        method, before = described(self.scene, name), len(self.calls)
        text = self.program.answer(line, timeout=1.5)
        expected = f"{line} calls {name}({', '.join(map(str, values))}) at the connected server"
        request = self.scene.until(
            lambda: [call for call in self.calls[before:] if call.method is method],
            expected,
            2,
            self.program,
        )[0].request
        found = [str(value).removesuffix(".0") for value in flat(unfold(request))]
        require(
            found[: len(values)] == list(map(str, values)), expected, show(request), certain=True
        )
        return text
