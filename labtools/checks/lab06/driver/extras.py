"""Fill the fields that the task does not have, as the server fills them in its own messages."""

import contextlib
from typing import NamedTuple

from google.protobuf.message import Message

from labtools.author import Unobservable
from labtools.rules.messages import further
from labtools.rules.specs.lab6 import AppendEntries, Request

BALLOTS = "requests for votes"
HEARTBEATS = "heartbeats"
ENTRIES = "entries"
_Rule = tuple[str, object]  # a quantity and what is added to it, or else "" and a constant


class Sample(NamedTuple):
    """A request, or with a `result` the reply to it. The address and the log are its sender's."""

    message: Message
    request: Request
    address: str
    result: bool | None = None
    length: int = 0

    @property
    def kind(self) -> str:
        """The kind of its request: BALLOTS, HEARTBEATS or ENTRIES."""
        if not isinstance(self.request, AppendEntries):
            return BALLOTS
        return ENTRIES if self.request.entries else HEARTBEATS

    def fields(self) -> dict[tuple[object, str], Message]:
        """Return the holder of each further field, by the kind of message and the field's name."""
        kind = type(self.request)
        if self.result is None:
            found = further(self.message, 5 if kind is AppendEntries else 4, has_result=False)
            return {(self.kind, name): holder for name, holder in found.items()}
        found = further(self.message, 1, has_result=True)
        return {((kind, self.result), name): holder for name, holder in found.items()}

    def quantities(self) -> dict[str, int]:
        """Return what a further number may stand for."""
        request = self.request
        if not isinstance(request, AppendEntries):
            return {"term": request.term, "sender": request.sender}
        return {
            "length": self.length,
            "last": request.last,
            "previous": request.previous,
            "count": len(request.entries),
            "term": request.term,
            "sender": request.sender,
        }


class Extras:
    """Keeps for each field the rules that explain all its samples."""

    def __init__(self) -> None:
        self.obstacles: dict[str, str] = {}  # why the grader cannot write requests of a kind
        self._rules: dict[tuple[object, str], list[_Rule]] = {}

    def learn(self, sample: Sample) -> list[str]:
        """Take a message of the server; return the numbers in it that no rule explains."""
        unknown = []
        for key, holder in sample.fields().items():
            _, name = key
            value = getattr(holder, name)
            rules: list[_Rule] = [("address", 0) if value == sample.address else ("", value)]
            if type(value) is int:
                quantities = sample.quantities()
                rules += [(quantity, value - known) for quantity, known in quantities.items()]
            self._rules[key] = [rule for rule in self._rules.get(key, rules) if rule in rules]
            if isinstance(value, int) and not self._rules[key]:
                unknown.append(name)
        return unknown

    def fill(self, sample: Sample, asked: Message | None = None) -> None:
        """Complete a message of the grader. A reply echoes the fields that it was `asked` with."""
        if asked is None and sample.kind in self.obstacles:
            raise Unobservable(self.obstacles[sample.kind])
        echoes = {} if asked is None else further(asked, 5, has_result=False)
        for (kind, name), holder in sample.fields().items():
            rules = self._rules.get((kind, name))
            if not rules:
                continue
            quantity, value = rules[0]
            if name in echoes:
                value = getattr(echoes[name], name)
            elif quantity == "address":
                value = sample.address
            elif quantity and isinstance(value, int):
                value += sample.quantities()[quantity]
            with contextlib.suppress(ValueError, TypeError):  # The field cannot hold it.
                setattr(holder, name, getattr(holder, name) or value)
