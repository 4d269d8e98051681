"""A leader makes the followers' logs like its own (§5.3), and tells whether it still leads (§8).

At most one call with entries, or with a piece of a snapshot, is under way to each follower. Entries
that are added meanwhile go with the next one. Heartbeats go out in any case: without entries, while
such a call is under way.
"""

from dataclasses import dataclass

from .commands import AnyEntry, Entry, in_term
from .protocol import (
    AppendEntriesReply,
    AppendEntriesRequest,
    Call,
    InstallSnapshotReply,
    InstallSnapshotRequest,
    Place,
    Read,
)
from .replica import Replica
from .snapshots import Outgoing

# For a follower that lags, the log may grow to these multiples of the limits for a snapshot.
_LAG_ENTRIES_FACTOR = 10  # of Limits.snapshot_after
_LAG_SIZE_FACTOR = 40  # of Limits.snapshot_after_size


@dataclass
class Follower:
    """What the leader knows about one follower (Figure 2, volatile state on leaders)."""

    next_index: int  # of the next entry to send
    match_index: int = 0  # of the last entry known to be on its disk
    answered_round: int = 0  # the last round of heartbeats that it has answered
    under_way: Call | None = None  # the call with entries or a piece
    outgoing: Outgoing | None = None  # the snapshot that it is being sent
    is_away: bool = False  # a call had no reply: until it answers again, it gets only heartbeats

    @property
    def is_answering(self) -> bool:
        """Tell whether it has answered in this term, and no call to it has been lost since."""
        return self.answered_round > 0 and not self.is_away


