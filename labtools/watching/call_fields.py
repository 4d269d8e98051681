"""The messages of a call, field by field: for a click on its row, and for the form's reply."""

from collections.abc import Collection
from typing import Any

from google.protobuf.descriptor import MethodDescriptor
from google.protobuf.message import Message

from labtools.author import Call, unfold
from labtools.common.words import cut
from labtools.records.messages import fields_in_order
from labtools.rules.replies import unknown_fields, with_meaning
from labtools.watching.views import LONGEST_TEXT

_STREAMED = 8  # the last messages of a stream, which are shown


def fields_of(call: Call) -> str:
    """Return what a click on a call shows."""
    lines = [f"{call.method.name}: {call.sender} calls {call.receiver}"]
    if max(len(call.requests), len(call.replies)) > _STREAMED:
        lines.append("(earlier messages are left out)")
    for request in call.requests[-_STREAMED:]:
        lines.append(_in_lines("request", request))
    for reply in call.replies[-_STREAMED:]:
        title = with_meaning(call.method, reply, "reply")
        lines.append(_in_lines(title, reply, unknown_fields(call.method, reply)))
    if call.error:
        lines.append(f"failed: {call.error} {call.details}")
    if call.returned:
        lines.append(f"took {(call.returned - call.began) * 1000:.1f} ms")
    return cut("\n".join(lines), 2 * LONGEST_TEXT)


def reply_in_line(method: MethodDescriptor, reply: Message) -> str:
    """Return a reply without the fields that say nothing."""
    text = _in_line(reply, unknown_fields(method, reply))
    return with_meaning(method, reply, cut(text, LONGEST_TEXT))


def _in_lines(title: str, message: Message, unknown: Collection[str] = ()) -> str:
    """Return a message with a line for each field, also for one that has its default value."""
    values = _values(message, unknown)
    names = [field.name for field in fields_in_order(message.DESCRIPTOR)]
    lines = [f"  {name}: {values.get(name, '(not set)')}" for name in names]
    return cut("\n".join([title, *lines]), LONGEST_TEXT)


def _in_line(message: Message, unknown: Collection[str] = ()) -> str:
    return " ".join(f"{name}={value}" for name, value in _values(message, unknown).items())


def _values(message: Any, unknown: Collection[str]) -> dict[str, str]:
    """Return the text of each field that is set. Those of inner messages have their names."""
    values = {}
    for field, unfolded in zip(fields_in_order(message.DESCRIPTOR), unfold(message), strict=True):
        if field.name in unknown or (field.has_presence and not message.HasField(field.name)):
            continue
        value = getattr(message, field.name)
        if not field.message_type or field.message_type.GetOptions().map_entry:
            values[field.name] = repr(unfolded)
        elif field.is_repeated:
            items = (f"({_in_line(item)})" for item in value)
            values[field.name] = f"[{', '.join(items)}]"
        else:
            values[field.name] = f"({_in_line(value)})"
    return values
