"""Turns the values of core/messages.py into the protobuf messages of chord.proto, and back.

A repeated field is a tuple in a value, and an optional field that is not set is None. A message
that no correct peer sends is a ValueError before any rule sees it.

To add a field, append it to the message and to its class. A new message needs a class of its
name, and a line in the table at the end.
"""

import itertools
import operator
from collections.abc import Callable, Iterable, Sequence
from typing import Any

from core import messages
from core.chord import Node, View
from core.messages import LARGEST_VERSION, Kind, Record, RequestId, Status

from . import proto_stubs
from .rpc import grpc  # noqa: F401  (it must come before the stubs, which import gRPC)

with proto_stubs.up_to_date("chord.proto"):
    import chord_pb2 as protobuf
    import chord_pb2_grpc as services  # noqa: F401  (for the other modules)

layouts: dict[str, Layout] = {}


def to_message(value: object) -> Any:
    """Return the protobuf message for a value."""
    layout = layouts[type(value).__name__]
    return layout.message(**layout.to_dict(value))


def from_message(message: object) -> Any:
    """Return the value for a protobuf message; raise ValueError if it cannot be one."""
    return layouts[type(message).__name__].to_value(message)


class Layout:
    """The fields that a message and its value have in common, in one order."""

    def __init__(
        self,
        name: str,
        is_valid: Callable[[Any], object],
        value: Callable | None,
        fields_of: Callable[[Any], Iterable] | None,
    ) -> None:
        self.message = getattr(protobuf, name)
        self.is_valid = is_valid
        fields = self.message.DESCRIPTOR.fields
        self.names = [field.name for field in fields]
        self.read = operator.attrgetter(*self.names)
        self.lists = [i for i, field in enumerate(fields) if field.default_value == []]
        self.nested = {
            i: layouts[field.message_type.name]
            for i, field in enumerate(fields)
            if field.message_type
        }
        self.optional = [i for i, field in enumerate(fields) if field.has_presence]
        self.value: Callable = value or getattr(messages, name)
        self.fields_of = fields_of or self.read

    def to_dict(self, value: object) -> dict[str, Any]:
        """Return the fields of a value as the message's class takes them: so are those within."""
        fields = list(self.fields_of(value))
        for i, layout in self.nested.items():
            if i in self.lists:
                fields[i] = list(map(layout.to_dict, fields[i]))
            elif fields[i] is not None:
                fields[i] = layout.to_dict(fields[i])
        return dict(zip(self.names, fields, strict=True))

    def to_value(self, message: Any) -> Any:
        """Return the value for a message; raise ValueError if it cannot be one."""
        fields = list(self.read(message))
        for i in self.lists:
            if layout := self.nested.get(i):
                fields[i] = tuple(map(layout.to_value, fields[i]))
            else:
                fields[i] = tuple(fields[i])
        for i in self.optional:
            if not message.HasField(self.names[i]):
                fields[i] = None
            elif i in self.nested:
                fields[i] = self.nested[i].to_value(fields[i])
        value = self.value(*fields)
        if not self.is_valid(value):
            raise ValueError(f"no correct peer sends such a {type(value).__name__}")
        return value


def add_layout(
    name: str,
    is_valid: Callable[[Any], object] = lambda _: True,
    value: Callable | None = None,
    fields_of: Callable[[Any], Iterable] | None = None,
) -> None:
    """Make a message known to the codec.

    Args:
        is_valid: tells whether a correct peer sends a value.
        value, fields_of: make a value of the fields, and the fields of a value, if it is no
            named tuple of them.
    """
    layouts[name] = Layout(name, is_valid, value, fields_of)


def to_columns(records: Sequence[Record]) -> tuple[Sequence, ...]:
    """Return the fields of the message Records, which is far cheaper than a message for each."""
    columns = zip(*records, strict=True) if records else [()] * 4
    keys, versions, texts, request_ids = columns
    strings = [text or "" for text in texts]
    tombstones = [text is None for text in texts]
    requests = [len(ids) for ids in request_ids]
    numbers = [number for ids in request_ids for id in ids for number in id]
    return keys, versions, strings, tombstones, requests, numbers


def to_records(
    keys: Sequence[str],
    versions: Sequence[int],
    texts: Sequence[str],
    tombstones: Sequence[bool],
    requests: Sequence[int],
    request_ids: Sequence[int],
) -> tuple[Record, ...]:
    """Return the records of these columns; raise ValueError if no correct peer sends them."""
    if 3 * sum(requests) != len(request_ids) or max(versions, default=0) > LARGEST_VERSION:
        raise ValueError("no correct peer sends such records")
    numbers = iter(request_ids)
    ids = map(RequestId, numbers, numbers, numbers, strict=True)  # Each takes the next three.
    rows = zip(keys, versions, texts, tombstones, requests, strict=True)
    return tuple(
        Record(key, version, None if is_removed else text, tuple(itertools.islice(ids, count)))
        for key, version, text, is_removed, count in rows
    )


def _has_valid_address(registration: messages.Registration) -> bool:
    ipaddr = registration.ipaddr
    return bool(ipaddr) and ipaddr.isprintable() and 0 < registration.port < 2**16


def _is_complete(operation: messages.Operation) -> bool:
    """Tell whether an operation has what its kind needs; raise ValueError for an unknown kind."""
    if Kind(operation.kind) not in messages.WRITES:
        return True
    return operation.request_id is not None and operation.ticket is not None


# Each message stands after those that it contains.
add_layout("Node", value=Node)
add_layout("View", value=View)  # which checks itself
add_layout("Registration", _has_valid_address)
add_layout("Registered", lambda reply: reply.id < 0 or reply.view)
add_layout("Departure")
add_layout("Departed")
add_layout("Heartbeat")
add_layout("HeartbeatReply")
add_layout("Probe", lambda probe: probe.address and probe.address.isprintable())
add_layout("RequestId")
add_layout("Operation", _is_complete)
add_layout("Outcome", lambda outcome: Status(outcome.status) is Status.RETRY or outcome.node)
add_layout("DigestRequest", lambda request: request.view)
add_layout("Digest", lambda digest: len(digest.keys) == len(digest.versions))
add_layout("FetchRequest")
add_layout("Records", value=to_records, fields_of=to_columns)
add_layout("Copies", lambda copies: copies.records is not None)
add_layout("Ack")
add_layout("LeaseRequest")
