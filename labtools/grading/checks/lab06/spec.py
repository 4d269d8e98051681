"""Lab 6 as a specification. Read it beside Figure 2 of the Raft paper.

Each action yields all that the task allows: the reason with its requirement, the output, and the
next state. An action that yields nothing cannot happen in that state.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from enum import Enum
from typing import Any

FOLLOWER, CANDIDATE, LEADER = "follower", "candidate", "leader"
ME = 1  # the server's id
Allowed = Iterator[tuple[Enum, Any, Any]]


class Why(Enum):
    STALE = "R3", "the server is in a later term"
    FIRST_VOTE = "R4", "it has not voted in this term"
    SAME_VOTE = "R4", "it has voted for this candidate"
    OTHER_VOTE = "R4", "it has voted for another candidate"
    OWN_VOTE = "R4", "it has voted for itself"
    FOLLOWS = "R5", "the sender leads this term"
    STANDS = "R6", "the timer of a follower has run out"
    LOSES = "R7", "the timer of a candidate has run out"
    WINS = "R8", "it has the votes of a majority"
    KNOWS_LEADER = "R11", "that is the leader of its term"
    NO_LEADER = "R11", "it knows no leader, so it names its vote, if it has voted"


@dataclass(frozen=True)
class Server:
    size: int  # of the cluster
    role: str = FOLLOWER
    term: int = 0
    voted_for: int | None = None
    leader: int | None = None
    votes: frozenset[int] = frozenset()  # of a candidate

    @property
    def majority(self) -> int:
        return self.size // 2 + 1

    def observe(self, term: int) -> Any:
        """Adopt a higher term, from any request or reply (R3)."""
        if term <= self.term:
            return self
        return replace(self, role=FOLLOWER, term=term, voted_for=None, leader=None)

    def request_vote(self, request: Any) -> Allowed:
        s = self.observe(request.term)
        if request.term < s.term:
            yield Why.STALE, (s.term, False), s
        elif s.voted_for is None:
            yield Why.FIRST_VOTE, (s.term, True), replace(s, voted_for=request.sender)
            if s.leader is not None:  # The election is over, so the vote does not matter.
                yield Why.FIRST_VOTE, (s.term, False), s
        elif s.voted_for == request.sender:
            yield from ((Why.SAME_VOTE, (s.term, result), s) for result in (True, False))
        else:
            yield Why.OWN_VOTE if s.voted_for == ME else Why.OTHER_VOTE, (s.term, False), s

    def append_entries(self, request: Any) -> Allowed:
        s = self.observe(request.term)
        if request.term < s.term:
            yield Why.STALE, (s.term, False), s
        else:
            yield Why.FOLLOWS, (s.term, True), replace(s, role=FOLLOWER, leader=request.sender)

    def get_leader(self) -> Allowed:
        if self.leader is None:
            yield Why.NO_LEADER, self.voted_for, self
        else:
            yield Why.KNOWS_LEADER, self.leader, self

    def reply(self, peer: int, request: Any, term: int, result: bool) -> Any:
        """Return the state after a peer's reply to a request of the server (R3, R8)."""
        s = self.observe(term)
        is_vote = result and (s.role, s.term) == (CANDIDATE, request.term)
        return replace(s, votes=s.votes | {peer}) if is_vote else s

    def by_itself(self) -> Allowed:
        """Yield what it may do at any time. A candidate then asks every peer; a leader too (R9)."""
        if self.role == FOLLOWER:
            s = replace(self.observe(self.term + 1), role=CANDIDATE, voted_for=ME)
            yield Why.STANDS, None, replace(s, votes=frozenset({ME}))
        if self.role == CANDIDATE:
            yield Why.LOSES, None, replace(self, role=FOLLOWER)
        if self.role == CANDIDATE and len(self.votes) >= self.majority:
            yield Why.WINS, None, self.lead()

    def lead(self) -> Any:
        return replace(self, role=LEADER, leader=ME)
