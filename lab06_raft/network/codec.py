"""The core's requests and replies, with their headers, as messages of raft.proto and back."""

import functools
from typing import Any

from core import protocol
from core.memory_reports import decode_report, encode_report
from core.protocol import Headers, Reply, Request

from . import proto_stubs, rpc  # noqa: F401  (rpc sets gRPC's variables before the stubs import it)
from .encoding import decode, encode

with proto_stubs.up_to_date("raft.proto"):
    import raft_pb2 as messages
    import raft_pb2_grpc as services  # noqa: F401  (for the other modules)

type Message = Any  # of raft.proto, whose classes exist only at run time

# For each kind of message, the headers that it carries, and in which of its fields. The fields of
# the versions have other names. In a reply, `upgraded` is only a flag, which peer_service.py sets.
_GUARDS = {"directories": "directories"}  # All kinds also carry `memory`, which is encoded.
_HEADER_FIELDS = {
    "RequestVoteRequest": _GUARDS,
    "RequestVoteReply": _GUARDS,
    "AppendEntriesRequest": _GUARDS
    | {"digest": "digest", "awaited": "awaited", "versions": "upgraded", "older": "older"},
    "AppendEntriesReply": _GUARDS | {"versions": "others_upgraded"},
    "InstallSnapshotRequest": _GUARDS,
    "InstallSnapshotReply": _GUARDS | {"versions": "others_upgraded"},
}


def to_message(value: Request | Reply, headers: Headers) -> Message:
    kind = type(value).__name__
    fields = value._asdict()
    if isinstance(value, protocol.AppendEntriesRequest):
        fields["entries"] = map(encode, value.entries)
    elif isinstance(value, protocol.InstallSnapshotRequest):
        fields["values"] = [{"key": key, "value": text} for key, text in value.values]
        names = "client_id", "sequence", "results"
        fields["sessions"] = [dict(zip(names, session, strict=False)) for session in value.sessions]
    for header, field in _HEADER_FIELDS[kind].items():
        fields[field] = getattr(headers, header)
    return getattr(messages, kind)(memory=encode_report(headers.memory), **fields)


def from_message(message: Message) -> Any:
    """Return the core's request or reply; raise UnknownCommand for an entry of an unknown kind."""
    kind = getattr(protocol, type(message).__name__)
    fields = {name: getattr(message, name) for name in kind._fields}
    if kind is protocol.AppendEntriesRequest:
        fields["entries"] = tuple(map(decode, message.entries))
    elif kind is protocol.InstallSnapshotRequest:
        fields["values"] = tuple((value.key, value.value) for value in message.values)
        fields["sessions"] = tuple(map(_session, message.sessions))
    return kind(**fields)


def headers_of(message: Message) -> Headers:
    """Return the headers that a message carries; raise ValueError if its report is unreadable."""
    fields = _HEADER_FIELDS[type(message).__name__]
    texts = {header: getattr(message, field) for header, field in fields.items()}
    return Headers(memory=decode_report(message.memory), **texts)


def request_message(request: Request, headers: Headers) -> Message:
    """Do as `to_message`, but encode only once what several followers get one after the other."""
    if isinstance(request, protocol.AppendEntriesRequest):
        return copy_of(_latest_message(request, headers))
    return to_message(request, headers)


_latest_message = functools.lru_cache(maxsize=1)(to_message)


def copy_of(message: Message) -> Message:
    """Return a message for one call, since the link writes its addressee into it."""
    copy = type(message)()
    copy.CopyFrom(message)
    return copy


def _session(session: Message) -> tuple[int, int] | tuple[int, int, bytes]:
    fields = session.client_id, session.sequence
    return (*fields, session.results) if session.results else fields
