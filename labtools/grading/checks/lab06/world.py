"""Lab 6: all that correct peers could do next, in each role of the server.

The other servers are a majority by themselves, so they elect their leaders without the server. A
walk may skip any step, as if it were lost, so a move never counts on one.
"""

import random
from collections.abc import Iterable, Iterator
from dataclasses import replace
from itertools import chain
from typing import Any

from labtools.author import Case
from labtools.grading.checks.lab06 import rules, waits
from labtools.grading.checks.lab06.explorer import Explorer, Move
from labtools.grading.checks.lab06.model import Elections
from labtools.grading.checks.lab06.spec import CANDIDATE, FOLLOWER, LEADER, ME
from labtools.grading.checks.lab06.state import State
from labtools.grading.checks.lab06.steps import (
    AppendEntries,
    GetLeader,
    Lines,
    Listen,
    Outdate,
    Pause,
    Peers,
    Repeat,
    Request,
    RequestVote,
    Suspend,
    Timeout,
    Votes,
)

Steps = Iterator[Any]
Moves = Iterator[Move]
_SILENCE = 2.5  # s in which two silent peers take 100 threads of a leader


class World:
    """The peers of one server, from its start on.

    Args:
        timeout: of the server's election timer, if the gate has found it longer than the task's.
    """

    repeats_scenarios = False

    def __init__(
        self, state: State, model: Elections, explorer: Explorer, rng: random.Random, timeout: float
    ) -> None:
        self.state, self.model, self.explorer, self.rng = state, model, explorer, rng
        self.times = model.waits.times
        self.longest = max(self.times.longest, timeout)
        self.leaders: dict[int, int] = {}  # by term; the server is none of them
        self.won: set[int] = set()  # terms in which a majority has voted for the server

    @property
    def role(self) -> str:
        return str(self.state.server.role)

    def take(self, steps: Iterable[Any]) -> Steps:
        """Yield steps, and remember what the peers have said in them."""
        for step in steps:
            self.note(getattr(step, "request", step))
            yield step
            if self.state.lines and self.state.judges(Case(rules.PRINTS)):
                yield Lines(self.state.lines)
            if self.state.doubt:
                yield Pause(waits.IN_FLIGHT)

    def note(self, step: Any) -> None:
        if isinstance(step, AppendEntries):
            self.leaders[step.term] = step.sender
        elif isinstance(step, Votes) and len(step.granted) + 1 >= self.state.server.majority:
            self.won.add(step.term)

    def move(
        self, to: str, step: Any, *then: Any, is_plain: bool = False, aim: Case | None = None
    ) -> Move:
        cases = [*self.model.cases(self.state, step), *filter(None, [aim])]
        steps = chain([step], self.probes(step), then)
        return Move(cases, steps, to, is_plain, only_looks=isinstance(step, GetLeader))

    def probes(self, step: Any) -> Iterable[Any]:
        """Return the steps that show what a step has done to a log, once that is taken."""
        return ()

    def shortcut(self, state: State) -> list[Any]:
        """Return a few plain steps that give a new server this state, unless it leads."""
        it = state.server
        way: list[Any] = []
        *_, last = self.copies(state, it.term)
        if last.previous:
            way += self.copies(state, last.previous_term)[:-1]
        if it.voted_for == ME:
            way += [RequestVote(it.term - 1, 0)] * (it.term > 1) + [Timeout()]
        elif it.voted_for is not None:
            way.append(RequestVote(it.term, it.voted_for, last.previous, last.previous_term))
        elif it.leader is None:
            way.append(RequestVote(it.term, 0))  # With a log it refuses, and only takes the term.
        return [] if it.role == LEADER else way + [last] * (it.leader is not None)

    def copies(self, state: Any, term: int) -> list[AppendEntries]:
        """Return the requests of a leader that send a state's log, and then a heartbeat."""
        return [AppendEntries(term, state.server.leader or 0)]

    # What a peer can say

    def some(self, count: int) -> Peers:
        return tuple(sorted(self.rng.sample(self.state.peers, count)))

    def others(self, peers: Iterable[int]) -> Peers:
        return tuple(peer for peer in self.state.peers if peer not in peers)

    def next_term(self) -> int:
        """Return a term just ahead of the server's, which has no leader yet."""
        return max([self.state.term, *self.leaders]) + self.rng.choice((1, 2, 2, 3))

    def ballot(self, term: int, candidate: int) -> RequestVote:
        """Return the request of a candidate that may get the server's vote."""
        return RequestVote(term, candidate)

    def heartbeat(self, term: int) -> AppendEntries | None:
        """Return a request of the leader of a term; None if no peer can have led that."""
        if term in self.won or term in self.state.led or term < 1:
            return None
        return AppendEntries(term, self.leaders.get(term, self.some(1)[0]))

    def requests(self, term: int) -> list[Request]:
        """Return what the peers can ask in a term."""
        ballots = [self.ballot(term, peer) for peer in self.state.peers] * (term > 0)
        return [*ballots, *filter(None, [self.heartbeat(term)])]

    def stale_requests(self) -> list[Request]:
        return self.requests(self.state.term - self.rng.choice((1, 1, 2)))

    # Moves

    def moves(self) -> Moves:
        """Yield all that is possible now."""
        role, term = self.role, self.state.term
        # What a request has changed shows in whom the server names, and in its next vote.
        probes = GetLeader(), self.ballot(term, self.some(1)[0])
        for request in self.stale_requests():
            yield self.move(role, request, *probes * (role != CANDIDATE), is_plain=role == FOLLOWER)
        for request in filter(self._is_telling, self.requests(self.next_term())):
            if role == LEADER:  # That it has stopped leading shows only as time passes.
                yield self.move(CANDIDATE, request, Timeout(), is_plain=True)
            else:
                yield self.move(FOLLOWER, request, GetLeader(), is_plain=True)
        if role != CANDIDATE:
            for step in (GetLeader(), *self.requests(term)):
                yield self.move(role, step, is_plain=role == FOLLOWER)
        if role != FOLLOWER:
            # Its own elections do not reach that term so soon.
            later = Outdate(self.next_term() + 10, leads=role == LEADER)
            yield self.move(CANDIDATE, later, is_plain=role == LEADER)
            steps = replace(later, waits=False), self.ballot(later.term, 0), GetLeader()
            yield self.move(FOLLOWER, *steps)
        yield from self._sleep()
        yield from {FOLLOWER: self.follower, CANDIDATE: self.candidate, LEADER: self.leader}[role]()

    def _is_telling(self, request: Request) -> bool:
        """Tell whether a reply with the term 0 would show that it has kept that term.

        It could also have left the field unset, until a reply in a later term has ruled that out.
        """
        case = self.model.blame.telling_case(request)
        is_known = self.explorer.has_held(case) or not self.state.judges(case)
        return is_known or self.state.term > 0 or isinstance(request, RequestVote)

    def _sleep(self) -> Moves:
        seconds = int(self.times.longest + waits.FALLING_ASLEEP) + 1  # longer than any timeout
        if self.role == LEADER:
            yield self.move(LEADER, Suspend(seconds + 2), GetLeader())
        elif self.explorer.has_held(rules.STANDS):
            yield self.move(CANDIDATE, Suspend(seconds), Timeout())
        elif self.explorer.is_broken(rules.STANDS):
            yield self.move(FOLLOWER, Suspend(seconds))

    def follower(self) -> Moves:
        """Yield the waits for its timer: in silence, and with each kind of traffic."""
        yield self.move(CANDIDATE, Timeout(), is_plain=True)
        term, vote = self.state.term, self.state.server.voted_for
        if self.state.turned or not self.state.reset_by:
            return
        if beat := self.heartbeat(term):
            yield self.move(FOLLOWER, Repeat(beat, 1.5 * self.longest))
        rising = Repeat(self.ballot(self.next_term(), 0), 1.5 * self.longest, rises=2)
        yield self.move(FOLLOWER, rising)
        refused = [self.ballot(term, self.others([vote])[0])] * (vote is not None)
        for request in self.stale_requests() + refused:
            yield self.move(CANDIDATE, Repeat(request, 3 * self.longest, resets=False))

    def candidate(self) -> Moves:
        """Yield the ways in which an election goes on."""
        term, peers, need = self.state.term, self.state.peers, self.state.server.majority - 1
        if beat := self.heartbeat(term):
            rival = self.ballot(term, self.others([beat.sender])[0])
            yield self.move(FOLLOWER, beat, GetLeader(), rival, is_plain=True)
            if self.state.timeout:
                then = waits.timeout_case(replace(self.state, turned=waits.MEETS_ITS_LEADER))
                yield self.move(CANDIDATE, beat, Timeout(), aim=then)
        yield self.move(CANDIDATE, Timeout(), is_plain=True)
        if term in self.leaders or self.state.answered:
            return
        yield from self.wins()
        yield self.move(CANDIDATE, Votes(term, lost=peers), Timeout())
        yield self.move(CANDIDATE, Votes(term, refused=peers), Timeout())
        if need > 1:
            yield self.script(Votes(term, peers[:1], lost=peers[1:]), self._too_few(need - 1))
        yield self.script(self.ballot(term, 0), self._rival_asks(peers[1 : need + 1]))
        yield self.script(GetLeader(), self._forgets_its_leader())
        for role in (FOLLOWER, CANDIDATE):
            yield self.script(Case(rules.LATE_VOTES, role), self._late(role, peers[:need]))
        if self.state.timeout:
            yield self.script(waits.EXPIRED, self._expires(peers[:need]))
            lost = Votes(term, lost=peers), Pause(self.state.timeout), self.ballot(term, 0)
            yield self.script(Case(rules.ONE_VOTE, "after it has lost"), lost)

    def wins(self) -> Moves:
        """Yield the ways to a majority. The others vote too, refuse, are down, or stay silent."""
        term, peers, need = self.state.term, self.state.peers, self.state.server.majority - 1
        few, every = self.some(need), Votes(term, peers, may_lead=True, lengths=self.lengths())
        bare = replace(every, granted=few)
        for votes in (
            every,
            replace(bare, lost=self.others(few)),
            replace(bare, refused=self.others(few)),
        ):
            yield self.move(LEADER, votes, is_plain=True)
        yield self.move(LEADER, replace(every, granted=peers[-need:]))

    def lengths(self) -> tuple[int, ...]:
        """Return how much of the server's log each server has as it is elected."""
        return ()

    def leader(self) -> Moves:
        """Yield what may hold a leader's heartbeats up."""
        seconds, absent = self.longest + 2 * self.times.heartbeat, self.state.peers[:-2] or (0,)
        yield self.move(LEADER, Listen(max(seconds, 10 * self.times.heartbeat), is_timed=True))
        if not self.explorer.has_held(rules.HEARTBEATS):
            return
        for request in self.stale_requests()[:1]:
            yield self.move(LEADER, Listen(seconds, traffic=request))
        yield self.move(LEADER, Listen(2 * self.times.heartbeat, lost=absent), Listen(seconds))
        yield self.move(LEADER, Listen(max(_SILENCE, seconds), silent=absent))

    # Scripts, for states that need several steps in the right order

    def script(self, aim: Any, steps: Iterable[Any]) -> Move:
        cases = [aim] if isinstance(aim, Case) else self.model.cases(self.state, aim)
        return Move(cases, steps, FOLLOWER)

    def _too_few(self, count: int) -> Steps:
        """Give it one vote less than it needs, from other peers in each of two elections."""
        for voters in self.state.peers[:count], self.state.peers[-count:]:
            if self.role == CANDIDATE:
                yield Votes(self.state.term, voters, lost=self.others(voters))
                yield Timeout()

    def _forgets_its_leader(self) -> Steps:
        """Ask a candidate for the leader, when it has had one in the term before."""
        yield self.heartbeat(self.next_term())
        yield Timeout()
        yield from (Votes(self.state.term, refused=(0,)), Pause(0.02), GetLeader())

    def _rival_asks(self, voters: Peers) -> Steps:
        """Ask a candidate for its own vote, and then let it win by that vote."""
        term = self.state.term
        yield Votes(term, refused=(0,))  # Some ask themselves by a call, after that to server 0.
        yield Pause(0.02)
        yield self.ballot(term, 0)
        if (self.role, self.state.term) == (CANDIDATE, term):
            yield Votes(term, voters, lost=self.others([0, *voters]), may_lead=True)

    def _late(self, role: str, voters: Peers) -> Steps:
        """Give it a majority when it is a follower or a candidate of a later term."""
        term = self.state.term
        yield self.ballot(self.next_term(), self.others(voters)[0])
        if role == CANDIDATE:
            yield Timeout(keeps_calls=True)
        if self.state.term > term:
            yield Votes(term, voters, refused=self.others(voters))
            yield Pause(0.1) if role == CANDIDATE else Timeout()

    def _expires(self, voters: Peers) -> Steps:
        """Let an election fail; then give it a majority."""
        term = self.state.term
        yield Pause(max(self.times.longest, self.state.timeout) + 0.03)
        if self.state.term == term:  # Else its next election has begun.
            yield Votes(term, voters, refused=self.others(voters))
            yield Timeout()
