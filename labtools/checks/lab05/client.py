"""Have commands carried out: by the student's client, or by calls that are just like its calls."""

import itertools
import re
from collections.abc import Callable, Sequence

import grpc
from google.protobuf.descriptor import MethodDescriptor
from google.protobuf.message import Message

from labtools.author import (
    GRADER,
    HOST,
    Call,
    Caller,
    Failed,
    GrpcRelay,
    Program,
    Scene,
    fill,
    status_of,
)
from labtools.checks.lab05.answers import Result, has_key, peers_in
from labtools.checks.lab05.programs import Habits
from labtools.checks.lab05.terminal import Exchange, Terminal

ANSWER_TIME = 4.0  # s
# What the name of a command's RPC contains.
_RPCS = {"save": "save", "find": "find", "remove": "remove|delete", "get_info": "info|finger|all"}


class Client:
    """A user of the ring. The student's client connects to relays, so that its calls are seen."""

    def __init__(self, scene: Scene, lane: str = "client") -> None:
        self.scene = scene
        self.lane = lane
        self._habits = scene.known(Habits)
        self.separator = self._habits.separator
        self.quotes = self._habits.quotes
        self._terminal: Terminal | None = None
        self._address = ""
        self._has_connect_called = False
        self._callers: dict[int, Caller] = {}

    @property
    def terminal(self) -> Terminal:
        """Return the running client; after a crash, a new one."""
        if not self._terminal or not self._terminal.program.running:
            self._terminal = Terminal(self.scene, self.lane)
            self._address = ""
        return self._terminal

    @property
    def program(self) -> Program:
        return self.terminal.program

    @property
    def running_program(self) -> Program | None:
        """Return the client if it runs. Unlike `program`, this starts none."""
        is_running = self._terminal and self._terminal.program.running
        return self.program if is_running else None

    def connect_to(
        self, relay: GrpcRelay, is_right: Callable[[str], object] = lambda printed: True
    ) -> str:
        """Connect, unless that is done; return what it prints. See `type` for `is_right`."""
        terminal = self.terminal
        address = f"{HOST}{self.separator}{relay.port}"
        if address == self._address:
            return ""
        self._address = address
        exchange = terminal.answer(
            f"connect {address}", relay, ANSWER_TIME, lambda exchange: is_right(exchange.printed)
        )
        self._has_connect_called = bool(exchange.calls)
        return exchange.printed

    def type(
        self,
        relay: GrpcRelay,
        command: str,
        key: str = "",
        text: str = "",
        *,
        is_right: Callable[[Result], object] = lambda result: True,
    ) -> Result:
        """Give a command to the client.

        Args:
            is_right: what the check demands. Until that holds, a pause does not end the wait.
        """
        self.connect_to(relay)
        words = [self.quotes[:1] + key + self.quotes[1:], text] if command == "save" else [key]
        line = " ".join([command, *words]).strip()
        terminal = self.terminal
        program = terminal.program
        errors = len(program.err)
        exchange = terminal.answer(
            line, relay, ANSWER_TIME, lambda exchange: is_right(_result(exchange, relay, key))
        )
        if "Traceback" in program.err[errors:]:
            program.ends(1)  # or the next command would go to a client that is about to end
        result = _result(exchange, relay, key)
        if not exchange.calls and not result.call:
            result.obstacle = f"no call came for {command}"
            if not self._has_connect_called:
                result.obstacle += ", nor for the connect before it"
        if result.call and not result.call.done and not result.call.returned:
            program.stop()  # its late answer would be taken for that of the next command
        return result

    def ask(self, relay: GrpcRelay, command: str, *values: str) -> Result:
        """Have a command carried out in the cheapest way that works.

        So a fault of the client costs only the checks of the client.
        """
        methods = self.scene.services.methods
        habits = self._habits
        name = habits.direct.get("list" if relay.receiver == "registry" else command)
        if not name and command not in habits.broken and "client" in self.scene.scripts:
            result = self.type(relay, command, *values)
            if result.call and (not values or has_key(result.call, values[0])):
                return result
            habits.broken.add(command)
        known = [method for method in methods if method.full_name == name]
        for method in known or _named_for(command, methods):
            call = self.call(relay, method, request_for(method, values))
            if name and relay.receiver == "registry":
                for reply, other in itertools.product(call.replies, habits.other_lists):
                    reply.ClearField(other)
            if not call.error.startswith("UNIMPLEMENTED"):
                return Result("", call)
        seen = f"no RPC is named like {command}"
        if self._terminal:
            seen = self._terminal.program.tail()
        raise Failed(f"an answer of the {relay.receiver} to {command}", seen, relay.receiver)

    def attempt(self, relay: GrpcRelay, command: str, *values: str) -> Result:
        """Return what `ask` does; a result without a call if there is no way to give a command."""
        try:
            return self.ask(relay, command, *values)
        except Failed as failed:
            return Result("", None, failed.seen)

    def prepare(self, relay: GrpcRelay, command: str) -> None:
        """Start and connect the client if the command needs it, so that `ask` takes no time."""
        if command not in {*self._habits.direct, *self._habits.broken}:
            self.connect_to(relay)

    def call(self, relay: GrpcRelay, method: MethodDescriptor, request: Message) -> Call:
        """Call the program behind a relay; return the record of that call."""
        scene = self.scene
        error = ""
        if relay.target not in self._callers:
            caller = Caller(f"{HOST}:{relay.target}", scene, relay.receiver, self.lane)
            self._callers[relay.target] = caller
            scene.callback(caller.close)
        caller = self._callers[relay.target]
        values = ", ".join(str(value) for _, value in request.ListFields())
        scene.note_step(f"call {method.name}({values}) at the {relay.receiver}")
        timeout = scene._hurried(ANSWER_TIME)
        try:
            if method.server_streaming:
                list(caller.stream(method, iter([request]), timeout))
            else:
                caller.send(method, request, timeout)
        except grpc.RpcError as failure:
            error = status_of(failure).partition("\n")[0][:200]
        records = (call for call in reversed(scene.history.of(Call)) if call.request is request)
        # A stream may fail before its request is sent.
        call = next(records, Call(method, done=True))
        replies = [relay.translate(reply, GRADER) for reply in call.replies]
        call.error = error
        call.replies = replies
        return call


