"""Lab 6b: write and read entries, in whichever form a submission has chosen for them.

The grader lets the server lead and write two values. An entry of its requests, with the term, the
key and the value taken out, is then the template for those that the fake leaders send.
"""

import contextlib
import itertools
import json
import re
from dataclasses import dataclass
from typing import cast

from google.protobuf import text_format
from google.protobuf.descriptor import Descriptor, FieldDescriptor
from google.protobuf.message import Message

from labtools.author import Unobservable
from labtools.grading.checks.lab06.driver.wire import Command, Step, Wire, shifted
from labtools.grading.checks.lab06.programs.messages import build, numbers, places, renumber
from labtools.grading.checks.lab06.spec import AppendEntries, Entry, RequestVote

_NUMBER = re.compile(r"(?<![\w\\])\d+\b")  # not in a name, and not the code of a byte
_KEY = re.compile(r"x\d{3}")


@dataclass
class LogHabits:
    """How a submission's own leader talks. The fake leaders say nothing that it does not."""

    unreadable: str = ""  # why the grader cannot decode its entries
    unwritable: str = ""  # why it cannot call SetVal
    sends_batches: bool = True  # of several entries
    round: float = 0.08  # s in which it sends each peer a request about its log

    def need_writes(self) -> None:
        if self.unwritable:
            raise Unobservable(self.unwritable)


def items(request: Message) -> list[str]:
    """Return each entry as the text of a request that has nothing else.

    Entries stand in one list, in a list for each of their parts, in one message, or in JSON text.
    """
    columns = []
    for field in sorted(cast(Descriptor, request.DESCRIPTOR).fields, key=lambda it: it.number)[1:]:
        value = getattr(request, field.name)
        if isinstance(value, Message):
            value = [value] if request.HasField(field.name) else []
        elif isinstance(value, str) and value.startswith("["):
            with contextlib.suppress(ValueError):
                value = [json.dumps([item]) for item in json.loads(value)]
        if hasattr(value, "append") and len(value):
            columns.append([_as_text(field, item) for item in value])
    return ["".join(parts) for parts in zip(*columns, strict=False)]


def _as_text(field: FieldDescriptor, value: object) -> str:
    out = text_format.TextWriter(False)
    text_format.PrintField(field, value, out, as_one_line=True)  # type: ignore[arg-type]
    return str(out.getvalue())


class Template:
    """An entry in the server's own form: a text that has this term, key and value in it."""

    def __init__(self, text: str, term: int, key: str, value: str) -> None:
        self.text, self._term = _without(text, key, value), term
        self._indexes: dict[int, int] = {}  # for numbers that count the entries: what they add
        self._ids: list[str] = []  # words that differ in each entry, such as a request's id

    def compare(self, index: int, text: str, key: str, value: str) -> None:
        """Learn from the next entry what else varies. `index` is that of this one."""
        later = _without(text, key, value)
        pairs = enumerate(zip(numbers_in(self.text), numbers_in(later), strict=False))
        self._indexes = {place: one - index for place, (one, two) in pairs if two == one + 1}
        self._ids = [word for word in re.findall(r"\w{8,}", self.text) if word not in later]

    def write(self, index: int, entry: Entry) -> str:
        places = itertools.count()

        def changed(number: re.Match[str]) -> str:
            if (place := next(places)) in self._indexes:
                return str(index + self._indexes[place])
            return str(entry.term) if number[0] == str(self._term) else number[0]

        text = _NUMBER.sub(changed, self.text)
        for word in self._ids:
            text = text.replace(word, word[:-3] + entry.value[-3:])
        return text.replace("\0k", entry.key).replace("\0v", entry.value)

    def term_in(self, text: str, key: str, value: str) -> int:
        """Return the term of an entry: by the label that it has here, or else by its place."""
        label = re.search(rf"\b[a-zA-Z]\w*\W*(?={self._term}\b)", self.text)
        named = label and re.search(rf"\b{re.escape(label[0])}(\d+)", text)
        if label and named and self.text.count(label[0]) == 1:
            return int(named[1])
        place, found = numbers_in(self.text).index(self._term), numbers_in(text, key, value)
        return found[min(place, len(found) - 1)] if found else 0


def _without(text: str, key: str, value: str) -> str:
    return text.replace(key, "\0k").replace(value, "\0v")


def numbers_in(text: str, *words: str) -> list[int]:
    """Return the numbers in the text of an entry, but for these words."""
    for word in filter(None, words):
        text = text.replace(word, "\0k")
    return list(map(int, _NUMBER.findall(text)))


class LogWire(Wire):
    """The messages of lab 6b. Indexes are the task's here, and the server's own on the wire.

    Args:
        no_commit: its commit index before any commit.
    """

    def __init__(self, elections: Wire, template: Template, no_commit: int = 0) -> None:
        self.empty_ballot, self.empty_heartbeat = elections.empty_ballot, elections.empty_heartbeat
        self._template, self._no_commit = template, no_commit
        self._values: dict[str, set[str]] = {}  # that the grader has used, by key
        self._own: dict[tuple[int, Entry], str] = {}  # the server's entries, as it has sent them

    def write(self, kind: Descriptor, step: Step) -> Message:
        if isinstance(step, Command) and step.values:
            key, *value = map(str, step.values)
            self._values.setdefault(key, set()).update(value)
        if not isinstance(step, AppendEntries):
            return super().write(kind, step)
        message, text = build(kind, 0), self._template.text
        in_json = (field.name for _, field in places(message) if f'{field.name}: "[' in text)
        lists: dict[str, list[object]] = {name: [] for name in in_json}
        for index, entry in enumerate(step.entries, step.previous + 1):
            self._values.setdefault(entry.key, set()).add(entry.value)
            text = self._own.get((index, entry)) or self._template.write(index, entry)
            text_format.Merge(text, message)
            for name, listed in lists.items():
                listed += json.loads(getattr(message, name))
        previous = shifted(step.previous, step.previous_term, self.empty_heartbeat)
        values = [step.term, step.sender, *previous, step.commit + self._no_commit]
        free = [i for i, (_, field) in enumerate(places(message)) if field.name not in lists]
        renumber(message, dict(zip(free, values, strict=False)))
        for name, listed in lists.items():
            setattr(message, name, json.dumps(listed))
        return message

    def read_ballot(self, message: Message) -> RequestVote:
        return RequestVote(*_numbers(message, self.empty_ballot)[:4])

    def read_entries(self, message: Message) -> AppendEntries:
        term, sender, index, last_term, commit = _numbers(message, self.empty_heartbeat)
        if index < 0 and not items(message):  # Some mark a heartbeat that says nothing of the log.
            return AppendEntries(term, sender)
        entries = tuple(self._entry(i, text) for i, text in enumerate(items(message), index + 1))
        return AppendEntries(term, sender, index, last_term, entries, commit - self._no_commit)

    def _entry(self, index: int, text: str) -> Entry:
        key = next((it for it in _KEY.findall(text) if it in self._values), "")
        values = [it for it in list(self._values.get(key, ())) if it and it in text] if key else []
        value = next(iter(values), "")
        entry = Entry(self._template.term_in(text, key, value), key, value)
        self._own[index, entry] = text
        return entry


def _numbers(request: Message, empty: tuple[int, int]) -> tuple[int, int, int, int, int]:
    """Return the numbers of a request, with the place in the log as the task counts it."""
    term, sender, index, last_term, commit = [*numbers(request), 0, 0, 0, 0, 0][:5]
    return term, sender, index - empty[0], 0 if (index, last_term) == empty else last_term, commit
