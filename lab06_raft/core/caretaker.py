"""When a leader without a data directory may write, and what it does until then.

Elections are Raft's: every server votes, and a majority makes a leader. But the winner may lack a
write that a voter has forgotten (memories.py). So it appends entries only if its election shows:
  1. A majority that remembers has voted for it, as in Raft. Or:
  2. Every peer is gone, or has answered and has no better log. Or:
  3. It has waited for the silent peers in vain, has heard of no commit, and none of them shows that
     it lives (network/checked_link.py). That is what a first start looks like while a machine is
     off. A majority that has restarted looks the same, so the winner begins a new history.

The replies that show this may come just after the deciding vote. So the election lasts until its
calls have timed out, and an ordinary first start needs no second term.

Until then, and after that if no rule has held, the winner is a *caretaker*. It sends only empty
heartbeats, and commands have to wait. A forgotten vote may have given it the term of a silent
leader, so once the election is over, it never writes in this term. It resigns when a rule would
hold in a new election.
"""

from dataclasses import dataclass, field

from .memories import Memories
from .memory_reports import Report
from .protocol import Call, RequestVoteReply, RequestVoteRequest
from .raft import Raft, Role
from .timer import HEARTBEAT_INTERVAL, ROUND_TRIP_TIMEOUT

FIRST_START_WAIT = 3.5  # s from the first caretaker until rule 3 applies, if no leader writes
_ELECTION_TIME = ROUND_TRIP_TIMEOUT + HEARTBEAT_INTERVAL  # s until its calls have ended


@dataclass
class _Election:
    """What the replies to this server's calls for votes have shown."""

    term: int
    began: float
    rivals: set[int]  # the peers that have, or may have, a better log
    remembering_voters: set[int] = field(default_factory=set)


class Caretaker:
    """Follows the elections of one server, and lets it write or resign when it has won."""

    def __init__(self, raft: Raft, memories: Memories) -> None:
        raft.wins_as_caretaker = True
        self._raft = raft
        self._memories = memories
        self._living: set[int] = set()
        self._election: _Election | None = None  # the latest, until it is over

    def tick(self, now: float, living: set[int]) -> None:
        """Do as Guard.tick."""
        raft = self._raft
        self._living = living
        if raft.role is Role.CARETAKER:
            self._memories.note_wait(now)
            self._end_election_if_due(now)
            self._resign_if_useful(now)
        stands = raft.role is Role.FOLLOWER and now >= raft.deadline
        raft.tick(now)
        if stands:
            self._election = _Election(raft.current_term, now, rivals=set(raft.peers))
        self.begin_writing_if_safe(now)

    # The election

    def note_reply(self, call: Call, reply: RequestVoteReply, voter: Report) -> None:
        if election := self._election_of(call):
            if voter.log_end <= self._memories.log_end:
                election.rivals.discard(call.peer)
            if reply.result and voter.remembers:
                election.remembering_voters.add(call.peer)

    def note_gone(self, call: Call) -> None:
        if election := self._election_of(call):
            election.rivals.discard(call.peer)

    def _election_of(self, call: Call) -> _Election | None:
        """Return the election in which a call asks for a vote, unless it is over."""
        election = self._election
        is_vote = isinstance(call.request, RequestVoteRequest)
        return election if election and is_vote and election.term == call.request.term else None

    def begin_writing_if_safe(self, now: float) -> None:
        election = self._election
        if self._raft.role is not Role.CARETAKER or not election:
            return
        if self._are_majority(election.remembering_voters) or not election.rivals:
            self._begin_writing(now, is_new_history=not self._memories.history.name)
        elif self._is_first_start(election.began):
            self._memories.warn_of_new_history()
            self._begin_writing(now, is_new_history=True)

    def _begin_writing(self, now: float, is_new_history: bool) -> None:
        self._memories.note_writing(is_new_history)
        self._raft.begin_writing(now)

    def _end_election_if_due(self, now: float) -> None:
        election = self._election
        if election and now >= election.began + _ELECTION_TIME * self._raft.timer.slowdown:
            self._election = None

    # After the election

    def _resign_if_useful(self, now: float) -> None:
        if self._election:
            return
        memories = self._memories
        voters = memories.remembering_peers - memories.silent
        if self._are_majority(voters) or not memories.silent or self._is_first_start(now):
            self._raft.resign(now)
        elif not self._may_be_new():
            memories.warn_of_wait(now)

    # The rules

    def _are_majority(self, remembering_peers: set[int]) -> bool:
        """Tell whether these peers are a majority, with this server if it remembers too."""
        return self._memories.remembers + len(remembering_peers) >= self._raft.quorum

    def _is_first_start(self, began: float) -> bool:
        """Tell whether rule 3 holds for an election that began at this time."""
        has_waited = began >= self._memories.waits_since + FIRST_START_WAIT
        return has_waited and self._may_be_new()

    def _may_be_new(self) -> bool:
        """Tell whether nothing shows that the cluster has run before."""
        is_any_living = not self._living.isdisjoint(self._memories.silent)
        return not (self._memories.knows_of_commit or is_any_living)
