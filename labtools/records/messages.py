"""Fill and read the messages of any .proto file. A field is known by its order and its type."""

from collections.abc import Iterable
from typing import Any

from google.protobuf import message_factory
from google.protobuf.descriptor import FieldDescriptor

from labtools.common.words import cut

UNSIGNED = {FieldDescriptor.CPPTYPE_UINT32, FieldDescriptor.CPPTYPE_UINT64}
NUMBERS = UNSIGNED | {
    FieldDescriptor.CPPTYPE_INT32,
    FieldDescriptor.CPPTYPE_INT64,
    FieldDescriptor.CPPTYPE_DOUBLE,
    FieldDescriptor.CPPTYPE_FLOAT,
}


def fields_in_order(descriptor: Any) -> list[Any]:
    """Return the fields of a kind of message, sorted by their numbers."""
    return sorted(descriptor.fields, key=lambda field: field.number)


def fill(descriptor: Any, values: Iterable[object]) -> Any:
    """Return a message; each value goes to the first free field of its type."""
    message = message_factory.GetMessageClass(descriptor)()
    left = list(values)
    for field in fields_in_order(descriptor):
        for place, value in enumerate(left):
            if (fitting := _fitting(field, value)) is not None:
                setattr(message, field.name, fitting)
                del left[place]
                break
    return message


def _fitting(field: FieldDescriptor, value: Any) -> object:
    """Return the value as the field takes it, or None if it does not fit."""
    if field.is_repeated:
        return None
    if field.type == field.TYPE_STRING:
        return str(value)
    if field.type == field.TYPE_BYTES:
        return str(value).encode()
    if field.type == field.TYPE_BOOL:
        return value if isinstance(value, bool) else None
    if field.cpp_type not in NUMBERS or isinstance(value, str):
        return None
    return 0 if field.cpp_type in UNSIGNED and value < 0 else int(value)


def unfold(message: Any) -> list[object]:
    """Return a message's values in the order of its fields, and inner messages as lists."""
    found: list[object] = []
    for field in fields_in_order(message.DESCRIPTOR):
        value = getattr(message, field.name)
        if field.message_type and field.message_type.GetOptions().map_entry:
            inner = field.message_type.fields_by_name["value"]
            found.append([[key, _readable(inner, value[key])] for key in sorted(value)])
        elif field.is_repeated:
            found.append([_readable(field, item) for item in value])
        else:
            found.append(_readable(field, value))
    return found


def _readable(field: FieldDescriptor, value: object) -> object:
    """Return one value of a field: a message as a list, an enum by its name, bytes as text."""
    if field.message_type:
        return unfold(value)
    if field.enum_type and isinstance(value, int) and value in field.enum_type.values_by_number:
        return field.enum_type.values_by_number[value].name
    return value.decode(errors="replace") if isinstance(value, bytes) else value


def flat(values: list) -> list[object]:
    """Return the values of nested lists as one list."""
    found: list[object] = []
    for value in values:
        found += flat(value) if isinstance(value, list) else [value]
    return found


def show(message: Any) -> str:
    """Return a message in one line, with the submission's own names: term=3 result=False."""
    fields = fields_in_order(message.DESCRIPTOR)
    return " ".join(
        f"{field.name}={cut(repr(value), 80)}"
        for field, value in zip(fields, unfold(message), strict=True)
        if not field.has_presence or message.HasField(field.name)
    )
