"""The text that a click on a call's row opens: its messages, field by field."""

from typing import Any

from labtools.author import Call, unfold

_MAX_FIELDS = 1500  # characters of a message


def fields_of(call: Call) -> str:
    """Return what a click on a call shows."""
    lines = [f"{call.method.name}: {call.sender} calls {call.receiver}"]
    for title, messages in (("request", call.requests[-8:]), ("reply", call.replies[-8:])):
        lines += [title + _spelled(message) for message in messages]
    if call.error:
        lines.append(f"failed: {call.error} {call.details}")
    if call.returned:
        lines.append(f"took {(call.returned - call.began) * 1000:.1f} ms")
    return "\n".join(lines)[: 2 * _MAX_FIELDS]


def _spelled(message: Any) -> str:
    """Return a message with a line for each field, also for one that has its default value."""
    fields = sorted(message.DESCRIPTOR.fields, key=lambda field: field.number)
    pairs = zip(fields, unfold(message), strict=True)
    return "".join(f"\n  {field.name}: {value!r}" for field, value in pairs)[:_MAX_FIELDS]
