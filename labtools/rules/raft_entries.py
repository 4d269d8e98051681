"""Read the entries in the AppendEntries of a run, in whichever form the servers send them.

An index and a term name one entry, and also all before it (Raft paper, §5.3). So the entries of all
leaders form a tree, and each log is a path from its root.
"""

import codecs
import functools
import itertools
import re
from collections import defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple, cast

from google.protobuf import message_factory
from google.protobuf.descriptor import Descriptor, FieldDescriptor
from google.protobuf.message import Message

from labtools.common.words import cut
from labtools.records.calls import Call
from labtools.rules.messages import as_text, items, numbers, stated_result, stated_term
from labtools.rules.requests import Sent

Write = tuple[str, str]  # a key and a value
_TERM = re.compile(r'(?i)\b\w*term\w*(?:\\")?: (?:\\?")?(\d+)')
_SIGNED_TERM = re.compile(r'(?i)\b\w*term\w*(?:\\")?: (?:\\?")?(-?\d+)')
_INDEX = re.compile(r'(?i)\b\w*index\w*(?:\\")?: \d+')
_NUMBER = re.compile(r"(?<![\w.])\d+(?![\w.])")
_SIGNED_NUMBER = re.compile(r"(?<![\w.])-?\d+(?![\w.])")
_STRING = re.compile(r'"((?:[^"\\]|\\.)*)"')
_KEY = re.compile(rf"\bkey: {_STRING.pattern}")
_TEXT_OR_FLAG = re.compile(rf"(\w+): (?:{_STRING.pattern}|(true))")
_LABEL = re.compile(r'\b\w+"?(: | \{)')
_WORD = re.compile(r"""[^\s"'=:;,|(){}\[\]]+""")


@dataclass(eq=False)
class Entry:
    index: int
    term: int
    text: str
    write: Write | None  # None if it is empty, or if it is not clear which write it has
    before: Entry | None
    first: Call  # that has carried it
    latest_term: int  # that it can have; `term` is a guess unless its text names it
    swap: str = ""  # see `swap_in_words`
    carriers: dict[str, list[Call]] = field(default_factory=dict)  # by receiver

    @property
    def name(self) -> str:
        return f"entry {self.index} of term {self.term}"

    @property
    def title(self) -> str:
        """Its name, and its write if that is known."""
        if not self.write:
            return self.name
        return f"{self.name} ({cut(self.swap, 40) or write_in_words(self.write)})"

    def note(self, call: Call) -> None:
        """Remember a request with this entry, unless its receiver has got an earlier one."""
        self.carriers[call.receiver] = first_arrivals(self.carriers.get(call.receiver, []), call)

    def holders(self, when: float) -> set[str]:
        """Return the servers that may have had it at a time."""
        calls = itertools.chain(*self.carriers.values())
        receivers = (call.receiver for call in calls if 0 < call.delivered < when)
        return {self.first.sender, *receivers}

    def back_to(self, index: int) -> Iterator[Entry]:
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
    last_index: int  # up to which a True confirms the log, also if no request has had that entry
    ends_in_its_term: bool  # The entry at that index may be of the request's term.

    @property
    def last(self) -> Entry | None:
        return self.entries[-1] if self.entries else self.previous

    @property
    def is_mismatch(self) -> bool:
        """Whether its receiver has refused it, though not for its term."""
        reply = self.call.reply
        return stated_result(reply) is False and stated_term(reply) == self.term


class Entries:
    """`by_write` has each write that a client has asked for, with its entries."""

    def __init__(self) -> None:
        self.by_write: dict[Write, list[Entry]] = {}
        self._by_index: dict[int, dict[str, Entry]] = defaultdict(dict)  # and by text
        self.is_ambiguous = False  # Two entries have had the same index and term.
        self._empty: tuple[int, int] | None = None  # the index and the commit index of no entries

    @property
    def are_numbered(self) -> bool:
        """Whether a request has shown how the program counts, by carrying the first entry."""
        return self._empty is not None

    @property
    def empty_index(self) -> int | None:
        """The previous index of the first entry, as the program counts, once it is known."""
        return self._empty[0] if self._empty else None

    def is_start(
        self, previous_index: int, previous_term: int, empty_log_index: int | None
    ) -> bool:
        """Tell whether a request with these numbers follows no entry. See also `read`."""
        if self.empty_index is not None:
            return previous_index <= self.empty_index
        return previous_term <= 0 or previous_index <= min(empty_log_index or 0, 0)

    def certainly_lack(self, write: Write) -> bool:
        """Tell whether no request has carried a write, though we can read this program's entries.

        An entry with several writes is not taken for any of them, so its text must be searched.
        """
        if self.by_write.get(write) != [] or not any(self.by_write.values()):
            return False
        _, value = write
        texts = (text for known in self._by_index.values() for text in known)
        return not any(value in _unescaped(text) for text in texts)

    def read(
        self, request: Sent, empty_log_index: int | None = None, placeholders: int = 0
    ) -> Append | None:
        """Take a request that has begun. Return None if it says nothing of a log.

        That includes each request until the entries `are_numbered`.

        Args:
            empty_log_index: the last index in the RequestVote of an empty log, if that is known.
            placeholders: how many of the request's first items are no entries.
        """
        call = request.call
        values = numbers(call.requests[0])
        texts = entry_texts(call.requests[0])[placeholders:]
        if len(values) < 5:
            return None
        previous_index, previous_term, commit = values[2:5]
        if placeholders:
            previous_index += placeholders
            previous_term = 0
            # A commit index of -1 only says that the placeholder is not committed yet.
            commit = max(commit, 0)
        # Some count from -1 or 1. The first entries of a run follow no entry, and no commit.
        follows_nothing = self.is_start(previous_index, previous_term, empty_log_index)
        if (texts or placeholders) and not self._empty and follows_nothing:
            self._empty = previous_index, min(commit, max(previous_index, 0))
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
        last_term = entries[-1].latest_term if entries else previous_term
        return Append(
            call,
            request.term,
            previous,
            entries,
            commit=commit - empty_commit,
            last_index=start + len(entries),
            ends_in_its_term=last_term == request.term,
        )

    def _entry(self, index: int, text: str, before: Entry | None, request: Sent) -> Entry:
        known = self._by_index[index]
        if text not in known:
            write = self.write_in(text)
            lowest_term = before.term if before else 1
            term = _term_in(text, write, index, range(lowest_term, request.term + 1))
            words = " ".join(write or map(_unescaped, _STRING.findall(text)))
            self.is_ambiguous |= any(old.term == term for old in known.values())
            # The text of an entry can change, as when it has a flag for its commit.
            same = (old for old in known.values() if (old.term, old.write) == (term, write))
            latest_term = term if _TERM.search(text) else request.term
            swap = swap_in_words(_texts_and_flags(text))
            new = Entry(index, term, words, write, before, request.call, latest_term, swap)
            known[text] = next(same, new)
            if write:
                self.by_write[write].append(known[text])
        entry = known[text]
        entry.before = entry.before or before  # A leader may send that one only later.
        return entry

    def write_in(self, text: str) -> Write | None:
        """Find a key with its value: in two fields, or else in a command such as "set x 1"."""
        text = _INDEX.sub("", _TERM.sub("", text))
        strings = list(map(_unescaped, _STRING.findall(text)))
        keys = list(map(_unescaped, _KEY.findall(text)))  # Other fields may look like a write, too.
        words = _WORD.findall(_LABEL.sub("", _unescaped(text)))
        for parts in (strings, words):
            pairs = (pair for pair in itertools.pairwise(parts) if not keys or pair[0] in keys)
            found = {pair for pair in pairs if pair in self.by_write}
            if len(found) == 1:
                return found.pop()
        return None


