"""The guard (guard.py) of a server without a data directory, which forgets all when it stops.

It cannot tell its first start from a restart, so it begins as one that *may have forgotten*. It
*remembers* once it has recovered, has won an election, or has the first entry of a leader that it
has voted for. Every message reports this, and where the sender's log ends.

A peer whose port refuses connections is *gone*: it has no memory left, so no server waits for it.
A *silent* peer, such as a suspended one, may have the only copy of a write.

Elections. A candidate with a majority of votes may lead if
  1. that majority remembers, as in Raft; or
  2. every peer is gone, or has answered in this election and has no better log; or
  3. it has waited for the silent peers in vain, and neither it nor a peer that answers has ever
     heard of an entry. That is what a first start looks like while a machine is off.

Entries. A server that may have forgotten takes them from a leader that it has voted for. Before it
takes those of another, it must hear from all peers that are not gone. It is also enough to hear
from n - quorum + 1 that remember, such as 3 in a cluster of 5: every majority has one of those.

Histories. Rule 3 also lets a restarted majority go on while the servers with entries are silent.
So the first leader names its history by the time of day, and every message carries that name. Of
two histories with committed entries the later one stays, and a server with the other starts over.

A plain solution reports nothing. It counts as one that remembers, and so does a server that meets
one, since waiting would make such a cluster no safer.
"""

import re
from collections.abc import Callable
from typing import NamedTuple

from . import histories
from .guard import has_caught_up
from .protocol import (
    AppendEntriesRequest,
    Call,
    Headers,
    InstallSnapshotRequest,
    Reply,
    Request,
    RequestVoteReply,
    RequestVoteRequest,
    Unsaved,
)
from .raft import Raft, Role

ELECTIONS_IN_VAIN = 6  # that a candidate gives up for silent peers, before rule 3 lets it lead
FIRST_WARNING = 1.0  # s after which a server says for which peers it waits
WARNING_INTERVAL = 10.0  # s until it says so again, since the lines of elections bury the warning
_REPORT = re.compile(rb"([01]) ([01]) ([01]) (\d{1,20}) (\d{1,20}) (\d{1,20})")
_WAITING = (
    "waiting for {servers}, which may have writes that a server has forgotten in a restart. The"
    " wait for a server ends when it answers, or when its port refuses connections; see"
    ' "Restarts" in docs/labs/raft.md'
)
_STARTING_OVER = (
    "server {id} has another history, which began when a majority restarted and could not reach"
    ' this server. This server drops its values and starts over; see "Restarts" in'
    " docs/labs/raft.md"
)


class Report(NamedTuple):
    """What a message tells of its sender's memory. The defaults stand for a plain solution."""

    remembers: bool = True
    knows_of_entries: bool = False  # it has had one, or has heard that a peer has
    has_committed: bool = False
    history: int = 0  # of its log; 0 if that has no name
    last_term: int = 0
    last_index: int = 0

    def differs_from(self, other: Report) -> bool:
        return bool(self.history and other.history and self.history != other.history)

    def replaces(self, other: Report) -> bool:
        """Tell whether the other's history has to give way to this one."""
        if not (self.has_committed and self.differs_from(other)):
            return False
        return not other.has_committed or self.history > other.history


class _Vote(NamedTuple):
    call: Call
    reply: RequestVoteReply
    remembers: bool  # the voter


