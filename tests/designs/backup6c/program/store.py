"""The state machine: the values, and each client's last write."""

from typing import NamedTuple


class LastWrite(NamedTuple):
    sequence: int
    swapped: bool


class Store:
    def __init__(self):
        self.values = {}
        self.last_writes = {}  # by client id

    def apply(self, entry):
        """Carry out a committed entry, and return whether it swapped; None if it has no result."""
        if not entry.key:
            return None
        if entry.client_id == 0:
            return self.change(entry)
        last_write = self.last_writes.get(entry.client_id)
        if last_write is None or entry.sequence > last_write.sequence:
            swapped = self.change(entry)
            self.last_writes[entry.client_id] = LastWrite(entry.sequence, swapped)
            return swapped
        if entry.sequence == last_write.sequence:
            return last_write.swapped
        return None

    def change(self, entry):
        expected = entry.expected if entry.HasField("expected") else None
        if entry.compares and self.values.get(entry.key) != expected:
            return False
        if entry.deletes:
            self.values.pop(entry.key, None)
        else:
            self.values[entry.key] = entry.value
        return True
