"""A fault that arranges an election lets greetings through, but no vote and no heartbeat."""

import time

import pytest

from labtools.author import Call, Failed, Unobservable
from labtools.checks.lab06.programs.added_rpcs import Greetings, awaiting_an_election

PROTO = """
syntax = "proto3";
service Raft {
  rpc RequestVote(Note) returns (Note);
  rpc PreVote(Note) returns (Note);
  rpc AppendEntries(Note) returns (Note);
  rpc GetLeader(Note) returns (Note);
  rpc Hello(Note) returns (Note);
  rpc Follow(Note) returns (stream Note);
}
message Note { int64 term = 1; }
"""
CANDIDATE = 0
PEER = 1
LATE = 60  # s after the start of the fault, by when any server has had time to stand


@pytest.fixture
def call(scene, services):
    """Return a function that records a call, which its receiver has not answered yet."""
    scene.services = services
    methods = {method.name: method for method in services.methods}

    def record(name, sender, receiver, after=0.0):
        began = time.perf_counter() + after
        new_call = Call(methods[name], began, delivered=began)
        new_call.sender = f"server {sender}"
        new_call.receiver = f"server {receiver}"
        return scene.history.add(new_call)

    return record


@pytest.fixture
def greetings(scene, call):
    return Greetings(scene, [CANDIDATE])


@pytest.mark.parametrize("name", ["Hello", "GetLeader"])
def test_a_greeting_passes_once_the_candidate_has_had_time_to_stand(greetings, call, name):
    assert greetings.includes(call(name, CANDIDATE, PEER, LATE))
    assert not greetings.includes(call(name, CANDIDATE, PEER, after=-LATE))


@pytest.mark.parametrize("name", ["RequestVote", "PreVote", "AppendEntries"])
def test_a_vote_or_a_heartbeat_is_neither_a_greeting_nor_a_call_back(greetings, call, name):
    call("Hello", CANDIDATE, PEER, LATE)
    assert not greetings.includes(call(name, PEER, CANDIDATE, LATE))
    assert not greetings.includes(call(name, CANDIDATE, PEER, LATE))


def test_no_call_of_a_candidate_passes_once_it_leads(greetings, call):
    call("AppendEntries", CANDIDATE, PEER, LATE)
    assert not greetings.includes(call("Hello", CANDIDATE, PEER, LATE))


def test_a_peer_can_call_back_only_while_it_answers_the_candidate(greetings, call):
    greeting = call("Hello", CANDIDATE, PEER, LATE)
    assert greetings.includes(call("Hello", PEER, CANDIDATE, LATE))
    assert not greetings.includes(call("Hello", PEER + 1, CANDIDATE, LATE))
    greeting.done = True
    assert not greetings.includes(call("Hello", PEER, CANDIDATE, LATE))


def test_a_voter_can_call_back_at_once(greetings, call):
    call("RequestVote", CANDIDATE, PEER, after=0.001)
    assert greetings.includes(call("Hello", PEER, CANDIDATE))


def test_an_open_stream_lets_no_call_back_through(greetings, call):
    call("Follow", CANDIDATE, PEER, LATE)
    assert not greetings.includes(call("Hello", PEER, CANDIDATE, LATE))


@pytest.mark.parametrize("greeter, verdict", [(CANDIDATE, Unobservable), (PEER, Failed)])
def test_only_a_candidate_s_own_calls_tell_whether_an_added_rpc_has_held_it_up(
    scene, call, greeter, verdict
):
    with pytest.raises(verdict), awaiting_an_election(scene, [CANDIDATE]):
        call("Hello", greeter, PEER + 1, LATE)
        call("RequestVote", PEER, CANDIDATE, LATE)
        raise Failed("an election", "none")
