"""Lab 6b: the log of a fake leader, and how a report shows logs."""

from dataclasses import dataclass

from labtools.author import Box, RowsPicture
from labtools.rules.specs.lab6 import ME, AppendEntries, Entry, Request, RequestVote
from labtools.rules.specs.lab6b import Server

_CAPTION = (
    "The logs at the wrong step, as the steps require them. t2 x=5 is an entry of term 2 that"
    " sets x to 5. A box is solid if that server may treat it as committed, and open otherwise."
)


def text_of(entry: Entry) -> str:
    return f"{entry.key}={entry.value}" if entry.key else "empty"


def shared(log: tuple[Entry, ...], other_log: tuple[Entry, ...]) -> int:
    """Return how many entries two logs have in common."""
    for i, (entry, other_entry) in enumerate(zip(log, other_log, strict=False)):
        if entry != other_entry:
            return i
    return min(len(log), len(other_log))


@dataclass
class FakeLeader:
    """A peer that leads a term. Each of its requests is a piece of its log."""

    term: int
    id: int
    log: tuple[Entry, ...]
    commit: int

    def request(self, after: int, count: int = 0) -> AppendEntries:
        before = self.log[after - 1].term if after else 0
        entries = self.log[after : after + count]
        return AppendEntries(self.term, self.id, after, before, entries, self.commit)


def log_in(request: Request) -> str:
    """Return what a request says of its sender's log."""
    if isinstance(request, RequestVote):
        return f"last entry {request.last_index} of term {request.last_term}"
    entries = ", ".join(f"t{entry.term} {text_of(entry)}" for entry in request.entries)
    is_start = request.previous == request.previous_term == 0
    previous = 0 if is_start else f"{request.previous} of term {request.previous_term}"
    return f"after {previous}, [{entries}], commit {request.commit}"


def picture_of(server: Server, leader: FakeLeader) -> RowsPicture | None:
    def row(owner: Server | FakeLeader) -> list[Box]:
        return [
            Box(f"t{entry.term} {text_of(entry)}", entry.term, solid=index <= owner.commit)
            for index, entry in enumerate(owner.log, 1)
        ]

    rows = {f"server {ME}": row(server)}
    if leader.term == server.term and leader.log != server.log:
        rows[f"server {leader.id}, the leader"] = row(leader)
    return RowsPicture(_CAPTION, rows) if any(rows.values()) else None
