"""Notices that a leader's log does not continue the committed entries of this server.

In Raft that cannot happen: a majority has elected the leader, so it has them all (§5.4). But if
servers have lost their data unnoticed, they may have begun a second history. The two can even have
different entries of the same index and term.
"""

import zlib
from itertools import chain

from .log import Log
from .protocol import AppendEntriesRequest, InstallSnapshotRequest, Request
from .raft import Raft
from .state_machine import MAX_SESSIONS


def digest(log: Log, request: Request | None) -> str:
    """Return a checksum of the entry that a request continues; "" if the log lacks that."""
    if not isinstance(request, AppendEntriesRequest):
        return ""
    index = request.prev_log_index
    if index <= log.snapshot_index or not log.holds(index, request.prev_log_term):
        return ""
    entry = log[index]  # Only its beginning is read, since each heartbeat needs this.
    beginning = f"{entry.client_id} {entry.key[:100]} {entry.value[:100]}"
    return f"{zlib.crc32(beginning.encode()):x}"


def contradicts(
    raft: Raft,
    request: AppendEntriesRequest | InstallSnapshotRequest,
    their_digest: str,
    committed: int,
) -> bool:
    """Tell whether following a request would erase or spoil the entries up to `committed`."""
    log = raft.log
    if their_digest and digest(log, request) not in ("", their_digest):
        return True
    if request.term < raft.current_term:
        return False  # The core refuses it anyway.
    if isinstance(request, InstallSnapshotRequest):
        place = request.last_included_index, request.last_included_term
        return _excludes(log, *place, committed) or _lacks_commands(raft, request, committed)
    prev = request.prev_log_index
    if _excludes(log, prev, request.prev_log_term, committed):
        return True
    overlap = zip(range(prev + 1, log.last_index + 1), request.entries, strict=False)
    for index, entry in overlap:
        if _excludes(log, index, entry.term, committed):
            return True
        has_same_term = index > log.snapshot_index and log.holds(index, entry.term)
        if has_same_term and log[index] != entry:
            return True
    return False


def _excludes(log: Log, index: int, term: int, committed: int) -> bool:
    """Tell whether no log can have both this entry and the committed ones."""
    if index < log.snapshot_index:
        return term > log.snapshot_term
    return index <= committed and not log.holds(index, term)


def _lacks_commands(raft: Raft, piece: InstallSnapshotRequest, committed: int) -> bool:
    """A snapshot has no entries to compare, but its sessions show whose commands it has."""
    is_later = piece.last_included_index >= committed
    if not (is_later and piece.done) or len(piece.sessions) >= MAX_SESSIONS:
        return False
    theirs = {session[0]: session[1] for session in piece.sessions}
    entries = raft.log.entries[: committed - raft.log.snapshot_index]
    logged = ((entry.client_id, entry.sequence) for entry in entries if entry.client_id)
    own = chain(raft.replica.machine.sessions.items(), logged)
    return any(theirs.get(client_id, 0) < sequence for client_id, sequence in own)
