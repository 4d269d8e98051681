"""Labs 6 and 6b: the client under test, with a fake server or a relayed one."""

from collections.abc import Callable, Mapping, Sequence
from functools import partial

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
from labtools.checks.lab06.programs.server import configure, described
from labtools.checks.unanswered import note_if_ready, reaction

SEPARATORS = " ", ":"  # between the host and the port of `connect`; one of them is enough
_RPCS = {"getleader": "GetLeader", "suspend": "Suspend", "getval": "GetVal", "setval": "SetVal"}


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


class Attempt:
    """A new client that gets `connect` in one of its forms, which it need not know."""

    def __init__(self, scene: Scene, port: int, separator: str) -> None:
        self.program = start_client(scene, [port])
        self.form = f"connect HOST{separator}PORT"
        self.line = ""  # the command that is judged
        self.step = 0  # its number in the report
        self.has_ended_at_connect = False
        self._scene = scene
        self._connect = f"connect {HOST}{separator}{port}"
        self._printed = 0  # characters before that command

    def connect(self) -> str:
        """Type `connect`; return what the client prints."""
        return self.program.answer(self._connect, timeout=0.5)

    def begin(self, line: str) -> None:
        """Note the command that is typed next."""
        self.has_ended_at_connect = not self.line and not self.program.running
        self.line = line
        self.step = len(self._scene.tried) + 1
        self._printed = len(self.program.out)

    def __str__(self) -> str:
        if self.has_ended_at_connect:
            return f"`{self.form}`: {reaction(self.program, '')}"
        printed = self.program.out[self._printed :]
        return f"`{self.form}`, then `{self.line}`: {reaction(self.program, printed)}"


def failure_of(
    attempts: list[Attempt], expected: str, missing: str, prove: Callable[[Attempt], str]
) -> Failed:
    """Return the failure of a command that has worked with no form of `connect`.

    Args:
        missing: what has not happened.
        prove: tries to show by another command that an attempt's `connect` has worked. It returns
            what it has seen, or "".
    """
    lines = [f"{missing}, with either form of connect (one form is enough)", *map(str, attempts)]
    suspects = [attempt for attempt in attempts if not attempt.has_ended_at_connect] or attempts
    for attempt in suspects:
        if proof := prove(attempt):
            lines.append(f"`{attempt.form}` works: {proof}")
            suspects = [attempt]
            break
    # A client need not know the other form, so its exception there is not the fault to show.
    for attempt in attempts:
        if attempt not in suspects:
            attempt.program.stop()
    lines += [attempt.program.tail() for attempt in suspects]
    shown = suspects[-1]
    failed = Failed(expected, "\n".join(lines), shown.program.lane)
    failed.notes.wrong_step = shown.step - shown.has_ended_at_connect
    return note_if_ready(failed, shown.program)


class Client:
    """A client whose `line` has reached the server on this port, which records `calls`.

    Args:
        other_line: is typed only after a failure, to tell a fault of `line` from one of `connect`.
    """

    def __init__(
        self, scene: Scene, port: int, calls: list[Call], line: str, other_line: str = ""
    ) -> None:
        self.scene = scene
        self.calls = calls
        attempts = []
        for separator in SEPARATORS:
            attempt = Attempt(scene, port, separator)
            attempts.append(attempt)
            self.separator = separator
            self.program = attempt.program
            attempt.connect()
            attempt.begin(line)
            self.program.answer(line, timeout=2)
            if wait(lambda: calls, self.program, timeout=0.5):
                return
        command = line.partition(" ")[0]
        expected = f"{line} calls the server that connect has named"
        missing = f"no {_RPCS.get(command, command)} call came"
        raise failure_of(attempts, expected, missing, partial(self._prove, other_line))

    def _prove(self, line: str, attempt: Attempt) -> str:
        program = attempt.program
        if not line or not program.running:
            return ""
        before = len(self.calls)
        program.answer(line, timeout=2)
        calls = wait(lambda: self.calls[before:], program, timeout=0.5)
        return f"after `{line}`, a {calls[0].method.name} call came" if calls else ""

    def connect(self, port: int, calls: list[Call]) -> None:
        self.calls = calls
        self.program.answer(f"connect {HOST}{self.separator}{port}", timeout=0.5)

    def run(self, line: str, name: str, *values: object) -> str:
        """Type a command, check that it makes this call, and return what the client prints."""
        method = described(self.scene, name)
        before = len(self.calls)
        printed_before = len(self.program.out)
        text = self.program.answer(line, timeout=1.5)
        expected = f"{line} calls {name}({', '.join(map(str, values))}) at the connected server"

        def new_calls() -> list[Call]:
            return [call for call in self.calls[before:] if call.method is method]

        try:
            calls = wait(new_calls, self.program, timeout=2, expected=expected)
        except Failed as failed:
            if not self.program.awaits_input():
                raise
            others = ", ".join(dict.fromkeys(call.method.name for call in self.calls[before:]))
            missing = f"no {name} call came" + (f", only {others}" if others else "")
            done = reaction(self.program, self.program.out[printed_before:])
            failed.seen = f"{missing}; {done}\n{failed.seen}"
            note_if_ready(failed, self.program)
            raise
        request = calls[0].request
        found = [str(value).removesuffix(".0") for value in flat(unfold(request))]
        wanted = [str(value) for value in values]
        require(found[: len(wanted)] == wanted, expected, show(request), certain=True)
        return text
