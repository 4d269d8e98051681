"""The scenarios and walks of labs 6 and 6b, with a server in memory."""

import contextlib
import functools
import inspect
import random
from unittest import mock

import pytest

from labtools.author import Failed, Unobservable, Unsafe, setting_up
from labtools.catalog import REPLICATION
from labtools.checks.lab06.driver.sharing import table
from labtools.checks.lab06.driver.subject import ELECTIONS, Subject
from labtools.checks.lab06b.driver.subject import LogSubject
from labtools.checks.lab06b.succession import each_election_resets_the_indexes
from labtools.grading.loader import known
from labtools.rules.specs.lab6 import AppendEntries
from tests.checks.memory_raft import MemoryLink, core, failure_of
from tests.support.seeds import seeds

RIGHT = core()
NO_EMPTY_ENTRY = "        self.log.append([Entry(term)])\n", ""
NEED_A_PROCESS = (
    *("Cluster(", "Cluster.", "Server(", "client", ".program"),
    *("lone_leader", "new_leader_after_a_death"),
)


@functools.cache
def needs_a_process(steps):
    source = inspect.getsource(steps)
    return any(word in source for word in NEED_A_PROCESS)


def scenarios(lab):
    """Yield the check and the function of each scenario that a lab has of its own."""
    for name, check in known.get(lab).checks.items():
        for steps in map(check.steps, range(len(check.scenarios) + 1)):
            is_own = steps.__module__.split(".")[3] == check.function.__module__.split(".")[3]
            if is_own and not needs_a_process(steps):
                yield name, steps


def failures(lab, kind, seed=0, link=MemoryLink):
    found = ((name, failure_of(steps, kind, seed, link)) for name, steps in scenarios(lab))
    return [(name, failed) for name, failed in found if failed]


def summary(found):
    return "\n".join(
        f"{name}: {failed.expected}; {failed.seen}; {failed.steps[-4:]}" for name, failed in found
    )


@pytest.mark.parametrize("seed", seeds(8))
@pytest.mark.parametrize(
    "lab, edits", [(6, []), (REPLICATION, []), (REPLICATION, [NO_EMPTY_ENTRY])]
)
def test_a_right_server_passes_every_scenario_and_the_walk(lab, edits, seed):
    kind = core(*edits)
    assert len(list(scenarios(lab))) > 20
    found = failures(lab, kind, seed)
    assert not found, summary(found)
    failed = failure_of(known.get(lab).lab.walk, kind, seed)
    assert not failed, summary([("walk", failed)])


@pytest.mark.parametrize("seed", seeds(20))
@pytest.mark.parametrize("lab", [6, REPLICATION])
def test_a_grader_that_is_delayed_is_never_certain_of_a_right_server_s_fault(lab, seed):
    rng = random.Random(seed)

    class Late(MemoryLink):
        def begin(self, step, timeout):
            self.stall(0.08)
            return super().begin(step, timeout)

        def receive(self, timeout):
            self.stall(0.005)
            return super().receive(timeout)

        def stall(self, chance):
            if rng.random() < chance:
                for _ in range(rng.randrange(8, 90)):
                    self._pass(0.01)

    def is_final(failed):
        return failed and (failed.certain or isinstance(failed, Unsafe))

    walked = "walk", failure_of(known.get(lab).lab.walk, RIGHT, seed, Late)
    found = [*failures(lab, RIGHT, seed, Late), walked]
    final = [(name, failed) for name, failed in found if is_final(failed)]
    assert not final, summary(final)


@pytest.mark.parametrize(
    "old, new, check, is_harmful",
    [
        (" and self.voted_for is None", "", "one_vote_in_a_term", True),
        (
            "request.term == self.current_term and self.voted_for",
            "self.voted_for",
            "old_terms_are_refused",
            True,
        ),
        ("len(members) // 2 + 1", "(len(members) + 1) // 2", "five_servers_need_three", True),
        (
            "len(self.votes) < self.quorum",
            "len(self.votes) <= self.quorum",
            "clusters_of_one_and_five_elect",
            False,
        ),
        (" and self._vote_counts(call.request)", "", "late_votes_do_not_count", True),
        ("self.current_term += 1", "self.current_term += 2", "candidate_asks_every_peer", False),
        (
            "self.timer.restart(now, round_trip=request.round_trip)",
            "pass",
            "votes_reset_the_timer",
            False,
        ),
        (
            "        if request.term < self.current_term:\n",
            "        self.restart_timer(now)\n        if request.term < self.current_term:\n",
            "old_terms_are_refused",
            False,
        ),
        (
            "        if request.term < self.current_term:\n",
            "        self.leader_id = request.leader_id\n"
            "        if request.term < self.current_term:\n",
            "all_know_the_leader",
            False,
        ),
        (
            "        self._become_follower(now)  # also",
            "        # also",
            "replies_have_term_and_result",
            False,
        ),
        (
            "self.voted_for = self.leader_id = self._incoming",
            "self.voted_for = self._incoming",
            "getleader_during_an_election",
            False,
        ),
        (
            "HEARTBEAT_INTERVAL = 0.050",
            "HEARTBEAT_INTERVAL = 0.1",
            "heartbeats_are_sent_every_50_ms",
            False,
        ),
    ],
)
def test_a_bug_of_elections_fails_its_check_alone(old, new, check, is_harmful):
    found = failures(6, core((old, new)))
    assert {name for name, _ in found} == {check}, summary(found)
    assert any(isinstance(failed, Unsafe) for _, failed in found) == is_harmful


