"""The record of a check: every call, datagram and fact that the grader has seen.

An invariant is a pure function of a history. It returns None if it holds, NothingToJudge(), or an
Unsafe whose evidence is the few records that break it. So it depends on no timing, and is tested
without a process.
"""

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import TypeVar

from labtools.grading.common.trace import GRADER, Event


@dataclass(eq=False, kw_only=True)
class Record:
    """Something that happened. A lab derives its own kinds from it, such as a saved file.

    Args:
        sender, receiver: lanes. events: what the diagram has of it, and marks as evidence.
    """

    sender: str = GRADER
    receiver: str = ""
    events: list[Event] = field(default_factory=list, repr=False)


_Kind = TypeVar("_Kind", bound=Record)


class History:
    """Records in the order in which they began. Any thread may add one."""

    def __init__(self, records: Iterable[Record] = ()) -> None:
        self._records = list(records)

    def add(self, record: _Kind) -> _Kind:
        """Append a record, and return it."""
        self._records.append(record)
        return record

    def of(self, kind: type[_Kind]) -> list[_Kind]:
        """Return the records of one kind so far. The last ones may still be in flight."""
        return [record for record in list(self._records) if isinstance(record, kind)]
