"""Lab 5 with random messages, lines and arguments."""

import argparse
import contextlib

import pytest

from labtools.catalog import ROOT
from tests.support.fuzzing import given, st
from tests.support.harness import load

connections = load(ROOT / "lab05_chord/network/connections.py")
codec = load(ROOT / "lab05_chord/network/codec.py")
RECEIVED = [
    "Registration",
    "Departure",
    "Heartbeat",
    "View",
    "Operation",
    "DigestRequest",
    "FetchRequest",
    "Copies",
    "LeaseRequest",
]
LARGEST = 2**63 - 1


def messages_of(descriptor, depth=3):
    """Any message of a type: every field set to anything, or not at all."""
    fields = {}
    for field in descriptor.fields:
        if field.message_type:
            value = messages_of(field.message_type, depth - 1)
        elif field.type == field.TYPE_STRING:
            value = st.text(max_size=5)
        elif field.type == field.TYPE_BOOL:
            value = st.booleans()
        else:
            bits = 31 if field.type == field.TYPE_INT32 else 63
            value = st.integers(-(2**bits), 2**bits - 1) | st.integers(-1, 40)
        repeated = field.default_value == []
        fields[field.name] = st.lists(value, max_size=3) if repeated else value
    kind = getattr(codec.protobuf, descriptor.name)
    return st.fixed_dictionaries({}, optional=fields).map(lambda given: kind(**given))


@pytest.mark.parametrize("name", RECEIVED)
def test_any_message_is_a_value_or_a_value_error(name):
    @given(messages_of(getattr(codec.protobuf, name).DESCRIPTOR))
    def check(message):
        try:
            value = codec.from_message(message)
        except ValueError:
            return
        assert codec.from_message(codec.to_message(value)) == value

    check()


numbers = st.integers(-LARGEST, LARGEST)
request_ids = st.builds(connections.messages.RequestId, numbers, numbers, numbers)
versions = st.integers(-LARGEST, connections.messages.LARGEST_VERSION)
texts = st.none() | st.text(max_size=5)
records = st.builds(
    connections.messages.Record,
    st.text(max_size=5),
    versions,
    texts,
    st.lists(request_ids).map(tuple),
)


@pytest.mark.slow
@given(st.lists(records).map(tuple))
def test_records_arrive_as_they_were_sent(records):
    copies = connections.messages.Copies(1, 2, records, 3)
    assert codec.from_message(codec.to_message(copies)) == copies


@given(st.text(max_size=40))
def test_the_client_splits_any_line_into_a_key_and_a_text(line):
    split_key = load(ROOT / "lab05_chord/Client.py").split_key
    key, rest = split_key(line)
    assert key in line and rest in line
    if line.strip() and not any(quote in line for quote in "\"“”„«»'‘’‚`"):
        expected = [key, rest] if rest else [key]
        assert line.strip().split(None, 1) == expected


@given(st.text(alphabet="0123456789:[]x.- ٣²", max_size=12))
def test_any_argument_is_taken_or_named(text):
    registry = load(ROOT / "lab05_chord/Registry.py")
    for parse in (registry.parse_m, registry.parse_endpoint):
        with contextlib.suppress(argparse.ArgumentTypeError):
            parse(text)
