"""What a test gives to a `Cluster` and gets from it.

docs/students/scenarios.md promises the members of these classes.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from operator import attrgetter
from typing import Any, NamedTuple

from google.protobuf import message_factory
from google.protobuf.descriptor import FieldDescriptor, MethodDescriptor
from grpc import StatusCode

from labtools.records.messages import NUMBERS
from labtools.rules.messages import agrees
from labtools.rules.requests import number_of
from labtools.simulation.cluster.calls import brief
from labtools.simulation.scripting.snapshots import Snapshot
from labtools.simulation.world.network import Outcome


class Entry(NamedTuple):
    term: int
    text: str  # all its texts, such as its key and its value in "x 1"


class Message(NamedTuple):
    kind: str  # such as "RequestVote" or "RequestVote reply"
    sender: int | str  # Only the run of a seed has messages of a "client".
    receiver: int | str


@dataclass
class Server:
    """A server as it is now. Each action of its cluster updates it."""

    is_running: bool = False
    role: str | None = None  # "follower", "candidate" or "leader"; None if it is not known
    term: int = 0
    voted_for: int | None = None
    log: dict[int, Entry] = field(default_factory=dict)  # by index, from 1 on
    commit_index: int = 0
    printed: list[str] = field(default_factory=list, repr=False)


@dataclass
class Call:
    """A client's call. It has neither a reply nor an error while it waits."""

    reply: Any = None  # a message of the program's .proto
    error: str | None = None  # the name of a status of gRPC, such as "UNAVAILABLE"

    @property
    def is_done(self) -> bool:
        return self.reply is not None or self.error is not None

    @property
    def succeeded(self) -> bool:
        """Whether its reply has come, with True in its first such field, as in `success`."""
        return agrees(self.reply)

    def __repr__(self) -> str:
        if self.reply is not None:
            return f"<Call with the reply ({brief(self.reply)})>"
        return f"<Call with the error {self.error}>" if self.error else "<Call that still waits>"


def update_server(server: Server, lane: str, snapshot: Snapshot) -> None:
    """A server that does not run keeps its last term, vote and log."""
    server.printed += [line for printer, line in snapshot.printed if printer == lane]
    server.is_running = lane in snapshot.servers
    if not server.is_running:
        server.role = None
        return
    view = snapshot.servers[lane]
    log = snapshot.logs[lane]
    server.role = view.role or None
    server.term = max(view.term, 0)
    server.voted_for = number_of(view.vote) if view.vote else None
    server.log = {index: Entry(term, text) for index, (term, text) in log.entries.items()}
    server.commit_index = log.commit


def update_call(call: Call, method: MethodDescriptor, outcome: Outcome | None) -> None:
    if not outcome or call.reply is not None:
        return
    if outcome.code is StatusCode.OK:
        call.reply = message_factory.GetMessageClass(method.output_type).FromString(outcome.data)
    else:
        call.error = outcome.code.name


def request_of(
    method: MethodDescriptor, values: tuple, fields: dict[str, object], warn: Callable[[str], None]
) -> Any:
    """Return a request; raise TypeError or ValueError if it cannot have these values.

    Args:
        warn: is told of each value that is sent as its text.
    """
    known = method.input_type.fields_by_name
    if len(values) > len(known) or not fields.keys() <= set(known):
        raise TypeError(f"the request of {method.name} has these fields: {', '.join(known)}")
    named = dict(fields)
    for name, value in _by_field(method, values).items():
        if name in fields:
            raise TypeError(f"{method.name} has got both {value!r} and {name}={fields[name]!r}")
        if value is None and not known[name].has_presence:
            raise ValueError(f"{method.name} does not take None as its {name}, which needs a value")
        named[name] = _converted(known[name], value, warn)
    request = message_factory.GetMessageClass(method.input_type)()
    for name, value in named.items():
        try:
            request.MergeFrom(type(request)(**{name: value}))
        except TypeError, ValueError:
            is_text = known[name].type == known[name].TYPE_STRING
            why = f"{method.name} does not take {value!r} as its {name}"
            raise ValueError(f"{why}, which is a string" if is_text else why) from None
    return request


def _by_field(method: MethodDescriptor, values: tuple) -> dict[str, object]:
    """Give each field, in their order, the first value that is left and that it can take."""
    named = {}
    left = list(values)
    for candidate in sorted(method.input_type.fields, key=attrgetter("number")):
        for place, value in enumerate(left):
            if _can_take(candidate, value):
                named[candidate.name] = left.pop(place)
                break
    for value in left:
        if value:  # An empty one would change no request anyway.
            raise ValueError(f"{method.name} has no field that takes {value!r}")
    return named


def _can_take(target: FieldDescriptor, value: object) -> bool:
    if target.is_repeated:
        return False
    if target.cpp_type == target.CPPTYPE_STRING or value is None:
        return True
    if target.type == target.TYPE_BOOL:
        return isinstance(value, bool)
    return target.cpp_type in NUMBERS and not isinstance(value, str)


def _converted(target: FieldDescriptor, value: object, warn: Callable[[str], None]) -> object:
    """Return a value without a name as protobuf takes it, which leaves a field with None unset."""
    if value is None or isinstance(value, bytes):
        return value
    if target.cpp_type == target.CPPTYPE_STRING:
        text = str(value)
        if not isinstance(value, str):
            warn(f"The field `{target.name}` is a string, so {value!r} is sent as {text!r}.")
        return text.encode() if target.type == target.TYPE_BYTES else text
    if target.cpp_type in NUMBERS and isinstance(value, int | float) and value % 1 == 0:
        return int(value)
    return value
