"""The invariant of two leaders, and those that version 1.2.0 offered, on written histories."""

import itertools

import pytest
from google.protobuf import message_factory

from labtools.author import Call, History
from labtools.catalog import plain_folder
from labtools.grading.checks.lab06 import invariants as elections
from labtools.grading.checks.lab06.programs.runs import Formed, Killed, Restarted
from labtools.grading.checks.lab06b import invariants as log

RULES = [
    *elections.ELECTIONS,
    log.applied_by_majority,
    log.acknowledged_by_majority,
    log.replaced_entries_are_gone,
    log.committed_in_its_term,
    log.logs_match,
    log.entries_fit,
    log.confirmed_entries_stay,
    log.no_write_is_lost,
    log.one_order,
]
# Pairs of a key and its value.
A = "aaaaaaa", "1111111"
B = "bbbbbbb", "2222222"
C = "ccccccc", "3333333"
D = "ddddddd", "4444444"
A2 = A[0], "9999999"
PROTO = (plain_folder("6b") / "raft.proto").read_text("utf-8")


class Story:
    """Writes a history of three servers, each step after the one before."""

    def __init__(self, methods):
        self.methods = methods
        self.clock = itertools.count(1e-3, 1e-3)
        names = {method: name for name, method in methods.items()}
        self.history = History([Formed(3, names, time=next(self.clock))])

    def call(self, name, sender, receiver, request, reply=None):
        """Add a call; without a reply it is lost, or still in flight."""
        method = self.methods[name]
        sender = "grader" if sender is None else f"server {sender}"
        call = Call(method, next(self.clock), sender=sender, receiver=f"server {receiver}")
        call.requests.append(message_factory.GetMessageClass(method.input_type)(**request))
        if reply:
            self.answer(call, reply)
        return self.history.add(call)

    def answer(self, call, reply):
        call.replies.append(message_factory.GetMessageClass(call.method.output_type)(**reply))
        call.delivered = next(self.clock)
        call.answered = next(self.clock)
        call.returned = next(self.clock)

    def vote(self, candidate, voter, term, result=True, last=(0, 0)):
        request = {"term": term, "candidate_id": candidate}
        request |= {"last_log_index": last[0], "last_log_term": last[1]}
        reply = None if result is None else {"term": term, "result": result}
        return self.call("RequestVote", candidate, voter, request, reply)

    def append(self, leader, follower, term, after=(0, 0), entries=(), success=True):
        request = {"term": term, "leader_id": leader}
        request |= {"prev_log_index": after[0], "prev_log_term": after[1]}
        request["entries"] = [
            {"term": entry_term, "key": key, "value": value} for entry_term, (key, value) in entries
        ]
        reply = None if success is None else {"term": term, "success": success}
        return self.call("AppendEntries", leader, follower, request, reply)

    def lead(self, leader, term):
        for _ in range(3):
            self.append(leader, (leader + 1) % 3, term, success=None)

    def elect(self, leader, voter, term, last=(0, 0)):
        self.vote(leader, voter, term, last=last)
        self.lead(leader, term)

    def ask(self, server, pair):
        return self.call("SetVal", None, server, {"key": pair[0], "value": pair[1]})

    def confirm(self, asked):
        self.answer(asked, {"success": True})

    def read(self, server, pair, is_there=True):
        key, value = pair
        reply = {"success": is_there, "value": value if is_there else ""}
        self.call("GetVal", None, server, {"key": key}, reply)

    def commit(self, leader, follower, term, after, pair):
        asked = self.ask(leader, pair)
        self.append(leader, follower, term, after, [(term, pair)])
        self.confirm(asked)
        self.append(leader, follower, term, (after[0] + 1, term))

    def broken(self):
        return {rule.__name__ for rule in RULES if rule(self.history)}


@pytest.fixture
def story(services):
    return Story({method.name: method for method in services.methods})


@pytest.fixture
def led(story):
    """Server 0 leads term 1, and all servers have A as entry 1."""
    story.elect(0, 1, 1)
    story.commit(0, 1, 1, (0, 0), A)
    story.append(0, 2, 1, (0, 0), [(1, A)])
    return story


def test_a_right_history_breaks_no_rule(led):
    led.vote(0, 1, 1)  # a duplicate
    led.commit(0, 1, 1, (1, 1), B)
    led.read(2, B, is_there=False)
    led.read(2, A)
    led.elect(1, 2, 2, last=(2, 1))
    led.append(1, 2, 2, (2, 1), success=False)
    led.append(1, 2, 2, (1, 1), [(1, B)])
    led.read(2, B)
    assert led.broken() == set()


@pytest.mark.parametrize("restarts", [False, True])
def test_a_second_vote_is_a_fault_unless_the_voter_was_restarted(story, restarts):
    story.elect(0, 1, 1)
    if restarts:
        story.history.add(Restarted(time=next(story.clock)))
    story.elect(2, 1, 1)
    assert story.broken() == (set() if restarts else {"one_vote", "one_leader"})


@pytest.mark.parametrize("leads", [False, True])
def test_a_candidate_has_voted_for_itself_once_it_leads_by_that_vote(story, leads):
    story.vote(0, 1, 1)
    story.vote(2, 0, 1)
    if leads:
        story.lead(0, 1)
    assert story.broken() == ({"one_vote"} if leads else set())