@pytest.mark.parametrize(
    "old, new, check",
    [
        (
            "own = (self.log.last_term, self.log.last_index)",
            "own = (self.log.term(self.commit_index), self.commit_index)",
            "no_vote_for_a_shorter_log",
        ),
        (
            "and not self.log.holds(prev, prev_term):",
            "and not self.log.holds(prev, prev_term):\n"
            "            self.replica.commit(min(request.leader_commit, self.log.last_index))",
            "follower_commits_only_confirmed_entries",
        ),
        (
            "min(request.leader_commit, last_new_index)",
            "min(request.leader_commit, self.log.last_index)",
            "follower_commits_only_confirmed_entries",
        ),
        (
            "min(request.leader_commit, last_new_index)",
            "last_new_index",
            "no_commit_without_a_majority",
        ),
        (
            "        last_new_index = request",
            "        self.log.truncate(max(self.commit_index, prev + len(request.entries)) + 1)\n"
            "        last_new_index = request",
            "repeated_request_deletes_nothing",
        ),
        (
            "reverse=True)[self.quorum - 1]",
            "reverse=True)[self.quorum - 2]",
            "no_commit_without_a_majority",
        ),
        (
            "request.prev_log_index + len(request.entries))\n        elif",
            "self.log.last_index)\n        elif",
            "reply_counts_only_for_what_was_sent",
        ),
    ],
)
def test_a_bug_of_the_log_shows_its_harm_in_its_check(old, new, check):
    kind = core((old, new))
    found = [failure_of(steps, kind) for name, steps in scenarios(REPLICATION) if name == check]
    assert any(isinstance(failed, Unsafe) for failed in found)


@pytest.mark.parametrize(
    "old, role",
    [
        ("self.observe(request.term, now)\n        granted", "LEADER"),
        ("self.observe(request.term, now)\n        if request.term <", "LEADER"),
        ("self.observe(request.term, now)\n        if request.term <", "CANDIDATE"),
    ],
)
def test_a_role_that_never_ends_can_be_excused_in_every_check_of_the_log(old, role):
    refusal = "RequestVoteReply(self.current_term, False)" if "granted" in old else False
    new = f"if self.role is Role.{role}: return {refusal}\n        {old}"
    found = dict(failures(REPLICATION, core((old, new))))
    assert found.pop(ELECTIONS) and found
    for failed in found.values():
        excuses = failed.notes.set_up_by or ()
        assert ELECTIONS in excuses, summary(found.items())


def test_a_wrong_refusal_is_left_to_the_check_of_r7_if_going_back_repairs_the_log():
    right = "prev > self.commit_index and not self.log.holds(prev, prev_term):"
    wrong = "prev > self.log.last_index or prev and self.log.last_term != prev_term:"
    found = dict(failures(REPLICATION, core((right, wrong))))
    compares = "follower_compares_the_previous_term"
    assert not found.pop(compares).notes.set_up_by
    assert found.keys() == {"conflicting_entries_are_replaced", "repeated_request_deletes_nothing"}
    assert all(failed.notes.set_up_by == [compares] for failed in found.values())


@pytest.mark.parametrize("lab, check", [(6, "all_know_the_leader"), (REPLICATION, ELECTIONS)])
def test_a_server_must_name_its_leader_before_it_has_ever_voted(lab, check):
    class Mute(RIGHT):
        has_voted = False

        def tick(self, now):
            super().tick(now)
            self.has_voted |= self.voted_for is not None

        def known_leader(self):
            return super().known_leader() if self.has_voted else None

    assert [name for name, _ in failures(lab, Mute)] == [check]


def test_a_server_that_gives_no_vote_is_not_told_to_name_one():
    kind = core(("granted = self._may_vote(request) and", "granted = False and"))
    failed = failure_of(known.get(6).checks["getleader_during_an_election"].function, kind)
    assert "RequestVote returns True" in failed.expected
    assert "one_vote_in_a_term" in failed.notes.set_up_by


