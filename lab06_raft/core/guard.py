"""What stands between the network and the core, because servers can lose their data.

Raft assumes that a server never forgets a vote or an entry. One that has forgotten looks like a new
one. It would vote for any log, and so help to elect a leader that lacks entries which it has once
acknowledged. So a guard lets such a server *recover* before it counts like any other:
  1. It asks its peers for their terms, and takes no entries until enough of them have answered. It
     may have helped to depose the leader that now calls it.
  2. It copies the leader's log, up to a committed entry of the leader's own term. It then has every
     committed entry that it can have acknowledged before the loss.
This assumes that no call or election lasts from before the loss until after the new start.

A server with a data directory has the guard of disk_guard.py, any other that of memory_guard.py.
The second has shortcuts, since there every start is a loss.
"""

from typing import Protocol

from .protocol import (
    AppendEntriesRequest,
    Call,
    Headers,
    InstallSnapshotRequest,
    Reply,
    Request,
    Unsaved,
)
from .raft import Raft

type LeaderRequest = AppendEntriesRequest | InstallSnapshotRequest


class Guard(Protocol):
    """What serving/node.py asks of a guard. Times are in seconds.

    A request is reconciled first. Then the core answers it if the guard admits it, and otherwise it
    is turned away. A reply is reconciled and admitted likewise.
    """

    has_disk: bool

    # Questions, which change nothing

    @property
    def has_caught_up(self) -> bool:
        """Whether this process has applied all that was committed before its start."""

    @property
    def is_recovering(self) -> bool:
        """Whether this server knows that it lacks data which it may once have had."""

    @property
    def reason_to_wait(self) -> str:
        """Why this server takes no command of a client, although there is a leader; or ""."""

    def headers(self, request: Request | None) -> Headers:
        """Return what goes with a request of this server, or with any reply."""

    def admits_request(self, request: Request, headers: Headers) -> bool:
        """Tell whether the core may answer a request."""

    def admits_reply(self, call: Call, headers: Headers) -> bool:
        """Tell whether the core may take a reply."""

    def is_unsaved(self, is_idle: bool) -> bool:
        """Tell whether the guard needs a save."""

    # Steps

    def start(self) -> None:
        """Apply what is known to be committed."""

    def tick(self, now: float, living: set[int]) -> None:
        """Do as Raft.tick, as far as this server may; the `living` peers show signs of life."""

    def reconcile_request(self, request: Request, headers: Headers, now: float) -> None:
        """Compare the sender's data with this server's, and act on a difference.

        A server with a disk may find that it has lost its data. One without may drop its log.
        """

    def reconcile_reply(self, call: Call, reply: Reply, headers: Headers, now: float) -> None:
        """Do the same for the sender of a reply."""

    def note_answered(self, request: Request, headers: Headers, now: float) -> None:
        """Note that the core has answered a request, which may end the recovery."""

    def turn_away(self, request: Request, headers: Headers, now: float) -> None:
        """Do what is due in place of an answer."""

    def note_failure(self, call: Call, is_refused: bool) -> None:
        """Note that a call has failed; `is_refused` if no process listens at the peer's port."""

    def begin_writing_if_safe(self, now: float) -> None:
        """After a call has ended: let a caretaker write, if its election has shown that it may."""

    def add_record(self, unsaved: Unsaved) -> Unsaved:
        """Return the core's change together with what the guard saves."""


def has_caught_up(raft: Raft, request: Request) -> bool:
    """Tell whether step 2 is done, now that the core has answered this request."""
    if not isinstance(request, AppendEntriesRequest) or request.term != raft.current_term:
        return False
    is_applied = raft.commit_index >= request.leader_commit
    return is_applied and raft.log.holds(request.leader_commit, request.term)


def has_committed_as_leader(raft: Raft) -> bool:
    """Tell whether this server leads and has applied its no-op, and so all earlier entries (§8)."""
    return raft.leadership is not None and raft.commit_index >= raft.leadership.start_index
