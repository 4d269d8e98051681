"""Read the entries in the AppendEntries of a run, in whichever form the servers send them.

An index and a term name one entry, and also all before it (Raft paper, §5.3). So the entries of all
leaders form a tree, and each log is a path from its root.
"""

import codecs
import functools
import itertools
import re
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

from google.protobuf import message_factory
from google.protobuf.descriptor import Descriptor

from labtools.records.calls import Call
from labtools.rules.messages import items, numbers
from labtools.rules.requests import Sent

Write = tuple[str, str]  # a key and a value
_TERM = re.compile(r'(?i)\b\w*term\w*(?:\\")?: (?:\\?")?(\d+)')
_INDEX = re.compile(r'(?i)\b\w*index\w*(?:\\")?: \d+')
_NUMBER = re.compile(r"(?<![\w.])\d+(?![\w.])")
_STRING = re.compile(r'"((?:[^"\\]|\\.)*)"')
_KEY = re.compile(rf"\bkey: {_STRING.pattern}")
_LABEL = re.compile(r'\w+"?(: | \{)')
_WORD = re.compile(r"""[^\s"'=:;,|(){}\[\]]+""")


@dataclass(eq=False)
class Entry:
    index: int
    term: int
    text: str
    write: Write | None  # None if it is empty, or if it is not clear which write it has
    before: "Entry | None"
    first: Call  # that has carried it
    carriers: dict[str, list[Call]] = field(default_factory=dict)  # by receiver

    def note(self, call: Call) -> None:
        """Remember a request with this entry, unless its receiver has got an earlier one."""
        carriers = self.carriers.get(call.receiver, [])
        not_lost = [carrier for carrier in carriers if carrier.delivered or not carrier.done]
        if not any(0 < carrier.delivered < call.began for carrier in not_lost):
            self.carriers[call.receiver] = [*not_lost, call]

    def holders(self, when: float) -> set[str]:
        """Return the servers that may have had it at a time."""
        calls = itertools.chain(*self.carriers.values())
        receivers = (call.receiver for call in calls if 0 < call.delivered < when)
        return {self.first.sender, *receivers}

    def back_to(self, index: int) -> Iterator["Entry"]:
        """Yield this entry and those before it, as long as their index is above this one."""
        entry: Entry | None = self
        while entry and entry.index > index:
            yield entry
            entry = entry.before


class Append(NamedTuple):
    """An AppendEntries. Indexes count from 1, as in the task."""

    call: Call
    term: int
    previous: Entry | None
    entries: list[Entry]
    commit: int

    @property
    def last(self) -> Entry | None:
        return self.entries[-1] if self.entries else self.previous


class Entries:
    """`by_write` has each write that a client has asked for, with its entries."""

    def __init__(self) -> None:
        self.by_write: dict[Write, list[Entry]] = {}
        self._by_index: dict[int, dict[str, Entry]] = defaultdict(dict)  # and by text
        self.is_ambiguous = False  # Two entries have had the same index and term.
        self._empty: tuple[int, int] | None = None  # the index and the commit index of no entries

    def read(self, request: Sent, empty_log_index: int | None = None) -> Append | None:
        """Take a request that has begun. Return None if it says nothing of a log.

        Args:
            empty_log_index: the last index in the RequestVote of an empty log, if that is known.
        """
        call = request.call
        values = numbers(call.requests[0])
        texts = items(call.requests[0], only_lists=_has_list(call.method.input_type))
        if len(values) < 5:
            return None
        previous_index, previous_term, commit = values[2:5]
        # Some count from -1 or 1. The first entries of a run follow no entry, and no commit.
        follows_nothing = previous_term <= 0 or previous_index <= min(empty_log_index or 0, 0)
        if texts and not self._empty and follows_nothing:
            self._empty = previous_index, commit
        if not self._empty:
            return None
        empty_index, empty_commit = self._empty
        start = previous_index - empty_index
        known = reversed(self._by_index.get(start, {}).values())
        previous = next((entry for entry in known if entry.term == previous_term), None)
        entries: list[Entry] = []
        for index, text in enumerate(texts, start + 1):
            before = entries[-1] if entries else previous
            entry = self._entry(index, text, before, request)
            entry.note(call)
            entries.append(entry)
        return Append(call, request.term, previous, entries, commit - empty_commit)

    def _entry(self, index: int, text: str, before: Entry | None, request: Sent) -> Entry:
        known = self._by_index[index]
        if text not in known:
            without_position = _INDEX.sub("", _TERM.sub("", text))
            write = self._write_in(without_position)
            lowest_term = before.term if before else 1
            term = _term_in(text, write, index, range(lowest_term, request.term + 1))
            words = " ".join(write or map(_unescaped, _STRING.findall(text)))
            self.is_ambiguous |= any(old.term == term for old in known.values())
            # The text of an entry can change, as when it has a flag for its commit.
            same = (old for old in known.values() if (old.term, old.write) == (term, write))
            known[text] = next(same, Entry(index, term, words, write, before, request.call))
            if write:
                self.by_write[write].append(known[text])
        entry = known[text]
        entry.before = entry.before or before  # A leader may send that one only later.
        return entry

    def _write_in(self, text: str) -> Write | None:
        """Find a key with its value: in two fields, or else in a command such as "set x 1"."""
        strings = list(map(_unescaped, _STRING.findall(text)))
        keys = list(map(_unescaped, _KEY.findall(text)))  # Other fields may look like a write, too.
        words = _WORD.findall(_LABEL.sub("", _unescaped(text)))
        for parts in (strings, words):
            pairs = (pair for pair in itertools.pairwise(parts) if not keys or pair[0] in keys)
            found = {pair for pair in pairs if pair in self.by_write}
            if len(found) == 1:
                return found.pop()
        return None


@functools.cache
def _has_list(request: Descriptor) -> bool:
    """Beside a list of entries, a single message is something else, such as a time stamp."""
    blank = message_factory.GetMessageClass(request)()
    return any(hasattr(getattr(blank, field.name), "append") for field in request.fields)


def _term_in(text: str, write: Write | None, index: int, terms: range) -> int:
    """Return the term of an entry.

    Args:
        terms: those that it can have. The last is that of the first request that has carried it,
            and is the likeliest. But a leader may be deposed before it sends an entry.
    """
    if named := _TERM.search(text):
        return int(named[1])
    words = _NUMBER.findall(text)
    for part in write or ():
        if part in words:
            words.remove(part)
    position = next((word for word in words if int(word) in (index, index - 1)), None)
    if len(words) > 1 and position:
        words.remove(position)
    possible = {int(word) for word in words if int(word) in terms}
    return possible.pop() if len(possible) == 1 else terms.stop - 1


def _unescaped(text: str) -> str:
    """Undo the escapes of protobuf's text format, which stand for the bytes of UTF-8."""
    return codecs.decode(text, "unicode_escape").encode("latin-1").decode(errors="replace")