class MemoryGuard:
    """What one server knows of its own memory, and of its peers'.

    Args:
        raft: the core. time_of_day: in microseconds; it names a history. warn: prints a line.
    """

    def __init__(
        self, raft: Raft, time_of_day: Callable[[], int], warn: Callable[[str], None]
    ) -> None:
        self._raft = raft
        self._time_of_day = time_of_day
        self._warn = warn
        self._remembers = False
        self._knows_of_entries = False
        self._history = 0
        self._reports: dict[int, Report] = {}  # the latest of each peer that is not gone
        self._silent = set(raft.peers)  # not heard yet, or not since a call has failed
        # The election in which this server stands.
        self._rivals: set[int] = set()  # the peers that have, or may have, a better log
        self._votes: list[_Vote] = []  # held back from the core
        self._majorities = 0  # the elections in which it has had enough votes
        self._warn_at: float | None = None  # while it waits for silent peers

    @property
    def is_recovering(self) -> bool:
        return self._knows_of_entries and not self._remembers

    # Reports

    def headers(self, request: Request | None) -> Headers:
        memory = b"%d %d %d %d %d %d" % self._report()
        return Headers(digest=histories.digest(self._raft.log, request), memory=memory)

    def _report(self) -> Report:
        log = self._raft.log
        has_committed = self._raft.commit_index > 0
        return Report(
            self._remembers,
            self._knows_of_entries,
            has_committed,
            self._history,
            log.last_term,
            log.last_index,
        )

    def _hear(self, peer: int, headers: Headers) -> Report:
        """Note the report that has come from a peer, and return it."""
        report = Report()
        if match := _REPORT.fullmatch(headers.memory):
            report = Report._make(map(int, match.groups()))
        else:
            self._remembers = True
        self._knows_of_entries |= bool(report.knows_of_entries)
        self._reports[peer] = report
        self._silent.discard(peer)
        return report

    def note_failure(self, call: Call, is_refused: bool, now: float) -> None:
        if not is_refused:
            self._silent.add(call.peer)
            return
        self._silent.discard(call.peer)
        self._reports.pop(call.peer, None)
        if self._is_of_own_election(call):
            self._rivals.discard(call.peer)
            self._pass_votes_on(now)

    # Requests

    def admits_request(self, request: Request, headers: Headers, now: float) -> bool:
        if isinstance(request, RequestVoteRequest):
            self._note_candidate(request, headers, now)
            return True
        return self._admits_leader(request, headers, now)

    def _note_candidate(self, request: RequestVoteRequest, headers: Headers, now: float) -> None:
        """Any server votes; its report tells the candidate what the vote is worth."""
        report = self._hear(request.candidate_id, headers)
        if report.replaces(self._report()):
            self._start_over(request.candidate_id, now)
        if self.is_recovering and not request.is_question:
            self._ask_peers(report, now)

    def _admits_leader(
        self, request: AppendEntriesRequest | InstallSnapshotRequest, headers: Headers, now: float
    ) -> bool:
        raft = self._raft
        leader = self._hear(request.leader_id, headers)
        own = self._report()
        if any(report.replaces(leader) for report in (own, *self._reports.values())):
            return False  # That leader will start over when it hears of the other history.
        is_current = request.term >= raft.current_term
        # Of two histories without a commit, the leader's stays, as its entries would in Raft.
        is_other = leader.replaces(own) or (is_current and leader.differs_from(own))
        if is_other or histories.contradicts(raft, request, headers.digest, raft.commit_index):
            self._start_over(request.leader_id, now)
            return False  # Clients' commands that still wait must not meet the new entries.
        if not is_current:
            return True  # The core refuses it, and tells the term.
        if not (self._remembers or self._has_voted_for(request) or self._knows_terms(leader)):
            raft.follow(request, now)
            self._ask_peers(leader, now)
            return False
        self._history = leader.history or self._history
        self._knows_of_entries = True
        self._warn_at = None
        return True

    def note_answered(self, request: Request) -> None:
        if self._remembers or isinstance(request, RequestVoteRequest):
            return
        has_first_entry = self._has_voted_for(request) and self._raft.log.last_term == request.term
        self._remembers = has_first_entry or has_caught_up(self._raft, request)

    def _has_voted_for(self, request: AppendEntriesRequest | InstallSnapshotRequest) -> bool:
        """Tell whether that leader was elected after this start, and so knew every earlier term."""
        return (self._raft.current_term, self._raft.voted_for) == (request.term, request.leader_id)

    def _knows_terms(self, leader: Report) -> bool:
        """Tell whether enough peers have told their terms; see "Entries" above."""
        return not self._silent or len(self._peers_to_ask(leader)) + 1 < self._raft.quorum

    def _ask_peers(self, caller: Report, now: float) -> None:
        self._raft.ask_for_terms(self._peers_to_ask(caller))
        self._note_wait(now)

    def _peers_to_ask(self, caller: Report) -> list[int]:
        """Return the peers that are not known to remember the caller's history."""
        remembering = {
            peer
            for peer, report in self._reports.items()
            if report.remembers and not report.differs_from(caller)
        }
        return [peer for peer in self._raft.peers if peer not in remembering]

    def _start_over(self, peer: int, now: float) -> None:
        if self._raft.commit_index:
            self._warn(_STARTING_OVER.format(id=peer))
        self._raft.start_over(now)
        self._remembers = False
        self._history = 0

    # Elections

    def tick(self, now: float) -> None:
        raft = self._raft
        stands = raft.role is Role.FOLLOWER
        raft.tick(now)
        if stands:
            self._rivals = set(raft.peers)
            self._votes = []
            self._note_if_elected()

    def admits_reply(self, call: Call, reply: Reply, headers: Headers, now: float) -> bool:
        """Admit all but the replies to calls for votes; `_pass_votes_on` gives the core those."""
        report = self._hear(call.peer, headers)
        if report.replaces(self._report()):
            self._start_over(call.peer, now)
        if not isinstance(reply, RequestVoteReply):
            return True
        self._raft.observe(reply.term, now)
        if self._is_of_own_election(call):
            log = self._raft.log
            if (report.last_term, report.last_index) <= (log.last_term, log.last_index):
                self._rivals.discard(call.peer)
            if reply.result:
                self._votes.append(_Vote(call, reply, report.remembers))
                if len(self._votes) + 1 == self._raft.quorum:
                    self._note_majority(now)
            self._pass_votes_on(now)
        return False

    def _note_majority(self, now: float) -> None:
        self._majorities += 1
        if self._knows_of_entries:
            self._note_wait(now)

    def _is_of_own_election(self, call: Call) -> bool:
        return self._raft.role is Role.CANDIDATE and call.request.term == self._raft.current_term

    def _pass_votes_on(self, now: float) -> None:
        """Let the core count the votes, if a majority of them is enough; see "Elections" above."""
        remembering = self._remembers + sum(vote.remembers for vote in self._votes)
        has_waited = self._majorities > ELECTIONS_IN_VAIN and not self._knows_of_entries
        if remembering >= self._raft.quorum or not self._rivals or has_waited:
            for vote in self._votes:
                self._raft.request_vote_reply(vote.call, vote.reply, now)
            self._note_if_elected()

    def _note_if_elected(self) -> None:
        leadership = self._raft.leadership
        if not leadership:
            return
        if leadership.start_index == 1 or not self._history:
            self._history = self._time_of_day()
        self._remembers = True
        self._knows_of_entries = True
        self._warn_at = None

    # Saying for which peers this server waits

    def _note_wait(self, now: float) -> None:
        if self._warn_at is None:
            self._warn_at = now + FIRST_WARNING
        elif now >= self._warn_at and self._silent:
            self._warn_at = now + WARNING_INTERVAL
            servers = " and ".join(f"server {peer}" for peer in sorted(self._silent))
            self._warn(_WAITING.format(servers=servers))

    # There is no disk.

    def start(self) -> None:
        pass

    def is_unsaved(self, is_idle: bool) -> bool:
        return False

    def add_record(self, unsaved: Unsaved) -> Unsaved:
        return unsaved
