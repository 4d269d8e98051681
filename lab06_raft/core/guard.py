"""Guards committed entries against lost disks, which Raft itself assumes not to happen.

A server with an empty disk looks like a new one. It would vote for any log, and so help to elect
a leader that lacks entries which it has once acknowledged. Therefore each data directory has a
random id, as in Kafka's KIP-853. A server reveals its id once it has entries. Every message carries
all ids that its sender knows, and every server saves them.

An empty server that finds itself listed with another id has lost its data. It then recovers:
  1. It asks for the term of so many peers that every majority which it was part of has one of them.
     Before that it follows no leader, since it may have helped to depose that one.
  2. It copies the leader's log. It neither votes nor stands for election until it holds the
     leader's last committed entry, and that entry is of the leader's own term.
That is safe: in elections it counts as a server that is down, which Raft tolerates, and afterwards
it has every committed entry that it can have acknowledged before the loss.
This assumes that no call or election lasts from before the loss until after the new start.

A loss goes unnoticed if no running peer knows the old id: the peers are emptied too, have been down
since before that server got its first entry, have no data directory, or are plain solutions. The
servers may then begin a second history. One that has the first history refuses their leader, so
that its entries survive. It recognises an emptied majority by the new ids. Otherwise it compares
the logs, and can miss three cases:
  * It was killed within 0.1 s of a commit, and only those last writes are missing.
  * Its file was just migrated from format 4 or earlier, so it does not know what is committed.
  * It gets a snapshot, which shows only the number of each client's last command. That says nothing
    about writes without a client id, or once the cluster has had MAX_SESSIONS clients.

Like raft.py, this has no clock, network or disk. serving/node.py drives it.
"""

import zlib
from functools import partial
from itertools import chain

from .protocol import (
    AppendEntriesRequest,
    Call,
    InstallSnapshotRequest,
    Record,
    RequestVoteRequest,
    Unsaved,
    ids_from_text,
    ids_to_text,
)
from .raft import Raft
from .state_machine import MAX_SESSIONS

_Request = RequestVoteRequest | AppendEntriesRequest | InstallSnapshotRequest
_UNKNOWN = 0  # in place of an id: the server has had entries, but has told no id


class OtherHistory(Exception):
    """The leader's log does not continue what is committed here."""


class OtherCluster(OtherHistory):
    """The sender knows other data directories altogether."""


