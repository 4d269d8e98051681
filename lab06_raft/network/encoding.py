"""The one encoding of an entry, on the network and on the disk: the message Entry of raft.proto."""

from operator import attrgetter
from typing import Any

from core.commands import AnyEntry, Entry, UnknownCommand, entry_of
from google.protobuf.unknown_fields import UnknownFieldSet

from . import proto_stubs

with proto_stubs.up_to_date("raft.proto"):
    from raft_pb2 import Entry as Message

_COMMON = attrgetter(*Entry._fields)
# The further fields of the message, and for each whether it is `optional`.
_MORE = {
    field.name: field.has_presence
    for field in Message.DESCRIPTOR.fields
    if field.name not in Entry._fields
}


def encode(entry: AnyEntry) -> dict[str, object]:
    """Return the fields of an entry's message. A request would have to copy a finished message."""
    return entry._asdict()


def decode(message: Any) -> AnyEntry:
    """Undo `encode`. Raise UnknownCommand rather than skip a field, which might change the kind."""
    if len(UnknownFieldSet(message)):
        raise UnknownCommand
    more = {}
    for name, is_optional in _MORE.items():
        is_given = message.HasField(name) if is_optional else getattr(message, name)
        if is_given:
            more[name] = getattr(message, name)
    common = _COMMON(message)
    return entry_of(common, more) if more else Entry(*common)
