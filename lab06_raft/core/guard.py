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

from .protocol import AppendEntriesRequest, Call, Headers, Reply, Request, Unsaved
from .raft import Raft


class Guard(Protocol):
    """What serving/node.py asks of a guard. Times are in seconds."""

    @property
    def is_recovering(self) -> bool:
        """Whether this server knows that it lacks data which it may once have had."""

    def start(self) -> None:
        """Apply what is known to be committed."""

    def tick(self, now: float) -> None:
        """Do as Raft.tick, as far as this server may."""

    def headers(self, request: Request | None) -> Headers:
        """Return what goes with a request of this server, or with any reply."""

    def admits_request(self, request: Request, headers: Headers, now: float) -> bool:
        """Tell whether the core may answer a request."""

    def note_answered(self, request: Request) -> None:
        """Note that the core has answered it, which may end the recovery."""

    def admits_reply(self, call: Call, reply: Reply, headers: Headers, now: float) -> bool:
        """Tell whether the core may take a reply now."""

    def note_failure(self, call: Call, is_refused: bool, now: float) -> None:
        """Note that a call has failed; `is_refused` if no process listens at the peer's port."""

    def is_unsaved(self, is_idle: bool) -> bool:
        """Tell whether the guard needs a save."""

    def add_record(self, unsaved: Unsaved) -> Unsaved:
        """Return the core's change together with what the guard saves."""


def has_caught_up(raft: Raft, request: Request) -> bool:
    """Tell whether step 2 is done, now that the core has answered this request."""
    if not isinstance(request, AppendEntriesRequest) or request.term != raft.current_term:
        return False
    return raft.log.holds(request.leader_commit, request.term)
