"""What a server learns about the versions of the others, and how it writes them down."""

import pytest

from labtools.catalog import ROOT
from tests.lab06.core import answer, append, commands, leader, protocol, server
from tests.support.harness import load

Versions = load(ROOT / "lab06_raft/core/versions.py").Versions
DELETE = commands.SwapEntry(key="k", deletes=True)


class AddedEntry(commands.Entry):
    """A command of the README's exercise."""


@pytest.mark.parametrize("versions, text", [({}, ""), ({0: 1, 1: 0, 2: 3}, "0:1 1:0 2:3")])
def test_versions_come_back_from_their_text(versions, text):
    assert protocol.versions_to_text(versions) == text
    assert protocol.versions_from_text(text) == versions


@pytest.mark.parametrize("text", ["1 2 2:3", "2:3 2 1", f"x ² {'9' * 5000} 1 2:3"])
def test_a_stored_bare_id_means_at_least_version_1_and_what_is_no_version_is_skipped(text):
    assert protocol.versions_from_text(text) == {1: 1, 2: 3}


@pytest.mark.parametrize(
    "known, older, after",
    [
        ({1: 2, 2: 3}, {}, {1: 2, 2: 3}),  # A second-hand report raises a version,
        ({1: 2, 2: 1}, {}, {1: 2, 2: 2}),  # but does not lower it.
        ({1: 2, 2: 1}, {2: 1}, {1: 2, 2: 1}),  # A first-hand report does, on a follower
        ({1: 1}, {2: 0}, {1: 1, 2: 0}),
        ({}, {}, {1: 0, 2: 2}),  # and on the leader itself.
        ({0: 5, 1: 2, 9: 5}, {}, {1: 2, 2: 2}),  # Only peers are kept.
    ],
)
def test_only_a_first_hand_report_lowers_a_version(known, older, after):
    follower = server()
    follower.replica.peer_versions = {1: 2, 2: 2}
    Versions(follower).learn_from_leader(1, known, older)
    assert follower.replica.peer_versions == after


def test_a_leader_takes_a_follower_s_report_only_on_servers_that_have_not_answered():
    raft, (_, to_second, _) = leader(members=4)
    answer(raft, to_second)
    versions = Versions(raft)
    versions.learn_from_follower(1, {1: 1, 2: 1, 3: 1})
    assert raft.replica.peer_versions == {1: 1, 3: 1}
    assert versions.known() == {0: 1, 1: 1, 3: 1}
    versions.learn_from_follower(2, {})
    assert versions.older_followers() == {2: 0}


def test_only_a_change_of_the_versions_is_saved():
    follower = server()
    versions = Versions(follower)
    versions.learn_from_leader(1, {1: 2}, {2: 0})
    assert follower.is_unsaved
    assert follower.take_unsaved().versions == {1: 2, 2: 0}
    versions.learn_from_leader(1, {1: 2}, {2: 0})
    assert not follower.is_unsaved


@pytest.mark.parametrize(
    "command, known, older, advice",
    [
        (DELETE, {1: 1}, {}, ""),
        (DELETE, {1: 1, 2: 0}, {2: 0}, "server 2 is a plain solution"),
        (DELETE, {1: 1, 2: 0}, {}, "server 2 is a plain solution"),  # Its last call has failed.
        (AddedEntry(), {1: 2, 2: 2}, {}, ""),
        (AddedEntry(), {1: 2, 2: 1}, {2: 1}, "server 2 is older"),
        (AddedEntry(), {1: 2, 2: 1}, {}, "it is down, or has not answered yet"),
        (AddedEntry(), {1: 2}, {}, "it is down, or has not answered yet"),
    ],
)
def test_an_unknown_server_holds_up_only_an_added_command_and_a_refusal_says_why(
    command, known, older, advice, monkeypatch
):
    monkeypatch.setitem(commands.VERSIONS, AddedEntry, 2)
    follower = server()
    follower.append_entries(append(1), 0.0)
    versions = Versions(follower)
    versions.learn_from_leader(1, known, older)
    write = commands.Entry(key="k")
    reason, may_pass = versions.refusal([write, command]) or ("", False)
    assert reason.rpartition(": ")[2] == advice
    assert may_pass == ("not answered" in advice)
    assert versions.refusal([write]) is None