class Leadership:
    """One server's time as the leader of a term.

    Args:
        term: its term. node_id: its id. peers: the ids of the others.
        quorum: the number of servers that is a majority.
        replica: its log. outbox: the list that takes the calls to make.
    """

    def __init__(
        self,
        term: int,
        node_id: int,
        peers: list[int],
        quorum: int,
        replica: Replica,
        outbox: list[Call],
    ):
        self.term = term
        self.node_id = node_id
        self.quorum = quorum
        self.replica = replica
        self.log = replica.log
        self.limits = replica.limits
        self.outbox = outbox
        self.followers = {peer: Follower(self.log.last_index + 1) for peer in peers}
        self.round = 0
        # When this no-op is committed, all entries of earlier terms before it are, too (§8).
        self.log.append([Entry(term)])
        self.start_index = self.log.last_index
        # Later entries wait for `replicate` or `broadcast`.
        self.released_index = self.log.last_index

    # Clients

    def propose(self, command: AnyEntry, *more: AnyEntry) -> Place | None:
        """Append commands while not too many wait; return the last one's place if that is appended.

        They wait for their commit, or for the disk of this server, which may hang. They go out with
        the next `replicate` or `broadcast`.
        """
        done, log = min(self.replica.commit_index, self.log.saved_index), self.log
        room = self.limits.waiting_entries - (log.last_index - done)
        if room <= 0 or log.size(done + 1, log.last_index) >= self.limits.waiting_size:
            return None
        log.append([in_term(it, self.term) for it in (command, *more)[:room]])
        return Place(log.last_index, self.term) if len(more) < room else None

    def start_read(self) -> Read:
        """Begin a read (ReadIndex): note the commit index, and send a round of heartbeats (§8)."""
        self.broadcast()
        return Read(self.term, self.round, max(self.replica.commit_index, self.start_index))

    def is_confirmed(self, read: Read) -> bool:
        """Tell whether the values hold all that was committed before this read began (§8)."""
        answered = sum(peer.answered_round >= read.round for peer in self.followers.values())
        return answered + 1 >= self.quorum and self.replica.commit_index >= read.index

    # Calls

    def broadcast(self) -> None:
        """Send AppendEntries to all: the heartbeat, with whatever each follower still misses."""
        self.round += 1
        self.released_index = self.log.last_index
        for peer in self.followers:
            if not self._send_missing(peer):
                self._send_entries(peer, ())

    def replicate(self) -> None:
        """Send new entries to each follower; one that still has to answer gets them after that."""
        self.released_index = self.log.last_index
        for peer in self.followers:
            self._send_missing(peer)

    def _send_missing(self, peer: int) -> bool:
        """Send what a follower misses; return False if it misses nothing, or cannot take it now."""
        follower = self.followers[peer]
        is_busy = follower.under_way or follower.is_away
        if is_busy or follower.next_index > self.released_index:
            return False
        if entries := self._next_entries(peer):
            follower.under_way = self._send_entries(peer, entries)
        elif follower.next_index <= self.replica.commit_index:
            follower.under_way = self._send_piece(peer)
        return follower.under_way is not None

    def _next_entries(self, peer: int) -> tuple[Entry, ...]:
        """Return a follower's next entries, as far as the log has them and it can apply them."""
        first, limits = self.followers[peer].next_index, self.limits
        if first <= self.log.snapshot_index:
            return ()
        batch = self.log.batch(first, self.released_index, limits.batch_entries, limits.batch_size)
        return self.replica.applicable_at(peer, batch)

    def _send_entries(self, peer: int, entries: tuple[Entry, ...]) -> Call:
        prev = max(self.followers[peer].next_index - 1, self.log.snapshot_index)
        prev_term, commit_index = self.log.term(prev), self.replica.commit_index
        return self._send(
            peer,
            AppendEntriesRequest(self.term, self.node_id, prev, prev_term, entries, commit_index),
        )

    def _send_piece(self, peer: int) -> Call:
        """Send the next piece of a snapshot (§7); the log must still hold what follows it."""
        follower = self.followers[peer]
        if not follower.outgoing or follower.outgoing.snapshot.index < self.log.snapshot_index:
            follower.outgoing = Outgoing(self.replica.snapshot(), self.limits)
        return self._send(peer, follower.outgoing.piece(self.term, self.node_id))

    def _send(self, peer: int, request: AppendEntriesRequest | InstallSnapshotRequest) -> Call:
        call = Call(peer, request, self.round)
        self.outbox.append(call)
        return call

    # Replies

    def call_lost(self, call: Call) -> None:
        """Note that a call has got no reply."""
        self._end(call).is_away = True

    def _end(self, call: Call) -> Follower:
        follower = self.followers[call.peer]
        if follower.under_way is call:
            follower.under_way = None
        return follower

    def append_entries_reply(self, call: Call, reply: AppendEntriesReply) -> None:
        """Note what the follower holds, and send what it still misses (§5.3)."""
        was_away = self.followers[call.peer].is_away
        follower, request = self._note_answer(call), call.request
        next_index = follower.next_index
        if reply.success:
            self._note_match(follower, request.prev_log_index + len(request.entries))
        elif next_index > self.log.snapshot_index:
            follower.next_index = max(1, min(next_index, reply.conflict_index))
            # It may have lost its disk, and with it the entries that it has acknowledged.
            follower.match_index = min(follower.match_index, follower.next_index - 1)
        if was_away or follower.next_index != next_index:
            self._send_missing(call.peer)

    def install_snapshot_reply(self, call: Call, reply: InstallSnapshotReply) -> None:
        """Send the next piece, or the entries that follow the snapshot (§7)."""
        follower = self._note_answer(call)
        outgoing, index = follower.outgoing, call.request.last_included_index
        if not outgoing or outgoing.snapshot.index != index:
            return
        if reply.installed:
            self._note_match(follower, index)
        else:
            outgoing.go_on(reply.offset)
        self._send_missing(call.peer)

    def _note_answer(self, call: Call) -> Follower:
        follower = self._end(call)
        follower.is_away = False
        follower.answered_round = max(follower.answered_round, call.round)
        return follower

    def _note_match(self, follower: Follower, index: int) -> None:
        """Note that a follower has the log up to an index; commit what a majority has now."""
        follower.match_index = max(follower.match_index, index)
        follower.next_index = max(follower.next_index, index + 1)
        if follower.outgoing and follower.next_index > follower.outgoing.snapshot.index:
            follower.outgoing = None  # it is there, though its last reply may be lost
        self.advance_commit_index()

    def advance_commit_index(self) -> None:
        """Commit what a majority has on disk (Figure 2, Rules for Servers: Leaders)."""
        matches = (follower.match_index for follower in self.followers.values())
        index = sorted([self.log.saved_index, *matches], reverse=True)[self.quorum - 1]
        if index > self.replica.commit_index and self._may_commit(index):
            self.replica.commit(index)

    def _may_commit(self, index: int) -> bool:
        """Only entries of the own term are committed by counting (§5.4.2, Figure 8)."""
        return self.log.term(index) == self.term

    def compact(self) -> None:
        """Compact the log, but keep what the followers still have to get, up to a limit.

        Else one that has just got a snapshot might need the next one at once, again and again.
        But the space of deleted values does not wait for a follower that is away.
        """
        last, start = self.replica.commit_index, self.log.snapshot_index
        count, size = self.limits.snapshot_after, self.limits.snapshot_after_size
        frees = self.replica.has_shrunk
        if not (frees or self.log.reaches(start + 1, last, count, size)):
            return
        most_entries = _LAG_ENTRIES_FACTOR * count
        largest_size = _LAG_SIZE_FACTOR * size
        if not self.log.reaches(start + 1, last, most_entries, largest_size):
            held = (self._held(it) for it in self.followers.values() if not (frees and it.is_away))
            # 0: not known yet. One that is behind the log needs a snapshot in any case.
            last = min([last, *(index for index in held if index and index >= start)])
        self.replica.compact(last)

    def _held(self, follower: Follower) -> int:
        """Return the last entry that a follower holds, or will hold when it has its snapshot.

        A snapshot does not count while its follower is away and has no piece of it.
        """
        if follower.outgoing and (follower.outgoing.has_begun or not follower.is_away):
            return follower.outgoing.snapshot.index
        return follower.match_index
