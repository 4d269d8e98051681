"""The rules of Raft's elections, on written histories."""

import itertools

import pytest
from google.protobuf import message_factory

from labtools.author import Call, History
from labtools.catalog import plain_folder
from labtools.checks.lab06.programs.runs import Formed, runs
from labtools.rules import elections

RULES = [
    elections.second_votes,
    elections.late_votes,
    elections.leaders_without_majority,
    elections.second_leaders,
    elections.stale_grants,
]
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
        call = Call(
            method, next(self.clock), sender=f"server {sender}", receiver=f"server {receiver}"
        )
        call.requests.append(message_factory.GetMessageClass(method.input_type)(**request))
        if reply:
            self.answer(call, reply)
        return self.history.add(call)

    def answer(self, call, reply):
        call.replies.append(message_factory.GetMessageClass(call.method.output_type)(**reply))
        call.delivered = next(self.clock)
        call.answered = next(self.clock)
        call.returned = next(self.clock)

    def vote(self, candidate, voter, term, result=True):
        request = {"term": term, "candidate_id": candidate}
        reply = None if result is None else {"term": term, "result": result}
        return self.call("RequestVote", candidate, voter, request, reply)

    def append(self, leader, follower, term, success=True):
        request = {"term": term, "leader_id": leader}
        reply = None if success is None else {"term": term, "success": success}
        return self.call("AppendEntries", leader, follower, request, reply)

    def lead(self, leader, term):
        for _ in range(3):
            self.append(leader, (leader + 1) % 3, term, success=None)

    def elect(self, leader, voter, term):
        self.vote(leader, voter, term)
        self.lead(leader, term)

    def broken(self):
        return {rule.__name__ for run in runs(self.history) for rule in RULES if list(rule(run))}


@pytest.fixture
def story(services):
    return Story({method.name: method for method in services.methods})


@pytest.fixture
def led(story):
    """Server 0 leads term 1, and both followers have answered it."""
    story.elect(0, 1, 1)
    story.append(0, 1, 1)
    story.append(0, 2, 1)
    return story


def test_a_right_history_breaks_no_rule(led):
    led.vote(0, 1, 1)  # a duplicate
    led.append(0, 1, 1)
    led.elect(1, 2, 2)
    led.append(1, 2, 2, success=False)
    led.append(1, 2, 2)
    assert led.broken() == set()


def test_a_second_vote_is_a_fault(story):
    story.elect(0, 1, 1)
    story.elect(2, 1, 1)
    assert story.broken() == {"second_votes", "second_leaders"}


@pytest.mark.parametrize("leads", [False, True])
def test_a_candidate_has_voted_for_itself_once_it_leads_by_that_vote(story, leads):
    story.vote(0, 1, 1)
    story.vote(2, 0, 1)
    if leads:
        story.lead(0, 1)
    assert story.broken() == ({"second_votes"} if leads else set())


def test_a_vote_whose_reply_is_lost_elects_no_leader(story):
    story.vote(0, 1, 1).returned = 0
    story.lead(0, 1)
    assert story.broken() == {"leaders_without_majority"}


def test_a_stray_heartbeat_of_a_leader_that_steps_down_is_no_second_leadership(led):
    led.elect(1, 2, 2)
    led.append(0, 2, 2)
    assert led.broken() == set()


def test_a_vote_of_an_earlier_election_is_named_as_the_cause(story):
    held = story.vote(0, 1, 1, result=None)
    story.vote(0, 2, 2, result=None)
    story.answer(held, {"term": 1, "result": True})
    story.lead(0, 2)
    assert story.broken() == {"late_votes"}


@pytest.mark.parametrize("overlaps", [False, True])
def test_an_old_term_is_a_fault_only_after_the_reply_with_the_new_one(led, overlaps):
    newer = led.vote(1, 2, 2)
    older = led.append(0, 2, 1)
    if overlaps:
        older.delivered = newer.delivered
    assert led.broken() == (set() if overlaps else {"stale_grants"})