@pytest.mark.parametrize("least, is_right", [(1, True), (0, False)])
def test_two_refusals_must_not_take_the_next_index_below_1(least, is_right):
    kind = core(
        (
            "max(1, min(next_index, reply.conflict_index))",
            f"max({least}, next_index - 1)",
        ),
        # Such a next index stops its requests to that peer, as an exception in their thread would.
        (
            "            if not self._send_missing(peer):",
            "            if self.followers[peer].next_index and not self._send_missing(peer):",
        ),
    )
    found = failures(REPLICATION, kind)
    wanted = [] if is_right else ["lagging_log_is_repaired"]
    assert [name for name, _ in found] == wanted


def elected_again_with(follower):
    """Return a core that makes each follower from the `old` one of its last term as the leader."""
    anew = "{peer: Follower(self.log.last_index + 1) for peer in peers}"
    earlier = f"getattr(replica, 'followers', {anew})"
    kept = f"{{peer: {follower} for peer, old in {earlier}.items()}}"
    return core((anew, f"replica.followers = {kept}"))


@pytest.mark.parametrize("seed", seeds(4))
def test_a_match_index_of_an_earlier_term_shows_its_harm_and_its_cause(seed):
    kind = elected_again_with("Follower(self.log.last_index + 1, old.match_index)")
    failed = failure_of(each_election_resets_the_indexes, kind, seed)
    assert isinstance(failed, Unsafe)
    assert "reset the next and match indexes" in failed.expected


@pytest.mark.parametrize("next_index", ["1", "min(old.next_index, self.log.last_index + 1)"])
def test_a_next_index_within_the_log_costs_nothing_after_another_election(next_index):
    kind = elected_again_with(f"Follower({next_index})")
    assert not failure_of(each_election_resets_the_indexes, kind)


def test_a_leader_that_an_old_next_index_ends_fails_without_a_cap():
    class Ending(RIGHT):
        longest = 0

        @property
        def has_crashed(self):
            self.longest = max(self.longest, self.log.last_index)
            return bool(self.leadership) and self.log.last_index < self.longest

    failed = failure_of(each_election_resets_the_indexes, Ending)
    assert "reset the next and match indexes" in failed.expected
    assert not isinstance(failed, Unsafe)


def test_a_server_that_never_leads_earns_nothing_for_the_rules_of_a_leader():
    found = dict(failures(6, core(("len(self.votes) < self.quorum", "True"))))
    for name in "five_servers_need_three", "late_votes_do_not_count":
        assert not found[name].notes.set_up_by
    assert found["one_vote_in_a_term"].notes.set_up_by == ["five_servers_need_three"]


def test_a_crash_does_harm_once_it_takes_confirmed_entries_with_it():
    gap = "and not self.log.holds(prev, prev_term):"
    kind = core((gap, f"{gap}\n            self.has_crashed = True"))
    # The first rows have an empty log. Their harmless crashes must not hide the later rows.
    checks = known.get(REPLICATION).checks
    with_entries = failure_of(checks["follower_refuses_a_gap"].function, kind)
    without = failure_of(lambda scene: LogSubject(scene).judge(AppendEntries(2, 0, 1, 1)), kind)
    assert "crash" in with_entries.harm and not without.harm


@pytest.mark.parametrize("seed", seeds(12))
def test_the_short_timer_of_a_former_leader_is_no_missing_reset(seed):
    short = "self.timeout, self._new_timeout = 0.05, lambda: 0.05"
    kind = core(("        if was_leader:", f"        if was_leader:\n            {short}"))
    rng = random.Random(seed)

    class Uneven(MemoryLink):
        def begin(self, step, timeout):
            self._pass(rng.uniform(0, 0.013))
            return super().begin(step, timeout)

    steps = known.get(REPLICATION).checks["follower_refuses_a_gap"].function
    assert not failure_of(steps, kind, seed, Uneven)


def test_the_walk_finds_what_no_scenario_tries_and_shows_only_its_last_steps():
    kind = core((" and self.voted_for is None", " and self.voted_for in (None, 3)"))
    assert not failures(6, kind)
    failed = failure_of(known.get(6).lab.walk, kind)
    assert "voted" in failed.expected and len(failed.steps) < 20


@pytest.mark.parametrize("is_set_up", [False, True])
def test_a_used_server_s_failure_counts_only_in_a_deciding_step(is_set_up):
    def row(server):
        with setting_up() if is_set_up else contextlib.nullcontext():
            server.require(not server.state.term, "a new server", "a used one")
        server.follow()

    failed = failure_of(lambda scene: table(scene, Subject, [row, row]), RIGHT)
    if is_set_up:
        assert not failed
    else:
        assert failed.steps[1:] == ["other test cases pass, and leave it as a follower of term 2"]


def test_no_row_fails_after_one_that_cannot_be_judged():
    taken = [mock.Mock(side_effect=Unobservable("why")), mock.Mock(side_effect=Failed("", ""))]
    with pytest.raises(Unobservable):
        failure_of(lambda scene: table(scene, Subject, taken), RIGHT)
