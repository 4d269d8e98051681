"""Lab 5: give commands to the client, and read its answers in whatever words they come."""

import contextlib
import re
from dataclasses import dataclass
from typing import Any

import grpc
from google.protobuf.descriptor import MethodDescriptor

from labtools.author import Call, Caller, Failed, GrpcRelay, Program, Scene
from labtools.grading.harness.grpc_relay import decode
from labtools.grading.harness.protos import fill, flat, path_of, status_of, unfold

HOST = "127.0.0.1"
ANSWER_TIME = 4.0  # s
ADDRESS = r"(?:(?:\d{1,3}\.){3}\d+|localhost)\D{1,14}(\d{4,5})"
PEER = re.compile(rf"(?<![\d.])(\d+)[^\d.]{{1,30}}?{ADDRESS}")
PEER_ID_LAST = re.compile(rf"{ADDRESS}[^\d.]{{1,30}}(\d+)(?![\d.])")
QUOTES = '""', "“”"  # around the key of `save`; one kind is enough
DENIED = r"\bnot?\b|n['’]t|cannot|already|error|fail|unab|unavail|unsucc|none|collis|wrong|missing"
AGREED = r"sav|stor|remov|found|delet|\bok|succe|compl|done|locat|node"
REFUSALS = (
    *("NOT_FOUND", "ALREADY_EXISTS", "INVALID_ARGUMENT", "FAILED_PRECONDITION"),
    *("RESOURCE_EXHAUSTED", "OUT_OF_RANGE", "ABORTED", "PERMISSION_DENIED"),
)
# What the name of a command's RPC contains.
RPCS = {"save": "save", "find": "find", "remove": "remove|delete", "get_info": "info|finger|all"}


def verdict(text: str) -> bool | None:
    """Tell whether a text says True or False, perhaps in other words; None if it says neither."""
    if said := re.search(r"(?i)\b(true|false)\b", text):
        return said[1].lower() == "true"
    if re.search(DENIED, text, re.I):
        return False
    return True if re.search(AGREED, text, re.I) else None


def ids_in(text: str) -> list[int]:
    """Return the numbers in a result that may be a node's id."""
    text = re.sub(ADDRESS, "", text)
    return list(map(int, re.findall(r"(?i)node\D{0,12}(\d+)", text) or re.findall(r"\d+", text)))


def peers_in(text: str) -> list[tuple[int, int]]:
    """Return each (id, port) of a list of nodes."""
    id_first = [(int(node), int(port)) for node, port in PEER.findall(text)]
    id_last = [(int(node), int(port)) for port, node in PEER_ID_LAST.findall(text)]
    return max(id_first, id_last, key=len)


def is_refusal(call: Call) -> bool:
    """Tell whether a call has ended with a status that only a handler sets on purpose."""
    return call.error.startswith(REFUSALS)


def asked(call: Call) -> list[object]:
    """Return the values of a call's request."""
    return flat([unfold(request) for request in call.requests])


def has_key(call: Call | None, key: str) -> bool:
    """Tell whether a call names a key: in a field of its own, or in its only one, before a text."""
    values = asked(call) if call else []
    joined = len(values) == 1 and re.match(rf"{re.escape(key)}\W+\w", str(values[0]))
    return key in values or bool(joined)


def replied(call: Call) -> str:
    """Return the values of a call's reply as a text."""
    return " ".join(map(str, flat([_in_rows(unfold(reply)) for reply in call.replies])))


def _in_rows(values: list[object]) -> list[object]:
    """Pair up lists of equal length, such as one of ids and one of addresses."""
    columns = [value for value in values if isinstance(value, list)]
    if len(columns) < 2 or len(set(map(len, columns))) > 1:
        return values
    rest = [value for value in values if not isinstance(value, list)]
    return [*rest, *map(list, zip(*columns, strict=True))]


