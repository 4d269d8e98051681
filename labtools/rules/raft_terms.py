"""Hold each server to the terms that it has seen (R3 of lab 6), also after a restart (R2 of 6c).

A reply shows a server's term at once. A request shows less, since a right server may build it, and
send it much later.
"""

import math
from collections import defaultdict
from dataclasses import dataclass, field
from typing import NamedTuple

from labtools.records.calls import Call
from labtools.rules.coverage import Coverage
from labtools.rules.elections import stale_grant
from labtools.rules.messages import stated_term
from labtools.rules.requests import STRAY, Sent
from labtools.rules.task import APPEND, VOTE
from labtools.rules.violations import Requirement, Violation, Violations

_QUIET = 0.01  # s without a call, after which a server's next request has not waited in a queue
_ADOPTS = "a higher term in any request or reply becomes the server's term at once"


class _Fact(NamedTuple):
    """A term that a server has come to know in a call."""

    term: int
    call: Call
    since: float


class _Vote(NamedTuple):
    term: int
    candidate: str
    call: Call


@dataclass
class _Server:
    """What is known of one process."""

    stated: _Fact | None = None  # the highest term in its own messages, which it must have saved
    seen: _Fact | None = None  # that, or the highest term of a request that it has answered
    vote: _Vote | None = None  # its latest
    saved_term: _Fact | None = None  # `stated` of the process before it
    saved_vote: _Vote | None = None
    is_just_back: bool = False  # It has a saved term, and has not shown its term since the restart.
    led_term: int = 0  # of its last heartbeat
    asked_term: int = 0  # the highest in which it has asked for votes
    refusal: Call | None = None  # the first reply to a heartbeat of its last term with a higher one
    beats: list[Call] = field(default_factory=list)  # that it has sent though it knew better
    held_until: float = 0.0  # the end of its last pause
    sleeps_until: float = 0.0  # the end of its last suspension


class Terms:
    """Takes each RequestVote and AppendEntries.

    Args:
        is_exact: the times of calls are exact, and each pause of a server is told.
    """

    def __init__(self, is_exact: bool, coverage: Coverage) -> None:
        self.asks_itself = False  # A candidate gets its own vote by a call.
        self._is_exact = is_exact
        self._coverage = coverage
        self._servers: dict[str, _Server] = defaultdict(_Server)

    def restart(self, lane: str, has_disk: bool) -> None:
        old = self._servers.pop(lane, _Server())
        if has_disk:
            self._servers[lane] = _Server(
                stated=old.stated,
                seen=old.stated,
                vote=old.vote,
                saved_term=old.stated,
                saved_vote=old.vote,
                is_just_back=old.stated is not None,
            )

    def pause(self, lane: str, until: float) -> None:
        """Note that a thread of a server is held up."""
        server = self._servers[lane]
        server.held_until = max(server.held_until, until)
        server.beats.clear()

    def suspend(self, lane: str, until: float) -> None:
        server = self._servers[lane]
        server.sleeps_until = max(server.sleeps_until, until)
        self.pause(lane, until)

    # Requests

    def sent(self, name: str, request: Sent) -> Violations:
        """Take a request that has begun."""
        call = request.call
        server = self._servers[call.sender]
        self._count_restart(server)
        if server.saved_term and request.term <= server.saved_term.term:
            yield _forgotten_term(call.sender, server.saved_term, call, "sends", request.term)
            server.saved_term = None
        if name == APPEND and self._is_exact:
            yield from _judge_new_term(server, request)
            yield from _judge_heartbeat(server, request)
        if name == VOTE:
            server.asked_term = max(server.asked_term, request.term)
        _note_stated(server, _Fact(request.term, call, call.began))
        if name == VOTE and not self.asks_itself:
            _note_vote(server, _Vote(request.term, call.sender, call))

    # Replies

    def answered(self, name: str, request: Sent) -> Violations:
        """Take a request that has got its reply."""
        call = request.call
        server = self._servers[call.receiver]
        if name == VOTE and _has_voted_otherwise(server, request):
            self._coverage.note(Requirement.ONE_VOTE)
        if name == VOTE and request.result:
            yield from _judge_vote(server, request)
        term = stated_term(call.reply)
        if name == APPEND and (term or 0) > request.term and not call.is_copy:
            leader = self._servers[call.sender]
            if not _has_returned(leader.refusal, request.term, math.inf):
                leader.refusal = call
        # Some servers give an empty or a stale reply while they start, or are suspended.
        if not term or call.delivered <= server.sleeps_until:
            return
        self._count_restart(server)
        if server.seen and server.seen.term != request.term:
            self._coverage.note(Requirement.STALE_TERM, Requirement.HIGHER_TERM)
        if request.result and self._is_exact and not self.asks_itself:
            yield from _judge_grant(server, name, request)
        if server.seen and term < server.seen.term and server.seen.since < call.delivered:
            yield from _lower_term(server, request, term)
        _note_stated(server, _Fact(term, call, call.answered))
        if not server.seen or request.term > server.seen.term:
            server.seen = _Fact(request.term, call, call.answered)

    def _count_restart(self, server: _Server) -> None:
        if server.is_just_back:
            server.is_just_back = False
            self._coverage.restarts += 1
            self._coverage.note(Requirement.SAVED_TERM)


def _has_voted_otherwise(server: _Server, request: Sent) -> bool:
    vote = server.vote
    return vote is not None and vote.term == request.term and vote.candidate != request.call.sender


