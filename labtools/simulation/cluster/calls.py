"""Record the calls of a run in the form that labtools.rules reads, and hand them over."""

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from google.protobuf import message_factory
from google.protobuf.descriptor import MethodDescriptor
from google.protobuf.message import DecodeError, Message
from grpc import StatusCode

from labtools.records import calls as records
from labtools.records import wrong_returns
from labtools.records.batch import CLIENT, Batch
from labtools.records.messages import fields_in_order
from labtools.records.methods import path_of
from labtools.rules.messages import agrees, numbers, stated_term
from labtools.rules.raft import Judge
from labtools.rules.replies import unknown_fields, with_meaning
from labtools.rules.task import APPEND, VOTE, WRITES, Task
from labtools.rules.violations import Violation
from labtools.simulation.world.network import Outcome, Packet, Rpc
from labtools.simulation.world.world import World

_LISTED = 4  # entries that are shown of a request
_LONGEST_TEXT = 80  # characters of a value that is shown whole
_START_OF_TEXT = 8  # characters that are shown of a longer one


@dataclass(eq=False)
class Call(records.Call):
    name: str = ""  # of its RPC in the task
    term: int = 0  # of a RequestVote or an AppendEntries

    def ends(self, is_reply: bool) -> tuple[str, str]:
        """Return the sender and the receiver of its request, or of its reply."""
        return (self.receiver, self.sender) if is_reply else (self.sender, self.receiver)


class Method(NamedTuple):
    """An RPC of the program's .proto."""

    descriptor: MethodDescriptor
    name: str  # in the task
    path: str
    request: type[Message]
    reply: type[Message]


def methods_of(descriptors: Iterable[MethodDescriptor], task: Task) -> dict[str, Method]:
    """Return the RPCs by their paths."""
    methods = [
        Method(
            descriptor,
            task.names.get(descriptor, descriptor.name),
            path_of(descriptor),
            message_factory.GetMessageClass(descriptor.input_type),
            message_factory.GetMessageClass(descriptor.output_type),
        )
        for descriptor in descriptors
    ]
    return {method.path: method for method in methods}


class Calls:
    """`of` has the record of each call that goes to a server and is in the .proto."""

    def __init__(
        self,
        world: World,
        methods: dict[str, Method],
        judge: Judge,
        on_violation: Callable[[Violation], None],
    ) -> None:
        self.of: dict[Rpc, Call] = {}
        self.open_writes: Counter[str] = Counter()  # by receiver, also if the sender has given up
        self._callers: set[object] = set()  # the processes that have a call on record
        self._world = world
        self._methods = methods
        self._judge = judge
        self._on_violation = on_violation

    def sent(self, packet: Packet) -> Call | None:
        """Take a request or a reply that is setting out; return its call."""
        if packet.outcome is None:
            return self._begin(packet.rpc)
        call = self.of.get(packet.rpc)
        if call:
            self._answer(call, self._methods[packet.rpc.path], packet.outcome)
        return call

    def lost(self, request: Packet) -> None:
        self._end(self.of[request.rpc])

    def arrives(self, packet: Packet) -> None:
        call = self.of.get(packet.rpc)
        if call and packet.outcome is None:
            call.delivered = self._world.scheduler.now
        elif call and call.answered:
            call.returned = self._world.scheduler.now

    def _begin(self, rpc: Rpc) -> Call | None:
        method = self._methods.get(rpc.path)
        receiver = self._world.network.owners.get(rpc.port)
        if not method or not receiver:
            return None
        is_own_heartbeat = method.name == APPEND and receiver == rpc.sender.name
        if is_own_heartbeat and rpc.sender not in self._callers:
            return None  # It only tests its own port, and claims no term.
        request = _parsed(method.request, rpc.data)
        if not request:
            return None
        call = Call(
            method.descriptor,
            began=self._world.scheduler.now,
            requests=[request],
            is_copy=rpc.is_copy,
            sender=rpc.sender.name,
            receiver=receiver,
            name=method.name,
        )
        if method.name in (VOTE, APPEND):
            call.term = term_of(request)
        elif method.name in WRITES:
            self.open_writes[receiver] += 1
        self.of[rpc] = call
        self._callers.add(rpc.sender)
        self._read(Batch([], [call], []))
        return call

    def _answer(self, call: Call, method: Method, outcome: Outcome) -> None:
        if outcome.code is not StatusCode.OK:
            call.error = outcome.code.name
            call.details = outcome.details
        elif reply := _parsed(method.reply, outcome.data):
            call.replies.append(reply)
            call.answered = self._world.scheduler.now
        self._end(call)

    def _end(self, call: Call) -> None:
        call.done = True
        if call.name in WRITES:
            self.open_writes[call.receiver] -= 1
        self._read(Batch([], [], [call]))

    def _read(self, batch: Batch) -> None:
        for violation in self._judge.read(batch):
            self._on_violation(violation)


