"""The words of the live pages for replies, entries and long texts."""

import pytest

from labtools.launcher.live.chord_keys import Keys
from labtools.launcher.live.timeline import Timeline
from labtools.records.batch import CLIENT
from labtools.records.trace import Trace
from labtools.rules.raft_entries import Entries
from labtools.rules.requests import sent
from labtools.simulation.cluster.calls import brief, brief_reply
from labtools.watching.call_fields import fields_of, reply_in_line
from tests.tools.judged import Cluster

NO_LEADER = "(no address: no leader is known)"


def answered(name, *edits, **reply):
    cluster = Cluster(3, *edits)
    return cluster.answer(cluster.begin(name, CLIENT, 0), **reply)


def row_of_reply(call):
    trace = Trace()
    call.draw_request(trace)
    call.draw_reply(trace)
    timeline = Timeline([CLIENT, "server 0"], lambda text: text)
    timeline.add([(event, call) for event in call.events])
    return timeline.since(0)[1][-1]


@pytest.mark.parametrize(
    ("name", "reply", "text"),
    [
        ("GetLeader", {}, NO_LEADER),
        ("GetLeader", {"leader_id": -1}, f"leader_id=-1 {NO_LEADER}"),
        ("GetLeader", {"address": "host:1"}, "leader_id=0 address='host:1'"),
        ("GetVal", {"confirmed": True}, "success=False confirmed=True"),
        ("CompareAndSet", {}, "success=False (the outcome is unknown)"),
        ("CompareAndSet", {"success": True}, "success=True swapped=False"),
        ("SetVal", {}, "success=False"),
    ],
)
def test_a_default_value_of_a_reply_is_shown_only_where_it_is_a_fact(name, reply, text):
    call = answered(name, **reply)
    assert brief_reply(call) == text
    assert reply_in_line(call.method, call.reply) == text
    assert row_of_reply(call).text == f"{name} reply {text}"


def test_a_click_on_an_empty_reply_names_no_leader():
    assert f"reply {NO_LEADER}\n  leader_id: (not set)" in fields_of(answered("GetLeader"))


def test_an_optional_field_without_a_value_does_not_read_as_0():
    optional = "SuspendReply {}", "SuspendReply { optional int32 server = 1; }"
    call = answered("Suspend", optional)
    assert brief_reply(call) == ""
    assert "server: (not set)" in fields_of(call)


def test_the_form_shows_a_long_reply_whole_and_marks_the_cut_of_a_huge_one():
    call = answered("GetVal", success=True, value="v" * 200)
    assert "v" * 200 in reply_in_line(call.method, call.reply)
    call = answered("GetVal", success=True, value="v" * 5000)
    assert reply_in_line(call.method, call.reply).endswith("v...")
    assert "v...\n" in fields_of(call)


def test_a_note_marks_a_key_that_it_cuts():
    keys = Keys()
    keys.forget("the_account_of_alice_in_euros", "the last node has left")
    assert "the_account_of_al..." in next(keys.notes())


def appended(**entry):
    entries = [{"term": 1, "key": "x", **entry}]
    return Cluster().begin("AppendEntries", 0, 1, term=1, entries=entries)


@pytest.mark.parametrize(
    ("entry", "words"),
    [
        ({"value": "compares: true"}, ""),
        ({"compares": True, "value": "2", "expected": "1"}, "x 2 if 1"),
        ({"compares": True, "value": "é"}, "x é if absent"),
        ({"compares": True, "expected": ""}, 'x "" if ""'),
        ({"compares": True, "expected": "1", "deletes": True}, "delete x if 1"),
    ],
)
def test_the_entry_of_a_compare_and_set_is_told_with_its_condition(entry, words):
    [read] = Entries().read(sent(0, 1, appended(**entry))).entries
    assert read.swap == words


def test_a_delete_does_not_read_as_the_write_of_the_value_that_it_expects():
    call = appended(compares=True, expected="1", deletes=True)
    entries = Entries()
    entries.by_write["x", "1"] = []
    assert entries.read(sent(0, 1, call)).last.title == "entry 1 of term 1 (delete x if 1)"
    assert "(1, 'x', compares=True, expected='1', deletes=True)" in brief(call.request, call.sender)
    assert "expected='1' deletes=True" in fields_of(call)
