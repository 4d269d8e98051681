"""Read and write the messages between servers, however a .proto lays them out."""

import contextlib
import functools
import json
import re
from collections.abc import Iterator, Mapping
from operator import attrgetter
from typing import Any, cast

from google.protobuf import message_factory, text_format
from google.protobuf.descriptor import Descriptor, FieldDescriptor
from google.protobuf.message import Message

from labtools.records.messages import UNSIGNED, fields_in_order, flat, unfold

_WHOLE = re.compile(r"-?\d+")
Slot = tuple[Message, FieldDescriptor]  # a field, and the message that holds it
_Place = tuple[str, FieldDescriptor]  # a field, and its path from the whole message


class _Layout:
    """Where the single values of one kind of message are, each as a path such as "ballot.term"."""

    def __init__(self, blank: Message) -> None:
        self.values = list(_single_values(blank))
        self.places = _in_order_of_task(self.values)
        self.flags = [(path, field) for path, field in self.values if field.type == field.TYPE_BOOL]
        first = self.places[:1]
        self.terms = [path for path, field in first if "term" in field.name.lower()]


@functools.cache
def _layout_of_class(kind: Any) -> _Layout:
    return _Layout(kind())


def _layout(message: Any) -> _Layout:
    return _layout_of_class(message.__class__)


def _single_values(message: Message, prefix: str = "") -> Iterator[_Place]:
    """Yield the single values in order. Some wrap the first ones in a message of their own."""
    for place, field in enumerate(fields_in_order(message.DESCRIPTOR)):
        value = getattr(message, field.name)
        if isinstance(value, int | float | str):
            yield prefix + field.name, field
        elif isinstance(value, Message) and place == 0:
            yield from _single_values(value, f"{prefix}{field.name}.")


def _in_order_of_task(values: list[_Place]) -> list[_Place]:
    """Return the fields that may hold a number, sorted as in the task where their names tell."""
    slots = [(path, field) for path, field in values if field.type != FieldDescriptor.TYPE_BOOL]

    def are_terms(place: int) -> list[bool]:
        """Tell for the field at this place, and for the next, whether it is named as a term."""
        return ["term" in field.name.lower() for _, field in slots[place : place + 2]]

    if are_terms(0) == [False, True]:  # The sender's term comes before its id.
        slots[:2] = slots[1], slots[0]
    commits = [(path, field) for path, field in slots[2:] if "commit" in field.name.lower()]
    if commits:  # The commit index is the fifth number.
        _, commit_field = commits[0]
        slots = [(path, field) for path, field in slots if field is not commit_field]
        slots.insert(4, commits[0])
    if are_terms(2) == [True, False]:  # An entry's index comes before its term.
        slots[2:4] = slots[3], slots[2]
    return slots


def _value_at(message: Message, path: str) -> Any:
    return attrgetter(path)(message) if "." in path else getattr(message, path)


def _slot_at(message: Message, path: str, field: FieldDescriptor) -> Slot:
    holder_path, _, _ = path.rpartition(".")
    holder = _value_at(message, holder_path) if holder_path else message
    return holder, field


def _flags(message: Message) -> list[Slot]:
    """Return the slots that hold a truth value."""
    return [_slot_at(message, path, field) for path, field in _layout(message).flags]


def places(message: Message) -> list[Slot]:
    """Return the slots that may hold a number, in the task's order as far as their names tell."""
    return [_slot_at(message, path, field) for path, field in _layout(message).places]


def further(message: Message, known: int, has_result: bool) -> dict[str, Message]:
    """Return the fields beside the task's `known` numbers and its result, each with its holder."""
    flags = _flags(message)
    if has_result:
        flags = flags[1:]
    return {field.name: holder for holder, field in places(message)[known:] + flags}


def numbers(message: Message) -> list[int]:
    """Return the numbers of a message, the term first."""
    values = [_value_at(message, path) for path, _ in _layout(message).places]
    return [
        int(value) for value in values if isinstance(value, int) or _WHOLE.fullmatch(str(value))
    ]