def _note_stated(server: _Server, fact: _Fact) -> None:
    if not server.stated or fact.term > server.stated.term:
        server.stated = fact
    if not server.seen or fact.term > server.seen.term:
        server.seen = fact


def _note_vote(server: _Server, vote: _Vote) -> None:
    if not server.vote or vote.term > server.vote.term:
        server.vote = vote


def _judge_vote(server: _Server, granted: Sent) -> Violations:
    """Judge a vote against the one before the last restart. elections.py judges all others."""
    call = granted.call
    saved = server.saved_vote
    _note_vote(server, _Vote(granted.term, call.sender, call))
    if saved and saved.term == granted.term and saved.candidate != call.sender:
        server.saved_vote = None
        first = "itself" if saved.candidate == call.receiver else saved.candidate
        yield Violation(
            Requirement.SAVED_VOTE,
            server=call.receiver,
            call=call,
            expected="a server saves its vote before it sends a reply or a request",
            seen=f"in term {saved.term}, {call.receiver} has voted for {first}, and after its"
            f" restart for {call.sender}",
            evidence=[saved.call, call],
        )


def _judge_grant(server: _Server, name: str, granted: Sent) -> Violations:
    """Judge a True by the server's own requests. elections.py judges it by its replies."""
    stated = server.stated
    if not stated or stated is server.saved_term or stated.call.sender != granted.call.receiver:
        return
    if granted.term < stated.term and stated.since < granted.call.delivered:
        yield stale_grant(name, granted, stated.term, [stated.call])


def _lower_term(server: _Server, request: Sent, term: int) -> Violations:
    """Explain a reply whose term is lower than one that the server has seen before."""
    call = request.call
    lane = call.receiver
    seen = server.seen
    assert seen
    server.seen = None
    if seen is server.saved_term:
        yield _forgotten_term(lane, seen, call, "answers", term)
    elif not request.result or seen is not server.stated:  # Otherwise it has obeyed a stale term.
        yield Violation(
            Requirement.HIGHER_TERM,
            server=lane,
            call=call,
            expected=_ADOPTS,
            seen=f"{lane} has seen term {seen.term}, and then answers with term {term}",
            evidence=[seen.call, call],
        )


def _forgotten_term(lane: str, saved: _Fact, call: Call, verb: str, term: int) -> Violation:
    return Violation(
        Requirement.SAVED_TERM,
        server=lane,
        call=call,
        expected="a server saves its term before it sends a reply or a request, and restarts as"
        " a follower of that term; its next election has a higher one",
        seen=f"{lane} was in term {saved.term}, and after its restart {verb} {call.method.name}"
        f" with term {term}",
        evidence=[saved.call, call],
    )


def _has_returned(refusal: Call | None, term: int, when: float) -> bool:
    """Tell whether a leader has got this refusal of a heartbeat of this term before a time."""
    return bool(refusal and stated_term(refusal.request) == term and 0 < refusal.returned < when)


def _judge_new_term(server: _Server, heartbeat: Sent) -> Violations:
    """Judge a leader that has taken a higher term from a call, and leads that term too."""
    old_term = server.led_term
    term = heartbeat.term
    server.led_term = max(old_term, term)
    if not 0 < old_term < term or server.asked_term != old_term:
        return
    if server.seen and server.seen.term == term:
        cause = server.seen.call
    elif server.refusal and server.refusal.returned and stated_term(server.refusal.reply) == term:
        cause = server.refusal
    else:
        return
    lane = heartbeat.call.sender
    yield Violation(
        Requirement.STEP_DOWN,
        server=lane,
        call=heartbeat.call,
        expected="a leader that takes a higher term is a follower, and sends no heartbeat in it",
        seen=f"{lane} has led term {old_term}, and then seen term {term}; it leads term {term}"
        " without having asked for a vote",
        evidence=[cause, heartbeat.call],
    )


def _judge_heartbeat(server: _Server, heartbeat: Sent) -> Violations:
    """Judge a leader that goes on, round after round, though it has seen a higher term."""
    call = heartbeat.call
    if server.seen and server.seen.term > heartbeat.term:
        cause = server.seen.call
        higher_term = server.seen.term
    elif server.refusal and _has_returned(server.refusal, heartbeat.term, call.began):
        cause = server.refusal
        higher_term = stated_term(cause.reply) or 0
    else:
        server.beats.clear()
        return
    if call.began <= server.held_until:
        return
    server.beats.append(call)
    rounds = _rounds(server.beats, call.receiver)
    if len(rounds) > STRAY:
        server.beats.clear()
        yield Violation(
            Requirement.HIGHER_TERM,
            server=call.sender,
            call=call,
            expected=f"{_ADOPTS}, and makes a leader a follower",
            seen=f"{call.sender} has seen term {higher_term}, but has sent {len(rounds)} more"
            f" rounds of heartbeats in term {heartbeat.term}",
            evidence=[cause, call],
        )


def _rounds(beats: list[Call], peer: str) -> list[Call]:
    """Return the latest heartbeats to a peer that cannot have waited for an earlier call."""
    rounds = []
    last_return = 0.0
    is_new_round = True
    for beat in beats:
        is_new_round |= last_return + _QUIET < beat.began
        if is_new_round and beat.receiver == peer:
            rounds.append(beat)
            is_new_round = False
        # Some leaders wait only a moment for the replies of a round, and never read later ones.
        is_prompt = 0 < beat.returned < beat.began + _QUIET
        last_return = max(last_return, beat.returned if is_prompt else math.inf)
    return rounds
