"""A delay hides no bug from the scenarios of labs 6 and 6b, and a habit causes no doubt."""

import math
from types import SimpleNamespace
from unittest import mock

import pytest

from labtools.author import NotReached
from labtools.checks.lab06 import leader
from labtools.checks.lab06.driver.delays import wait_with_extensions
from labtools.checks.lab06b import repair, succession
from labtools.checks.lab06b.driver.wire import LogHabits
from labtools.checks.lab06c import reads
from labtools.checks.lab06c.driver import lone
from labtools.common import processor_waits
from tests.checks.memory_raft import MemoryLink, core, failure_of

RIGHT = core()
OLD_REPLY = succession.replies_of_an_earlier_term_do_not_count
ANY_TERM = " and self.leadership.term == term", ""


def ending_of(scenario, kind=RIGHT, step="", seconds=0.0, call_timeout=1.0):
    """Return how a scenario ends if only the server is held up, once, after a step."""

    class Starved(MemoryLink):
        def __init__(self, kind, scene, size):
            super().__init__(kind, scene, size)
            self.scene = scene
            self.starved_at = math.inf

        def waited(self):
            return min(max(self.time - self.starved_at, 0), seconds)

        def measure_delay(self):
            before = self.waited()
            return lambda: self.waited() - before

        def receive(self, timeout):
            if any(step in text for text in self.scene.tried):
                self.starved_at = min(self.starved_at, self.time)
            if self.starved_at <= self.time < self.starved_at + seconds:
                self.time += timeout + 1e-6
                return None
            call = super().receive(timeout)
            if call:
                call.deadline = call.time + call_timeout
            return call

    def run(scene):
        scenario(scene)
        return "in doubt" if scene.is_in_doubt else "passed"

    try:
        ending = failure_of(run, kind, link=Starved)
    except NotReached:
        return "not reached"
    return ending if isinstance(ending, str) else "failed"


@pytest.mark.parametrize("seconds", [0, 0.3, 1.2])
@pytest.mark.parametrize("step", ["is slow", "servers 0, 2, 4 fail", "the slow reply arrives"])
def test_a_leader_that_counts_an_old_reply_never_has_a_plain_pass(step, seconds):
    assert ending_of(OLD_REPLY, core(ANY_TERM), step, seconds) != "passed"


@pytest.mark.parametrize(
    "scenario, step, seconds, ending",
    [
        (OLD_REPLY, "is slow", 0.3, "passed"),
        (OLD_REPLY, "servers 0, 2, 4 fail", 1.2, "in doubt"),
        (OLD_REPLY, "the slow reply arrives", 1.2, "not reached"),
        (leader.votes_after_the_timer_do_not_count, "its election fails", 0.3, "passed"),
        (leader.late_votes_do_not_count, "candidate 2", 1.2, "in doubt"),
        (leader.half_of_the_votes_are_too_few, "gets True", 0.3, "in doubt"),
        (repair.a_replaced_write_gets_no_true, "servers 0, 2 fail", 2, "in doubt"),
    ],
)
def test_only_a_delay_that_prevents_the_situation_prevents_a_pass(scenario, step, seconds, ending):
    assert ending_of(scenario, RIGHT, step, seconds) == ending


@pytest.mark.parametrize("call_timeout", [0.05, 0.2, 0.4, 0.7, 1, math.inf])
@pytest.mark.parametrize("scenario", [OLD_REPLY, leader.late_votes_do_not_count])
def test_no_deadline_of_a_right_server_causes_a_doubt(scenario, call_timeout):
    assert ending_of(scenario, call_timeout=call_timeout) == "passed"


def test_a_round_that_was_measured_under_load_lets_no_write_time_out():
    links = []

    def new_link(*args):
        links.append(MemoryLink(*args))
        return links[-1]

    def scenario(scene):
        scene.known(LogHabits).round = 5
        repair.a_replaced_write_gets_no_true(scene)

    assert not failure_of(scenario, RIGHT, link=new_link)
    assert links[-1].now() < 5


@pytest.mark.parametrize(
    "share, total, is_in_doubt", [(0, 1, False), (0.5, 2, False), (1, 5, True)]
)
def test_a_wait_makes_up_for_the_share_that_load_takes(share, total, is_in_doubt):
    scene = SimpleNamespace(is_in_doubt=False)
    waits = []
    assert not wait_with_extensions(scene, waits.append, 1, lambda: share * sum(waits))
    assert (round(sum(waits)), scene.is_in_doubt) == (total, is_in_doubt)


def test_only_the_waits_since_the_start_of_a_measurement_count(monkeypatch):
    readings = iter([{"old": 9, "ended": 5}, {"old": 10, "new": 2}])
    monkeypatch.setattr(processor_waits, "waits_by_thread", lambda pids: next(readings))
    assert processor_waits.ProcessorWait([]).seconds() == 2


@pytest.mark.parametrize("delay, is_in_doubt", [(0, False), (0.1, True)])
def test_a_late_kill_is_in_doubt_unless_the_save_itself_is_slow(monkeypatch, delay, is_in_doubt):
    moments = iter([0, 0.1])
    monkeypatch.setattr(lone, "time", SimpleNamespace(monotonic=lambda: next(moments)))
    scene = SimpleNamespace(is_in_doubt=False)
    server = SimpleNamespace(scene=scene, measure_delay=lambda: lambda: delay)
    with lone.LoneServer.just_before_a_kill(server):
        pass
    assert scene.is_in_doubt == is_in_doubt


@pytest.mark.parametrize("in_time", [[True], [False, True], [False] * 6])
def test_a_slow_election_on_an_idle_machine_is_repeated_without_a_doubt(in_time):
    scene = SimpleNamespace(is_in_doubt=False, is_attached=False)
    with mock.patch.object(reads, "_depose", side_effect=in_time) as depose:
        reads._is_deposed(SimpleNamespace(scene=scene), "old replies")
    assert (depose.call_count, scene.is_in_doubt) == (len(in_time), False)


def test_a_stall_of_the_grader_is_no_gap_in_the_heartbeats_but_one_of_the_server_is():
    class Stalling(MemoryLink):
        def __init__(self, kind, scene, size):
            super().__init__(kind, scene, size)
            self.scene = scene
            self.has_stalled = False

        def receive(self, timeout):
            if "no reply from" in self.scene.tried[-1] and not self.has_stalled:
                self.has_stalled = True
                self.time += 0.4
            return super().receive(timeout)

    def run(scene):
        leader.heartbeats_go_on_beside_absent_peers(scene)
        return "in doubt" if scene.is_in_doubt else "passed"

    assert failure_of(run, RIGHT, link=Stalling) == "in doubt"
    scenario = leader.heartbeats_go_on_beside_absent_peers
    assert ending_of(scenario, step="no reply from", seconds=0.4) == "failed"