def renumber(message: Message, changes: Mapping[int, int]) -> None:
    """Set the numbers at these places, as far as the message has them."""
    for place, (holder, field) in enumerate(places(message)):
        value = changes.get(place)
        if value is None:
            continue
        if field.type == field.TYPE_STRING:
            setattr(holder, field.name, str(value))
        else:
            is_unsigned = field.cpp_type in UNSIGNED
            setattr(holder, field.name, int(max(value, 0) if is_unsigned else value))


def build(descriptor: Descriptor, *values: int) -> Message:
    """Return a message from its values in the task's order; a result comes last."""
    message: Message = message_factory.GetMessageClass(descriptor)()
    flags = _flags(message)
    if flags and isinstance(values[-1], bool):
        holder, field = flags[0]
        setattr(holder, field.name, values[-1])
        values = values[:-1]
    renumber(message, dict(enumerate(values)))
    return message


def agrees(reply: Message | None) -> bool:
    """Tell whether the result in a reply is True."""
    if reply is None:
        return False
    result = stated_result(reply)
    return numbers(reply)[1:2] == [1] if result is None else result


@functools.cache
def names_an_index(reply: Descriptor) -> bool:
    """Tell whether this kind of reply has room for a number beside its term."""
    return len(_layout(message_factory.GetMessageClass(reply)()).places) > 1


@functools.cache
def has_only_numbers(kind: Descriptor) -> bool:
    """Tell whether this kind of message has only single numbers and truth values."""
    blank = message_factory.GetMessageClass(kind)()
    return all(isinstance(getattr(blank, field.name), int | float) for field in kind.fields)


def true_flags(message: Message) -> list[str]:
    """Return the names of the truth values that are True."""
    return [flag.name for holder, flag in _flags(message) if getattr(holder, flag.name)]


def value_in(reply: Message) -> str | None:
    """Return the value in a reply of GetVal; it is empty for True without a value."""
    values = flat(unfold(reply))
    flags = [value for value in values if isinstance(value, bool)]
    if flags and not flags[0]:
        return None
    for value in values:
        if value and not isinstance(value, bool) and value != "None":
            return str(value)
    return "" if flags else None


def items(request: Message, only_lists: bool = False) -> list[str]:
    """Return each entry as the text of a request that has nothing else.

    Entries stand in one list, in a list for each of their parts, in one message, or in JSON text.
    With `only_lists`, one message is not taken for an entry.
    """
    columns = []
    first = _first_field(cast(Descriptor, request.DESCRIPTOR))
    for field, value in request.ListFields():  # those that are set, in the order of their numbers
        if isinstance(value, int) or field == first:
            continue
        if isinstance(value, Message):
            value = [] if only_lists else [value]
        elif isinstance(value, str) and value.startswith("["):
            with contextlib.suppress(ValueError):
                value = [json.dumps([item]) for item in json.loads(value)]
        if hasattr(value, "append") and len(value):
            columns.append([as_text(field, item) for item in value])
    return ["".join(parts) for parts in zip(*columns, strict=False)]


@functools.cache
def _first_field(kind: Descriptor) -> FieldDescriptor | None:
    return min(kind.fields, key=lambda field: field.number, default=None)


def as_text(field: FieldDescriptor, value: object) -> str:
    out = text_format.TextWriter(False)
    text_format.PrintField(field, value, out, as_one_line=True)  # type: ignore[arg-type]
    return str(out.getvalue())


# An invariant must not guess, so these return None where a message could mean something else.


def stated_result(reply: Message | None) -> bool | None:
    """Return the result in a reply, if it is a truth value."""
    if reply is None:
        return None
    for path, _ in _layout(reply).values:
        text = str(_value_at(reply, path))
        if text in ("True", "False"):
            return text == "True"
    return None


def stated_term(message: Message | None) -> int | None:
    """Return the first number of a message, if the name of its field says that it is a term."""
    if message is None:
        return None
    for path in _layout(message).terms:
        text = str(_value_at(message, path))
        if text.isdecimal():
            return int(text)
    return None
