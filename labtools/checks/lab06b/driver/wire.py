"""Lab 6b: write and read entries, in whichever form a submission has chosen for them.

The grader lets the server lead and write some values. An entry of its requests, with the term,
the index, the key and the value taken out, is then the template for those of the fake leaders.
"""

import json
import re
from collections import Counter
from dataclasses import dataclass

from google.protobuf import text_format
from google.protobuf.descriptor import Descriptor
from google.protobuf.message import Message

from labtools.author import Unobservable
from labtools.checks.lab06.driver.extras import BALLOTS, Sample
from labtools.checks.lab06.driver.wire import Command, Step, Wire, shifted
from labtools.rules.messages import build, items, numbers, places, renumber
from labtools.rules.specs.lab6 import AppendEntries, Entry, RequestVote

# The name of a field, or a number that is not in a name and not the code of a byte.
_TOKEN = re.compile(r"""([a-zA-Z]\w*)(?:: |\\?["']:)|(?<![\w\\])\d+\b""")
_KEY = re.compile(r"x\d{3}")
_Slot = tuple[str, int]  # where a number stands in an entry: the field, and its place in that
LARGE_TERM = 731  # No other number of an entry is so large.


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


class Template:
    """An entry in the server's own form, as most of its entries have it: a bug may garble some.

    Args:
        samples: their texts, by the index and the entry that each stands for.
    """

    def __init__(self, samples: dict[tuple[int, Entry], str]) -> None:
        texts = {(index, entry): _without(text, entry) for (index, entry), text in samples.items()}
        # Take the text with the most numbers, since a field of 0 is left out.
        self.text = max(texts.values(), key=lambda text: len(_slots(text)))
        self._indexes: dict[_Slot, int] = {}  # for numbers that count the entries: what they add
        as_term = Counter[_Slot]()
        half = len(samples) / 2
        for slot in _slots(self.text):
            found = {sample: _number_at(slot, text) for sample, text in texts.items()}
            as_term[slot] = sum(entry.term == number for (_, entry), number in found.items())
            counted = {(index, number - index) for (index, _), number in found.items()}
            added, count = Counter(added for _, added in counted).most_common(1)[0]
            if count > max(1, half):
                self._indexes[slot] = added
        most = max(as_term.values(), default=0)
        self._terms = [slot for slot, count in as_term.items() if count == most and count > half]
        first, *later = {entry.term for _, entry in samples}
        is_chance = len(self._terms) > 1 and first < LARGE_TERM and not later
        if is_chance or not self._terms:
            raise Unobservable(f"the grader cannot find the term in {min(samples.values())}")
        self._ids: list[str] = []  # long words with a digit that differ between the entries
        for word in re.findall(r"(?=\w*\d)\w{8,}", self.text):
            if any(word not in text for text in texts.values()):
                self._ids.append(word)

    def write(self, index: int, entry: Entry) -> str:
        numbers = {slot: max(index + added, 0) for slot, added in self._indexes.items()}
        numbers |= dict.fromkeys(self._terms, entry.term)
        text = self.text
        for slot, token in reversed(_slots(text).items()):
            number = numbers.get(slot, token[0])
            text = f"{text[: token.start()]}{number}{text[token.end() :]}"
        for word in self._ids:  # Like ids and times, they differ, and grow along a log.
            text = text.replace(word, f"{word[:-5]}{entry.term % 1000:03}{index % 100:02}")
        return text.replace("\0k", entry.key).replace("\0v", entry.value)

    def term_in(self, text: str, key: str, value: str) -> int:
        """Return the term of an entry. An empty one may have a shorter form."""
        slots = _slots(_without(text, Entry(0, key, value)) if value else text)
        found = slots.get(self._terms[0]) or next(reversed(slots.values()), None)
        return int(found[0]) if found else 0


def _without(text: str, entry: Entry) -> str:
    return text.replace(entry.key, "\0k").replace(entry.value, "\0v")


def _number_at(slot: _Slot, text: str) -> int:
    """Return a number of an entry's text; one that is left out is 0."""
    token = _slots(text).get(slot)
    return int(token[0]) if token else 0


def _slots(text: str) -> dict[_Slot, re.Match[str]]:
    slots = {}
    name = ""
    counts = Counter[str]()
    for token in _TOKEN.finditer(text):
        if token[1]:
            name = token[1]
        else:
            counts[name] += 1
            slots[name, counts[name]] = token
    return slots


