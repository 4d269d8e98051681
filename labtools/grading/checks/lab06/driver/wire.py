"""Write and read the messages of elections, as a submission's .proto lays them out."""

import re
from dataclasses import dataclass, field
from typing import NamedTuple

from google.protobuf.descriptor import Descriptor
from google.protobuf.message import Message

from labtools.author import Call, fill
from labtools.grading.checks.lab06.programs.messages import build, numbers, places, renumber
from labtools.grading.checks.lab06.spec import AppendEntries, Request, RequestVote

_OWN_ID = re.compile(
    r"(?i)^(?!.*(?:ind|idx|leader)).*(?:id\b|id_|node|server|peer|from|sender|er$)"
)


class Command(NamedTuple):
    """A call of a client, by the task's name for its RPC."""

    rpc: str
    values: tuple[int | str, ...] = ()


Step = Request | Command


def rpc_of(step: Step) -> str:
    return step.rpc if isinstance(step, Command) else type(step).__name__


class Wire:
    """The messages of lab 6. They may have fields for a log, of which this reads none."""

    # The index and the term that stand for an empty log, in each of the two requests.
    empty_ballot = empty_heartbeat = 0, 0

    def write(self, kind: Descriptor, step: Step) -> Message:
        if isinstance(step, AppendEntries):
            return build(kind, step.term, step.sender, *self.empty_heartbeat)
        if isinstance(step, RequestVote):
            end = shifted(step.last_index, step.last_term, self.empty_ballot)
            return build(kind, step.term, step.sender, *end)
        message: Message = fill(kind, step.values)
        return message

    def read_ballot(self, message: Message) -> RequestVote:
        term, sender = [*numbers(message), 0, 0][:2]
        return RequestVote(term, sender)

    def read_entries(self, message: Message) -> AppendEntries:
        term, sender = [*numbers(message), 0, 0][:2]
        return AppendEntries(term, sender)

    def hints(self, call: Call, request: Request, result: bool, length: int) -> dict[int, int]:
        """Return the further numbers in the reply of a peer with so many entries, by place."""
        return {}


def reply(kind: Descriptor, peer: int, term: int, result: bool, hints: dict[int, int]) -> Message:
    """Return a peer's reply. Some replies also have a field for the id of their sender."""
    message = build(kind, term, result)
    names = [field.name for _, field in places(message)]
    ids = {place: peer for place, name in enumerate(names) if place and _OWN_ID.match(name)}
    renumber(message, hints | ids)
    return message


def shifted(index: int, term: int, empty: tuple[int, int]) -> tuple[int, int]:
    """Return a place in the log as a server counts it whose empty log ends at `empty`."""
    return index + empty[0], term if index else empty[1]


@dataclass
class Dialect:
    """Holds the wire that the gate has learned. That of lab 6b also knows the entries."""

    wire: Wire = field(default_factory=Wire)