def _parsed(kind: type[Message], data: bytes) -> Message | None:
    try:
        return kind.FromString(data)
    except DecodeError:
        return None


def term_of(request: Message) -> int:
    """Return the term of a RequestVote or an AppendEntries."""
    return next(iter(numbers(request)), 0)


def is_followed(append: records.Call) -> bool:
    """Tell whether the receiver of an AppendEntries has taken its sender for the leader."""
    return agrees(append.reply) or stated_term(append.reply) == term_of(append.requests[0])


def display_name(lane: str) -> str:
    return "a client" if lane == CLIENT else lane


def brief(message: Message, sender: str = "", unknown: Collection[str] = ()) -> str:
    """Return a message in one line. A request, which has a sender, leaves out what says nothing."""
    is_set = {field.name for field, _ in message.ListFields()}
    fields = fields_in_order(message.DESCRIPTOR)
    # Some count entries from 0, and then that index comes with a term.
    entry_terms = is_set & {field.name for field in fields[2:] if "term" in field.name.lower()}
    parts = []
    for field in fields:
        if field.name in unknown or (field.has_presence and field.name not in is_set):
            continue
        value = getattr(message, field.name)
        is_own_id = field.name.lower().endswith("id") and f"server {value}" == sender
        is_result = not sender and field.type == field.TYPE_BOOL
        is_index = entry_terms and "index" in field.name.lower()
        is_telling = field.name in is_set or field is fields[0] or is_result or is_index
        if is_telling and not is_own_id:
            parts.append(f"{field.name}={_value_in_words(value)}")
    return " ".join(parts)


def brief_reply(call: Call) -> str:
    assert call.reply
    text = brief(call.reply, unknown=unknown_fields(call.method, call.reply))
    return with_meaning(call.method, call.reply, text)


def values_in_words(message: Message, spell: Callable[[object], str]) -> str:
    """List the values that are set. A flag or an optional field says little without its name."""
    parts = []
    for field, value in message.ListFields():
        is_named = field.type == field.TYPE_BOOL or (field.has_presence and not field.message_type)
        parts.append(f"{field.name}={spell(value)}" if is_named else spell(value))
    return ", ".join(parts)


def _value_in_words(value: object) -> str:
    if isinstance(value, Message):
        fields = value.ListFields()
        if len(fields) == 1:  # A lone number, as in an empty entry, needs its name.
            field, inner = fields[0]
            return f"({field.name}={_value_in_words(inner)})"
        return f"({values_in_words(value, _value_in_words)})"
    if isinstance(value, Sequence) and not isinstance(value, str | bytes):
        more = f", and {len(value) - _LISTED} more" if len(value) > _LISTED else ""
        return f"[{', '.join(map(_value_in_words, value[:_LISTED]))}{more}]"
    if isinstance(value, str) and len(value) > _LONGEST_TEXT:
        return f"{value[:_START_OF_TEXT]!r}... ({len(value)} characters)"
    return repr(value)


def request_in_words(call: Call) -> str:
    assert call.request
    request = f"{call.method.name}({brief(call.request, call.sender)})"
    if call.is_copy:
        return (
            f"a copy of a request of {display_name(call.sender)} goes to {call.receiver}: {request}"
        )
    return f"{display_name(call.sender)} asks {call.receiver}: {request}"


def reply_in_words(call: Call) -> str:
    reply = f"({brief_reply(call)})" if call.reply else f"{call.error} {call.details}".strip()
    if wrong_returns.is_sign(call.details):
        reply = wrong_returns.in_words("its handler", call.details)
    verb = "answers" if call.reply else "fails"
    return f"{call.receiver} {verb} {call.method.name} of {display_name(call.sender)}: {reply}"
