"""The one encoding of an entry, on the network and on the disk: the message Entry of raft.proto."""

from typing import Any

import proto_stubs
from commands import AnyEntry, UnknownCommand, entry_of
from google.protobuf.unknown_fields import UnknownFieldSet

with proto_stubs.up_to_date("raft.proto"):
    import raft_pb2 as messages


def encode(entry: AnyEntry) -> Any:
    return messages.Entry(**entry._asdict())


def decode(message: Any) -> AnyEntry:
    """Undo `encode`. Raise UnknownCommand rather than skip a field, which might change the kind."""
    if len(UnknownFieldSet(message)):
        raise UnknownCommand
    return entry_of({field.name: value for field, value in message.ListFields()})
