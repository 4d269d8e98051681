"""Lab 6b: read from a run which server was sent which entry, and what the clients were told.

Students choose the form of an entry, and count from 0, 1 or -1. But each write of the grader has a
key and a value that stand nowhere else, so it is recognised in any form that has them as text.
Indices and terms are used only where the run itself shows that they mean what the task says.
"""

import functools
import math
import re
from collections import defaultdict
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from google.protobuf.message import Message

from labtools.author import Call
from labtools.grading.checks.lab06.programs.runs import Run
from labtools.records.messages import flat, unfold
from labtools.rules.messages import numbers, stated_result
from labtools.rules.requests import Sent, is_student

_PAIR = re.compile(r"([a-z]{7}) (\d{7})\b")  # as store.pair makes them


def _text(value: object) -> str:
    return " ".join(map(str, flat(unfold(value)))) if isinstance(value, Message) else str(value)


@dataclass(eq=False)
class Write:
    """A key and a value, with each SetVal that a client has made for them."""

    key: str
    value: str
    calls: list[Call] = field(default_factory=list)
    acknowledgement: Call | None = None  # the first that has returned True
    is_single: bool = True  # no retry can have put it into the log twice

    def is_in(self, text: str) -> bool:
        return self.key in text and self.value in text

    def __str__(self) -> str:
        return f"{self.key}={self.value}"


class Read(NamedTuple):
    """A GetVal that has returned the value of a write, or False."""

    key: str
    write: Write | None
    call: Call


class Entry(NamedTuple):
    position: int  # one more than the previous index, however that counts
    term: int  # 0 if it is not stated
    write: Write | None  # None for another entry, such as a new leader's no-op


class Append(NamedTuple):
    """An AppendEntries of one of the submission's servers."""

    sent: Sent
    writes: set[Write]
    previous: int
    previous_term: int
    commit: int
    entries: list[Entry]

    @property
    def last(self) -> int:
        return self.previous + len(self.entries)

    def is_taken(self, time: float) -> bool:
        """Tell whether its receiver may have had its entries at this time."""
        return 0 < self.sent.call.delivered < time and self.sent.result is not False


def _entries_in(request: Any) -> list[Any]:
    """Return the items of the only field that can hold entries: a list, or a message."""
    found = []
    for each in sorted(request.DESCRIPTOR.fields, key=lambda it: it.number)[1:]:
        value = getattr(request, each.name)
        if isinstance(value, Message):
            found.append([value] if request.HasField(each.name) else [])
        elif hasattr(value, "append"):
            found.append(list(value))
    return found[0] if len(found) == 1 else []


def _term_of(entry: Any) -> int:
    names = [it.name for it in entry.DESCRIPTOR.fields] if isinstance(entry, Message) else []
    terms = [getattr(entry, name) for name in names if "term" in name.lower()]
    return terms[0] if len(terms) == 1 and isinstance(terms[0], int) else 0


@functools.lru_cache(maxsize=2**14)  # each invariant reads the whole history
def _parts(call: Call) -> tuple[list[int], str, list[tuple[int, str]]]:
    """Return the numbers of an AppendEntries after the id, its text, and each (term, entry)."""
    request = call.requests[0]
    entries = [(_term_of(entry), _text(entry)) for entry in _entries_in(request)]
    return [*numbers(request), 0, 0, 0][2:5], _text(request), entries