class Guard:
    """What one server knows about all data directories, and which messages it may act on.

    Args:
        raft: the core. record: what the disk held. new_id: for a directory that has none yet.
    """

    def __init__(self, raft: Raft, record: Record, new_id: int):
        self._raft = raft
        self._log = raft.log
        self._taken = record  # by the last save
        self._ids = {raft.node_id: new_id} | dict(record.directories)
        self._committed = record.committed
        self._answered: set[int] = set()  # the peers that have answered one of `questions`
        self.is_recovering = record.is_recovering
        if self._log.last_index and not record.directories:
            # An earlier format has neither ids nor a commit index. Assume that all peers have had
            # data, and that the cluster's very first write is committed.
            self._ids |= dict.fromkeys(raft.peers, _UNKNOWN)
            writes = (index for index, entry in enumerate(self._log.entries, 1) if entry.key)
            self._committed = self._log.snapshot_index or next(writes, 0)
        self._text = ids_to_text(self._ids)

    def restore_commit_index(self) -> None:
        """Apply the entries that were committed before this start, without waiting for a leader."""
        # While an id is unknown, the saved index may be no more than the assumption above.
        if _UNKNOWN not in self._ids.values():
            self._raft.replica.commit(self._committed)

    def tell(self) -> str:
        """Return the ids that go with a message."""
        if self._log.last_index or self.is_recovering:
            return self._text
        of_peers = dict(self._ids)
        del of_peers[self._raft.node_id]
        return ids_to_text(of_peers)

    def digest(self, request: _Request) -> str:
        """Return a checksum of the entry that a request continues; "" if the log lacks that.

        Two histories can have different entries of the same index and term.
        """
        if not isinstance(request, AppendEntriesRequest):
            return ""
        log = self._log
        index = request.prev_log_index
        if index <= log.snapshot_index or not log.holds(index, request.prev_log_term):
            return ""
        entry = log[index]  # Only its beginning is read, since each heartbeat needs this.
        beginning = f"{entry.client_id} {entry.key[:100]} {entry.value[:100]}"
        return f"{zlib.crc32(beginning.encode()):x}"

    def admits_request(self, request: _Request, ids: str, digest: str = "") -> bool:
        """Tell whether the core may answer a request that came with these ids and this digest.

        Raises:
            OtherHistory: following its sender would erase or spoil committed entries.
        """
        if not (ids or isinstance(request, RequestVoteRequest)):
            ids = ids_to_text({request.leader_id: _UNKNOWN})
        if not self._learn(ids):
            raise OtherCluster
        if isinstance(request, RequestVoteRequest):
            return not self.is_recovering
        if self._contradicts(request):
            raise OtherHistory
        if digest and self.digest(request) not in ("", digest):
            raise OtherHistory
        if self.is_recovering and self.questions():
            return False
        return not self._is_behind_snapshot(request)

    def admits_reply(self, call: Call, ids: str) -> bool:
        """Tell whether the core may take a reply that came with these ids."""
        is_own = self._learn(ids)
        if is_own and not call.request.term:
            self._answered.add(call.peer)
        # A recovering server counts no vote: it may have stood before it knew of its loss.
        return is_own and not (self.is_recovering and call.request.term)

    def tick(self, now: float) -> list[Call]:
        """Do as Raft.tick; but while recovering, return `questions` in place of an election."""
        if not self.is_recovering:
            self._raft.tick(now)
            return []
        self._raft.resign(now)
        self._raft.restart_timer(now)
        return self.questions()

    def questions(self) -> list[Call]:
        """Return the calls that ask for the terms which a recovering server still has to hear."""
        raft = self._raft
        silent = [peer for peer in raft.peers if peer not in self._answered]
        if len(silent) + 1 < raft.quorum:  # These and this server were no majority.
            return []
        # No server is elected in term 0, and even a plain solution replies with its own term.
        question = RequestVoteRequest(0, raft.node_id, 0, 0)
        return [Call(peer, question) for peer in silent]

    def note_copied(self, request: _Request) -> None:
        """End the recovery if the log has caught up, now that the core has taken this request."""
        if isinstance(request, AppendEntriesRequest) and request.term == self._raft.current_term:
            self.is_recovering &= not self._log.holds(request.leader_commit, request.term)

    def _learn(self, text: str) -> bool:
        """Take over a peer's ids; return False if they are those of another cluster."""
        if text == self._text:
            return True
        ids = ids_from_text(text)
        if _are_unrelated(ids, ids_from_text(self.tell())):
            return False
        own = self._raft.node_id
        if not self._log.last_index and ids.get(own) not in (None, self._ids[own]):
            self.is_recovering = True
            self._ids[own] = ids[own] or self._ids[own]
        # Any id replaces _UNKNOWN. If a loss went unnoticed, a server has two, and either will do.
        for member in ids.keys() & {own, *self._raft.peers}:
            self._ids[member] = max(ids[member], self._ids.get(member, _UNKNOWN))
        self._text = ids_to_text(self._ids)
        return True

    # Two histories, see Replica.contradicts

    def _contradicts(self, request: AppendEntriesRequest | InstallSnapshotRequest) -> bool:
        if request.term < self._raft.current_term:
            return False  # The core refuses it anyway.
        excludes = partial(self._raft.replica.contradicts, committed=self._committed)
        if isinstance(request, InstallSnapshotRequest):
            place = request.last_included_index, request.last_included_term
            return excludes(*place) or self._lacks_commands(request)
        log = self._log
        prev = request.prev_log_index
        if excludes(prev, request.prev_log_term):
            return True
        overlap = zip(range(prev + 1, log.last_index + 1), request.entries, strict=False)
        for index, entry in overlap:
            if excludes(index, entry.term):
                return True
            has_same_term = index > log.snapshot_index and log.holds(index, entry.term)
            if has_same_term and log[index] != entry:
                return True
        return False

    def _is_behind_snapshot(self, request: _Request) -> bool:
        """Tell whether a leader has committed less than the snapshot has of its own term.

        The request is late, or of another history. The next election will tell them apart.
        """
        return (
            isinstance(request, AppendEntriesRequest)
            and request.term == self._log.snapshot_term == self._raft.current_term
            and request.leader_commit < self._log.snapshot_index
        )

    def _lacks_commands(self, piece: InstallSnapshotRequest) -> bool:
        """A snapshot has no entries to compare, but its sessions show whose commands it has."""
        is_later = piece.last_included_index >= self._commit_index
        if not (is_later and piece.done) or len(piece.sessions) >= MAX_SESSIONS:
            return False
        theirs = {session[0]: session[1] for session in piece.sessions}
        entries = self._log.entries[: self._commit_index - self._log.snapshot_index]
        logged = ((entry.client_id, entry.sequence) for entry in entries if entry.client_id)
        own = chain(self._raft.replica.machine.sessions.items(), logged)
        return any(theirs.get(client_id, 0) < sequence for client_id, sequence in own)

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
