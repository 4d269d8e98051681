"""Find the RPCs for writes and reads by their fields, if they do not have the task's names.

A wrong choice would get a right program accused, so any doubt leaves an RPC out.
"""

import re

from google.protobuf.descriptor import FieldDescriptor, MethodDescriptor

from labtools.records.messages import fields_in_order
from labtools.records.methods import plain_name

_KEY = re.compile("key|^k$|^name$")
_VALUE = re.compile("val|^v$|^data$")
_SUCCESS = re.compile("(is|was)?(succe|ok|result|status|done|commit|accept|ack|found|exist|stored)")
# These may have the same fields, but do something else, or are meant for peers.
_OTHER_PURPOSE = re.compile(
    "del|remove|pop|take|append|add|incr|swap|absent|lock|watch|config"
    "|forward|replicate|apply|commit|sync"
)


def by_fields(
    methods: list[MethodDescriptor], names: dict[MethodDescriptor, str]
) -> dict[MethodDescriptor, str]:
    """Return the task's name for each such RPC. `names` has those that are known already."""
    unknown = [method for method in methods if method not in names and _may_be_for_clients(method)]
    writes = list(filter(_is_write, unknown))
    reads = list(filter(_is_read, unknown))
    found = {}
    if "SetVal" not in names.values():
        if len(writes) != 1:
            return {}
        found[writes[0]] = "SetVal"
    if "GetVal" not in names.values() and len(reads) == 1:
        found[reads[0]] = "GetVal"
    return found


def _may_be_for_clients(method: MethodDescriptor) -> bool:
    is_unary = not (method.client_streaming or method.server_streaming)
    return is_unary and not _OTHER_PURPOSE.search(plain_name(method.name))


def _is_write(method: MethodDescriptor) -> bool:
    """A further field, such as an operation or a sequence number, would need the right value."""
    return _are_texts(fields_in_order(method.input_type), _KEY, _VALUE) and _tells_success(method)


def _is_read(method: MethodDescriptor) -> bool:
    reply_fields = fields_in_order(method.output_type)
    values = [field for field in reply_fields if field.type != field.TYPE_BOOL]
    takes_a_key = _are_texts(fields_in_order(method.input_type), _KEY)
    return takes_a_key and _are_texts(values[:1], _VALUE) and _tells_success(method)


def _tells_success(method: MethodDescriptor) -> bool:
    """The rules take the first flag of a reply for that, which `wrong_leader` is not."""
    reply_fields = fields_in_order(method.output_type)
    flags = [field for field in reply_fields if field.type == field.TYPE_BOOL]
    return bool(flags and _SUCCESS.match(plain_name(flags[0].name)))


def _are_texts(fields: list[FieldDescriptor], *names: re.Pattern[str]) -> bool:
    return len(fields) == len(names) and all(map(_is_text, fields, names, strict=True))


def _is_text(field: FieldDescriptor, name: re.Pattern[str]) -> bool:
    is_text = field.type in (field.TYPE_STRING, field.TYPE_BYTES) and not field.is_repeated
    return is_text and bool(name.search(plain_name(field.name)))
