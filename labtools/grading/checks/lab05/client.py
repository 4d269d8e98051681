"""Have commands carried out: by the student's client, or by calls that are just like its calls."""

import itertools
import re
from collections.abc import Sequence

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
from labtools.grading.checks.lab05.answers import Result, has_key, peers_in
from labtools.grading.checks.lab05.programs import Habits

ANSWER_TIME = 4.0  # s
# What the name of a command's RPC contains.
_RPCS = {"save": "save", "find": "find", "remove": "remove|delete", "get_info": "info|finger|all"}


class Client:
    """A user of the ring. The student's client connects to relays, so that its calls are seen."""

    def __init__(self, scene: Scene, lane: str = "client") -> None:
        self.scene, self.lane = scene, lane
        self._habits = scene.known(Habits)
        self.separator, self.quotes = self._habits.separator, self._habits.quotes
        self._program: Program | None = None
        self._address = ""
        self._callers: dict[int, Caller] = {}

    @property
    def program(self) -> Program:
        """Return the running client; after a crash, a new one."""
        if not self._program or not self._program.running:
            self._program, self._address = self.scene.start_client(lane=self.lane), ""
        return self._program

    def connect(self, port: int) -> str:
        """Connect, unless that is done; return what it prints."""
        program, address = self.program, f"{HOST}{self.separator}{port}"
        if address == self._address:
            return ""
        self._address = address
        return program.answer(f"connect {address}", ANSWER_TIME)

    def type(self, relay: GrpcRelay, command: str, key: str = "", text: str = "") -> Result:
        """Give a command to the client."""
        self.connect(relay.port)
        words = [self.quotes[:1] + key + self.quotes[1:], text] if command == "save" else [key]
        before = len(relay.calls)
        program = self.program
        errors = len(program.err)
        printed = program.answer(" ".join([command, *words]).strip(), ANSWER_TIME)
        if "Traceback" in program.err[errors:]:
            program.ends(1)  # or the next command would go to a client that is about to end
        if not key and peers_in(printed):  # some keep the list that `connect` has brought
            before = 0
        calls = [call for call in relay.calls[before:] if call.error != "UNIMPLEMENTED"]
        calls = [call for call in calls if has_key(call, key)] or calls
        if calls and not calls[-1].done and not printed.strip(" >\n"):
            program.stop()  # its late answer would be taken for that of the next command
        return Result(printed, calls[-1] if calls else None)

    def ask(self, relay: GrpcRelay, command: str, *values: str) -> Result:
        """Have a command carried out in the cheapest way that works.

        So a fault of the client costs only the checks of the client.
        """
        methods, habits = self.scene.services.methods, self._habits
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
        seen = self._program.tail() if self._program else f"no RPC is named like {command}"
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
            self.connect(relay.port)

    def call(self, relay: GrpcRelay, method: MethodDescriptor, request: Message) -> Call:
        """Call the program behind a relay; return the record of that call."""
        scene, error = self.scene, ""
        if relay.target not in self._callers:
            caller = Caller(f"{HOST}:{relay.target}", scene, relay.receiver, self.lane)
            self._callers[relay.target] = caller
            scene.callback(caller.close)
        caller = self._callers[relay.target]
        values = ", ".join(str(value) for _, value in request.ListFields())
        scene.note_step(f"call {method.name}({values}) at the {relay.receiver}")
        try:
            if method.server_streaming:
                list(caller.stream(method, iter([request]), ANSWER_TIME))
            else:
                caller.send(method, request, ANSWER_TIME)
        except grpc.RpcError as failure:
            error = status_of(failure).partition("\n")[0][:200]
        own = (call for call in reversed(scene.history.of(Call)) if call.request is request)
        call = next(own, Call(method, done=True))  # a stream may fail before its request is sent
        call.error, call.replies = error, [relay.translate(it, GRADER) for it in call.replies]
        return call


def request_for(method: MethodDescriptor, values: Sequence[str]) -> Message:
    """Return the request of a command. Key and text may have to share a field."""
    is_joined = values and len(method.input_type.fields) == 1
    request: Message = fill(method.input_type, [" ".join(values)] if is_joined else values)
    return request


def _named_for(command: str, methods: list[MethodDescriptor]) -> list[MethodDescriptor]:
    """Return the RPCs that may serve a command: first the task's own, then the shortest."""
    named = [method for method in methods if re.search(_RPCS[command], method.name, re.I)]
    fits = _needs_no_id if command == "get_info" else lambda method: method.input_type.fields
    exact = ["getchordinfo", "getfingertable"] if command == "get_info" else [command]

    def rank(method: MethodDescriptor) -> tuple[bool, int]:
        return method.name.lower().replace("_", "") not in exact, len(method.name)

    return sorted(filter(fits, named), key=rank)


def _needs_no_id(method: MethodDescriptor) -> bool:
    """Tell get_info's RPCs from the one that makes a finger table. They may have unused fields."""
    has_only_text = all(field.type == field.TYPE_STRING for field in method.input_type.fields)
    return has_only_text or bool(re.match(r"(?i)get", method.name))


def call_past(scene: Scene, relay: GrpcRelay, method: MethodDescriptor, *values: object) -> Call:
    """Call the program behind a relay, as the grader."""
    return Client(scene, GRADER).call(relay, method, fill(method.input_type, values))
