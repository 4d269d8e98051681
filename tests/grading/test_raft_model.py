"""The models and worlds of labs 6 and 6b, against the full lab's core in memory."""

import inspect
import random
import re
import sys

import pytest

from labtools.author import Unobservable, Unsafe, Wrong
from labtools.grading.checks.lab06 import rules as elections
from labtools.grading.checks.lab06 import spec as election_spec
from labtools.grading.checks.lab06.model import Elections
from labtools.grading.checks.lab06.state import State
from labtools.grading.checks.lab06.steps import (
    Answered,
    AppendEntries,
    Asked,
    Called,
    Listen,
    Repeat,
    Reply,
    RequestVote,
    Seen,
    Votes,
)
from labtools.grading.checks.lab06.waits import IN_DOUBT
from labtools.grading.checks.lab06b import rules as logs
from labtools.grading.checks.lab06b import spec as log_spec
from labtools.grading.checks.lab06b import state as log_state
from labtools.grading.checks.lab06b.model import Replication
from tests.grading.memory_raft import MemoryLink, core, walk_elections, walk_logs
from tests.support.marks import seeds

RIGHT = core()
NO_NOOP = "        self.log.append([Entry(term)])\n", ""


SEEDS = seeds(8)


def untried(walk, rules):
    return [rule.sentence for rule in rules if not walk.has_tried(rule)]


def findings(walk):
    return {rule.sentence: (it.expected, it.seen, it.steps) for rule, it in walk.broken.items()}


@pytest.mark.parametrize("seed", SEEDS)
def test_a_right_server_keeps_every_rule_of_elections_and_each_is_tried(seed):
    walk = walk_elections(RIGHT, seed)
    assert not findings(walk)
    assert not untried(walk, elections.ALL - {elections.PRINTS})  # The core prints nothing.


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("kind", [RIGHT, core(NO_NOOP)], ids=["empty entry", "no empty entry"])
def test_a_right_server_keeps_every_rule_of_the_log_and_each_is_tried(kind, seed):
    walk = walk_logs(kind, seed)
    assert not findings(walk) and not untried(walk, logs.ALL)


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
def test_a_grader_that_is_held_up_for_some_elections_accuses_no_right_server(seed, monkeypatch):
    call, rng = MemoryLink.call, random.Random(seed)

    def late(link, step, timeout):
        for _ in range(90 if isinstance(step, RequestVote) and rng.random() < 0.1 else 0):
            link._pass(0.01)
        return call(link, step, timeout)

    monkeypatch.setattr(MemoryLink, "call", late)
    assert not findings(walk_elections(RIGHT, seed))


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize(
    "edits, broken",
    [
        (
            [
                (" and self.voted_for is None", ""),
                ("request.leader_id\n        self.restart_timer(now)", "request.leader_id"),
            ],
            {elections.ONE_VOTE, elections.HEARTBEAT_RESETS},
        ),
        ([("self.votes = {self.node_id}", "self.votes.add(self.node_id)")], {elections.MAJORITY}),
        (
            [('(§5.3)."""\n        self.observe(reply.term, now)', '(§5.3)."""')],
            {elections.ADOPTS_FROM_REPLY},
        ),
    ],
    ids=["a second vote, and no reset", "old votes stay", "only replies to votes tell a term"],
)
def test_a_fault_keeps_the_walk_from_no_other_rule(edits, broken, seed):
    walk = walk_elections(core(*edits), seed)
    assert set(walk.broken) == broken, findings(walk)
    assert not untried(walk, elections.ALL - broken - {elections.PRINTS})


def test_a_walk_of_milestone_2_needs_no_repair_and_no_vote_by_the_log():
    careless = core((" and self._is_up_to_date(request)", ""))
    walk = walk_logs(careless, 0, milestone=2)
    assert not findings(walk) and not walk.tried[logs.NO_GAP] + walk.tried[logs.CONFLICTS]


@pytest.mark.parametrize(
    "old, new, rule, is_harmful",
    [
        (" and self.voted_for is None", "", elections.ONE_VOTE, True),
        (
            "request.term == self.current_term and self.voted_for",
            "self.voted_for",
            elections.STALE,
            True,
        ),
        ("len(members) // 2 + 1", "(len(members) + 1) // 2", elections.MAJORITY, True),
        (
            "len(self.votes) < self.quorum",
            "len(self.votes) <= self.quorum",
            elections.BARE_MAJORITY,
            False,
        ),
        (" and self._vote_counts(call.request)", "", elections.LATE_VOTES, True),
        ("self.current_term += 1", "self.current_term += 2", elections.STANDS, False),
        (
            "= request.candidate_id\n            self.restart_timer(now)",
            "= request.candidate_id",
            elections.VOTE_RESETS,
            False,
        ),
        (
            "        if request.term < self.current_term:\n",
            "        self.restart_timer(now)\n        if request.term < self.current_term:\n",
            elections.STALE,
            False,
        ),
        (
            "        if request.term < self.current_term:\n",
            "        self.leader_id = request.leader_id\n"
            "        if request.term < self.current_term:\n",
            elections.STALE,
            False,
        ),
        ("        self._become_follower(now)  # also", "        # also", elections.FOLLOWS, False),
        (
            "self.voted_for = self.leader_id = self._incoming",
            "self.voted_for = self._incoming",
            elections.NAMES_VOTE,
            False,
        ),
        ("HEARTBEAT_INTERVAL = 0.050", "HEARTBEAT_INTERVAL = 0.1", elections.HEARTBEATS, False),
    ],
)
def test_a_bug_of_elections_is_charged_to_its_rule_alone(old, new, rule, is_harmful):
    walk = walk_elections(core((old, new)), 1)
    assert list(walk.broken) == [rule], findings(walk)
    assert isinstance(walk.broken[rule], Unsafe) == is_harmful


