"""Lab 6 as a specification. Read it beside Figure 2 of the Raft paper.

For a request, a server's method yields all that the task allows: the reason, the result, and
the next state. The reply has that result, and the term of that state.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import NamedTuple, Self

FOLLOWER = "follower"
CANDIDATE = "candidate"
LEADER = "leader"
ME = 1  # the server's id


class Entry(NamedTuple):
    """An entry of lab 6b's log. Lab 6 leaves all fields about the log at their defaults."""

    term: int
    key: str = ""  # An entry without a key changes no store.
    value: str = ""


@dataclass(frozen=True)
class RequestVote:
    term: int
    sender: int
    last_index: int = 0
    last_term: int = 0


@dataclass(frozen=True)
class AppendEntries:
    term: int
    sender: int
    previous: int = 0
    previous_term: int = 0
    entries: tuple[Entry, ...] = ()
    commit: int = 0

    @property
    def last(self) -> int:
        return self.previous + len(self.entries)


Request = RequestVote | AppendEntries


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

    def observe(self, term: int) -> Self:
        """Adopt a higher term, from any request or reply (R3)."""
        if term <= self.term:
            return self
        return replace(self, role=FOLLOWER, term=term, voted_for=None, leader=None)

    def answer(self, request: Request) -> Iterator[tuple[str, bool, Self]]:
        if request.term < self.term:
            yield f"the server is in a later term, {self.term}", False, self  # R3
        elif isinstance(request, RequestVote):
            yield from self.observe(request.term).request_vote(request)
        else:
            yield from self.observe(request.term).append_entries(request)

    def request_vote(self, request: RequestVote) -> Iterator[tuple[str, bool, Self]]:
        """Answer a candidate of the server's term (R4)."""
        if self.voted_for is None:
            yield "it has not voted in this term", True, replace(self, voted_for=request.sender)
            if self.leader is not None:
                yield "the election is over", False, self
        elif self.voted_for == request.sender:
            yield "it repeats its vote", True, self
            yield "it has voted already", False, self
        else:
            candidate = "itself" if self.voted_for == ME else f"server {self.voted_for}"
            yield f"it has voted for {candidate} in this term", False, self

    def append_entries(self, request: AppendEntries) -> Iterator[tuple[str, bool, Self]]:
        """Answer the leader of the server's term (R5)."""
        follower = replace(self, role=FOLLOWER, leader=request.sender)
        yield "the sender leads this term", True, follower

    def get_leader(self) -> tuple[str, int | None]:
        """Return the reason, and the server that it names (R11)."""
        if self.leader is None:
            return "it knows no leader, so it names its vote, if it has voted", self.voted_for
        return "that is the leader of its term", self.leader

    def stand(self, term: int) -> Self:
        """Begin the election of a term (R6)."""
        return replace(self.observe(term), role=CANDIDATE, voted_for=ME, votes=frozenset({ME}))

    def reply(self, peer: int, request: Request, term: int, result: bool) -> Self:
        """Take a peer's reply to a request of the server (R3, R8)."""
        after = self.observe(term)
        is_vote = result and isinstance(request, RequestVote)
        if not is_vote or (after.role, after.term) != (CANDIDATE, request.term):
            return after
        after = replace(after, votes=after.votes | {peer})
        return after.lead() if len(after.votes) >= after.majority else after

    def lead(self) -> Self:
        return replace(self, role=LEADER, leader=ME)
