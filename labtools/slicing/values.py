"""A value of a running program, as text.

To describe a value runs none of the program's code, such as a `__repr__` or a property, and changes
nothing. The exception is a metaclass of the program that has its own `__hash__` or `__eq__`.

`labs check` copies this file into the student's process, so it imports only the standard library.
"""

import datetime
import enum
import itertools
import sys
from collections import deque
from collections.abc import Callable
from typing import Any

PLAIN = {type(None), bool, int, str, bytes}
CONTAINERS = {list: "[%s]", deque: "[%s]", tuple: "(%s)", set: "{%s}", frozenset: "{%s}"}
LONGEST = 72  # characters of a summary
_OTHER_SIMPLE = {float, datetime.datetime, datetime.timedelta, bytearray}
_DEPTH = 3  # of containers within containers
_LONGEST_INT = 10_000  # bits; Python refuses to print one that is much longer
_SUMMARY_ITEMS = 10  # of one container

# It returns the attributes of an object of one of the program's classes, and else None.
OwnAttributes = Callable[[object], dict[str, Any] | None]


def is_message(value: object) -> bool:
    """Tell whether it is a message of protobuf, which not every program loads."""
    module = sys.modules.get("google.protobuf.message")
    return module is not None and issubclass(type(value), module.Message)


class Describer:
    """Describes values in full."""

    _most_items: int | None = None  # of one container

    def __init__(self, own_attributes: OwnAttributes) -> None:
        self._own_attributes = own_attributes

    def describe(self, value: Any, depth: int = _DEPTH) -> str:
        """Return a value as text; an empty one if it is no data, as a lock or a stub is not."""
        kind = type(value)
        if kind in PLAIN or kind in _OTHER_SIMPLE:
            return self._simple(value)
        if issubclass(kind, enum.Enum):
            return str(object.__getattribute__(value, "_name_"))
        if is_message(value):
            return self._message(value, depth)
        if issubclass(kind, dict | frozendict):
            return self._mapping(value, depth)
        for container in CONTAINERS:
            if issubclass(kind, container):
                return self._container(container, value, depth)
        attributes = self._own_attributes(value)
        if attributes is not None:
            return self._record(attributes, depth)
        if kind.__name__.startswith("Repeated"):  # Protobuf has no public class for such a field.
            return self._container(list, value[: self._most_items], depth)
        return ""

    def _simple(self, value: Any) -> str:
        if isinstance(value, int) and value.bit_length() > _LONGEST_INT:
            return f"<int of {value.bit_length()} bits>"
        if isinstance(value, float):
            return repr(round(value, 4))
        if isinstance(value, datetime.datetime):  # Its time zone may be the program's own.
            return str(value.replace(tzinfo=None))
        return repr(value) if type(value) in PLAIN else str(value)

    def _message(self, message: Any, depth: int) -> str:
        """Describe the fields that are set. If none is, describe the first, as in `term=0`."""
        fields = [field for field, _ in message.ListFields()] or list(message.DESCRIPTOR.fields)[:1]
        return self._record({field.name: getattr(message, field.name) for field in fields}, depth)

    def _record(self, fields: dict[str, Any], depth: int) -> str:
        if not depth:
            return "(...)"
        texts = {name: self.describe(value, depth - 1) for name, value in fields.copy().items()}
        parts = (f"{name}={text}" for name, text in texts.items() if text)
        return f"({' '.join(parts)})"

    def _mapping(self, mapping: dict | frozendict, depth: int) -> str:
        if not depth:
            return "{...}"
        items = dict.items(mapping) if isinstance(mapping, dict) else frozendict.items(mapping)
        pairs = list(itertools.islice(items, self._most_items))
        texts = [f"{self._item(key, depth)}: {self._item(value, depth)}" for key, value in pairs]
        return f"{{{self._listing(texts)}}}"

    def _container(self, container: Any, items: Any, depth: int) -> str:
        form = CONTAINERS[container]
        if not depth:
            return form % "..."
        taken = list(itertools.islice(container.__iter__(items), self._most_items))
        texts = [self._item(item, depth) for item in taken]
        if container in (set, frozenset):
            if not texts:
                return "set()"
            texts.sort()
        return form % self._listing(texts)

    def _item(self, value: object, depth: int) -> str:
        return self.describe(value, depth - 1) or f"<{type(value).__name__}>"

    def _listing(self, texts: list[str]) -> str:
        return ", ".join(texts)


class Summarizer(Describer):
    """Describes a value of any size in LONGEST characters, and in a time that does not grow."""

    _most_items = _SUMMARY_ITEMS + 1  # The last one only shows that there are more.

    def summary(self, value: object) -> str:
        text = self.describe(value)
        return text if len(text) <= LONGEST else f"{text[: LONGEST - 3]}..."

    def _simple(self, value: Any) -> str:
        if type(value) in (str, bytes, bytearray) and len(value) > LONGEST:
            return f"{value[:LONGEST]!r}..."
        return super()._simple(value)

    def _listing(self, texts: list[str]) -> str:
        if len(texts) > _SUMMARY_ITEMS:
            texts = [*texts[:_SUMMARY_ITEMS], "..."]
        if len(", ".join(texts)) > LONGEST:
            texts = [_first_field(text) for text in texts]
        return ", ".join(texts)


def _first_field(text: str) -> str:
    """Shorten a record or a tuple in a long list. Its first field is mostly an id or a term."""
    first, blank, _ = text.partition(" ")
    return f"{first} ...)" if blank and text.startswith("(") and text.endswith(")") else text