@dataclass
class Result:
    """What the client has printed for a command, and the call that it has made for it."""

    printed: str
    call: Call | None

    @property
    def wire(self) -> str:
        return replied(self.call) if self.call else ""

    @property
    def success(self) -> bool | None:
        """Return the node's verdict; None if it gave none."""
        if not self.call or not self.call.replies:
            return False if self.call and is_refusal(self.call) else None
        said = verdict(self.wire)
        has_flag = re.search(r"\b(True|False)\b", self.wire)
        return said if has_flag or verdict(self.printed) is None else verdict(self.printed)

    @property
    def ids(self) -> list[int]:
        return ids_in(self.printed) + ids_in(self.wire)

    @property
    def peers(self) -> list[tuple[int, int]]:
        if not (shown := peers_in(self.printed)):
            return peers_in(self.wire)
        # A printed protobuf message leaves out the id 0.
        ports = {port for _, port in shown}
        return [it for it in peers_in(self.wire) if it[0] == 0 and it[1] not in ports] + shown

    def __str__(self) -> str:
        reply = self.call.error or self.wire or "none" if self.call else "none, it made no call"
        printed = self.printed.strip(" >\n") or "nothing"
        return f"the client printed: {printed}\nthe reply was: {reply}"


class Client:
    """The submission's client. It connects to relays, so that its calls are seen."""

    def __init__(self, scene: Scene) -> None:
        self.scene = scene
        self.quotes: str = scene.learned.get("quotes", QUOTES[0])
        self._program: Program | None = None
        self._port = 0
        self._broken = set(scene.learned.get("broken_commands", []))

    @property
    def program(self) -> Program:
        """Return the running client; after a crash, a new one."""
        if not self._program or not self._program.running:
            self._program, self._port = self.scene.start_client(lane="client"), 0
        return self._program

    def connect(self, port: int) -> str:
        """Connect, unless that is done; return what it prints."""
        program = self.program
        if port == self._port:
            return ""
        self._port = port
        separator = self.scene.learned.get("separator", ":")
        return program.answer(f"connect {HOST}{separator}{port}", ANSWER_TIME)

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
        """Have a command carried out: by the client, or where that fails, by a call of the judge.

        So a fault of the client costs only the tests about the client.
        """
        if command not in self._broken and "client" in self.scene.scripts:
            result = self.type(relay, command, *values)
            if result.call and (not values or has_key(result.call, values[0])):
                return result
            self._broken.add(command)
        self.scene.note_step(f"call {command}({', '.join(values)}) at the {relay.receiver}")
        methods = self.scene.services.methods
        named = [method for method in methods if re.search(RPCS[command], method.name, re.I)]
        for method in sorted(named, key=lambda method: len(method.name)):
            if method.input_type.fields if values else _needs_no_id(method):
                is_joined = values and len(method.input_type.fields) == 1
                sent = [" ".join(values)] if is_joined else values
                call = call_past(self.scene, relay, method, *sent)
                if not call.error.startswith("UNIMPLEMENTED"):
                    return Result("", call)
        seen = self._program.tail() if self._program else "there is no client"
        raise Failed(f"an answer of the {relay.receiver} to {command}", seen, relay.receiver)


def _needs_no_id(method: MethodDescriptor) -> bool:
    """Tell get_info's RPCs from the one that makes a finger table. They may have unused fields."""
    has_only_text = all(field.type == field.TYPE_STRING for field in method.input_type.fields)
    return has_only_text or bool(re.match(r"(?i)get", method.name))


def call_past(scene: Scene, relay: GrpcRelay, method: MethodDescriptor, *values: object) -> Call:
    """Call the program behind a relay."""
    call = Call(method, requests=[fill(method.input_type, values)], done=True)
    with contextlib.closing(Caller(f"{HOST}:{relay.target}", scene, relay.receiver)) as caller:
        try:
            if method.server_streaming:
                stub: Any = caller.channel.unary_stream(path_of(method))
                stream = stub(call.requests[0].SerializeToString(), timeout=ANSWER_TIME)
                call.replies += [decode(method.output_type, data) for data in stream]
            else:
                call.replies.append(caller.send(method, call.requests[0], ANSWER_TIME))
        except grpc.RpcError as error:
            call.error = status_of(error)
    return call
