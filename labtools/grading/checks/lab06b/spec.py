"""Lab 6b as a specification: the log and the store, added to that of lab 6."""

from dataclasses import dataclass, replace
from enum import Enum
from typing import Any, NamedTuple

from labtools.grading.checks.lab06 import spec
from labtools.grading.checks.lab06.spec import LEADER, Allowed


class Why(Enum):
    FITS = "R7", "it has the entry before these"
    GAP = "R7", "its log ends before the previous index"
    OTHER_TERM = "R7", "its entry at the previous index has another term"
    KEEPS = "R9", "it has the entry before these, and keeps those that it has"
    CONFLICT = "R9", "it has the entry before these, and replaces those that conflict"
    COMPARES = "R10", "a vote goes to a log that ends in a later term, or in the same and no sooner"
    APPENDS = "R2", "a leader appends a write, and may begin with an empty entry"
    STORES = "R5", "its store has the committed entries, or the first of them"


class Entry(NamedTuple):
    term: int
    key: str = ""  # An entry without a key changes no store.
    value: str = ""


@dataclass(frozen=True)
class Server(spec.Server):
    index_first: bool = False  # how its votes compare logs; R10 accepts both ways
    log: tuple[Entry, ...] = ()
    commit: int = 0
    applied: int = 0  # Its store has at least so many entries.
    match: frozenset[tuple[int, int]] = frozenset()  # (peer, index), confirmed to this leader
    writes: frozenset[tuple[str, str]] = frozenset()  # (key, value), asked for and not appended

    def term_at(self, index: int) -> int | None:
        return None if index > len(self.log) else self.log[index - 1].term if index else 0

    def request_vote(self, request: Any) -> Allowed:
        own = self.term_at(len(self.log)), len(self.log)
        other = request.last_term, request.last_index
        results = [other[::-1] >= own[::-1] if self.index_first else other >= own]
        if self.index_first and other[1] == own[1] and other != own:
            results.append(False)
        for why, (term, result), s in super().request_vote(request):
            if why is spec.Why.FIRST_VOTE and result and (self.log or other != own):
                for granted in results:
                    yield Why.COMPARES, (term, granted), s if granted else self.observe(term)
            else:
                yield why, (term, result), s

    def append_entries(self, request: Any) -> Allowed:
        for why, (term, result), s in super().append_entries(request):
            if not result:
                yield why, (term, False), s
            elif (found := s.term_at(request.previous)) != request.previous_term:
                yield Why.GAP if found is None else Why.OTHER_TERM, (term, False), s
            else:
                own, new = s.log[request.previous :], request.entries
                is_conflict = own[: len(new)] != new[: len(own)]
                why = Why.CONFLICT if is_conflict else Why.KEEPS if own else Why.FITS
                log = s.log[: request.previous] + (new if is_conflict else max(own, new, key=len))
                commit = max(s.commit, min(request.commit, request.previous + len(new)))
                yield why, (term, True), replace(s, log=log, commit=commit)

    def get_val(self, key: str) -> Allowed:
        for count in range(self.applied, self.commit + 1):
            store = {entry.key: entry.value for entry in self.log[:count]}
            yield Why.STORES, store.get(key), replace(self, applied=count)

    def may_return_true(self, key: str, value: str) -> bool:
        """Tell whether the entry of a SetVal is committed (R2, R11)."""
        return any(entry[1:] == (key, value) for entry in self.log[: self.commit])

    def may_send(self, request: Any) -> bool:
        """Tell whether a leader's request has a piece of its log (R3), and no later commit."""
        piece = self.log[request.previous :][: len(request.entries)]
        is_own = (self.term_at(request.previous), piece) == (request.previous_term, request.entries)
        return is_own and request.commit <= self.commit

    def reply(self, peer: int, request: Any, term: int, result: bool) -> Any:
        s = super().reply(peer, request, term, result)
        is_own = hasattr(request, "entries") and (s.role, s.term) == (LEADER, request.term)
        if not (is_own and result):
            return s
        index = request.previous + len(request.entries)
        s = replace(s, match=s.match | {(peer, index)})
        for n in range(index, s.commit, -1):  # R4
            copies = 1 + len({it for it, last in s.match if last >= n})
            if copies >= s.majority and s.term_at(n) == s.term:
                return replace(s, commit=n)
        return s

    def by_itself(self) -> Allowed:
        yield from super().by_itself()
        empty = [] if self.term_at(len(self.log)) == self.term else [("", "")]
        for write in [*sorted(self.writes), *empty] if self.role == LEADER else ():
            log = (*self.log, Entry(self.term, *write))
            yield Why.APPENDS, None, replace(self, log=log, writes=self.writes - {write})

    def lead(self) -> Any:
        return replace(super().lead(), match=frozenset())
