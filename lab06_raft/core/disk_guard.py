"""The guard (guard.py) of a server with a data directory, which notices that a disk was lost.

Each data directory has a random id, as in Kafka's KIP-853. A server reveals its id once it has
entries. Every message carries all ids that its sender knows, and every server saves them.

An empty server that finds itself listed with another id has lost its data, and recovers. It asks
for the terms of so many peers that every majority which it was part of has one of them. Until it
has caught up, it neither votes nor stands: it counts as a server that is down, as Raft tolerates.

A loss goes unnoticed if no running peer knows the old id: the peers are emptied too, have been down
since before that server got its first entry, or are plain solutions. The servers may then begin a
second history. One that has the first history refuses their leader, so that its entries survive. It
recognises an emptied majority by the new ids. Otherwise it compares the logs (histories.py), and
can miss three cases:
  * It was killed within 0.1 s of a commit, and only those last writes are missing.
  * Its file was just migrated from format 4 or earlier, so it does not know what is committed.
  * It gets a snapshot, which shows only the number of each client's last command. That says nothing
    about writes without a client id, or once the cluster has had MAX_SESSIONS clients.
"""

from collections.abc import Callable

from . import histories
from .commands import PLAIN_VERSION
from .guard import has_caught_up, has_committed_as_leader
from .protocol import (
    AppendEntriesRequest,
    Call,
    Headers,
    Record,
    Reply,
    Request,
    RequestVoteRequest,
    Unsaved,
    ids_from_text,
    ids_to_text,
)
from .raft import Raft

_UNKNOWN = 0  # in place of an id: the server has had entries, but has told no id
_RECOVERING = (
    "this server has lost its data, and will not vote until a leader has sent it a copy;"
    ' see "A new disk" in docs/labs/raft.md. If no server has the data any more, start over:'
    " stop all servers, empty all their data directories, and start them again"
)


class OtherHistory(Exception):
    """The leader's log does not continue what is committed here."""


class OtherCluster(OtherHistory):
    """The sender knows other data directories altogether."""