@pytest.mark.slow
@pytest.mark.parametrize(
    "old, new, rule",
    [
        (
            "own = (self.log.last_term, self.log.last_index)",
            "own = (self.log.term(self.commit_index), self.commit_index)",
            logs.UP_TO_DATE,
        ),
        (
            "and not self.log.holds(prev, prev_term):",
            "and not self.log.holds(prev, prev_term):\n"
            "            self.replica.commit(min(request.leader_commit, self.log.last_index))",
            logs.CONFIRMED_ONLY,
        ),
        (
            "min(request.leader_commit, last_new_index)",
            "min(request.leader_commit, self.log.last_index)",
            logs.CONFIRMED_ONLY,
        ),
        ("min(request.leader_commit, last_new_index)", "last_new_index", logs.NEEDS_MAJORITY),
        (
            "        last_new_index = request",
            "        self.log.truncate(max(self.commit_index, prev + len(request.entries)) + 1)\n"
            "        last_new_index = request",
            logs.KEEPS,
        ),
        ("reverse=True)[self.quorum - 1]", "reverse=True)[self.quorum - 2]", logs.NEEDS_MAJORITY),
        (
            "request.prev_log_index + len(request.entries))\n        elif",
            "self.log.last_index)\n        elif",
            logs.OWN_REQUEST,
        ),
    ],
)
def test_a_bug_of_the_log_is_charged_to_its_rule_alone_and_shows_its_harm(old, new, rule):
    walk = walk_logs(core((old, new)), 1)
    assert list(walk.broken) == [rule], findings(walk)
    assert isinstance(walk.broken[rule], Unsafe)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(12))
def test_a_former_leader_that_names_itself_has_still_stepped_down(seed):
    keeps = "self.voted_for = self.leader_id = self._incoming", "self.voted_for = self._incoming"
    assert list(walk_elections(core(keeps), seed).broken) == [elections.NAMES_VOTE]


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(12))
def test_a_wrong_vote_is_not_blamed_on_the_requests_that_have_built_the_log(seed):
    own = "own = (self.log.last_term, self.log.last_index)"
    walk = walk_logs(core((own, "own = (self.log.term(c := self.commit_index), c)")), seed)
    assert list(walk.broken) == [logs.UP_TO_DATE], findings(walk)


@pytest.mark.slow
def test_two_faults_of_commits_break_no_rule_of_the_log_s_order():
    matches = "request.prev_log_index + len(request.entries))\n        elif"
    edits = (
        (matches, "self.log.last_index)\n        elif"),
        ("[self.quorum - 1]", "[self.quorum - 2]"),
    )
    walk = walk_logs(core(*edits), 42)
    assert set(walk.broken) == {logs.NEEDS_MAJORITY, logs.OWN_REQUEST}, findings(walk)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(4))
def test_a_leader_that_commits_by_itself_still_sends_its_own_log(seed):
    walk = walk_logs(core(NO_NOOP, ("[self.quorum - 1]", "[0]")), seed)
    assert list(walk.broken) == [logs.NEEDS_MAJORITY], findings(walk)


@pytest.mark.slow
def test_copies_of_an_earlier_term_must_not_count_unless_every_server_has_one():
    rule = "return self.log.term(index) == self.term"
    assert list(walk_logs(core(NO_NOOP, (rule, "return True")), 1).broken) == [logs.OWN_TERM]
    everywhere = f"{rule} or all(it.match_index >= index for it in self.followers.values())"
    assert not findings(walk_logs(core(NO_NOOP, (rule, everywhere)), 1))


@pytest.mark.slow
def test_a_crash_does_harm_once_it_takes_confirmed_entries_with_it():
    line = "last_new_index = request.prev_log_index + len(request.entries)"
    walk = walk_logs(core((line, f"{line}; self.has_crashed = self.commit_index > 2")), 1)
    assert logs.CRASH in [failure.harm for failure in walk.broken.values()]


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(4))
def test_a_failure_is_shrunk_to_the_steps_that_show_it(seed):
    old = "min(request.leader_commit, last_new_index)"
    walk = walk_logs(core((old, "min(request.leader_commit, self.log.last_index)")), seed)
    steps = walk.broken[logs.CONFIRMED_ONLY].steps
    assert [step.partition("(")[0] for step in steps] == ["AppendEntries"] * 2 + ["GetVal"]


