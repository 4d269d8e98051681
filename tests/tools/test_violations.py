"""A violation names its lab, its requirement, the server that has gone wrong, and the call."""

import itertools
import shutil

import pytest
from google.protobuf import message_factory

from labtools.catalog import plain_folder
from labtools.grading.harness.protos import Services
from labtools.records.batch import CLIENT, Batch
from labtools.records.calls import Call
from labtools.rules.raft import Judge
from labtools.rules.task import task_of
from labtools.rules.violations import Requirement

pytestmark = pytest.mark.in_a_row


class Cluster:
    """Three servers, whose calls are judged one by one."""

    def __init__(self, methods):
        self._methods = {method.name: method for method in methods}
        self._judge = Judge(task_of(methods, [])._replace(lab="6c"), 3, is_exact=True)
        self._clock = itertools.count(1)
        self.violations = []

    def begin(self, name, sender, receiver, **fields):
        method = self._methods[name]
        call = Call(method, began=next(self._clock), receiver=f"server {receiver}")
        call.sender = sender if sender == CLIENT else f"server {sender}"
        call.requests.append(message_factory.GetMessageClass(method.input_type)(**fields))
        self.violations += self._judge.read(Batch([], [call], []))
        return call

    def answer(self, call, **fields):
        call.replies.append(message_factory.GetMessageClass(call.method.output_type)(**fields))
        call.delivered = next(self._clock)
        call.answered = next(self._clock)
        call.returned = next(self._clock)
        call.done = True
        self.violations += self._judge.read(Batch([], [], [call]))
        return call

    def ask_for_vote(self, candidate, voter, term):
        return self.begin("RequestVote", candidate, voter, term=term, candidate_id=candidate)

    def vote(self, candidate, voter, term):
        return self.answer(self.ask_for_vote(candidate, voter, term), term=term, result=True)

    def append(self, leader, follower, term, **fields):
        call = self.begin("AppendEntries", leader, follower, term=term, leader_id=leader, **fields)
        return self.answer(call, term=term, success=True)

    def write(self, server, key, value):
        """Let a leader of term 1 commit a write with the next server."""
        call = self.begin("SetVal", CLIENT, server, key=key, value=value)
        self.append(server, server + 1, 1, entries=[{"term": 1, "key": key, "value": value}])
        return self.answer(call, success=True)

    def found(self):
        """Return the fields of the first violation."""
        violation = self.violations[0]
        assert violation.call in violation.evidence
        return violation.lab, violation.requirement, violation.server, violation.call


@pytest.fixture(scope="module")
def methods(tmp_path_factory):
    folder = tmp_path_factory.mktemp("protos")
    shutil.copy(plain_folder("6c") / "raft.proto", folder)
    return Services(folder).methods


@pytest.fixture
def cluster(methods):
    return Cluster(methods)


def test_of_two_votes_in_a_term_the_later_answer_is_wrong(cluster):
    overtaken = cluster.ask_for_vote(0, 2, term=1)
    cluster.vote(1, 2, term=1)
    cluster.answer(overtaken, term=1, result=True)
    assert cluster.found() == ("6", Requirement.ONE_VOTE, "server 2", overtaken)


def test_a_candidate_is_wrong_to_vote_for_another(cluster):
    cluster.answer(cluster.ask_for_vote(2, 1, term=1), term=1, result=False)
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
    heartbeat = cluster.append(0, 2, term=1, prev_log_index=1, prev_log_term=1)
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
    read = cluster.answer(cluster.begin("GetVal", CLIENT, 2, key=key), confirmed=True)
    assert cluster.found() == ("6c", Requirement.LINEARIZABLE, "server 2", read)
