"""Tell which default values in a reply are no facts.

Protobuf reads a field that a server has left out as 0, "" or False. So an empty reply to GetLeader
seems to name server 0.
"""

from google.protobuf.descriptor import MethodDescriptor
from google.protobuf.message import Message

from labtools.records.messages import fields_in_order, flat, unfold


def unknown_fields(method: MethodDescriptor, reply: Message) -> list[str]:
    """Return the fields that have their defaults because the reply has nothing to say there."""
    set_fields = [field for field, _ in reply.ListFields()]
    defaults = [field for field in fields_in_order(reply.DESCRIPTOR) if field not in set_fields]
    if _names_no_leader(method, reply):
        return [field.name for field in defaults]
    if _is_undecided_swap(method, reply):
        return [field.name for field in defaults if field.name != "success"]
    if _is_failure(reply):
        return [field.name for field in defaults if field.type != field.TYPE_BOOL]
    return []


def with_meaning(method: MethodDescriptor, reply: Message, text: str) -> str:
    """Return the text of a reply, and what the task means by it if that is "unknown"."""
    if _names_no_leader(method, reply):
        return f"{text} (no address: no leader is known)".lstrip()
    if _is_undecided_swap(method, reply):
        return f"{text} (the outcome is unknown)"
    return text


def _names_no_leader(method: MethodDescriptor, reply: Message) -> bool:
    """R11 of lab 6."""
    if "leader" not in method.name.lower():
        return False
    texts = [value for value in flat(unfold(reply)) if isinstance(value, str)]
    return bool(texts) and not any(texts)


def _is_undecided_swap(method: MethodDescriptor, reply: Message) -> bool:
    """R6 of lab 6c."""
    return method.name == "CompareAndSet" and _is_failure(reply)


def _is_failure(reply: Message) -> bool:
    fields = fields_in_order(reply.DESCRIPTOR)
    return bool(fields) and getattr(reply, fields[0].name) is False
