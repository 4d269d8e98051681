"""Lab 6b, milestone 1: the elections of lab 6, but for its printed lines and timeout's length."""

from labtools.author import Failed, Scene, Spoiled, Unobservable, check, scenario_of
from labtools.grading.checks.lab06 import asking, candidate, elections, follower, leader
from labtools.grading.checks.lab06.driver import timing
from labtools.grading.checks.lab06.driver.sharing import in_turn
from labtools.grading.checks.lab06.programs.cluster import Cluster
from labtools.grading.checks.lab06.programs.invariants import OLD_TERM, TWO_LEADERS
from labtools.grading.checks.lab06.spec import RequestVote
from labtools.grading.checks.lab06b.driver.subject import LogSubject


@check(
    points=4,
    requirement="R1",
    milestone=1,
    name="Votes and terms keep the rules of lab 6",
    outcome=TWO_LEADERS,
)
def elections_keep_their_rules(scene: Scene) -> None:
    """Votes, terms, the timer's resets, heartbeats, GetLeader and Suspend are as in lab 6. So a
    vote that it refuses does not reset a server's timer, and heartbeats go on also while other
    peers do not answer, and after a call has failed.
    """
    in_turn(
        scene,
        follower.one_vote_in_a_term,
        follower.old_terms_are_refused,
        follower.a_winner_keeps_its_own_vote,
        leader.leader_steps_down_for_a_higher_term,
        leader.minority_elects_no_leader,
    )


@scenario_of(elections_keep_their_rules)
def votes_are_counted(scene: Scene) -> None:
    in_turn(
        scene,
        leader.late_votes_do_not_count,
        leader.half_of_the_votes_are_too_few,
        leader.five_servers_need_three,
    )


@scenario_of(elections_keep_their_rules)
def absent_peers_hold_nothing_up(scene: Scene) -> None:
    in_turn(
        scene,
        candidate.candidate_asks_every_peer,
        elections.three_of_five_are_enough,
        leader.heartbeats_go_on_beside_absent_peers,
    )


@scenario_of(elections_keep_their_rules)
def the_timer_is_reset(scene: Scene) -> None:
    in_turn(
        scene,
        follower.stale_requests_leave_the_timer_alone,
        candidate.heartbeats_reset_the_timer,
        candidate.votes_reset_the_timer,
        candidate.stepping_down_resets_the_timer,
        follower.a_candidate_follows_the_leader_of_its_term,
    )


@scenario_of(elections_keep_their_rules)
def terms_begin_and_end(scene: Scene) -> None:
    in_turn(
        scene,
        follower.replies_have_term_and_result,
        follower.a_loser_keeps_its_own_vote,
        leader.votes_after_the_timer_do_not_count,
        leader.heartbeats_are_sent_every_50_ms,
        leader.higher_term_in_a_reply_is_adopted,
    )


@scenario_of(elections_keep_their_rules)
def commands_are_obeyed(scene: Scene) -> None:
    in_turn(
        scene,
        asking.getleader_during_an_election,
        asking.all_know_the_leader,
        asking.suspended_server_is_silent,
        asking.suspended_timer_stands_still,
    )


@scenario_of(elections_keep_their_rules, milestone=3)
def the_rules_also_hold_with_a_log(scene: Scene) -> None:
    server = LogSubject(scene)
    try:
        old = server.new_leader()
        server.take(1)
        server.commit()
    except (Failed, Unobservable) as obstacle:
        if isinstance(obstacle, Spoiled):
            raise
        return  # It keeps no log yet, so the other scenarios have tried all that it does.
    server.append(1)
    old.commit = 2
    server.judge_adoption(RequestVote(server.next_term(), 2))  # It refuses this empty log.
    server.judge(old.request(1, 1), OLD_TERM)
    server.judge_value(old.log[1].key, OLD_TERM)
    wakes = timing.suspend(server)
    answer = server.read(old.log[0].key, timeout=0.1)
    if answer.value and answer.ended < wakes:
        raise server.missed("no answer during its sleep", "it answers GetVal")


@check(
    points=4,
    requirement="R1",
    milestone=1,
    name="A leader is elected, and replaced when it ends",
    outcome=TWO_LEADERS,
)
def leader_is_elected_and_replaced(scene: Scene) -> None:
    """Elections work as in lab 6."""
    cluster = Cluster(scene)
    first, term = cluster.settled_leader()
    cluster.kill(first)
    cluster.leader(above=term)
