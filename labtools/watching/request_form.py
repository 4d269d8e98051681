"""The page's form for a request, which takes the place of a client that is not written yet.

An empty input leaves an optional field unset, so the form cannot send "" in such a field.
"""

import contextlib
from collections.abc import Iterable

import grpc
from google.protobuf import json_format, message_factory
from google.protobuf.descriptor import MethodDescriptor
from google.protobuf.message import Message

from labtools.author import HOST, Caller, fill, status_of
from labtools.watching.call_fields import reply_in_line

TIMEOUT = 10.0  # s
_FIELDS = 2  # Most requests have only a key and a value. Further fields stay empty.
_SESSION = "client_id", "sequence"  # With these, a write that is sent again is a retry.


class RequestForm:
    """`fields` has the inputs of each RPC, and for each whether it may stay empty."""

    def __init__(self, methods: Iterable[MethodDescriptor]) -> None:
        self._methods = {method.name: method for method in methods}
        self.fields = {name: _inputs(method) for name, method in self._methods.items()}

    def filled(self, name: str, fields: object) -> tuple[MethodDescriptor, Message]:
        """Return an RPC and its request; raise ValueError if the inputs do not fit."""
        method = self._methods.get(name)
        if not method or not isinstance(fields, dict):
            raise ValueError(f"a request needs its fields and one of {', '.join(self._methods)}")
        request = message_factory.GetMessageClass(method.input_type)()
        for field, text in fields.items():
            if text == "" and field in _optional(method):
                continue
            try:
                json_format.ParseDict({field: text}, request)
            except json_format.ParseError:
                raise ValueError(f"{name} does not take {text!r} as its {field}") from None
        return method, request

    def send(self, port: int, name: str, fields: object) -> str:
        """Make a call; return its reply or its error in one line."""
        method, request = self.filled(name, fields)
        with contextlib.closing(Caller(f"{HOST}:{port}")) as caller:
            try:
                replies = caller.stream(method, iter([request]), TIMEOUT)  # also for a unary call
                texts = [reply_in_line(method, reply) for reply in replies]
                return "; ".join(texts) or "an empty reply"
            except grpc.RpcError as error:
                return f"failed: {status_of(error)}"


def _inputs(method: MethodDescriptor) -> dict[str, bool]:
    """Return the first fields that take a text or a number, and the optional ones."""
    sample = fill(method.input_type, [1] * _FIELDS)
    first = [field.name for field, _ in sample.ListFields()]
    return dict.fromkeys(first, False) | dict.fromkeys(_optional(method), True)


def _optional(method: MethodDescriptor) -> list[str]:
    """Return the fields that an empty input leaves unset, such as `expected` of CompareAndSet."""
    fields = method.input_type.fields
    texts = [
        field.name for field in fields if field.has_presence and field.type == field.TYPE_STRING
    ]
    return texts + [field.name for field in fields if field.name in _SESSION]
