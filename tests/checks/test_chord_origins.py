"""Whose lines a report of lab 5 shows, after a join or a leave has gone wrong."""

from types import SimpleNamespace

import pytest
from google.protobuf.struct_pb2 import ListValue
from google.protobuf.wrappers_pb2 import StringValue

from labtools.author import Call
from labtools.checks.lab05 import origins
from labtools.checks.lab05.model import Entry
from labtools.checks.lab05.steps import Answer, Ask, Change, Key

KEY = Key(9, 0)
MISS = Answer(Ask("find", KEY, 24), "kkkkkkkk", False, called=5, returned=6)


def call(name, receiver, text="", began=1):
    method = SimpleNamespace(name=name, client_streaming=False, server_streaming=False)
    return Call(method, began, [StringValue(value=text)], sender="leaver", receiver=receiver)


def leave(text, moved=(KEY,)):
    calls = [call("take_over", "successor", text), call("deregister", "registry", began=2)]
    return Change(list(moved), lane="leaver", giver="leaver", taker="successor", calls=calls)


@pytest.mark.parametrize(
    "change, lane, rpc",
    [
        (leave("kkkkkkkk tttttttt"), "successor", "take_over"),
        (leave("kkkkkkkk"), "leaver", "take_over"),
        (leave("bbbbbbbb", moved=[]), "successor", "take_over"),
        (leave("127.0.0.1:5001"), "leaver", "deregister"),
    ],
)
def test_a_lost_key_leads_to_the_last_node_that_had_its_text(change, lane, rpc):
    origin = origins.of_read(MISS, Entry("tttttttt"), 24, [change])
    assert (origin.event, origin.lane, origin.calls[-1].method.name) == (change, lane, rpc)


@pytest.mark.parametrize(
    "text, lane", [("127.0.0.1:5001", "successor"), ("kkkkkkkk", "leaver"), ("", "leaver")]
)
def test_a_neighbour_is_shown_only_if_it_has_ignored_a_usable_notice(text, lane):
    assert origins.of_probe(leave(text), MISS, 16).lane == lane


@pytest.mark.parametrize("message, lane", [(StringValue(), "successor"), (ListValue(), "leaver")])
def test_a_handoff_without_keys_is_not_taken_for_a_request_to_poll(message, lane):
    change = leave("")
    change.calls.append(call("tell", "successor", began=3))
    change.calls[-1].requests = [message]
    assert origins.of_probe(change, MISS, 16).lane == lane