def test_a_vote_whose_reply_is_lost_elects_no_leader(story):
    story.vote(0, 1, 1).returned = 0
    story.lead(0, 1)
    assert story.broken() == {"elected_by_a_majority"}


def test_a_stray_heartbeat_of_a_leader_that_steps_down_is_no_second_leadership(led):
    led.elect(1, 2, 2, last=(1, 1))
    led.append(0, 2, 2, (1, 1))
    assert led.broken() == set()


def test_a_vote_of_an_earlier_election_is_named_as_the_cause(story):
    held = story.vote(0, 1, 1, result=None)
    story.vote(0, 2, 2, result=None)
    story.answer(held, {"term": 1, "result": True})
    story.lead(0, 2)
    assert story.broken() == {"no_late_vote"}


@pytest.mark.parametrize("overlaps", [False, True])
def test_an_old_term_is_a_fault_only_after_the_reply_with_the_new_one(led, overlaps):
    newer = led.vote(1, 2, 2, last=(1, 1))
    older = led.append(0, 2, 1, (1, 1))
    if overlaps:
        older.delivered = newer.delivered
    assert led.broken() == (set() if overlaps else {"no_way_back"})


def test_true_and_a_value_need_a_majority_and_the_picture_shows_who_has_the_entry(led):
    asked = led.ask(0, B)
    led.append(0, 1, 1, (1, 1), [(1, B)], success=None)
    led.confirm(asked)
    assert led.broken() == {"acknowledged_by_majority"}
    led.read(0, B)
    rows = log.applied_by_majority(led.history).picture.rows
    assert [[box.marked for box in row] for row in rows.values()] == [[0, 1], [0], [0]]


@pytest.mark.parametrize("is_dead", [False, True])
def test_an_entry_without_a_reply_may_have_arrived_if_its_receiver_runs(led, is_dead):
    if is_dead:
        led.history.add(Killed(next(led.clock), sender="server 1"))
    asked = led.ask(0, B)
    led.append(0, 1, 1, (1, 1), [(1, B)], success=None).delivered = next(led.clock)
    led.confirm(asked)
    assert led.broken() == ({"acknowledged_by_majority"} if is_dead else set())


def test_true_for_an_entry_that_was_replaced(led):
    asked = led.ask(0, B)
    led.append(0, 1, 1, (1, 1), [(1, B)], success=None)
    led.elect(1, 2, 2, last=(1, 1))
    led.commit(1, 0, 2, (1, 1), C)
    led.confirm(asked)
    assert led.broken() == {"replaced_entries_are_gone"}


@pytest.mark.parametrize("no_op", [[], [(2, ("", ""))]])
def test_an_entry_of_an_earlier_term_is_committed_only_with_a_new_one(led, no_op):
    led.ask(0, B)
    led.append(0, 1, 1, (1, 1), [(1, B)], success=None)
    led.elect(0, 1, 2, last=(2, 1))
    led.append(0, 1, 2, (1, 1), [(1, B), *no_op])
    led.read(0, B)
    assert led.broken() == (set() if no_op else {"committed_in_its_term"})


def test_a_follower_takes_an_entry_after_a_gap_and_later_passes_it_on(led):
    led.commit(0, 1, 1, (1, 1), B)
    led.ask(0, C)
    led.append(0, 2, 1, (2, 1), [(1, C)])
    assert led.broken() == {"entries_fit"}
    led.elect(2, 1, 2, last=(2, 1))
    led.append(2, 1, 2, (1, 1), [(1, D)], success=None)
    led.ask(0, D)
    assert "logs_match" in led.broken()


def test_a_follower_that_refuses_what_it_has_confirmed_has_lost_it(led):
    led.commit(0, 1, 1, (1, 1), B)
    led.append(0, 1, 1, (1, 1), success=False)  # an overtaken heartbeat may be refused
    assert led.broken() == set()
    led.append(0, 1, 1, (2, 1), success=False)
    assert led.broken() == {"confirmed_entries_stay"}


@pytest.mark.parametrize("last, broken", [((1, 1), set()), ((1, 2), {"no_write_is_lost"})])
def test_a_lost_write_is_a_fault_unless_votes_by_index_explain_it(story, last, broken):
    story.elect(0, 1, 2)
    story.commit(0, 1, 2, (0, 0), A)
    story.commit(0, 1, 2, (1, 2), B)
    story.append(0, 2, 2, (0, 0), [(2, A)])
    story.elect(2, 1, 3, last)
    story.commit(2, 1, 3, (1, 2), C)
    for pair in (C, B, C):
        story.read(2, pair, is_there=pair is C)
    assert story.broken() == broken


@pytest.mark.parametrize("shown, broken", [(A2, set()), (A, {"one_order"})])
def test_entries_that_travel_together_are_applied_in_their_order(story, shown, broken):
    story.elect(0, 1, 1)
    for pair in (A2, A, B):
        story.ask(0, pair)
    story.append(0, 1, 1, (0, 0), [(1, A), (1, A2), (1, B)])
    story.read(1, B)
    story.read(1, shown)
    assert story.broken() == broken


def test_entries_that_cannot_be_recognised_prove_nothing(story):
    story.elect(0, 1, 1)
    asked = story.ask(0, A)
    story.append(0, 1, 1, (0, 0), [(1, ("YWFhYWFhYQ==", "MTExMTExMQ=="))])
    story.confirm(asked)
    story.read(1, A)
    assert story.broken() == set()
