"""Lab 6b as a specification: the log and the store, added to that of lab 6."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Self

from labtools.rules.specs import lab6
from labtools.rules.specs.lab6 import LEADER, AppendEntries, Entry, Request, RequestVote


@dataclass(frozen=True)
class Server(lab6.Server):
    index_first: bool = False  # Its votes so far fit comparing the index first, which R10 accepts.
    log: tuple[Entry, ...] = ()
    commit: int = 0
    applied: int = 0  # Its store has at least so many entries.
    match: frozenset[tuple[int, int]] = frozenset()  # (peer, index), confirmed to this leader
    writes: frozenset[Entry] = frozenset()  # that this leader has been asked to append

    def term_at(self, index: int) -> int | None:
        if not 0 <= index <= len(self.log):
            return None
        return self.log[index - 1].term if index else 0

    @property
    def end(self) -> tuple[int, int]:
        """The index and the term of its last entry."""
        return len(self.log), self.term_at(len(self.log)) or 0

    def request_vote(self, request: RequestVote) -> Iterator[tuple[str, bool, Self]]:
        """Vote only for a log that is at least as up to date (R10).

        The task's own answer is always allowed, and comes first. Once that answer has shown that
        a server does not compare the index first, it is the only one.
        """
        index, term = self.end
        is_older = (request.last_term, request.last_index) < (term, index)
        by_term = list(self._vote(request, is_older))
        by_index = list(self._vote_by_index(request)) if self.index_first else []
        for why, result, after in by_term:
            fits_the_habit = any(result == other for _, other, _ in by_index)
            yield why, result, replace(after, index_first=fits_the_habit)
        yield from by_index

    def _vote_by_index(self, request: RequestVote) -> Iterator[tuple[str, bool, Self]]:
        index, term = self.end
        is_older = (request.last_index, request.last_term) < (index, term)
        yield from self._vote(request, is_older)
        if request.last_index == index and request.last_term != term:  # Some want the same entry.
            yield "the candidate's last entry is another", False, self

    def _vote(self, request: RequestVote, is_older: bool) -> Iterator[tuple[str, bool, Self]]:
        index, term = self.end
        own = f"its own, which ends at index {index}, term {term}"
        if is_older:
            yield f"the candidate's log is older than {own}", False, self
            return
        for why, result, after in super().request_vote(request):
            reason = f"{why}, and the candidate's log is at least as new as {own}"
            yield reason if result else why, result, after

    def append_entries(self, request: AppendEntries) -> Iterator[tuple[str, bool, Self]]:
        """Take entries that fit (R7), replace those that conflict (R9), and commit (R5)."""
        _, _, follower = next(super().append_entries(request))
        found = follower.term_at(request.previous)
        if found is None:
            yield f"its log ends at index {len(follower.log)}", False, follower
        elif found != request.previous_term:
            yield f"its entry {request.previous} is of term {found}", False, follower
        else:
            own = follower.log[request.previous :]
            new = request.entries
            is_conflict = own[: len(new)] != new[: len(own)]
            tail = new if is_conflict else max(own, new, key=len)
            log = follower.log[: request.previous] + tail
            commit = max(follower.commit, min(request.commit, request.last))
            why = f"its log agrees with the leader's up to index {request.previous}"
            yield why, True, replace(follower, log=log, commit=commit)

    def get_val(self, key: str) -> Iterator[tuple[str | None, Self]]:
        """Answer from a store that has the committed entries, or the first of them (R5, R6)."""
        for count in range(self.applied, self.commit + 1):
            store = {entry.key: entry.value for entry in self.log[:count]}
            yield store.get(key), replace(self, applied=count)

    def lead(self) -> Self:
        return replace(super().lead(), match=frozenset(), writes=frozenset())

    def appends(self) -> Iterator[Self]:
        """Yield what a leader may do unseen: append a write, or begin with an empty entry (R2)."""
        if self.role == LEADER:
            empty = [] if self.end[1] == self.term else [Entry(self.term)]
            for entry in (*sorted(self.writes), *empty):
                yield replace(self, log=(*self.log, entry), writes=self.writes - {entry})

    def may_send(self, request: AppendEntries) -> bool:
        """Tell whether a leader's request has a piece of its log (R3)."""
        piece = self.log[request.previous : request.last]
        return (self.term_at(request.previous), piece) == (request.previous_term, request.entries)

    def copies(self, index: int) -> int:
        """Return how many servers a leader knows to have an entry, itself included."""
        return 1 + len({peer for peer, last in self.match if last >= index})

    def reply(self, peer: int, request: Request, term: int, result: bool) -> Self:
        """Count the entries of a request that has succeeded (R3), and commit (R4)."""
        after = super().reply(peer, request, term, result)
        is_own = result and (after.role, after.term) == (LEADER, request.term)
        if not (is_own and isinstance(request, AppendEntries)):
            return after
        after = replace(after, match=after.match | {(peer, request.last)})
        for index in range(min(request.last, len(after.log)), after.commit, -1):
            # No later leader can lack what every server has, whatever its term is (§5.4.2).
            needed = after.majority if after.term_at(index) == after.term else after.size
            if after.copies(index) >= needed:
                return replace(after, commit=index)
        return after
