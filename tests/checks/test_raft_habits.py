"""A tolerated habit of labs 6 and 6b adds allowed answers, and never removes the task's own."""

import itertools
import re
from dataclasses import replace
from unittest import mock

import pytest

from labtools.author import Failed
from labtools.checks.lab06.driver import gate
from labtools.checks.lab06.driver.subject import Subject
from labtools.checks.lab06.driver.wire import Dialect
from labtools.checks.lab06.programs.habits import Habits
from labtools.checks.lab06b.driver import gate as log_gate
from labtools.checks.lab06b.driver.store import BY_INDEX
from labtools.checks.lab06b.driver.subject import LogSubject
from labtools.checks.lab06b.succession import no_vote_for_a_shorter_log
from labtools.rules.specs import lab6b as spec
from labtools.rules.specs.lab6 import ME, Entry, RequestVote
from tests.checks.memory_raft import MemoryLink, core, failure_of

RIGHT = core()
ENDS = list(itertools.product([-1, 0, 1], repeat=2))  # a candidate's index and term, minus its own


def voting_for(ends):
    """Return a server that gives its vote to the logs with these ends."""

    def sign(number):
        return (number > 0) - (number < 0)

    class Voter(RIGHT):
        def _is_up_to_date(self, request):
            more = sign(request.last_log_index - self.log.last_index)
            later = sign(request.last_log_term - self.log.last_term)
            return (more, later) in ends

    return Voter


BY_THE_TASK = {(more, later) for more, later in ENDS if (later, more) >= (0, 0)}
INDEX_FIRST = {end for end in ENDS if end >= (0, 0)}
LONGER_OR_SAME = INDEX_FIRST - {(0, 1)}
DISPUTED = (1, -1), (-1, 1), (0, 1), (1, 1), (1, 0)


def subsets(ends):
    found = []
    for size in range(len(ends) + 1):
        found += [set(part) for part in itertools.combinations(ends, size)]
    return found


@pytest.mark.parametrize("more, later", ENDS)
def test_the_task_s_vote_comes_first_whatever_the_habit(more, later):
    server = spec.Server(3, term=9, log=(Entry(5),) * 3)
    request = RequestVote(9, 0, 3 + more, 5 + later)
    for index_first in False, True:
        _, result, _ = next(replace(server, index_first=index_first).answer(request))
        assert result == ((more, later) in BY_THE_TASK)


@pytest.mark.parametrize("granted", subsets(DISPUTED), ids=str)
def test_a_vote_is_marked_wrong_only_if_the_task_wants_the_other_answer(granted):
    ends = granted | {(0, 0)}
    remarks = []
    failed = failure_of(no_vote_for_a_shorter_log, voting_for(ends), remarks=remarks)
    assert bool(failed) == (ends not in (BY_THE_TASK, INDEX_FIRST, LONGER_OR_SAME))
    assert (BY_INDEX in remarks) == (ends in (INDEX_FIRST, LONGER_OR_SAME))
    if failed:
        own_index, own_term = numbers_at_the_end(failed.expected)
        index, term = numbers_at_the_end(failed.steps[-1].partition(" -> ")[0])
        wanted = (term, index) >= (own_term, own_index)
        assert failed.expected.startswith(f"RequestVote returns {wanted}")


def numbers_at_the_end(text):
    return [int(number) for number in re.findall(r"\d+", text)[-2:]]


def habits_of(kind, link=MemoryLink):
    """Return what the gate learns from the start of a server."""
    learned = Habits()

    def observe(scene):
        server = Subject(scene)
        server.habits = learned
        server.link.server = mock.Mock()
        with mock.patch.object(gate, "failure", return_value=Failed("", "")):
            gate._observe_start(server, learned)

    assert not failure_of(observe, kind, link=link)
    return learned


