"""Tell a placeholder at the start of an AppendEntries from the entries after it (R3 of lab 6b).

Many logs begin with a placeholder, so that entries count from 1. No leader has appended it, and the
other rules would get each index wrong if they took it for an entry. A request that has it may be:

    previous  entries               an empty log    verdict
    index                           ends at
      -1      placeholder, 1, 2     0               right: the placeholder is left out
       0      placeholder, 1, 2     0               wrong: it stands in the place of entry 1
       0      placeholder, 2, 3     1               right, but its commit index may count either way

In the last two cases the indexes are not known, so logs are no longer judged. The same holds if an
entry only may be a placeholder, as when its term cannot be read.
"""

import itertools
import math
from enum import Enum, auto

from labtools.records.calls import Call
from labtools.rules.coverage import Coverage
from labtools.rules.messages import numbers
from labtools.rules.raft_entries import Entries, entry_texts, named_term, unnamed_numbers
from labtools.rules.requests import Sent
from labtools.rules.violations import Requirement, Violation, Violations


class _Kind(Enum):
    ENTRY = auto()
    PLACEHOLDER = auto()  # No leader has had its term.
    UNCLEAR = auto()


class Placeholders:
    """Reads each request before `Entries` does."""

    def __init__(self, entries: Entries, coverage: Coverage) -> None:
        self.hide_indexes = False  # From now on, it is not known which index an entry has.
        self._entries = entries
        self._coverage = coverage
        self._first_term = math.inf  # the lowest in which a server has stood or led
        self._empty_log: tuple[int, int] | None = None  # its last index and term, in a RequestVote
        self._is_reported = False

    def asked(self, vote: Sent) -> None:
        """Take a RequestVote that has begun. The first one is from an empty log."""
        self._first_term = min(self._first_term, vote.term)
        values = numbers(vote.call.requests[0])
        if not self._empty_log and len(values) >= 4:
            self._empty_log = values[2], values[3]

    def count_in(self, request: Sent) -> int:
        """Take an AppendEntries that has begun; return how many placeholders it begins with."""
        self._first_term = min(self._first_term, request.term)
        texts = self._first_texts(request)
        kinds = (self._kind_of(text, request) for text in texts)
        suspects = list(itertools.takewhile(lambda kind: kind is not _Kind.ENTRY, kinds))
        if _Kind.UNCLEAR in suspects:
            self.hide_indexes = True
            return 0
        if texts:
            self._coverage.note(Requirement.SEND_ENTRIES)
        if suspects:
            previous_index, _ = _previous(request)
            self.hide_indexes |= previous_index + len(suspects) != self._certain_empty_index()
        return len(suspects)

    def judge(self, request: Sent, count: int) -> Violations:
        """Judge an AppendEntries that begins with this many placeholders."""
        if not count or not self._empty_log or self._is_reported:
            return
        previous_index, _ = _previous(request)
        empty_index, _ = self._empty_log
        index = previous_index + count
        # Some count otherwise in RequestVote than in AppendEntries, so either way will do.
        if index <= empty_index or index == self._entries.empty_index:
            return
        # Alone it shifts no entry, and some send a blank entry to say that there is none.
        if count < len(entry_texts(request.call.requests[0])):
            self._is_reported = True
            yield _violation(request.call, index, count, empty_index)

    def _first_texts(self, request: Sent) -> list[str]:
        """Return the entries of a request if they begin a log, and otherwise none."""
        message = request.call.requests[0]
        if len(numbers(message)) < 5:
            return []
        empty_index = self._empty_log[0] if self._empty_log else None
        if not self._entries.is_start(*_previous(request), empty_index):
            return []
        return entry_texts(message)

    def _certain_empty_index(self) -> int | None:
        """Return the index before the first entry, if it is known how commits count from there."""
        if self._entries.are_numbered:
            return self._entries.empty_index
        counts_as_the_task = self._empty_log and self._empty_log[0] == 0
        return 0 if counts_as_the_task else None

    def _kind_of(self, text: str, request: Sent) -> _Kind:
        term = named_term(text, request.call.requests[0])
        if term is not None and self._first_term <= term <= 0:
            return _Kind.UNCLEAR  # This program has leaders of the term that others use for none.
        if self._entries.write_in(text):
            return _Kind.ENTRY
        if term is None:
            return self._kind_by_numbers(text, request)
        if term <= 0:
            return _Kind.PLACEHOLDER
        _, previous_term = _previous(request)
        is_in_empty_log = self._empty_log and self._empty_log[1] == term == previous_term
        return _Kind.UNCLEAR if is_in_empty_log else _Kind.ENTRY

    def _kind_by_numbers(self, text: str, request: Sent) -> _Kind:
        """Tell a new leader's empty entry from a placeholder, if no name shows its term."""
        found = unnamed_numbers(text)
        if not any(1 <= number <= request.term for number in found):
            return _Kind.UNCLEAR
        # "0 1" is the entry 0 of term 1, or a placeholder of term 0 at index 1.
        previous_index, _ = _previous(request)
        is_in_empty_log = self._empty_log and previous_index < self._empty_log[0]
        return _Kind.UNCLEAR if is_in_empty_log and min(found) <= 0 else _Kind.ENTRY


def _previous(request: Sent) -> tuple[int, int]:
    """Return the previous index and term of an AppendEntries, as the program counts."""
    index, term = numbers(request.call.requests[0])[2:4]
    return index, term


def _violation(call: Call, index: int, count: int, empty_index: int) -> Violation:
    request = call.requests[0]
    term = named_term(entry_texts(request)[count - 1], request)
    return Violation(
        Requirement.SEND_ENTRIES,
        server=call.sender,
        call=call,
        expected="a request carries the entries from the next index on, each with the term of the"
        " leader that has appended it; a placeholder before the first entry is not one of them",
        seen=f"{call.sender} sends an entry of term {term} as entry {index}, though no leader has"
        f" had that term, and an empty log ends at index {empty_index}",
        evidence=[call],
    )
