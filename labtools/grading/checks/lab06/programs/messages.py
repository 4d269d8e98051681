"""Labs 6 and 6b: read and write the messages between servers, however a .proto lays them out."""

import functools
import re
from collections.abc import Iterator, Mapping
from operator import attrgetter
from typing import Any, cast

from google.protobuf import message_factory
from google.protobuf.descriptor import Descriptor, FieldDescriptor
from google.protobuf.message import Message

from labtools.author import flat, unfold

_WHOLE = re.compile(r"-?\d+")
_UNSIGNED = FieldDescriptor.CPPTYPE_UINT32, FieldDescriptor.CPPTYPE_UINT64
Slot = tuple[Message, FieldDescriptor]  # a field, and the message that holds it
_Place = tuple[str, FieldDescriptor]  # a field, and its path from the whole message


class _Layout:
    """Where the single values of one kind of message are, each as a path such as "ballot.term"."""

    def __init__(self, blank: Message) -> None:
        self.values = list(_single_values(blank))
        self.places = _in_order_of_task(self.values)
        first = self.places[:1]
        self.terms = [path for path, field in first if "term" in field.name.lower()]


@functools.cache
def _layout_of_class(kind: Any) -> _Layout:
    return _Layout(kind())


def _layout(message: Any) -> _Layout:
    return _layout_of_class(message.__class__)


def _single_values(message: Message, prefix: str = "") -> Iterator[_Place]:
    """Yield the single values in order. Some wrap the first ones in a message of their own."""
    fields = cast(Descriptor, message.DESCRIPTOR).fields
    for place, field in enumerate(sorted(fields, key=lambda field: field.number)):
        value = getattr(message, field.name)
        if isinstance(value, int | float | str):
            yield prefix + field.name, field
        elif isinstance(value, Message) and place == 0:
            yield from _single_values(value, f"{prefix}{field.name}.")


def _in_order_of_task(values: list[_Place]) -> list[_Place]:
    slots = [slot for slot in values if slot[1].type != FieldDescriptor.TYPE_BOOL]

    def are(word: str, place: int) -> list[bool]:
        return [word in field.name.lower() for _, field in slots[place : place + 2]]

    if are("term", 0) == [False, True]:
        slots[:2] = slots[1], slots[0]
    if named := [slot for slot in slots[2:] if "commit" in slot[1].name.lower()][:1]:
        slots = [slot for slot in slots if slot[1] is not named[0][1]]
        slots[4:4] = named
    if are("term", 2) == [True, False]:
        slots[2:4] = slots[3], slots[2]
    return slots


def _value_at(message: Message, path: str) -> Any:
    return attrgetter(path)(message) if "." in path else getattr(message, path)


def _slot_at(message: Message, path: str, field: FieldDescriptor) -> Slot:
    holder = path.rpartition(".")[0]
    return (_value_at(message, holder) if holder else message), field


def _slots(message: Message) -> list[Slot]:
    return [_slot_at(message, path, field) for path, field in _layout(message).values]


def places(message: Message) -> list[Slot]:
    """Return the slots that may hold a number, in the task's order as far as their names tell."""
    return [_slot_at(message, path, field) for path, field in _layout(message).places]


def further(message: Message, known: int, has_result: bool) -> dict[str, Message]:
    """Return the fields beside the task's `known` numbers and its result, each with its holder."""
    flags = [slot for slot in _slots(message) if slot[1].type == FieldDescriptor.TYPE_BOOL]
    return {field.name: it for it, field in places(message)[known:] + flags[has_result:]}


def numbers(message: Message) -> list[int]:
    """Return the numbers of a message, the term first."""
    values = [_value_at(message, path) for path, _ in _layout(message).places]
    return [
        int(value) for value in values if isinstance(value, int) or _WHOLE.fullmatch(str(value))
    ]


def renumber(message: Message, changes: Mapping[int, int]) -> None:
    """Set the numbers at these places, as far as the message has them."""
    for place, (holder, field) in enumerate(places(message)):
        if (value := changes.get(place)) is None:
            continue
        if field.type == field.TYPE_STRING:
            setattr(holder, field.name, str(value))
        else:
            is_unsigned = field.cpp_type in _UNSIGNED
            setattr(holder, field.name, int(max(value, 0) if is_unsigned else value))


def build(descriptor: Descriptor, *values: int) -> Message:
    """Return a message from its values in the task's order; a result comes last."""
    message: Message = message_factory.GetMessageClass(descriptor)()
    flags = [slot for slot in _slots(message) if slot[1].type == FieldDescriptor.TYPE_BOOL]
    if flags and isinstance(values[-1], bool):
        setattr(flags[0][0], flags[0][1].name, values[-1])
        values = values[:-1]
    renumber(message, dict(enumerate(values)))
    return message


def agrees(reply: Message | None) -> bool:
    """Tell whether the result in a reply is True."""
    if reply is None:
        return False
    result = stated_result(reply)
    return numbers(reply)[1:2] == [1] if result is None else result


def value_in(reply: Message) -> str | None:
    """Return the value in a reply of GetVal; it is empty for True without a value."""
    values = flat(unfold(reply))
    flags = [value for value in values if isinstance(value, bool)]
    texts = (str(it) for it in values if not isinstance(it, bool) and it and it != "None")
    return next(texts, "" if flags else None) if all(flags[:1]) else None


# An invariant must not guess, so these return None where a message could mean something else.


def stated_result(reply: Message | None) -> bool | None:
    """Return the result in a reply, if it is a truth value."""
    if reply is None:
        return None
    for path, _ in _layout(reply).values:
        if (text := str(_value_at(reply, path))) in ("True", "False"):
            return text == "True"
    return None


def stated_term(message: Message | None) -> int | None:
    """Return the first number of a message, if the name of its field says that it is a term."""
    if message is None:
        return None
    for path in _layout(message).terms:
        if (text := str(_value_at(message, path))).isdecimal():
            return int(text)
    return None