class LogWire(Wire):
    """The messages of lab 6b. Indexes are the task's here, and the server's own on the wire.

    Args:
        no_commit: its commit index before any commit.
    """

    judged = 4

    def __init__(self, elections: Wire, template: Template, no_commit: int = 0) -> None:
        self.empty_ballot = elections.empty_ballot
        self.empty_heartbeat = elections.empty_heartbeat
        # The grader writes by this one. It differs if the server as a follower counts otherwise.
        self.empty_at_follower = elections.empty_heartbeat
        self._template = template
        self.no_commit = no_commit
        self._values: dict[str, set[str]] = {}  # that the grader has used, by key
        self._own: dict[tuple[int, Entry], str] = {}  # the server's entries, as it has sent them

    def write(self, kind: Descriptor, step: Step) -> Message:
        if isinstance(step, Command) and step.values:
            key, *value = map(str, step.values)
            self._values.setdefault(key, set()).update(value)
        if not isinstance(step, AppendEntries):
            return super().write(kind, step)
        message = build(kind, 0)
        text = self._template.text
        in_json = (field.name for _, field in places(message) if f'{field.name}: "[' in text)
        lists: dict[str, list[object]] = {name: [] for name in in_json}
        for index, entry in enumerate(step.entries, step.previous + 1):
            self._values.setdefault(entry.key, set()).add(entry.value)
            text = self._own.get((index, entry)) or self._template.write(index, entry)
            try:
                text_format.Merge(text, message)
            except text_format.ParseError:
                raise Unobservable(f"the .proto does not take the grader's entry {text}") from None
            for name, listed in lists.items():
                listed += json.loads(getattr(message, name))
        previous = shifted(step.previous, step.previous_term, self.empty_at_follower)
        values = [step.term, step.sender, *previous, step.commit + self.no_commit]
        free = [i for i, (_, field) in enumerate(places(message)) if field.name not in lists]
        renumber(message, dict(zip(free, values, strict=False)))
        for name, listed in lists.items():
            setattr(message, name, json.dumps(listed))
        return message

    def reread(self, own: list[Sample], writes: list[tuple[str, str]]) -> list[Sample]:
        """Return requests with their entries; raise Unobservable if those are not read whole."""
        texts = {text: type(sample.message) for sample in own for text in items(sample.message)}
        shapes = set()  # the names of the fields that an entry sets
        for text, kind in texts.items():
            parsed = text_format.Merge(text, kind())
            shapes.add(tuple(field.name for field, _ in parsed.ListFields()))
        if len(shapes) > 1 or any(len(set(_KEY.findall(text))) > 1 for text in texts):
            raise Unobservable(f"the grader cannot tell the entries apart in {max(texts, key=len)}")
        self._values |= {key: {value} for key, value in writes}
        samples = []
        for sample in own:
            if sample.kind == BALLOTS:
                samples.append(sample)
            else:
                request = self.read_entries(sample.message)
                samples.append(sample._replace(request=request))
        # Forget the texts of these writes, so that the gate tests whether the template fits them.
        self._own = {
            (index, entry): text for (index, entry), text in self._own.items() if not entry.key
        }
        return samples

    def read_ballot(self, message: Message) -> RequestVote:
        return RequestVote(*_numbers(message, self.empty_ballot)[:4])

    def read_entries(self, message: Message) -> AppendEntries:
        term, sender, index, last_term, commit = _numbers(message, self.empty_heartbeat)
        if index < 0 and not items(message):  # Some mark a heartbeat that says nothing of the log.
            return AppendEntries(term, sender)
        entries = tuple(self._entry(i, text) for i, text in enumerate(items(message), index + 1))
        return AppendEntries(term, sender, index, last_term, entries, commit - self.no_commit)

    def _entry(self, index: int, text: str) -> Entry:
        key = next((word for word in _KEY.findall(text) if word in self._values), "")
        used = list(self._values.get(key, ())) if key else []
        value = next((word for word in used if word and word in text), "")
        entry = Entry(self._template.term_in(text, key, value), key, value)
        self._own[index, entry] = text
        return entry


def _numbers(request: Message, empty: tuple[int, int]) -> tuple[int, int, int, int, int]:
    """Return the numbers of a request, with the place in the log as the task counts it."""
    term, sender, index, last_term, commit = [*numbers(request), 0, 0, 0, 0, 0][:5]
    if (index, last_term) == empty:
        last_term = 0
    empty_index, _ = empty
    return term, sender, index - empty_index, last_term, commit
