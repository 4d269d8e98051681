"""Lab 6, the core: what puts an election off, and how often."""

import pytest

from tests.lab06.core import append, leader, server, vote

USUAL = 0.005  # s by which a wake-up may be late without overload


def test_a_check_does_not_put_off_a_leader_s_heartbeat():
    raft, _ = leader()
    assert not raft.timer.restart_for_check(0.21)


def test_a_second_check_restarts_the_timer_only_after_a_heartbeat():
    raft = server(term=3)
    assert raft.timer.restart_for_check(0.125)
    assert raft.deadline == 0.325
    raft.timer.restart_after_check(0.25)
    assert not raft.timer.restart_for_check(0.3)
    assert raft.deadline == 0.45
    raft.append_entries(append(3), 0.4)
    assert raft.timer.restart_for_check(0.5)


@pytest.mark.parametrize(
    "round_trips, timeout",
    [([], 0.2), ([0.1], 0.2), ([0.001, 0.55], 0.2), ([0.55], 0.8), ([60.0], 0.2 * 0.85 / 0.15)],
)
def test_a_candidate_and_its_voter_wait_for_the_quickest_majority(round_trips, timeout):
    candidate = server()
    for peer, round_trip in enumerate(round_trips, 1):
        candidate.timer.note_round_trip(peer, round_trip)
    candidate.tick(1.0)
    call, _ = candidate.take_outbox()
    voter = server()
    voter.request_vote(vote(1)._replace(round_trip=call.request.round_trip), 1.0)
    assert candidate.deadline == voter.deadline == pytest.approx(1.0 + timeout)


@pytest.mark.parametrize(
    "round_trips, timeout", [([], 0.2), ([0.001, 0.55], 0.2), ([0.001, 0.55, 0.55], 0.8)]
)
def test_only_a_follower_whose_leader_stays_distant_waits_longer(round_trips, timeout):
    raft = server(term=3)
    raft.timer.note_round_trip(2, 0.6)
    for round_trip in round_trips:
        raft.timer.note_round_trip(1, round_trip)
    raft.append_entries(append(3, leader=1), 1.0)
    assert raft.deadline == pytest.approx(1.0 + timeout)


def test_a_call_back_that_ends_after_the_timeout_restarts_no_timer():
    raft = server(term=3)
    raft.timer.restart_for_check(0.1)
    raft.tick(0.5)
    raft.timer.restart_after_check(0.6)
    assert raft.deadline == 0.7


@pytest.mark.parametrize("late, deadline", [(0.01, 0.2), (0.03, 1.05), (0.5, 1.3)])
def test_a_stall_puts_the_election_off_once(late, deadline):
    timer = server().timer
    timer.note_lateness(late, USUAL, 1.0)
    timer.note_lateness(late, USUAL, 2.0)
    assert timer.deadline == pytest.approx(deadline)


@pytest.mark.parametrize("wake_ups, deadline", [(4, 0.2), (5, 0.6)])
def test_only_lasting_overload_stretches_the_timeout(wake_ups, deadline):
    timer = server().timer
    for _ in range(wake_ups):
        timer.note_lateness(3 * USUAL, USUAL, 0.0)
    assert timer.deadline == pytest.approx(deadline)
