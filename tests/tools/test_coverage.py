"""The rules count what they have judged, and tell our RPCs from those that a student has added."""

import pytest

from labtools.records.batch import CLIENT
from labtools.rules.task import task_of
from tests.tools.judged import Cluster, methods_with

SERVICE = "service Raft {"


def counts(coverage):
    return coverage.elections, coverage.commits, coverage.reads, coverage.restarts


def after_a_write_and_a_read(*edits, added_rpc=""):
    cluster = Cluster(3, *edits)
    cluster.elect(0, [1], term=1)
    if added_rpc:
        cluster.begin(added_rpc, 0, 2)
    cluster.write(0, "x", "1")
    cluster.append(0, 1, 1, after=(1, 1), commit=1)
    cluster.answer(cluster.begin("GetVal", CLIENT, 1, key="x"), success=True, value="1")
    return cluster


def test_each_election_commit_read_and_restart_counts_once():
    cluster = after_a_write_and_a_read()
    cluster.restart(1)
    assert counts(cluster.judge.coverage) == (1, 1, 1, 0)
    for _ in range(2):
        cluster.append(0, 1, 1, after=(1, 1), commit=1)
    assert counts(cluster.judge.coverage) == (1, 1, 1, 1)
    assert cluster.judge.coverage.never_judged("6c") == {
        "6": ["R3", "R4"],
        "6b": ["R10"],
        "6c": ["R4", "R11", "R12"],
    }


def test_only_the_rules_of_the_labs_so_far_are_missed():
    assert Cluster().judge.coverage.never_judged("6") == {"6": ["R3", "R4", "R8", "R10"]}


def test_commits_that_an_added_rpc_hides_are_not_counted():
    push = SERVICE, f"{SERVICE} rpc Push(Entry) returns (SuspendReply);"
    coverage = after_a_write_and_a_read(push, added_rpc="Push").judge.coverage
    assert coverage.commits == 0
    assert "R4" in coverage.never_judged("6b")["6b"]


@pytest.mark.parametrize(
    ("rpc", "lab"), [("SetTimeout(SuspendRequest)", "6"), ("Set(SetValRequest)", "6b")]
)
def test_an_rpc_is_taken_for_setval_only_if_it_can_carry_a_write(rpc, lab):
    assert task_of(methods_with(("SetVal(SetValRequest)", rpc)), []).lab == lab


@pytest.mark.parametrize("name", ["PreVote", "RequestPreVote", "pre_request_vote"])
def test_a_pre_vote_is_not_taken_for_a_vote_with_a_longer_name(name):
    added = f"{SERVICE} rpc {name}(RequestVoteRequest) returns (RequestVoteReply);"
    methods = methods_with(("rpc RequestVote", "rpc AskThisPeerForItsVote"), (SERVICE, added))
    names = {method.name: ours for method, ours in task_of(methods, []).names.items()}
    assert name not in names and names["AskThisPeerForItsVote"] == "RequestVote"
