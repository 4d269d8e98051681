"""The guard (guard.py) of a server without a data directory, which forgets all when it stops.

memories.py explains the words, and caretaker.py has the rules for a leader. Those for a follower:

  * A server that may have forgotten takes entries from a leader that it has voted for. Before it
    takes those of another, it must hear from all peers that are not gone. It is also enough to hear
    from n - quorum + 1 that remember, such as 3 in a cluster of 5: every majority has one of those.
  * It follows no leader of a lesser history, and no caretaker whose log is worse than its own. So
    its election timeout passes, and it takes that leader's place.

A leader takes no command before its history has a commit. So a server that holds a write always
knows of a commit, and never mistakes the cluster for a new one.
"""

from collections.abc import Callable

from . import histories
from .caretaker import Caretaker
from .guard import LeaderRequest
from .memories import Memories
from .memory_reports import Report
from .protocol import Call, Headers, Reply, Request, RequestVoteReply, RequestVoteRequest, Unsaved
from .raft import Raft, Role

_FIRST_COMMIT = "this server is the first leader, and no majority has its first entry yet"
_LEADER_WAITS = (
    "the leader, server {id}, is waiting for {servers}, which may have the only copy of a write;"
    ' see "Restarts" in docs/labs/raft.md'
)


class MemoryGuard:
    """Which messages one server may act on.

    Args:
        raft: the core. time_of_day: in microseconds; it names a history. warn: prints a line.
    """

    has_disk = False

    def __init__(
        self, raft: Raft, time_of_day: Callable[[], int], warn: Callable[[str], None]
    ) -> None:
        self._raft = raft
        self._memories = Memories(raft, time_of_day, warn)
        self._caretaker = Caretaker(raft, self._memories)
        self._awaited = ""  # the servers that a caretaker's latest heartbeat has named

    # Questions

    @property
    def has_caught_up(self) -> bool:
        return self._memories.has_caught_up

    @property
    def is_recovering(self) -> bool:
        if self.has_caught_up or self._raft.role.leads:
            return False
        return self._memories.knows_of_commit or self._raft.leader_id is not None

    @property
    def reason_to_wait(self) -> str:
        raft = self._raft
        if raft.leadership and not (self._memories.knows_of_commit or self.has_caught_up):
            return _FIRST_COMMIT
        if raft.leader_id is None or raft.leader_role is Role.LEADER:
            return ""
        servers = self._memories.silent_servers() if raft.role.leads else self._awaited
        return _LEADER_WAITS.format(id=raft.leader_id, servers=servers or "a silent server")

    def headers(self, request: Request | None) -> Headers:
        digest = histories.digest(self._raft.log, request)
        awaited = self._memories.silent_servers() if self._raft.role is Role.CARETAKER else ""
        return Headers(digest=digest, memory=self._memories.own_report(), awaited=awaited)

    def admits_request(self, request: Request, headers: Headers) -> bool:
        if isinstance(request, RequestVoteRequest):
            return True  # The report in the reply tells the candidate what the vote is worth.
        if request.term < self._raft.current_term:
            return True  # The core refuses it, and tells the term.
        if self._is_outdone(headers.memory, request):
            return False
        if self._memories.remembers or request.is_caretaker:
            return True
        return self._memories.has_voted_for(request) or self._knows_terms()

    def admits_reply(self, call: Call, headers: Headers) -> bool:
        return True

    def _is_outdone(self, leader: Report, request: LeaderRequest) -> bool:
        """Tell whether this server, having reconciled a request, has more than its leader."""
        has_worse_log = request.is_caretaker and leader.log_end < self._memories.log_end
        return has_worse_log or self._memories.is_of_other_history(leader)

    def _knows_terms(self) -> bool:
        """Tell whether enough peers have told their terms."""
        to_ask = self._peers_to_ask()
        return self._memories.silent.isdisjoint(to_ask) or len(to_ask) + 1 < self._raft.quorum

    def _peers_to_ask(self) -> list[int]:
        return [peer for peer in self._raft.peers if peer not in self._memories.remembering_peers]

    # Requests

    def reconcile_request(self, request: Request, headers: Headers, now: float) -> None:
        raft = self._raft
        sender = headers.memory
        if isinstance(request, RequestVoteRequest):
            self._memories.reconcile(request.candidate_id, sender, now)
            return
        self._memories.reconcile(request.leader_id, sender, now)
        if self._memories.is_of_other_history(sender):
            return
        # A plain leader names no history, so only its entries can show that it has another.
        if histories.contradicts(raft, request, headers.digest, raft.commit_index):
            self._memories.start_over(request.leader_id, now)
            self._memories.reconcile(request.leader_id, sender, now)

    def note_answered(self, request: Request, headers: Headers, now: float) -> None:
        if isinstance(request, RequestVoteRequest) or request.term != self._raft.current_term:
            return
        if request.is_caretaker:
            self._awaited = headers.awaited
            self._memories.note_wait(now)
        else:
            self._memories.note_copied(request)

    def turn_away(self, request: Request, headers: Headers, now: float) -> None:
        """Follow a leader whose entries have to wait, and ask the peers for their terms."""
        raft = self._raft
        assert not isinstance(request, RequestVoteRequest)  # All of these are admitted.
        raft.observe(request.term, now)
        if self._memories.is_of_other_history(headers.memory):
            raft.ask_for_terms([request.leader_id])  # The report with it makes that start over.
        elif not self._is_outdone(headers.memory, request):
            raft.follow(request, now)
            raft.ask_for_terms(self._peers_to_ask())
            self._memories.warn_of_wait(now)

    # This server's own calls

    def tick(self, now: float, living: set[int]) -> None:
        self._caretaker.tick(now, living)
        self._memories.note_own_commits()

    def reconcile_reply(self, call: Call, reply: Reply, headers: Headers, now: float) -> None:
        self._memories.reconcile(call.peer, headers.memory, now)
        if isinstance(reply, RequestVoteReply):
            self._caretaker.note_reply(call, reply, headers.memory)

    def note_failure(self, call: Call, is_refused: bool) -> None:
        self._memories.note_failure(call.peer, is_refused)
        if is_refused:
            self._caretaker.note_gone(call)

    def begin_writing_if_safe(self, now: float) -> None:
        self._caretaker.begin_writing_if_safe(now)

    # There is no disk.

    def start(self) -> None:
        pass

    def is_unsaved(self, is_idle: bool) -> bool:
        return False

    def add_record(self, unsaved: Unsaved) -> Unsaved:
        return unsaved
