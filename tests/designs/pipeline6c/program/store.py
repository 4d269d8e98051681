"""The state machine: the values, and each client's last write."""

import collections

Session = collections.namedtuple("Session", "sequence swapped")


class Store:
    def __init__(self):
        self.values = {}
        self.sessions = {}

    def apply(self, entry):
        """Carry out a committed entry unless it is a retry, and return whether it swapped."""
        if not entry.key:
            return False
        if entry.client_id == 0:
            return self.write(entry)
        session = self.sessions.get(entry.client_id)
        if session is not None and entry.sequence <= session.sequence:
            return entry.sequence == session.sequence and session.swapped
        swapped = self.write(entry)
        self.sessions[entry.client_id] = Session(entry.sequence, swapped)
        return swapped

    def write(self, entry):
        expected = entry.expected if entry.HasField("expected") else None
        if entry.compares and self.values.get(entry.key) != expected:
            return False
        if entry.deletes:
            self.values.pop(entry.key, None)
        else:
            self.values[entry.key] = entry.value
        return True
