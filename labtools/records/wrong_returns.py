"""Say plainly that a gRPC handler has returned something other than its reply.

gRPC notices that only after the handler has ended, so its error names neither the RPC nor a line of
the program, and speaks of protobuf's internals instead.
"""

import re

__all__ = ["in_words", "is_sign"]

_NO_MESSAGE = re.compile(r"descriptor 'SerializeToString'.* apply to a '(\w+)' object")
_NO_STREAM = re.compile(r"iterating responses: '(\w+)' object is not an iterator")
_STATUS = "Failed to serialize response!"  # A threaded server tells its caller no more.


def is_sign(text: str) -> bool:
    """Tell whether a status or a stack trace shows such a mistake."""
    return _STATUS in text or bool(_NO_MESSAGE.search(text) or _NO_STREAM.search(text))


def in_words(handler: str, text: str) -> str:
    """Return what a handler has done, by a text that `is_sign`."""
    if match := _NO_STREAM.search(text):
        return f"{handler} returned {_value_of(match[1])}, but must `yield` each reply"
    if match := _NO_MESSAGE.search(text):
        return f"{handler} returned {_value_of(match[1])}, but must `return` its reply message"
    return f"{handler} did not `return` its reply message"


def _value_of(type_name: str) -> str:
    return "None" if type_name == "NoneType" else f"a value of the type {type_name}"
