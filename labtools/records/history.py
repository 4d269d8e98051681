"""The record of a check: every call, datagram and fact that the grader has seen."""

from collections.abc import Iterable
from dataclasses import dataclass, field

from labtools.records.trace import GRADER, Event


@dataclass(eq=False, kw_only=True)
class Record:
    """Something that happened. Derive a dataclass from it for your own facts: see `Scene.record`.

    Args:
        sender, receiver: lanes. events: what the diagram has of it, and marks as evidence.
    """

    sender: str = GRADER
    receiver: str = ""
    events: list[Event] = field(default_factory=list, repr=False)


class History:
    """What fake peers and relays have seen, in the order in which it began. Any thread may add.

    `of(Datagram)`, `of(ZmqMessage)`, `of(Segment)` and `of(Call)` list the records of one kind.

    An invariant is a pure function of a history, so it depends on no timing. It returns None if it
    holds, an `Unsafe` with the few records that break it as `evidence`, or `NothingToJudge()`. If
    it returns the last in every run, its check is "not judged". If it passes although `of` found
    nothing in any run, "needs review" says so.
    """

    def __init__(self, records: Iterable[Record] = ()) -> None:
        self._records = list(records)

    def add[Kind: Record](self, record: Kind) -> Kind:
        """Append a record, and return it."""
        self._records.append(record)
        return record

    def of[Kind: Record](self, kind: type[Kind]) -> list[Kind]:
        """Return the records of one kind so far. The last ones may still be in flight."""
        return [record for record in list(self._records) if isinstance(record, kind)]
