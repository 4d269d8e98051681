"""What a server without a data directory knows of its own memory, and of its peers'.

It cannot tell its first start from a restart, so it begins as one that *may have forgotten*. It
*remembers* once it has recovered, has begun to write as a leader, or has the first entry of a
leader that it has voted for. Every message reports this (memory_reports.py).

A peer whose port refuses connections is *gone*: it has no memory left, so no server waits for it.
A *silent* peer, such as a suspended one, may have the only copy of a write.

A restarted majority may begin a second history while the others are silent (caretaker.py). A server
that hears of a greater history than its own drops its log, joins that history, and counts as
restarted. A peer is silent until it reports the same history. So before the server helps any
leader, those of its old history have joined too, or have shown that theirs is greater after all.

A plain solution reports nothing. It counts as one that remembers, and so does a server that meets
one, since waiting would make such a cluster no safer.
"""

import math
from collections.abc import Callable

from .guard import LeaderRequest, has_caught_up, has_committed_as_leader
from .memory_reports import PLAIN, History, Report
from .raft import Raft

FIRST_WARNING = 1.0  # s after which a server says for which peers it waits
WARNING_INTERVAL = 10.0  # s until it says so again
_WAITING = (
    "waiting for {servers}, which may have the only copy of a write. The wait for a server ends"
    ' when it answers, or when its port refuses connections; see "Restarts" in docs/labs/raft.md'
)
_NEW_HISTORY = (
    "going on without {servers}, as at a first start. Any values there are dropped if a client"
    ' writes before they are back; see "Restarts" in docs/labs/raft.md'
)
_STARTING_OVER = (
    "server {id} has another history, which began while some servers were silent. This server"
    ' drops its values and starts over; see "Restarts" in docs/labs/raft.md'
)


class Memories:
    """The state that memory_guard.py and caretaker.py read. Only its own methods change it."""

    def __init__(
        self, raft: Raft, time_of_day: Callable[[], int], warn: Callable[[str], None]
    ) -> None:
        self._raft = raft
        self._time_of_day = time_of_day
        self._warn = warn
        self.remembers = False
        self.has_caught_up = False  # see guard.py
        self.remembering_peers: set[int] = set()  # by their latest reports in this history
        self.silent = set(raft.peers)  # not heard in this history, or not since a call has failed
        self.waits_since = math.inf  # when it first was a caretaker, or followed one
        self._history = History()  # as it was when this server joined it
        self._knows_of_commit = False
        self._warn_at: float | None = None  # while it waits for silent peers

    # Questions

    @property
    def history(self) -> History:
        has_write = self._history.has_write or self._raft.replica.has_write
        return History(has_write, self._history.name)

    @property
    def knows_of_commit(self) -> bool:
        return self._knows_of_commit or self._raft.commit_index > 0

    @property
    def log_end(self) -> tuple[int, int]:
        return self._raft.log.last_term, self._raft.log.last_index

    def own_report(self) -> Report:
        return Report(self.remembers, self.knows_of_commit, self.history, self.log_end)

    def is_of_other_history(self, report: Report) -> bool:
        return report.history.name not in (0, self._history.name)

    def has_voted_for(self, request: LeaderRequest) -> bool:
        """Tell whether that leader was elected after this start, and so knew every earlier term."""
        return (self._raft.current_term, self._raft.voted_for) == (request.term, request.leader_id)

    # Changes

    def note_copied(self, request: LeaderRequest) -> None:
        """Note that the core has answered the leader of its term, which is no caretaker."""
        self._end_wait()
        if self.has_caught_up:
            return
        has_first_entry = self.has_voted_for(request) and self._raft.log.last_term == request.term
        self.has_caught_up = has_caught_up(self._raft, request)
        self.remembers |= has_first_entry or self.has_caught_up

    def note_writing(self, is_new_history: bool) -> None:
        """Note that this server begins to write as the leader."""
        self._end_wait()
        if is_new_history:
            # Later than the old one, even if this machine's clock is behind.
            name = max(self._time_of_day(), self._history.name + 1)
            self.join(History(name=name))
        self.remembers = True

    def note_own_commits(self) -> None:
        self.has_caught_up |= has_committed_as_leader(self._raft)

    def reconcile(self, peer: int, report: Report, now: float) -> None:
        """Take in a peer's report; if its history is the greater one, start over in that."""
        if self.is_of_other_history(report):
            if not self._history.name:
                self.join(report.history)
            elif report.history > self.history:
                self.start_over(peer, now)
                self.join(report.history)
        if not self.is_of_other_history(report):
            self._knows_of_commit |= report.knows_of_commit
        if report is PLAIN:
            self.remembers = True
            self.has_caught_up = True
        if report is PLAIN or report.history.name == self._history.name:
            self.silent.discard(peer)
            if report.remembers:
                self.remembering_peers.add(peer)
            else:
                self.remembering_peers.discard(peer)

    def join(self, history: History) -> None:
        """Belong to a history from now on. No peer has been heard in it yet."""
        self._history = history
        self._knows_of_commit = False
        self.remembering_peers.clear()
        self.silent = set(self._raft.peers)

    def start_over(self, peer: int, now: float) -> None:
        """Drop the log and the values, as in a restart, since a peer has shown another history."""
        if self._raft.replica.has_write:
            self._warn(_STARTING_OVER.format(id=peer))
        self._raft.start_over(now)
        self.remembers = False
        self.has_caught_up = False

    def note_failure(self, peer: int, is_refused: bool) -> None:
        if is_refused:
            self.silent.discard(peer)
            self.remembering_peers.discard(peer)
        else:
            self.silent.add(peer)

    # The wait for silent peers

    def note_wait(self, now: float) -> None:
        """Note that this server is a caretaker, or follows one. Any of them may win next."""
        self.waits_since = min(self.waits_since, now)

    def silent_servers(self) -> str:
        return " and ".join(f"server {peer}" for peer in sorted(self.silent))

    def warn_of_wait(self, now: float) -> None:
        """Call this again and again while a wait lasts; it prints only now and then."""
        if self._warn_at is None:
            self._warn_at = now + FIRST_WARNING
        elif now >= self._warn_at and self.silent:
            self._warn_at = now + WARNING_INTERVAL
            self._warn(_WAITING.format(servers=self.silent_servers()))

    def warn_of_new_history(self) -> None:
        if self.silent:
            self._warn(_NEW_HISTORY.format(servers=self.silent_servers()))

    def _end_wait(self) -> None:
        self.waits_since = math.inf
        self._warn_at = None
