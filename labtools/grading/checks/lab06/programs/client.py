"""Labs 6 and 6b: the client under test, with a fake server or a relayed one."""

from collections.abc import Mapping, Sequence

from google.protobuf.message import Message

from labtools.author import (
    HOST,
    Call,
    Failed,
    GrpcPeer,
    Program,
    Scene,
    fill,
    flat,
    require,
    show,
    unfold,
    wait,
)
from labtools.grading.checks.lab06.programs.server import configure, described

SEPARATORS = " ", ":"  # between the host and the port of `connect`; one of them is enough


def start_client(scene: Scene, ports: Sequence[int]) -> Program:
    configure(scene, scene.folder, ports)  # some clients read it
    return scene.start_client()


class FakeServer:
    """A server that gives fixed replies: `replies` has each, or its values, by the RPC's name."""

    def __init__(self, scene: Scene, replies: Mapping[str, Message | Sequence[object]]) -> None:
        self.scene = scene
        self.replies = dict(replies)
        self.port = scene.new_port()
        self._names = {described(scene, name): name for name in replies}
        self.calls = GrpcPeer(scene, self.port, self._answer, lane=f"grader on {self.port}").calls

    def _answer(self, call: Call) -> Message:
        values = self.replies.get(self._names.get(call.method, ""), [])
        return values if isinstance(values, Message) else fill(call.method.output_type, values)


class Client:
    """A client whose `line` has reached the server on this port, which records `calls`."""

    def __init__(self, scene: Scene, port: int, calls: list[Call], line: str) -> None:
        self.scene = scene
        seen = []
        for separator in SEPARATORS:
            self.separator = separator
            self.program = start_client(scene, [port])
            self.connect(port, calls)
            self.program.answer(line, timeout=2)
            if wait(lambda: calls, self.program, timeout=0.5):
                return
            seen.append(self.program.tail())
        raise Failed(f"{line} calls the server that connect has named", "\n".join(seen))

    def connect(self, port: int, calls: list[Call]) -> None:
        self.calls = calls
        self.program.answer(f"connect {HOST}{self.separator}{port}", timeout=0.5)

    def run(self, line: str, name: str, *values: object) -> str:
        """Type a command, check that it makes this call, and return what the client prints."""
        method = described(self.scene, name)
        before = len(self.calls)
        text = self.program.answer(line, timeout=1.5)
        expected = f"{line} calls {name}({', '.join(map(str, values))}) at the connected server"

        def new_calls() -> list[Call]:
            return [call for call in self.calls[before:] if call.method is method]

        calls = wait(new_calls, self.program, timeout=2, expected=expected)
        request = calls[0].request
        found = [str(value).removesuffix(".0") for value in flat(unfold(request))]
        wanted = [str(value) for value in values]
        require(found[: len(wanted)] == wanted, expected, show(request), certain=True)
        return text
