"""What a server learns about the versions of the others, and how it writes them down."""

import pytest

from labtools.catalog import ROOT
from tests.lab06.core import answer, append, leader, server
from tests.support.harness import load

Versions = load(ROOT / "lab06_raft/core/versions.py").Versions
words = load(ROOT / "lab06_raft/core/version_words.py")
commands = load(ROOT / "lab06_raft/core/commands.py")
DELETE = commands.SwapEntry(key="k", deletes=True)


@pytest.mark.parametrize(
    "versions, written",
    [({}, set()), ({0: 1}, {0}), ({0: 1, 2: 3}, {0, 2, "2:3"})],
)
def test_the_list_of_upgraded_servers_has_the_bare_ids_that_1_5_0_reads(versions, written):
    assert words.upgraded_words({**versions, 7: 0}) == written
    assert words.read_upgraded(words.as_text(written)) == versions


def test_a_bare_id_in_the_list_of_older_servers_has_version_0():
    assert words.older_words({0: 0, 2: 1}) == {0, "2:1"}
    assert words.read_older("0 2:1") == {0: 0, 2: 1}


@pytest.mark.parametrize("text", ["2 2:3", "2:3 2", f"x ² {'9' * 5000} 2:3"])
def test_the_order_of_the_words_and_what_is_no_word_do_not_count(text):
    assert words.read_upgraded(text) == {2: 3}


@pytest.mark.parametrize(
    "known, older, after",
    [
        ({1: 2, 2: 3}, {}, {1: 2, 2: 3}),  # A second-hand report raises a version,
        ({1: 2, 2: 1}, {}, {1: 2, 2: 2}),  # but does not lower it.
        ({1: 2, 2: 1}, {2: 1}, {1: 2, 2: 1}),  # A first-hand report does, on a follower
        ({1: 1}, {2: 0}, {1: 1}),
        ({}, {}, {2: 2}),  # and on the leader itself.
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
    versions.learn_from_follower(1, 1, {1: 1, 2: 1, 3: 1})
    assert raft.replica.peer_versions == {1: 1, 3: 1}
    assert versions.known() == {0: 1, 1: 1, 3: 1}
    assert versions.older_followers() == {2: 0}


def test_only_a_change_of_the_versions_is_saved():
    follower = server()
    versions = Versions(follower)
    versions.learn_from_leader(1, {}, {2: 0})
    assert not follower.is_unsaved
    versions.learn_from_leader(1, {1: 2}, {2: 0})
    assert follower.is_unsaved
    assert follower.take_unsaved().upgraded == {1, "1:2"}
    versions.learn_from_leader(1, {1: 2}, {2: 0})
    assert not follower.is_unsaved


@pytest.mark.parametrize(
    "known, older, advice",
    [
        ({1: 1}, {2: 0}, "on all servers: server 2 is older"),
        ({1: 1}, {}, "; start server 2 once: it is down, or has not answered yet"),
    ],
)
def test_a_refusal_tells_an_older_server_from_one_that_is_down(known, older, advice):
    follower = server()
    follower.append_entries(append(1), 0.0)
    versions = Versions(follower)
    versions.learn_from_leader(1, known, older)
    assert versions.refusal([commands.Entry(key="k"), DELETE]).endswith(advice)
    assert versions.refusal([commands.Entry(key="k")]) == ""
    versions.learn_from_leader(1, {1: 1, 2: 1}, {})
    assert versions.refusal([DELETE]) == ""
