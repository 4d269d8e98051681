"""Compare what a server of lab 6c has acknowledged with what its variables hold after a restart."""

from collections.abc import Iterator
from typing import Any, NamedTuple

from google.protobuf.message import Message

from labtools.rules.raft_entries import Entry
from labtools.simulation.explaining.breaches import Breach, Invariant, Sighting
from labtools.simulation.explaining.raft_variables import RaftVariables, fields_of, values_in
from labtools.simulation.explaining.steps import Trace
from labtools.simulation.judging.findings import Part
from labtools.simulation.world.process import Process
from labtools.simulation.world.variables import Variable

_LONGEST_VALUE = 20  # characters


class _Held(NamedTuple):
    """What a variable has held when the server first told of it."""

    value: Any
    sighting: Sighting


class Acknowledged:
    """The term, the vote and the entries that one server has promised to keep."""

    def __init__(self, process: Process, known: RaftVariables, trace: Trace) -> None:
        self._process = process
        self._known = known
        self._trace = trace
        self._term: _Held | None = None
        self._vote: _Held | None = None  # in that term
        self._entries: dict[Entry, _Held] = {}  # the `values_in` each, as the log has held them
        self._last_entry: Entry | None = None
        self._term_of_log = 0  # in which it has acknowledged that entry

    def see_term(self, term: int, has_voted: bool, parts: dict[Part, Variable]) -> None:
        """Take a message with this term, which the server is sending."""
        if Part.TERM not in parts or parts[Part.TERM].value != term:
            return
        if not self._term or term > self._term.value:
            self._term = self._held(term, parts[Part.TERM])
            self._vote = None
        if has_voted and not self._vote and Part.VOTE in parts:
            vote = parts[Part.VOTE]
            if type(vote.value) is int and vote.value >= 0:
                self._vote = self._held(vote.value, vote)

    def see_entries(self, entries: list[Entry], parts: dict[Part, Variable]) -> None:
        """Take entries that the server is sending or accepting, in its current term."""
        log = self._entries_in(parts)
        for entry in entries:
            if entry in self._entries or entry.index > len(log):
                continue
            # What the log adds to an entry, such as a mark that it is applied, need not be saved.
            sent = {(type(value), value) for value in _values_on_wire(entry.first.requests[0])}
            stored = values_in(log[entry.index - 1]).items()
            values = {path: value for path, value in stored if (type(value), value) in sent}
            self._entries[entry] = self._held(values, parts[Part.LOG])

    def promise(self, last: Entry, term: int) -> None:
        """Note that the server has said that it has saved its log up to this entry."""
        is_further = not self._last_entry or last.index > self._last_entry.index
        if term > self._term_of_log or (term == self._term_of_log and is_further):
            self._last_entry = last
            self._term_of_log = term

    def see_leader(self, term: int) -> None:
        """Take an AppendEntries that is arriving. A newer leader may replace any entry."""
        if term > self._term_of_log:
            self._last_entry = None
            self._term_of_log = term

    def restart(self, process: Process) -> None:
        self._process = process

    def first_loss(self, parts: dict[Part, Variable]) -> Breach | None:
        """Compare the promises with the variables of a process that has just started."""
        for part, held, what in self._losses(parts):
            sentence = f"{self._process.name} had {what}"
            variable = Sighting.of(parts[part], self._process, self._trace)
            return Breach(Invariant.RESTART_KEEPS_STATE, sentence, variable, [held.sighting])
        return None

    def _losses(self, parts: dict[Part, Variable]) -> Iterator[tuple[Part, _Held, str]]:
        if self._term and Part.TERM in parts and type(parts[Part.TERM].value) is int:
            term = parts[Part.TERM]
            vote = parts.get(Part.VOTE)
            if term.value < self._term.value:
                what = f"acknowledged term {self._term.value}"
                yield Part.TERM, self._term, f"{what}, {self._but_has(term)}"
            is_same_term = term.value == self._term.value
            if is_same_term and vote and self._vote and vote.value != self._vote.value:
                what = f"voted for server {self._vote.value} in term {term.value}"
                yield Part.VOTE, self._vote, f"{what}, {self._but_has(vote)}"
        if Part.LOG in parts:
            log = self._entries_in(parts)
            self._forget_what_may_be_lost(log)
            for entry in sorted(self._entries, key=lambda entry: entry.index):
                if what := self._loss_of(entry, log, parts[Part.LOG].name):
                    yield Part.LOG, self._entries[entry], what

    def _forget_what_may_be_lost(self, log: list[object]) -> None:
        """An entry that was not promised may be gone. But if it is there, it must be whole."""
        promised = set(self._last_entry.back_to(0)) if self._last_entry else set()
        terms = [fields_of(stored).get(self._known.term_in_entry) for stored in log]
        for entry in list(self._entries):
            is_there = entry.index <= len(log) and terms[entry.index - 1] == entry.term
            if not is_there and entry not in promised:
                del self._entries[entry]

    def _but_has(self, variable: Variable) -> str:
        text = self._trace.variables[self._process].symbol(variable.value)
        return f"but after its restart has {variable.name} = {text}"

    def _loss_of(self, entry: Entry, log: list[object], name: str) -> str:
        if entry.index > len(log):
            end = f"ends at entry {len(log)}" if log else "has no entry"
            return f"acknowledged {entry.name}, but after its restart {name} {end}"
        loaded = values_in(log[entry.index - 1])
        for path, value in self._entries[entry].value.items():
            if loaded.get(path) == value:
                continue
            field = ".".join(map(str, path)) if path else "text"
            field = f"field {field}" if field[0].isdigit() else field
            now = f"{field} = {_short(loaded[path])}" if path in loaded else f"no {field}"
            was = f"entry {entry.index} with {field} = {_short(value)}"
            return f"{was}, but after its restart that entry of {name} has {now}"
        return ""

    def _entries_in(self, parts: dict[Part, Variable]) -> list[object]:
        """Return the log without its placeholder."""
        if Part.LOG not in parts or not hasattr(type(parts[Part.LOG].value), "append"):
            return []
        return list(parts[Part.LOG].value)[self._known.offsets[Part.LOG] :]

    def _held(self, value: object, variable: Variable) -> _Held:
        return _Held(value, Sighting.of(variable, self._process, self._trace))


def _values_on_wire(request: Message) -> Iterator[object]:
    for _, value in request.ListFields():
        for item in value if hasattr(value, "append") else [value]:
            yield from values_in(item).values()


def _short(value: object) -> str:
    text = repr(value)
    return text if len(text) <= _LONGEST_VALUE else f"{text[:_LONGEST_VALUE]}..."
