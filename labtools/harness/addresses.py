"""Swap the ports in a gRPC message, wherever they stand."""

import re
from collections.abc import Callable, MutableMapping, MutableSequence
from typing import Any

from google.protobuf.message import Message

_Swap = Callable[[int], int]
_PORT = r"(?<!\d)[1-9]\d{4}(?!\d)"


def with_ports(message: Message, swap: _Swap) -> Message:
    """Return a copy with other ports, be they numbers or parts of texts; or else the message."""
    copy = type(message)()
    copy.CopyFrom(message)
    _swap_in(copy, swap)
    return message if copy == message else copy


def text_with_ports(text: str, swap: _Swap) -> str:
    """Return a text with other ports."""
    return re.sub(_PORT, lambda port: str(swap(int(port[0]))), text)


def _swap_in(message: Message, swap: _Swap) -> None:
    for field, value in message.ListFields():
        if isinstance(value, MutableMapping):
            for key in list(value):
                _swap_at(value, key, swap)
                new_key = _swapped(key, swap)
                if new_key != key:
                    _move(value, key, new_key)
        elif isinstance(value, MutableSequence):
            for index in range(len(value)):
                _swap_at(value, index, swap)
        elif isinstance(value, Message):
            _swap_in(value, swap)
        else:
            new_value = _swapped(value, swap)
            if new_value != value:
                setattr(message, field.name, new_value)


def _swap_at(container: Any, place: object, swap: _Swap) -> None:
    if isinstance(container[place], Message):
        _swap_in(container[place], swap)
    else:
        container[place] = _swapped(container[place], swap)


def _move(mapping: Any, old: object, new: object) -> None:
    if isinstance(mapping[old], Message):
        mapping[new].CopyFrom(mapping[old])
    else:
        mapping[new] = mapping[old]
    del mapping[old]


def _swapped(value: object, swap: _Swap) -> object:
    if isinstance(value, str):
        return text_with_ports(value, swap)
    if isinstance(value, bytes):  # They may be a pickle, whose length must not change.
        return re.sub(_PORT.encode(), lambda port: b"%05d" % swap(int(port[0])), value)
    return swap(value) if type(value) is int else value