def _result(exchange: Exchange, relay: GrpcRelay, key: str) -> Result:
    """Return the call that a client has made for a command, and what it has printed about it."""
    calls = exchange.calls
    if not key and peers_in(exchange.printed):  # some keep the list that `connect` has brought
        calls = relay.calls
    calls = [call for call in calls if call.error != "UNIMPLEMENTED"]
    with_key = [call for call in calls if key and has_key(call, key)]
    if with_key:
        call = with_key[-1]
        return Result(exchange.after(call), call, preamble=exchange.before(call))
    return Result(exchange.printed, calls[-1] if calls else None)


def request_for(method: MethodDescriptor, values: Sequence[str]) -> Message:
    """Return the request of a command. Key and text may have to share a field."""
    is_joined = values and len(method.input_type.fields) == 1
    request: Message = fill(method.input_type, [" ".join(values)] if is_joined else values)
    return request


def _named_for(command: str, methods: list[MethodDescriptor]) -> list[MethodDescriptor]:
    """Return the RPCs that may serve a command: first the task's own, then the shortest."""
    named = [method for method in methods if re.search(_RPCS[command], method.name, re.I)]
    exact = ["getchordinfo", "getfingertable"] if command == "get_info" else [command]

    def fits(method: MethodDescriptor) -> bool:
        return _needs_no_id(method) if command == "get_info" else bool(method.input_type.fields)

    def rank(method: MethodDescriptor) -> tuple[bool, int]:
        return method.name.lower().replace("_", "") not in exact, len(method.name)

    return sorted(filter(fits, named), key=rank)


def _needs_no_id(method: MethodDescriptor) -> bool:
    """Tell get_info's RPCs from the one that makes a finger table. They may have unused fields."""
    has_only_text = all(field.type == field.TYPE_STRING for field in method.input_type.fields)
    return has_only_text or bool(re.match(r"(?i)get", method.name))


def call_past(scene: Scene, relay: GrpcRelay, method: MethodDescriptor, *values: object) -> Call:
    """Call the program behind a relay directly, as the grader."""
    return Client(scene, GRADER).call(relay, method, fill(method.input_type, values))