@pytest.mark.slow
def test_a_fault_that_closes_some_ways_to_a_leader_hides_no_rule():
    stops_its_timer = (
        "        self._become_follower(now)  # also",
        "        if self.role is Role.CANDIDATE:\n"
        "            self.timeout = 1e9\n"
        "        self._become_follower(now)  # also",
    )
    needs_every_vote = "len(self.votes) < self.quorum", "len(self.votes) <= len(self.peers)"
    walk = walk_logs(core(stops_its_timer, needs_every_vote), 0)
    assert walk.broken and not walk.broken.keys() & logs.ALL and not untried(walk, logs.ALL)


def test_the_fake_leaders_send_no_more_entries_at_once_than_the_server_does():
    reads_one = "self.replica.copy(prev, prev_term, request.entries)"
    kind = core((reads_one, reads_one.replace("entries", "entries[:1]")))
    assert not findings(walk_logs(kind, 0, milestone=2, most=1))


def test_a_server_that_never_leads_has_not_shown_that_it_needs_a_majority():
    walk = walk_elections(core(("len(self.votes) < self.quorum", "True")), 0)
    assert set(walk.broken) == {elections.LEADS, elections.BARE_MAJORITY}
    assert not walk.has_tried(elections.MAJORITY) and not walk.has_tried(elections.LATE_VOTES)


@pytest.mark.parametrize("time, verdict", [(0.01, Wrong), (0.2, Unobservable)])
def test_a_majority_must_make_a_leader_only_before_its_timer_can_run_out(time, verdict):
    _, _, candidate = next(election_spec.Server(3).by_itself())
    votes = Votes(1, granted=(0,), refused=(2,), may_lead=True)
    seen = Seen(time, 1, (Answered(time, 0, RequestVote(1, 1), True, 1),))
    with pytest.raises(verdict):
        Elections().after(State((candidate,), term=1), votes, seen)


@pytest.mark.parametrize(
    "times, call, verdict",
    [
        (range(10, 500, 50), 0.001, "right"),
        ([10, 60, 110, 400, 401, 402, 403, 404, 405, 460], 0.001, "right"),
        (range(10, 500, 30), 0.001, "wrong"),
        (range(10, 500, 90), 0.001, "wrong"),
        (range(10, 500, 90), 0.010, "in doubt"),
    ],
    ids=["steady", "a stall", "fast", "slow", "slow on a busy machine"],
)
def test_the_pace_of_heartbeats_is_judged_with_the_load_in_mind(times, call, verdict):
    leader = election_spec.Server(2, term=1, voted_for=1).lead()
    beats = tuple(Called(time / 1000, 0, AppendEntries(1, 1)) for time in times)
    try:
        step, seen = Listen(0.5, is_timed=True), Seen(0, 0.5, beats, reply=call)
        shown = Elections().after(State((leader,), term=1), step, seen).shown
    except Wrong:
        assert verdict == "wrong"
    else:
        assert verdict == ("in doubt" if shown[-1].situation == IN_DOUBT else "right")


def test_an_election_shows_a_missing_reset_also_if_the_next_request_has_overtaken_it():
    votes = [Asked(k * 0.04, RequestVote(2 * k + 1, 0), Reply(2 * k + 1, True)) for k in range(3)]
    seen = Seen(0, 0.1, (*votes, Called(0.09, 0, RequestVote(4, 1))))
    step = Repeat(votes[0].request, 0.1, rises=2)
    with pytest.raises(Wrong) as wrong:
        Elections().after(State((election_spec.Server(3),)), step, seen)
    assert wrong.value.case.rule == elections.VOTE_RESETS


@pytest.mark.parametrize("calls, verdict", [(0, Wrong), (1, Unobservable)])
def test_an_error_is_blamed_on_no_rule_if_an_election_may_have_made_its_call_stale(calls, verdict):
    seen = Seen(0, 0.1, (Called(0.05, 0, RequestVote(2, 1)),) * calls, error="UNKNOWN")
    with pytest.raises(verdict):
        Elections().after(
            State((election_spec.Server(3, term=1),), term=1), RequestVote(1, 0), seen
        )


@pytest.mark.parametrize("index_first, last", [(True, (2, 1)), (False, (1, 2))])
def test_a_refusal_counts_at_once_unless_the_way_of_comparing_is_a_guess(index_first, last):
    server = log_spec.Server(3, term=2, index_first=index_first, log=(log_spec.Entry(2),))
    ballot = RequestVote(9, 0, *last)
    seen = Seen(0, 0, (Asked(0, ballot, Reply(9, False)),))
    with pytest.raises(Wrong) as wrong:
        Replication().after(log_state.State((server,), term=2), ballot, seen)
    assert wrong.value.certain != index_first


def test_the_two_specifications_are_short_and_import_only_the_standard_library():
    texts = [inspect.getsource(module) for module in (election_spec, log_spec)]
    imported = set(re.findall(r"(?m)^(?:from|import) ([\w.]+)", "".join(texts)))
    own = {election_spec.__name__, election_spec.__package__}
    assert {name.partition(".")[0] for name in imported - own} <= sys.stdlib_module_names
    assert "".join(texts).count("\n") <= 200
