"""One server's copy of the log and of the state that comes from it.

Entries are applied as soon as they are committed: commit_index is both the paper's commitIndex and
its lastApplied. When the log gets long, its first entries become part of the snapshot (§7):

     1 .......... snapshot_index | ......... commit_index ......... last_index
     snapshot, on disk           | log, in memory and on disk
     state machine, in memory: the result of the entries 1 to commit_index

commit_index may be ahead of log.saved_index: then a majority has the entry on disk, but this server
has it only in memory.

A server reads the snapshot on its disk only when it starts. A leader sends a follower a copy of its
state machine instead. So a compaction need not write the whole state. It writes only what the
entries that leave the log have changed.
"""

from collections.abc import Mapping
from typing import NamedTuple

from .commands import OWN_VERSION, PLAIN_VERSION, CommandFailed, changes_empty_store, version_of
from .log import Log
from .protocol import Entry, Place, Saved, Snapshot, Unsaved
from .state_machine import MAX_SESSIONS, StateMachine


class Limits(NamedTuple):
    """Sizes are in bytes of keys and values."""

    batch_entries: int = 1000  # in one AppendEntries; values in a piece of a snapshot
    batch_size: int = 250_000  # after which an AppendEntries or piece of a snapshot ends
    waiting_entries: int = 10_000  # commands of a leader that are not committed yet
    waiting_size: int = 64_000_000
    snapshot_after: int = 10_000  # applied entries after which the log is compacted
    snapshot_after_size: int = 4_000_000


DEFAULT_LIMITS = Limits()