class Logs:
    """The writes, reads and AppendEntries of a run, as far as Raft's promises hold for them."""

    def __init__(self, run: Run) -> None:
        self.run, self.writes = run, self._writes(run)
        self.appends = [self._append(it) for it in run.beats if is_student(it.call.sender)]
        self.has_terms = self._has_terms()
        self.has_positions = self._has_positions()
        self.end = min([run.end, *self._elections_by_index()])
        self.appends = [it for it in self.appends if it.sent.call.began < self.end]
        between = {run.names.get(call.method) for call in run.calls if is_student(call.sender)}
        # With a call that the task does not have, such as for a snapshot, entries travel unseen.
        self.is_readable = None not in between and any(it.writes for it in self.appends)
        # A server that passes GetVal on does not show its own store.
        self.reads = [] if "GetVal" in between else self._reads()
        for write in self.writes:
            self._follow(write)

    @staticmethod
    def _writes(run: Run) -> list[Write]:
        found: dict[str, Write] = {}
        for call in run.of("SetVal"):
            if not is_student(call.sender) and (pair := _PAIR.search(_text(call.request))):
                found.setdefault(pair[0], Write(pair[1], pair[2])).calls.append(call)
        return list(found.values())

    def _append(self, beat: Sent) -> Append:
        (previous, previous_term, commit), whole, parts = _parts(beat.call)
        entries = []
        writes = {write for write in self.writes if write.is_in(whole)}
        for position, (term, text) in enumerate(parts, previous + 1):
            inside = [write for write in writes if write.is_in(text)]
            entries.append(Entry(position, term, inside[0] if inside else None))
        return Append(beat, writes, previous, previous_term, commit, entries)

    def _has_terms(self) -> bool:
        """Tell whether each write is an entry by itself, which states a term that had a leader."""
        led = {it.sent.term for it in self.appends} | {it.term for it in self.run.votes}
        return all(
            it.writes <= {entry.write for entry in it.entries}
            and all(0 < entry.term <= it.sent.term and entry.term in led for entry in it.entries)
            for it in self.appends
        )

    def _has_positions(self) -> bool:
        """Tell whether the previous index names the entry before those of its request.

        Then a leader sends an entry always at one position, and later names that as the previous.
        """
        positions: dict[tuple[int, int, Write], set[int]] = defaultdict(set)
        for it in self.appends:
            for entry in it.entries:
                if entry.write:
                    positions[it.sent.term, entry.term, entry.write].add(entry.position)
        is_named = any(
            term == it.sent.term and it.previous in at and write not in it.writes
            for (term, _, write), at in positions.items()
            for it in self.appends
        )
        return self.has_terms and is_named and all(len(at) == 1 for at in positions.values())

    def _elections_by_index(self) -> list[float]:
        """Return when servers have won with a log that was long enough, but of too early a term.

        The task accepts votes that compare the index first, so what follows is nobody's fault.
        """
        found = []
        for term, leader in {(it.sent.term, it.sent.sender) for it in self.appends}:
            asked = [it.call for it in self.run.asked(leader) if it.term == term]
            if not asked or len(ballot := numbers(asked[0].requests[0])) < 4:
                continue
            index, last_term = ballot[2:4]
            earlier = [it for it in self.appends if it.sent.term < term and it.is_taken(math.inf)]
            if self.has_positions:
                terms = [e.term for it in earlier for e in it.entries if e.position <= index + 1]
            else:
                terms = [it.sent.term for it in earlier if it.writes]
            if last_term < max(terms, default=last_term):
                found.append(asked[0].began)
        return found

    def _reads(self) -> list[Read]:
        found = []
        for call in self.run.of("GetVal"):
            if 0 < call.answered < self.end:
                key, text = _text(call.request).split(" ")[0], _text(call.reply)
                shown = [it for it in self.writes if it.key == key and it.value in text]
                if stated_result(call.reply) is False:
                    found.append(Read(key, None, call))
                elif shown:
                    found.append(Read(key, shown[0], call))
        return sorted(found, key=lambda read: read.call.answered)

    def _follow(self, write: Write) -> None:
        done = [it for it in write.calls if 0 < it.answered < self.end and stated_result(it.reply)]
        write.acknowledgement = min(done, key=lambda call: call.answered, default=None)
        passed_on = [it for it in self.run.of("SetVal") if is_student(it.sender)]
        hops = sum(write.is_in(_text(call.request)) for call in passed_on)
        places = {e[:2] for it in self.carriers[write] for e in it.entries if e.write is write}
        write.is_single = len(write.calls) == 1 and hops <= 1 and len(places) <= 1

    @functools.cached_property
    def carriers(self) -> dict[Write, list[Append]]:
        """For each write, the requests that have it, also the lost ones."""
        return {write: [it for it in self.appends if write in it.writes] for write in self.writes}
