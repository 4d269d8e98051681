"""Lab 6b, milestone 1: the elections of lab 6, but for its printed lines and timeout's length."""

import contextlib
from dataclasses import replace
from functools import partial

from labtools.author import Failed, Scene, Spoiled, Unobservable, check, scenario_of
from labtools.checks.habits import if_demanded
from labtools.checks.lab06 import asking, candidate, elections, follower, leader, roles
from labtools.checks.lab06.driver import timing
from labtools.checks.lab06.driver.sharing import in_turn, rows, table
from labtools.checks.lab06.driver.subject import Subject
from labtools.checks.lab06.driver.wire import Command
from labtools.checks.lab06.programs.invariants import OLD_TERM, TWO_LEADERS
from labtools.checks.lab06b.driver.subject import LogSubject
from labtools.rules.specs.lab6 import (
    CANDIDATE,
    FOLLOWER,
    LEADER,
    AppendEntries,
    Request,
    RequestVote,
)

_ROLES = *roles.FOLLOWERS, CANDIDATE, LEADER
_OLDER = "an older log"
_NEWER = "a longer log"
_WRITER = "a leader with an entry"
_SENDERS = _OLDER, _NEWER, _WRITER
_check = partial(check, milestone=1)


@_check(
    points=4, requirement="R1", name="Votes and terms keep the rules of lab 6", outcome=TWO_LEADERS
)
def elections_keep_their_rules(scene: Scene) -> None:
    """Votes, terms, the timer's resets, heartbeats, GetLeader and Suspend are as in lab 6. So a
    vote that it refuses does not reset a server's timer, and heartbeats go on also while other
    peers do not answer, and after a call has failed.
    """
    table(scene, Subject, roles.second_votes(roles.NEW, *_ROLES), [_sleeps_as_the_leader])


@scenario_of(elections_keep_their_rules)
def only_a_higher_term_ends_a_role(scene: Scene) -> None:
    table(scene, Subject, roles.stale_terms(*_ROLES), roles.higher_terms(LEADER, CANDIDATE))


def _sleeps_as_the_leader(server: Subject) -> None:
    roles.enter(server, LEADER)
    asking.judge_sleep(server)


@scenario_of(elections_keep_their_rules)
def votes_are_counted(scene: Scene) -> None:
    in_turn(
        scene,
        follower.a_winner_keeps_its_own_vote,
        leader.minority_elects_no_leader,
        leader.late_votes_do_not_count,
        leader.half_of_the_votes_are_too_few,
    )


@scenario_of(elections_keep_their_rules)
def absent_peers_hold_nothing_up(scene: Scene) -> None:
    in_turn(
        scene,
        candidate.candidate_asks_every_peer,
        leader.five_servers_need_three,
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
        follower.higher_term_of_a_leader_is_adopted,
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


@scenario_of(elections_keep_their_rules)
def a_new_server_knows_the_leader(scene: Scene) -> None:
    asking.a_server_that_has_never_voted_knows_the_leader(scene)


@scenario_of(elections_keep_their_rules, milestone=3)
def the_rules_also_hold_with_a_log(scene: Scene) -> None:
    changes = rows(_meets, role=(FOLLOWER, CANDIDATE, LEADER), sender=_SENDERS)
    entries = rows(_keeps_its_vote, gap=(0, 1))
    with contextlib.suppress(Unobservable):  # The other scenarios have tried all that it does.
        table(scene, _with_a_log, changes, [_refuses_without_a_reset, _sleeps], entries)


def _with_a_log(scene: Scene) -> LogSubject:
    server = LogSubject(scene)
    try:
        server.fill(1)
        server.commit()
    except Failed as obstacle:
        if isinstance(obstacle, Spoiled):
            raise obstacle from None
        scene.is_in_doubt |= not obstacle.certain
        raise Unobservable("no log") from None
    return server


def _meets(server: LogSubject, role: str, sender: str) -> None:
    """A request comes with a stale term and with the server's, and then with a higher one."""
    index, last = server.state.end
    entry = server.new_entry(server.next_term() - 1)
    request: Request = RequestVote(entry.term, 2)
    if sender == _NEWER:
        request = RequestVote(entry.term, 2, index + 3, last)
    elif sender == _WRITER:
        request = AppendEntries(entry.term, 2, index, last, (entry,), index + 1)
    roles.enter(server, role)
    with roles.keeping_its_vote(server):
        server.judge(request, OLD_TERM)
        server.judge_value(entry.key, OLD_TERM)
        if sender != _WRITER:
            harm = "" if role == CANDIDATE else TWO_LEADERS
            server.judge(replace(request, term=server.state.term), harm)
    server.judge_leader()
    term = server.next_term()
    if sender == _OLDER:
        later: Request = RequestVote(term, 2)
    elif sender == _NEWER:
        later = server.ballot(term, 2)
    else:
        later = server.heartbeat(term, 2)
    answer = server.judge_adoption(later)
    server.require((answer.term or 0) >= term, f"its reply has the term {term}", "an older one")
    if answer.result == (sender != _OLDER):  # The result is for the checks of the log.
        server.judge_leader()
    if sender == _OLDER:
        timing.judge_step_down(server, TWO_LEADERS)


def _keeps_its_vote(server: LogSubject, gap: int) -> None:
    leader = server.new_leader(entries=2)
    with roles.keeping_its_vote(server):
        answer = server.ask(leader.request(server.agreed + gap, 1))
        fits = gap == 0
        server.is_spent = answer.result != fits  # After a wrong answer, its log is unknown.


def _refuses_without_a_reset(server: LogSubject) -> None:
    roles.enter(server, FOLLOWER)
    older = RequestVote(server.next_term(), 2)
    if not server.ask(older).result:
        with if_demanded(server.scene, "a vote that it refuses does not"):
            timing.judge_no_reset(server, older, "a vote that it refuses")


def _sleeps(server: LogSubject) -> None:
    roles.enter(server, FOLLOWER)
    key = server.state.log[0].key
    write = server.new_entry(0)
    commands = [Command("GetVal", (key,)), Command("SetVal", (write.key, write.value))]
    asking.judge_sleep(server, more=commands)
    server.judge_value(key, harm="")


@_check(
    points=4,
    requirement="R1",
    name="A leader is elected, and replaced when it ends",
    outcome=TWO_LEADERS,
)
def leader_is_elected_and_replaced(scene: Scene) -> None:
    """Elections work as in lab 6."""
    elections.new_leader_after_a_death(scene)
