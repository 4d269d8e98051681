"""A violation names its lab, its requirement, the server that has gone wrong, and the call."""

import pytest

from labtools.records.batch import CLIENT
from labtools.rules.violations import Requirement
from tests.tools.judged import Cluster


@pytest.fixture
def cluster():
    return Cluster()


def test_of_two_votes_in_a_term_the_later_answer_is_wrong(cluster):
    overtaken = cluster.ask_for_vote(0, 2, term=1)
    cluster.vote(1, 2, term=1)
    cluster.answer(overtaken, term=1, result=True)
    assert cluster.found() == ("6", Requirement.ONE_VOTE, "server 2", overtaken)


def test_a_candidate_is_wrong_to_vote_for_another(cluster):
    cluster.answer(cluster.ask_for_vote(2, 1, term=1), term=1, result=False)
    cluster.now += 1  # Some candidates need a moment to ask themselves.
    vote = cluster.vote(0, 2, term=1)
    assert cluster.found() == ("6", Requirement.ONE_VOTE, "server 2", vote)


def test_a_leader_without_a_majority_is_wrong_at_its_first_heartbeat(cluster):
    heartbeat = cluster.append(1, 0, term=1)
    assert cluster.found() == ("6", Requirement.MAJORITY, "server 1", heartbeat)


def test_the_server_that_grants_a_stale_request_is_wrong_and_not_its_sender(cluster):
    cluster.vote(0, 2, term=5)
    stale = cluster.answer(cluster.ask_for_vote(1, 2, term=3), term=5, result=True)
    assert cluster.found() == ("6", Requirement.STALE_TERM, "server 2", stale)


def test_a_follower_is_wrong_to_accept_what_follows_an_entry_that_it_lacks(cluster):
    cluster.vote(0, 1, term=1)
    cluster.write(0, "a", "x")
    heartbeat = cluster.append(0, 2, term=1, after=(1, 1))
    assert cluster.found() == ("6b", Requirement.PREVIOUS_ENTRY, "server 2", heartbeat)


def test_a_leader_is_wrong_to_return_true_before_any_peer_has_the_entry(cluster):
    cluster.vote(0, 1, term=1)
    write = cluster.begin("SetVal", CLIENT, 0, key="a", value="x")
    cluster.answer(write, success=True)
    cluster.append(0, 1, term=1, entries=[{"term": 1, "key": "a", "value": "x"}])
    assert cluster.found() == ("6b", Requirement.COMMIT_BEFORE_TRUE, "server 0", write)


@pytest.mark.parametrize("key", ["a", "server 1"])
def test_a_stale_read_is_the_fault_of_the_server_that_has_answered_it(cluster, key):
    cluster.vote(0, 1, term=1)
    cluster.write(0, key, "x")
    read = cluster.begin("GetVal", CLIENT, 0, key=key)
    cluster.append(0, 1, term=1)
    cluster.answer(read, confirmed=True)
    assert cluster.found() == ("6c", Requirement.LINEARIZABLE, "server 0", read)


def entries(*terms):
    return [{"term": term} for term in terms]


def test_a_second_vote_for_a_stale_term_breaks_the_rule_of_terms_first(cluster):
    cluster.vote(0, 2, term=1)
    stale = cluster.answer(cluster.ask_for_vote(1, 2, term=1), term=2, result=True)
    assert cluster.found() == ("6", Requirement.STALE_TERM, "server 2", stale)


def test_a_candidate_is_wrong_to_follow_the_leader_of_an_earlier_term(cluster):
    cluster.vote(0, 1, term=1)
    cluster.ask_for_vote(2, 1, term=2, is_lost=True)
    stale = cluster.answer(cluster.send(0, 2, term=1), term=2, success=True)
    assert cluster.found() == ("6", Requirement.STALE_TERM, "server 2", stale)


def test_a_heartbeat_that_came_before_a_candidacy_may_get_true_after_it(cluster):
    cluster.vote(0, 1, term=1)
    heartbeat = cluster.send(0, 2, term=1)
    cluster.ask_for_vote(2, 1, term=2, is_lost=True)
    cluster.answer(heartbeat, term=1, success=True)
    assert not cluster.violations


@pytest.mark.parametrize("is_from_reply", [False, True])
def test_a_leader_that_leads_a_term_of_another_is_shown_where_it_took_it(cluster, is_from_reply):
    cluster.vote(0, 1, term=1)
    cluster.append(0, 1, term=1)
    if is_from_reply:
        cause = cluster.answer(cluster.send(0, 2, term=1), term=2, success=False)
    else:
        cause = cluster.vote(2, 0, term=2)
    heartbeat = cluster.append(0, 1, term=2)
    assert cluster.found() == ("6", Requirement.STEP_DOWN, "server 0", heartbeat)
    assert cause in cluster.violations[0].evidence


@pytest.mark.parametrize(
    ("between", "requirement"),
    [
        ("nothing", Requirement.PREVIOUS_ENTRY),
        ("a shorter request", Requirement.KEEP_CONFIRMED),
        ("a restart", Requirement.SAVED_LOG),
        ("a restart and the same request", Requirement.PREVIOUS_ENTRY),
    ],
)
def test_the_refusal_of_a_confirmed_entry_is_named_by_what_came_between(
    cluster, between, requirement
):
    cluster.vote(0, 1, term=1)
    cluster.append(0, 1, term=1, entries=entries(1))
    cluster.append(0, 1, term=1, after=(1, 1), entries=entries(1))
    if "shorter" in between:
        cluster.append(0, 1, term=1)
    if "restart" in between:
        cluster.restart(1)
    if "same" in between:
        cluster.append(0, 1, term=1, after=(1, 1), entries=entries(1))
    refused = cluster.answer(cluster.send(0, 1, term=1, after=(1, 1)), term=1, success=False)
    assert cluster.found()[1:] == (requirement, "server 1", refused)


def test_a_lost_entry_is_the_fault_of_the_voter_that_has_had_it(cluster):
    cluster.vote(0, 1, term=1)
    cluster.write(0, "a", "x")
    cluster.append(0, 1, term=1, after=(1, 1), commit=1)
    cluster.restart(0)
    vote = cluster.vote(2, 0, term=2)
    cluster.send(2, 0, term=2, entries=entries(2))
    assert cluster.found() == ("6b", Requirement.KEEP_COMMITTED, "server 0", vote)


def test_a_commit_in_the_first_request_of_a_run_is_the_fault_of_its_leader(cluster):
    cluster.vote(0, 1, term=1)
    request = cluster.send(0, 1, term=1, entries=entries(1), commit=1)
    assert cluster.found() == ("6b", Requirement.COMMIT_BY_MAJORITY, "server 0", request)


@pytest.mark.parametrize(
    ("term", "requirement"), [(1, Requirement.PREVIOUS_ENTRY), (2, Requirement.KEEP_CONFIRMED)]
)
def test_only_an_entry_that_had_to_replace_another_may_not_have_been_stored(
    cluster, term, requirement
):
    cluster.vote(0, 1, term=1)
    cluster.append(0, 1, term=1, entries=entries(1))
    cluster.append(0, 1, term=1, after=(1, 1), entries=[{"term": 1, "key": "second"}])
    cluster.vote(2, 0, term=2, end=(2, 1))
    cluster.append(2, 1, term=2, entries=entries(term))
    refused = cluster.answer(cluster.send(2, 1, term=2, after=(1, term)), term=2, success=False)
    assert cluster.found() == ("6b", requirement, "server 1", refused)
