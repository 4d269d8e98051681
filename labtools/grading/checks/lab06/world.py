"""Lab 6: what correct peers could do next. A play yields steps, and reads `state` after each.

The other servers are a majority by themselves, so they elect their leaders without the server. A
walk may skip any step, as if it were lost, so a play never counts on one.
"""

import random
from collections.abc import Callable, Iterator
from typing import Any

from labtools.grading.checks.lab06.settings import Times
from labtools.grading.checks.lab06.state import CANDIDATE, FOLLOWER, LEADER, State
from labtools.grading.checks.lab06.steps import (
    AppendEntries,
    GetLeader,
    Lines,
    Listen,
    Outdate,
    Pause,
    Request,
    RequestVote,
    Suspend,
    Timeout,
    Votes,
)
from labtools.grading.checks.lab06.waits import FALLING_ASLEEP

Steps = Iterator[Any]
Play = Callable[[Any], Steps]


class World:
    """The peers of one server, from its start on."""

    def __init__(self, state: State, dice: random.Random, times: Times | None = None) -> None:
        self.state, self.dice, self.times = state, dice, times or Times()
        self._often = self.times.longest / 7.5  # s between requests that keep a timer running
        self._sleep = int(self.times.longest + FALLING_ASLEEP) + 1  # s, longer than any timeout
        self.leaders: dict[int, int] = {}  # by term; the server is none of them
        self.won: set[int] = set()  # terms in which a majority has voted for the server

    # Single requests

    def peer(self) -> int:
        return self.dice.choice(self.state.peers)

    def some(self, count: int) -> tuple[int, ...]:
        return tuple(sorted(self.dice.sample(self.state.peers, count)))

    def others(self, peers: tuple[int, ...]) -> tuple[int, ...]:
        return tuple(peer for peer in self.state.peers if peer not in peers)

    def next_term(self) -> int:
        """Return a term just ahead of the server's, which has no leader yet."""
        return max([self.state.term, *self.leaders]) + self.dice.choice((1, 2, 2, 3))

    def ballot(self, term: int, candidate: int) -> RequestVote:
        """Return the request of a candidate that may get the server's vote."""
        return RequestVote(term, candidate)

    def heartbeat(self, term: int) -> AppendEntries | None:
        """Return a request of the leader of a term; None if no peer can have led that."""
        if term in self.won or term < 1:
            return None
        return AppendEntries(term, self.leaders.setdefault(term, self.peer()))

    def stale(self, kind: type[Request]) -> Steps:
        """Yield a request of a term just before the server's, if there can be one."""
        terms = range(self.state.term - 1, max(self.state.term - 4, 0), -1)
        found = (self.heartbeat(t) if kind is AppendEntries else self.ballot(t, 0) for t in terms)
        if request := next(filter(None, found), None):
            yield request

    # Parts of plays

    def follow(self) -> Steps:
        """Make the server the follower of a new leader."""
        if beat := self.heartbeat(self.next_term()):
            yield self.ballot(beat.term, beat.sender)
            yield beat

    def stand(self) -> Steps:
        """Make it a candidate."""
        yield from self.follow()
        if self.state.role == FOLLOWER:
            yield Timeout()
        if self.state.role == FOLLOWER:
            yield self.ballot(self.next_term(), self.peer())
            yield Timeout()

    def vote_for_it(self, voters: tuple[int, ...], lengths: tuple[int, ...] = ()) -> Steps:
        """Give a candidate these votes, which are a majority. The other peers do not run."""
        if self.state.role == CANDIDATE and (term := self.state.term) not in self.leaders:
            self.won.add(term)
            yield Votes(term, voters, lost=self.others(voters), may_lead=True, lengths=lengths)

    def elect(self) -> Steps:
        """Make it the leader."""
        yield from self.stand()
        yield from self.vote_for_it(self.state.peers)

    def falls_silent(self) -> Steps:
        """See that a leader that has stepped down sends no further heartbeats."""
        if self.state.role == FOLLOWER:
            yield Timeout()

    # Plays of a follower

    def chatter(self) -> Steps:
        """Send requests of terms around the server's own, as after elections that it has missed."""
        for _ in range(12):
            term = max(1, self.state.term + self.dice.choice((-2, -1, 0, 0, 0, 0, 0, 1, 1, 2)))
            beat = self.heartbeat(term) if self.dice.random() < 0.4 else None
            yield beat or self.ballot(term, self.peer())
            if self.dice.random() < 0.6:
                yield GetLeader()

    def first_steps(self) -> Steps:
        """Begin with the simplest requests, so that a basic fault is not taken for a rare one."""
        yield GetLeader()
        yield self.ballot(term := self.next_term(), 0)
        yield GetLeader()
        yield self.ballot(term, 2)
        yield from self.follow()
        yield GetLeader()
        yield self.heartbeat(self.next_term())
        yield GetLeader()
        yield from self.stale(RequestVote)
        yield from self.stale(AppendEntries)

    def keep_resetting(self, request: Callable[[], Request | None]) -> Steps:
        yield from self.follow()
        for _ in range(int(2 * self.times.longest / self._often)):
            yield from filter(None, [request()])
            yield Pause(self._often)

    def heartbeats_come(self) -> Steps:
        yield from self.keep_resetting(lambda: self.heartbeat(self.state.term))

    def candidates_come(self) -> Steps:
        yield from self.keep_resetting(lambda: self.ballot(self.next_term(), self.peer()))

    def stale_requests_come(self) -> Steps:
        """Send only requests with a stale term, until the server is a candidate."""
        yield from self.stand()  # This measures its timeout.
        for kind in (AppendEntries, RequestVote):
            yield from self.follow()
            for _ in range(int(4 * max(self.times.longest, self.state.timeout) / self._often)):
                if self.state.role == FOLLOWER:
                    yield from self.stale(kind)
                    yield Pause(self._often)

    # Plays of a candidate

    def loses(self, votes: Callable[[int], Votes]) -> Steps:
        """Let a candidate lose its election, and stand again."""
        if self.state.role != CANDIDATE:
            yield from self.stand()
        if self.state.role == CANDIDATE:
            yield votes(self.state.term)
            yield Timeout()

    def peers_are_down(self) -> Steps:
        yield from self.stand()
        yield from self.loses(lambda term: Votes(term, lost=self.state.peers))

    def peers_refuse(self) -> Steps:
        yield from self.stand()
        yield from self.loses(lambda term: Votes(term, refused=self.state.peers))

    def too_few_vote(self) -> Steps:
        """Give it one vote less than it needs, from other peers in each of two elections."""
        count, peers = self.state.majority - 2, self.state.peers
        yield from self.stand()
        for voters in (peers[:count], peers[-count:]) if count else ():
            yield from self.loses(lambda t, ids=voters: Votes(t, ids, lost=self.others(ids)))  # type: ignore[misc]

    def rival_asks(self) -> Steps:
        """Ask a candidate for its own vote, and then let it win by that vote."""
        yield from self.stand()
        if self.state.role == CANDIDATE:
            # Some ask themselves by a call, after their call to server 0 has returned.
            yield Votes(self.state.term, refused=(0,))
            yield Pause(0.02)
            yield GetLeader()
            yield from self.stale(self.dice.choice((RequestVote, AppendEntries)))
            yield self.ballot(self.state.term, 0)
            yield from self.vote_for_it(self.state.peers[1 : self.state.majority])
        if self.state.role == LEADER:
            yield self.ballot(self.state.term, 0)

    def meets_its_leader(self) -> Steps:
        yield from self.stand()
        if self.state.role == CANDIDATE and (beat := self.heartbeat(self.state.term)):
            yield beat
            yield GetLeader()
            yield Timeout()
        if self.state.role == CANDIDATE and (beat := self.heartbeat(self.state.term)):
            yield beat
            yield self.ballot(beat.term, self.others((beat.sender,))[0])

    def votes_come_late(self) -> Steps:
        """Give it a majority after a higher term has come, and in its next election."""
        for in_next_election in (False, True):
            yield from self.stand()
            term, voters = self.state.term, self.some(self.state.majority - 1)
            if self.state.role == CANDIDATE and term not in self.leaders:
                self.won.add(term)
                yield self.ballot(self.next_term(), self.others(voters)[0])
                if in_next_election:
                    yield Timeout(keeps_calls=True)
                if self.state.term > term:
                    yield Votes(term, voters)
                    yield Pause(0.1) if in_next_election else Timeout()

    def its_timer_runs_out(self) -> Steps:
        """Let an election fail; then give it a majority, and ask for its own vote."""
        voters = self.state.peers[1 : self.state.majority]
        for _ in range(4):  # Its next election may begin before the pause is over.
            yield from self.stand()
            if self.state.role != CANDIDATE or (term := self.state.term) in self.leaders:
                return
            self.won.add(term)
            yield Pause(max(self.times.longest, self.state.timeout) + 0.03)
            if self.state.term == term:
                yield Votes(term, voters, refused=self.others(voters))
                yield self.ballot(term, 0)
                yield Timeout()
                return

    def candidate_is_outdated(self) -> Steps:
        yield from self.stand()
        if self.state.role == CANDIDATE:
            yield Outdate(self.next_term() + 10)  # Its own elections do not reach that so soon.
            yield GetLeader()
            yield self.ballot(self.state.term, self.peer())

    # Plays of a leader

    def leads(self) -> Steps:
        """Listen to a leader for longer than its timeout, and then depose it by a reply."""
        yield from self.elect()
        if self.state.role == LEADER:
            yield GetLeader()
            yield Listen(10)
            yield Outdate(self.next_term())
            yield GetLeader()
            yield from self.falls_silent()

    def leader_is_deposed(self) -> Steps:
        for kind in (AppendEntries, RequestVote):
            yield from self.elect()
            if self.state.role == LEADER:
                yield from self.stale(kind)
                yield Listen(2)
                term = self.next_term()
                yield self.heartbeat(term) if kind is AppendEntries else self.ballot(term, 0)
                yield from self.falls_silent()

    # Plays of the commands

    def follower_sleeps(self) -> Steps:
        yield from self.follow()
        yield Suspend(self._sleep)
        yield Timeout()

    def sleeps(self) -> Steps:
        """Suspend it in each role."""
        for begin, longer in ((self.follow, 0), (self.stand, 0), (self.elect, 2)):
            yield from begin()
            yield Suspend(self._sleep + longer)
            if self.state.role == LEADER:
                yield GetLeader()
                yield from self.follow()
            yield Timeout()

    def prints(self) -> Steps:
        """Go through every line, and wait for each before the next step."""

        def plays() -> Steps:
            yield from self.elect()
            yield GetLeader()
            yield from self.stand()
            yield from filter(None, [self.heartbeat(self.state.term)])
            yield Suspend(self.dice.randint(1, 2))

        for step in plays():
            yield step
            if self.state.lines:
                yield Lines(self.state.lines)
