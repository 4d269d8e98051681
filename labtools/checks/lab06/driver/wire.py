"""Write and read the messages of elections, as a submission's .proto lays them out."""

import copy
import re
from collections import Counter
from dataclasses import dataclass, field
from typing import NamedTuple, cast

from google.protobuf.descriptor import Descriptor
from google.protobuf.message import Message

from labtools.author import fill
from labtools.checks.lab06.driver.extras import Extras, Sample
from labtools.rules.messages import build, numbers, places, renumber
from labtools.rules.specs.lab6 import AppendEntries, Request, RequestVote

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
    empty_ballot = 0, 0
    empty_heartbeat = 0, 0
    judged = 2  # how many leading numbers of a request the checks judge; `differences` skips them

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


def sign(reply: Message, peer: int) -> None:
    """Put a peer's id into its reply, if that has a field for it."""
    changes = {}
    for place, (_, descriptor) in enumerate(places(reply)):
        if place > 0 and _OWN_ID.match(descriptor.name):  # The first number is the term.
            changes[place] = peer
    renumber(reply, changes)


def shifted(index: int, term: int, empty: tuple[int, int]) -> tuple[int, int]:
    """Return a place in the log as a server counts it whose empty log ends at `empty`."""
    empty_index, empty_term = empty
    return index + empty_index, term if index else empty_term


@dataclass
class Dialect:
    """Holds the wire that the gate has learned. That of lab 6b also knows the entries."""

    wire: Wire = field(default_factory=Wire)
    extras: Extras = field(default_factory=Extras)

    def differences(self, own: Sample) -> set[str]:
        """Write a request of the server anew; return the fields that come out otherwise."""
        written = self.wire.write(cast(Descriptor, own.message.DESCRIPTOR), own.request)
        self.extras.fill(own._replace(message=written))
        lines = []
        for message in written, copy.deepcopy(own.message):
            renumber(message, dict.fromkeys(range(self.wire.judged), 0))
            lines.append(Counter(str(message).splitlines()))
        differing = (lines[0] - lines[1]) + (lines[1] - lines[0])
        return {line.split(":")[0].strip() for line in differing if ":" in line}
