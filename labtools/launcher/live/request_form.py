"""The page's form for a request, which takes the place of a client that is not written yet."""

import contextlib
from collections.abc import Iterable

import grpc
from google.protobuf import json_format, message_factory
from google.protobuf.descriptor import MethodDescriptor

from labtools.author import HOST, Caller, fill, show, status_of

_TIMEOUT = 10.0  # s
_FIELDS = 2  # Most requests have only a key and a value. Further fields stay empty.


class RequestForm:
    """`fields` has the names of the inputs for each RPC."""

    def __init__(self, methods: Iterable[MethodDescriptor]) -> None:
        self._methods = {method.name: method for method in methods}
        self.fields = {name: _inputs(method) for name, method in self._methods.items()}

    def send(self, port: int, name: str, fields: object) -> str:
        """Make a call; return its reply or its error in one line."""
        if not (method := self._methods.get(name)) or not isinstance(fields, dict):
            raise ValueError(f"a request needs its fields and one of {', '.join(self._methods)}")
        request = message_factory.GetMessageClass(method.input_type)()
        for field, text in fields.items():
            if text == "" and field in _optional(method):
                continue
            try:
                json_format.ParseDict({field: text}, request)
            except json_format.ParseError:
                raise ValueError(f"{name} does not take {text!r} as its {field}") from None
        with contextlib.closing(Caller(f"{HOST}:{port}")) as caller:
            try:
                replies = caller.stream(method, iter([request]), _TIMEOUT)  # also for a unary call
                return "; ".join(map(show, replies)) or "an empty reply"
            except grpc.RpcError as error:
                return f"failed: {status_of(error)}"


def _inputs(method: MethodDescriptor) -> list[str]:
    """Return the first fields that take a text or a number, and the optional texts."""
    first = [field.name for field, _ in fill(method.input_type, [1] * _FIELDS).ListFields()]
    return list(dict.fromkeys([*first, *_optional(method)]))


def _optional(method: MethodDescriptor) -> list[str]:
    """Return the texts that an empty input leaves unset, such as those of CompareAndSet."""
    fields = method.input_type.fields
    return [it.name for it in fields if it.has_presence and it.type == it.TYPE_STRING]