class Replica:
    """The log, the index up to which it is committed, and the state after that entry."""

    def __init__(self, saved: Saved, limits: Limits):
        snapshot = saved.snapshot
        self.limits = limits
        self.log = Log(snapshot.index, snapshot.term, saved.log)
        self.commit_index = snapshot.index
        self.machine = StateMachine(snapshot.values, snapshot.sessions, snapshot.results)
        # versions.py replaces this mapping, and never changes it. It lacks unknown peers.
        self.peer_versions: Mapping[int, int] = saved.versions
        self._taken_versions = self.peer_versions  # by the last `take_unsaved`
        self._installed: Snapshot | None = None
        self._compacted: Snapshot | None = None
        self._shrunk_at = 0  # the index at which the state last became much smaller
        self._peak_size = 0  # of the state since then

    def copy(self, prev: int, entries: tuple[Entry, ...]) -> None:
        """Take over the entries after the index `prev`; what is there already stays (§5.3)."""
        for index, entry in enumerate(entries, prev + 1):
            if index > self.commit_index and not self.log.holds(index, entry.term):
                self.log.truncate(index)
                self.log.append(entries[index - prev - 1 :])
                return

    def commit(self, index: int) -> None:
        """Advance the commit index and apply what it has passed (§5.3).

        Raises:
            CommandFailed: a command has raised an exception; the index stays before its entry.
        """
        machine, start = self.machine, self.log.snapshot_index
        for entry in self.log.entries[self.commit_index - start : max(index - start, 0)]:
            try:
                value = machine.apply(self.commit_index + 1, entry)[1]
            except Exception as error:
                command = f"{type(entry).__name__} to the key {entry.key[:100]!r}"
                raise CommandFailed(f"cannot apply {command}") from error
            self.commit_index += 1
            if value and value is not entry.value:  # A computed value takes memory beside the log.
                self._peak_size += len(value)  # So it counts as space that a compaction frees.
            if machine.size > self._peak_size:
                self._peak_size = machine.size
            elif machine.size <= self._peak_size - self.limits.snapshot_after_size:
                self._shrunk_at, self._peak_size = self.commit_index, machine.size

    def outcome(self, place: Place) -> bool | None:
        """Tell whether a command is done (True), lost (False), or still undecided (None)."""
        held = place.index > self.log.snapshot_index and self.log.holds(*place)
        if held and place.index > self.commit_index:
            return None
        return held and self.machine.has_done(place.index, self.log[place.index])

    def may_apply_twice(self, client_id: int, since: int) -> bool:
        """Tell whether a retry may come too late; its first attempt followed the index `since`."""
        if since and self.log.last_index - since < MAX_SESSIONS:
            return False
        coming = self.log.entries[self.commit_index - self.log.snapshot_index :]
        return self.machine.may_have_forgotten(client_id, since, coming)

    @property
    def has_write(self) -> bool:
        """Tell whether a command has changed a value, or will if the whole log is committed."""
        if self.machine.has_changed:
            return True
        coming = self.log.entries[self.commit_index - self.log.snapshot_index :]
        return any(map(changes_empty_store, coming))

    def state_after_log(self) -> StateMachine:
        """Return a copy of the state as it will be if the whole log is committed."""
        snapshot = self.snapshot()
        machine = StateMachine(snapshot.values, snapshot.sessions, snapshot.results)
        for index in range(self.commit_index + 1, self.log.last_index + 1):
            machine.apply(index, self.log[index])
        return machine

    def last_place(self) -> Place:
        """Return the place of the last committed entry."""
        return Place(self.commit_index, self.log.term(self.commit_index))

    def applicable_at(self, peer: int, entries: tuple[Entry, ...]) -> tuple[Entry, ...]:
        """Return the first entries, up to one that a peer is not known to be able to apply."""
        version = self.peer_versions.get(peer, PLAIN_VERSION)
        if version >= OWN_VERSION:
            return entries
        for count, entry in enumerate(entries):
            if version_of(entry) > version:
                return entries[:count]
        return entries

    # Snapshots

    def snapshot(self) -> Snapshot:
        """Return a copy of the present state."""
        values, sessions = dict(self.machine.values), dict(self.machine.sessions)
        return Snapshot(*self.last_place(), values, sessions, dict(self.machine.results))

    def install(self, snapshot: Snapshot) -> None:
        """Replace the state, and the log up to the snapshot's index; what follows stays if it fits.

        Figure 13, steps 6 to 8.
        """
        fits = self.log.holds(snapshot.index, snapshot.term)
        kept = self.log.entries[snapshot.index - self.log.snapshot_index :] if fits else []
        self.restart(snapshot, kept)

    def restart(self, snapshot: Snapshot, entries: list[Entry]) -> None:
        """Replace the state by a snapshot, and the log by the entries that follow it."""
        self.log.restart(snapshot.index, snapshot.term, entries)
        self.machine.restore(dict(snapshot.values), dict(snapshot.sessions), snapshot.results)
        self.commit_index = snapshot.index
        self._installed, self._compacted = snapshot, None
        self._shrunk_at = self._peak_size = 0

    @property
    def has_shrunk(self) -> bool:
        """Tell whether the log has entries that have made the state much smaller."""
        return self._shrunk_at > self.log.snapshot_index

    def compact(self, last: int) -> None:
        """Move the first entries of a long log into the snapshot, at most up to `last` (§7).

        A tenth stays for followers that are a little behind. If there are far too many, they go in
        parts, the next one when the disk takes the last: no save may take long. A part is larger
        than what is being saved now: so the log does not grow under load.

        A delete frees its space on the disk only here, so a state that has shrunk is a reason too.
        """
        log, limits = self.log, self.limits
        saved, start = log.saved_index, log.snapshot_index
        last = min(last, self.commit_index, saved)
        count, size = limits.snapshot_after, limits.snapshot_after_size
        has_shrunk = self.has_shrunk and self._shrunk_at <= last
        if self._compacted or not (has_shrunk or log.reaches(start + 1, last, count, size)):
            return
        count, size = count + log.last_index - saved, size + log.size(saved + 1, log.last_index)
        last = start + len(log.batch(start + 1, last, count, size))
        index = log.tail(last, limits.snapshot_after // 10, limits.snapshot_after_size // 10)
        index = max(index, start + 1)  # even if the next entry alone is larger than a part
        index = max(index, min(self._shrunk_at, last))
        # Only what these entries have changed: the disk has the rest.
        leaving = log.entries[: index - start]
        results = self.machine.take_results(start + 1, leaving)
        values, sessions = self.machine.take_changes(start + 1, leaving)
        self._compacted = Snapshot(index, log.term(index), values, sessions, results)
        log.compact(index)

    # The disk

    def is_unsaved(self, last_index: int) -> bool:
        """Tell whether there are changes that no save has taken; later entries do not count."""
        has_snapshot = bool(self._installed or self._compacted)
        has_entries = self.log.first_unsaved <= last_index
        return has_snapshot or has_entries or self.peer_versions != self._taken_versions

    def take_unsaved(self, current_term: int, voted_for: int | None) -> Unsaved:
        """Take the changes, and return them with the rest of the persistent state."""
        first_index, entries = self.log.take_unsaved()
        changes = self._installed, first_index, entries, self._compacted
        self._installed = None
        self._compacted = None
        self._taken_versions = self.peer_versions
        return Unsaved(current_term, voted_for, *changes, self.peer_versions)