def write_in_words(write: Write) -> str:
    return cut("=".join(write), 40)


def swap_in_words(fields: Mapping[str, Any]) -> str:
    """Describe the entry of a CompareAndSet, as in "x 2 if 1"; return "" for any other entry.

    Args:
        fields: those that are set, by their names in the .proto of lab 6c.
    """
    if not fields.get("compares"):
        return ""
    key = fields.get("key")
    value = fields.get("value") or '""'
    change = f"delete {key}" if fields.get("deletes") else f"{key} {value}"
    if fields.get("expected") is None:
        return f"{change} if absent"
    expected = fields["expected"] or '""'
    return f"{change} if {expected}"


def _texts_and_flags(entry: str) -> dict[str, str]:
    """Return these kinds of fields of an entry in protobuf's text format, by name."""
    return {name: flag or _unescaped(text) for name, text, flag in _TEXT_OR_FLAG.findall(entry)}


def first_arrivals(earlier: list[Call], call: Call) -> list[Call]:
    """Return those of these calls to one server that may be the first to arrive."""
    not_lost = [other for other in earlier if other.delivered or not other.done]
    has_arrived = any(0 < other.delivered < call.began for other in not_lost)
    return not_lost if has_arrived else [*not_lost, call]


def entry_texts(request: Message) -> list[str]:
    """Return each entry of an AppendEntries in protobuf's text format."""
    kind = cast(Descriptor, request.DESCRIPTOR)
    if _lists_in(kind):  # Then a single message is something else, such as a time stamp.
        return items(request, only_lists=True)
    for wrapper in kind.fields:
        if wrapper.message_type and (inner := _wrapped_list(wrapper.message_type)):
            entries = getattr(getattr(request, wrapper.name), inner.name)
            return [as_text(inner, entry) for entry in entries]
    return items(request)


@functools.cache
def _lists_in(kind: Descriptor) -> list[FieldDescriptor]:
    blank = message_factory.GetMessageClass(kind)()
    return [field for field in kind.fields if hasattr(getattr(blank, field.name), "append")]


def _wrapped_list(kind: Descriptor) -> FieldDescriptor | None:
    """Return the list of entries in a message. Words beside a term are one entry, and no list."""
    lists = (field for field in _lists_in(kind) if field.message_type or len(kind.fields) == 1)
    return next(lists, None)


def named_term(text: str, request: Message) -> int | None:
    """Return the term of one of a request's entries, if the name of a field tells which it is."""
    if terms := _SIGNED_TERM.findall(text):
        return max(map(int, terms))
    # The text leaves out a field of 0. But that field may be unused, and the term be elsewhere.
    has_field = _has_term_field(cast(Descriptor, request.DESCRIPTOR))
    has_other_number = any(number > 0 for number in unnamed_numbers(text))
    return 0 if has_field and not has_other_number else None


def unnamed_numbers(text: str) -> list[int]:
    """Return the numbers of an entry, except one that is named as its index."""
    without_index = _INDEX.sub("", text)
    return [int(word) for word in _SIGNED_NUMBER.findall(_unescaped(without_index))]


@functools.cache
def _has_term_field(request: Descriptor) -> bool:
    """Tell whether the entries of this kind of request are listed messages with a term."""
    wrappers = (field.message_type for field in request.fields if field.message_type)
    lists = _lists_in(request) or filter(None, map(_wrapped_list, wrappers))
    entry_kinds = (field.message_type for field in lists if field.message_type)
    for kind in entry_kinds:
        blank = message_factory.GetMessageClass(kind)()
        terms = (field.name for field in kind.fields if "term" in field.name.lower())
        if any(type(getattr(blank, name)) is int for name in terms):
            return True
    return False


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