def failing_for(seconds, starts_its_timer_late=True):
    """Return a link whose server fails all requests for some time after its start."""

    class Late(MemoryLink):
        def __init__(self, *arguments):
            super().__init__(*arguments)
            self.wakes = self.time + seconds
            if starts_its_timer_late:
                self.raft.restart_timer(self.wakes)

    return Late


class CampaignsOnce(RIGHT):
    def tick(self, now):
        if self.voted_for != ME:
            super().tick(now)


class NeverCampaigns(RIGHT):
    def tick(self, now):
        pass


@pytest.mark.parametrize("seconds", [0.7, 3])
@pytest.mark.parametrize("kind", [RIGHT, CampaignsOnce, NeverCampaigns])
def test_a_late_start_is_learned_whatever_the_server_does_after_it(kind, seconds):
    habits = habits_of(kind, failing_for(seconds))
    assert habits.starts_late
    assert habits.start_delay == pytest.approx(seconds, abs=0.1)
    assert habits.asks_for_votes == (kind is not NeverCampaigns)


def test_requests_that_fail_while_the_timer_runs_are_no_late_start():
    habits = habits_of(RIGHT, failing_for(100, starts_its_timer_late=False))
    assert habits.asks_for_votes
    assert not habits.starts_late


@pytest.mark.parametrize("least, reading", [(-1, (-1, 0)), (0, (0, 0)), (5, (-1, 0))])
def test_a_server_s_own_counting_is_dropped_if_it_votes_only_by_the_task_s(least, reading):
    def scenario(scene):
        server = Subject(scene)
        wire = scene.known(Dialect).wire
        wire.empty_ballot = -1, 0
        server.call = lambda request: mock.Mock(result=wire.empty_ballot[0] >= least)
        gate.prove_counting(server)
        assert wire.empty_ballot == reading

    assert not failure_of(scenario, RIGHT)


@pytest.mark.parametrize(
    "follower_takes, written, is_charged",
    [((-1, 0), (-1, 0), False), ((0, 0), (0, 0), True), (None, (-1, 0), False)],
)
def test_a_leader_that_counts_from_0_is_blamed_if_its_follower_counts_as_the_task_does(
    follower_takes, written, is_charged
):
    def scenario(scene):
        wire = scene.known(Dialect).wire
        wire.empty_heartbeat = -1, 0
        wire.empty_at_follower = -1, 0
        with mock.patch.object(gate, "passes", lambda *_: wire.empty_at_follower == follower_takes):
            log_gate._prove_counting_of_entries(scene, wire)
        assert wire.empty_at_follower == written
        LogSubject(scene).judge_counting()

    assert bool(failure_of(scenario, RIGHT)) == is_charged


def test_a_server_that_takes_false_for_a_vote_is_never_told_to_lead_by_refusals():
    kind = core(
        ("if reply.result and self.role", "if not reply.result and self.role"),
        ("len(self.votes) < self.quorum", "len(self.votes) <= self.quorum"),
    )

    def scenario(scene):
        scene.known(Habits).counts_refusals = True
        scene.known(Habits).counts_only_refusals = True
        Subject(scene, size=5).judge_victory([0, 2])

    failed = failure_of(scenario, kind)
    assert failed.expected == "with 3 of 5 votes it leads"
    assert failed.steps[-1].endswith("gets True from servers 0, 2")


def test_a_server_that_refuses_an_overtaken_request_still_follows_its_sender():
    class Strict(RIGHT):
        def append_entries(self, request, now):
            reply = super().append_entries(request, now)
            last = request.prev_log_index + len(request.entries)
            return reply._replace(success=reply.success and last >= self.log.last_index)

    def scenario(scene):
        server = LogSubject(scene)
        server.fill(2)
        leader = server.new_leader()
        leader.commit = 1
        assert not server.judge(leader.request(0, 1)).result
        assert server.state.leader == leader.id
        assert server.judge_value(leader.log[0].key) == leader.log[0].value

    assert not failure_of(scenario, Strict)
