"""A failure quotes the reply or the typed commands, and states nothing that was only guessed."""

import pytest

from labtools.author import Call, fill
from labtools.checks.lab05.answers import Result, given_id, quoted
from tests.grading.failing import planted
from tests.support.edits import change_once

PROTO = """syntax = "proto3";
message Text { string text = 1; }
message Registered { int64 id = 1; int32 m = 2; string reason = 3; }
service Registry { rpc register(Text) returns (Registered); }
"""
REFUSAL = 'pb.Registered(id=-1, reason="the ring is full")'
# This client knows only `connect HOST PORT`, and raises an exception for the other form.
ANY_FORM = 'address = ":".join(words[1:])'
ONE_FORM = 'address = words[1] + ":" + words[2]'


def marked_step(out):
    return next(row for row in out.splitlines() if row.startswith("  >"))


@pytest.mark.parametrize(
    "text, node_id",
    [("24 5", 24), ("0 5", 0), ("node-24", 24), ("-1 5", None), ("node id: -1", None), ("", None)],
)
def test_a_negative_number_is_no_id(services, text, node_id):
    (method,) = services.methods
    assert given_id(Call(method, replies=[fill(method.input_type, [text])])) == node_id


def test_a_reply_is_quoted_with_the_names_of_its_fields(services):
    (method,) = services.methods
    call = Call(method, replies=[fill(method.output_type, [-1, 1, "no room"])])
    assert quoted(call) == "id=-1 m=1 reason='no room'"


def test_an_empty_reply_is_not_called_a_missing_one(services):
    (method,) = services.methods
    call = Call(method, replies=[fill(method.input_type, [])])
    assert str(Result("", call)) == "the reply was: empty"


@pytest.mark.slow
@pytest.mark.parametrize(
    "refusal, shown",
    [
        ('pb.Registered(id=-1, m=self.m, reason="no room")', "id=-1 m=1 reason='no room'"),
        ('pb.Registered(reason="it is full")', "id=0 m=0 reason='it is full'"),
    ],
)
def test_a_refusal_is_shown_as_it_came(unhurried, tmp_path, refusal, shown):
    work = planted(tmp_path, 5, "Registry.py", "== 2**self.m:", "== 2**self.m - 1:")
    change_once(work / "Registry.py", REFUSAL, refusal)
    out = unhurried(5, work, "--only", "full_ring_takes_no_node")
    assert f"Seen:     the reply was: {shown}" in out
    assert "call register" in marked_step(out)


@pytest.mark.slow
def test_a_misspelt_command_is_not_blamed_on_the_form_of_connect(unhurried, tmp_path):
    work = planted(tmp_path, 6, "client.py", '["getleader"]', '["getleadr"]')
    change_once(work / "client.py", ANY_FORM, ONE_FORM)
    out = unhurried(6, work, "--only", "client_calls_the_connected_server")
    assert marked_step(out).endswith("getleader")
    assert "no GetLeader call came" in out and "`connect HOST PORT` works" in out
    assert "Stack trace" not in out


@pytest.mark.slow
@pytest.mark.parametrize(
    "lab, name, word, check, shown",
    [
        (4, "client.py", '== "reverse"', "client_reverses", "no call came; the client printed"),
        (5, "Client.py", '== "connect"', "client_prints", "for save, nor for the connect"),
        (6, "client.py", '["connect"', "client_calls", "`connect HOST:PORT`, then `getleader`"),
        (6, "client.py", '["suspend"', "client_calls", "no Suspend call came"),
        ("6b", "client.py", '["getval"', "client_sets", "a SetVal call came"),
        ("6b", "client.py", '["setval"', "client_sets", "no SetVal call came"),
    ],
)
def test_a_command_without_its_call_is_no_timeout(
    unhurried, tmp_path, lab, name, word, check, shown
):
    work = planted(tmp_path, lab, name, word, f'{word[:-1]}x"')
    out = unhurried(lab, work, "--only", check)
    assert shown in out
    assert "timed out" not in out and "Stack trace" not in out
