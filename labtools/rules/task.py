"""The RPCs of labs 6, 6b and 6c, and which of these labs a program does."""

from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

from google.protobuf.descriptor import Descriptor, MethodDescriptor

from labtools.records.methods import find_method, plain_name

VOTE = "RequestVote"
APPEND = "AppendEntries"
WRITES = "SetVal", "CompareAndSet"
RPCS = {  # by the task's name: what a submission's name for it contains
    "RequestVote": "(?<!pre)(?<!prerequest)vote",
    "AppendEntries": "append|heartbeat",
    "GetLeader": "leader",
    "Suspend": "suspend|sleep",
    "SetVal": "setval|^set",
    "GetVal": "getval|^get$",
}
SIGNATURES = {  # the least that the rules can read, as it is shown to a user
    VOTE: "RequestVote(int64 term, int32 candidate_id) returns (int64 term, bool result)",
    APPEND: "AppendEntries(int64 term, int32 leader_id) returns (int64 term, bool success)",
    "SetVal": "SetVal(string key, string value) returns (bool success)",
    "GetVal": "GetVal(string key) returns (bool success, string value)",
}
# What lab 6c needs in each request and in its reply. A ? marks an optional field.
FIELDS_OF_6C = {
    "RequestVote": ("term candidate_id last_log_index last_log_term", "term result"),
    "AppendEntries": (
        "term leader_id prev_log_index prev_log_term leader_commit entries.term entries.key"
        " entries.value entries.client_id entries.sequence",
        "term success",
    ),
    "SetVal": ("key value client_id sequence", "success"),
    "GetVal": ("key", "success value confirmed"),
    "CompareAndSet": ("key expected? value? client_id sequence", "success swapped"),
}


class Task(NamedTuple):
    """Which of the three labs a program does."""

    lab: str  # "6", "6b" or "6c"
    names: dict[MethodDescriptor, str]  # the task's name for each RPC that lab 6b has too
    has_own_read: bool = False  # Its GetVal was not written for the task, and may refuse to answer.


def task_of(methods: list[MethodDescriptor], sources: Iterable[Path]) -> Task:
    """Tell the lab from the RPCs of a program's .proto, and from its code."""
    names = {}
    for name, pattern in RPCS.items():
        method = find_method(methods, pattern, name)
        if method and (name != "SetVal" or _may_write(method)):
            names[method] = name
    takes_a_folder = any(b"--data-dir" in path.read_bytes() for path in sources)
    if takes_a_folder and not lack_of_6c(methods):
        return Task("6c", names)
    return Task("6b" if "SetVal" in names.values() else "6", names)


def _may_write(method: MethodDescriptor) -> bool:
    """Tell SetVal under another name from an added RPC of lab 6, such as SetTimeout."""
    if "setval" in plain_name(method.name):
        return True
    fields = method.input_type.fields
    texts = [field for field in fields if field.type in (field.TYPE_STRING, field.TYPE_BYTES)]
    return len(texts) > 1 or any("key" in name.lower() for name in fields_of(method.input_type))


def lack_of_6c(methods: list[MethodDescriptor], complaint: str = "") -> str:
    """Return why a .proto is not one of lab 6c, or else nothing.

    Args:
        complaint: the errors of protoc, which may be why an RPC is missing.
    """
    by_name = {method.name: method for method in methods}
    for name, wanted in FIELDS_OF_6C.items():
        if name not in by_name:
            return complaint or f"there is no RPC {name}"
        kinds = by_name[name].input_type, by_name[name].output_type
        for kind, fields in zip(kinds, wanted, strict=True):
            if absent := sorted(set(fields.split()).difference(fields_of(kind))):
                return f"{kind.name} lacks {', '.join(absent).replace('?', ' (optional)')}"
    return ""


def fields_of(kind: Descriptor) -> Iterator[str]:
    """Yield the names of a message's fields, in the forms that FIELDS_OF_6C has."""
    for field in kind.fields:
        yield field.name
        if field.has_presence:
            yield f"{field.name}?"
        if field.message_type:
            yield from (f"{field.name}.{inner.name}" for inner in field.message_type.fields)
