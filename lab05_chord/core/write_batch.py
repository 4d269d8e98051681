"""Which records of an owner may share a call to its replicas; see replication.py.

A batch arrives or fails as a whole. So records share one only as far as the slowest link carries
them all before the call times out: otherwise writes would fail together that would each succeed
alone. A longer record is a batch by itself.
"""

from collections.abc import Awaitable, Sequence

from .chord import View
from .messages import Record

_MAX_RECORDS = 32
_MAX_CHARACTERS = 1_000  # A call has 1 s, in which replication.SLOWEST_RATE allows so many.
_CHARACTERS_OF_AN_ID = 5  # A request id has up to 20 bytes, and a character up to 4.


class Batch:
    """The records of writes that have begun in one view, and in one turn of the event loop."""

    def __init__(self, view: View, first: Record) -> None:
        self.view = view
        self.records = [first]
        self.written: Awaitable[set[str]]  # the keys whose writes count; its sender sets this
        self._characters = _characters(first)

    def add(self, view: View, record: Record) -> bool:
        """Take a record if it fits; tell whether it does."""
        characters = self._characters + _characters(record)
        if view is not self.view or not _fits(len(self.records) + 1, characters):
            return False
        self.records.append(record)
        self._characters = characters
        return True


def fits_in_batch(records: Sequence[Record]) -> bool:
    """Tell whether these records are few and short enough to be one batch."""
    return _fits(len(records), sum(map(_characters, records)))


def _fits(count: int, characters: int) -> bool:
    return count <= _MAX_RECORDS and characters <= _MAX_CHARACTERS


def _characters(record: Record) -> int:
    """Return the size of a record. That of a key with many writers is mostly request ids."""
    request_ids = _CHARACTERS_OF_AN_ID * len(record.request_ids)
    return len(record.key) + len(record.text or "") + request_ids
