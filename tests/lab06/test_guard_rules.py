"""Lab 6 without --data-dir: the simulation notices when any one rule of the guard is removed."""

import inspect
import itertools
import textwrap

import pytest

from labtools.catalog import ROOT
from tests.lab06.sim_servers import restarts
from tests.lab06.sim_servers.network import server
from tests.support.harness import load

Caretaker = load(ROOT / "lab06_raft/core/caretaker.py").Caretaker
Memories = load(ROOT / "lab06_raft/core/memories.py").Memories
CheckedLink = load(ROOT / "lab06_raft/network/checked_link.py").CheckedLink
PeerChecks = load(ROOT / "lab06_raft/network/peer_checks.py").PeerChecks
Raft = server.Raft
Guard = server.MemoryGuard
Servicer = server.RaftServicer

# By rule: the method that has it, its code, and what replaces that.
RULES = {
    "a majority that remembers may write": (
        Caretaker.begin_writing_if_safe,
        "self._are_majority(election.remembering_voters)",
        "False",
    ),
    "only voters that remember count": (Caretaker.note_reply, "voter.remembers", "True"),
    "a winner without a rival may write": (
        Caretaker.begin_writing_if_safe,
        "not election.rivals",
        "False",
    ),
    "a better log is a rival": (
        Caretaker.note_reply,
        "voter.log_end <= self._memories.log_end",
        "True",
    ),
    "a peer that is gone is no rival": (Guard.note_failure, "if is_refused", "if False"),
    "a first start goes on": (Caretaker._is_first_start, "has_waited and", "False and"),
    "a first start waits": (Caretaker._is_first_start, "has_waited and", ""),
    "a later wait begins anew": (Memories._end_wait, "math.inf", "self.waits_since"),
    "a commit is no first start": (Caretaker._may_be_new, "self._memories.knows_of_commit or", ""),
    "a living peer is no first start": (Caretaker._may_be_new, "or is_any_living", ""),
    "a sleeping peer lives": (CheckedLink._judge, "status is Failure.ASLEEP", "False"),
    "a peer that calls lives": (
        CheckedLink.note_caller,
        "setup.standing > Standing.EMPTY",
        "False",
    ),
    "a candidate waits for distant votes": (
        Raft.restart_timer,
        "self._round_trip_to_majority()",
        "0",
    ),
    "a follower waits for a distant leader": (
        Raft.restart_timer,
        "self.timer.round_trip_to(self.leader_id)",
        "0",
    ),
    "a voter waits for a distant candidate": (Raft.request_vote, "request.round_trip", "0.0"),
    "no exit for a stranger": (PeerChecks._answer_check, "difference and is_peer", "difference"),
    "no command before a commit": (Guard.reason_to_wait.fget, "if raft.leadership", "if False"),
    "a first start begins a history": (
        Caretaker.begin_writing_if_safe,
        "is_new_history=True",
        "is_new_history=not self._memories.history.name",
    ),
    "an election ends": (Caretaker._end_election_if_due, "if election and", "if False and"),
    "resign for a majority": (Caretaker._resign_if_useful, "self._are_majority(voters)", "False"),
    "resign when all answer": (Caretaker._resign_if_useful, "not memories.silent", "False"),
    "resign at a first start": (Caretaker._resign_if_useful, "self._is_first_start(now)", "False"),
    "ask for the terms": (Guard.admits_request, "self._knows_terms()", "True"),
    "enough that remember suffice": (Guard._knows_terms, "< self._raft.quorum", "< 0"),
    "a vote admits entries": (
        Guard.admits_request,
        "self._memories.has_voted_for(request)",
        "False",
    ),
    "the first entry is enough": (Memories.note_copied, "has_first_entry or", ""),
    "ignore a worse caretaker": (Guard._is_outdone, "has_worse_log or", ""),
    "ignore a lesser history": (
        Guard._is_outdone,
        "self._memories.is_of_other_history(leader)",
        "False",
    ),
    "join a greater history": (Memories.reconcile, "report.history > self.history", "False"),
    "writes come before age": (
        Memories.reconcile,
        "report.history > self.history",
        "report.history.name > self.history.name",
    ),
    "hear all anew in a history": (Memories.join, "set(self._raft.peers)", "self.silent"),
    "pass on a commit": (Memories.reconcile, "|= report.knows_of_commit", "|= False"),
    "deny no key after a restart": (Servicer._knows, "guard.has_caught_up or", "True or"),
}

# Few runs need some of the rules. These seeds and sizes do, until a change shifts what they draw.
RARE_RUNS = (155, 3), (207, 5), (766, 5), (1251, 3), (2823, 5), (5655, 3), (94, 3), (69, 3), (34, 5)


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:coroutine .* never awaited")  # A failed run stops midway.
@pytest.mark.parametrize("rule", RULES)
def test_the_seeds_notice_a_guard_that_lacks_a_rule(monkeypatch, rule):
    monkeypatch.setattr(*without(rule))
    runs = itertools.chain(RARE_RUNS, itertools.product(range(1500), (3, 5)))
    assert any(itertools.starmap(restarts.violation, runs))


def without(rule):
    """Return a method, "__code__", and the method's code without this rule."""
    method, old, new = RULES[rule]
    source = textwrap.dedent(inspect.getsource(method))
    assert source.count(old) == 1
    defined = {}
    exec(source.replace(old, new).removeprefix("@property\n"), method.__globals__, defined)
    return method, "__code__", defined[method.__name__].__code__