class DiskGuard:
    """What one server knows about all data directories, and which messages it may act on.

    Args:
        raft: the core. record: what the disk held. new_id: for a directory that has none yet.
        warn: prints a line, unless it has done so before.
    """

    has_disk = True
    reason_to_wait = ""

    def __init__(self, raft: Raft, record: Record, new_id: int, warn: Callable[[str], None]):
        self._raft = raft
        self._warn = warn
        self._log = raft.log
        self._taken = record  # by the last save
        self._ids = {raft.node_id: new_id} | dict(record.directories)
        self._committed = record.committed
        self._answered: set[int] = set()  # the peers that have answered a call for their terms
        self.is_recovering = record.is_recovering
        self._has_caught_up = False
        if self._log.last_index and not record.directories:
            # An earlier format has neither ids nor a commit index. Assume that all peers have had
            # data, and that the cluster's very first write is committed.
            self._ids |= dict.fromkeys(raft.peers, _UNKNOWN)
            writes = (index for index, entry in enumerate(self._log.entries, 1) if entry.key)
            self._committed = self._log.snapshot_index or next(writes, 0)
        self._text = ids_to_text(self._ids)

    @property
    def has_caught_up(self) -> bool:
        # Beside a plain solution, that cannot be awaited: as the leader, it may commit no entry of
        # its own term, and confirm no read.
        return self._has_caught_up or PLAIN_VERSION in self._raft.replica.peer_versions.values()

    def start(self) -> None:
        """Apply the entries that were committed before this start, without waiting for a leader."""
        # While an id is unknown, the saved index may be no more than the assumption above.
        if _UNKNOWN not in self._ids.values():
            self._raft.replica.commit(self._committed)

    def headers(self, request: Request | None) -> Headers:
        return Headers(self._told_ids(), histories.digest(self._log, request))

    def _told_ids(self) -> str:
        """Return the ids that go with a message."""
        if self._log.last_index or self.is_recovering:
            return self._text
        of_peers = dict(self._ids)
        del of_peers[self._raft.node_id]
        return ids_to_text(of_peers)

    def reconcile_request(self, request: Request, headers: Headers, now: float) -> None:
        """Learn the sender's ids, which may show that this server has lost its data.

        Raises:
            OtherHistory: following the sender would erase or spoil committed entries.
        """
        ids = headers.directories
        if not (ids or isinstance(request, RequestVoteRequest)):
            ids = ids_to_text({request.leader_id: _UNKNOWN})
        if self._is_other_cluster(ids):
            raise OtherCluster
        self._learn(ids)
        if isinstance(request, RequestVoteRequest):
            return
        if histories.contradicts(self._raft, request, headers.digest, self._commit_index):
            raise OtherHistory

    def admits_request(self, request: Request, headers: Headers) -> bool:
        if isinstance(request, RequestVoteRequest):
            return not self.is_recovering
        if self.is_recovering and self._peers_to_ask():
            return False
        return not self._is_behind_snapshot(request)

    def note_answered(self, request: Request, headers: Headers, now: float) -> None:
        if has_caught_up(self._raft, request):
            self.is_recovering = False
            self._has_caught_up = True

    def turn_away(self, request: Request, headers: Headers, now: float) -> None:
        """Do nothing: the timer asks for the terms."""

    def reconcile_reply(self, call: Call, reply: Reply, headers: Headers, now: float) -> None:
        if self._is_other_cluster(headers.directories):
            return
        self._learn(headers.directories)
        if not call.request.term:
            self._answered.add(call.peer)

    def admits_reply(self, call: Call, headers: Headers) -> bool:
        if self._is_other_cluster(headers.directories):
            return False
        # A recovering server counts no vote: it may have stood before it knew of its loss.
        return not (self.is_recovering and call.request.term)

    def note_failure(self, call: Call, is_refused: bool) -> None:
        """Do nothing: a peer that is down still has its disk."""

    def begin_writing_if_safe(self, now: float) -> None:
        """Do nothing: with disks, every winner writes at once."""

    def tick(self, now: float, living: set[int]) -> None:
        """Do as Raft.tick; but while recovering, ask for terms in place of an election."""
        if not self.is_recovering:
            self._raft.tick(now)
            self._has_caught_up |= has_committed_as_leader(self._raft)
            return
        self._warn(_RECOVERING)
        self._raft.resign(now)
        self._raft.restart_timer(now)
        self._raft.ask_for_terms(self._peers_to_ask())

    def _peers_to_ask(self) -> list[int]:
        """Return the peers whose terms a recovering server still has to hear."""
        silent = [peer for peer in self._raft.peers if peer not in self._answered]
        if len(silent) + 1 < self._raft.quorum:  # These and this server were no majority.
            return []
        return silent

    def _is_other_cluster(self, text: str) -> bool:
        """Tell whether a peer's ids are those of another cluster."""
        if text == self._text:
            return False
        return _are_unrelated(ids_from_text(text), ids_from_text(self._told_ids()))

    def _learn(self, text: str) -> None:
        """Take over a peer's ids."""
        if text == self._text:
            return
        ids = ids_from_text(text)
        own = self._raft.node_id
        if not self._log.last_index and ids.get(own) not in (None, self._ids[own]):
            self.is_recovering = True
            self._ids[own] = ids[own] or self._ids[own]
        # Any id replaces _UNKNOWN. If a loss went unnoticed, a server has two, and either will do.
        for member in ids.keys() & {own, *self._raft.peers}:
            self._ids[member] = max(ids[member], self._ids.get(member, _UNKNOWN))
        self._text = ids_to_text(self._ids)

    def _is_behind_snapshot(self, request: Request) -> bool:
        """Tell whether a leader has committed less than the snapshot has of its own term.

        The request is late, or of another history. The next election will tell them apart.
        """
        return (
            isinstance(request, AppendEntriesRequest)
            and request.term == self._log.snapshot_term == self._raft.current_term
            and request.leader_commit < self._log.snapshot_index
        )

    @property
    def _commit_index(self) -> int:
        """The core's, or the saved one if the core has not taken that over."""
        return max(self._committed, self._raft.commit_index)

    # The disk

    def is_unsaved(self, is_idle: bool) -> bool:
        """Tell whether a save is due; the commit index alone is worth one only to an idle disk."""
        taken = self._taken
        has_changed = (self._ids, self.is_recovering) != (taken.directories, taken.is_recovering)
        return has_changed or (is_idle and self._commit_index > taken.committed)

    def add_record(self, unsaved: Unsaved) -> Unsaved:
        """Return the core's change together with the present record."""
        self._taken = Record(dict(self._ids), self.is_recovering, self._commit_index)
        return unsaved._replace(record=self._taken)


def _are_unrelated(first: dict[int, int], second: dict[int, int]) -> bool:
    """Tell whether each server that both list has two different directories."""
    both = first.keys() & second.keys()
    is_certain = bool(both) and _UNKNOWN not in (*first.values(), *second.values())
    return is_certain and all(first[member] != second[member] for member in both)
