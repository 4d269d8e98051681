"""Follow the copies of each entry, to tell a commit that R4 of lab 6b allows from one by counting.

An entry is safe once it, or a later one, has reached a majority in its own term. A majority in a
later term is not enough (Raft paper, Figure 8).
"""

from collections import defaultdict

from labtools.rules.raft_entries import Append, Entry


class Copies:
    def __init__(self, size: int) -> None:
        self._size = size
        self._safe = 0  # the highest index of a safe entry
        self._accepted: dict[Entry, dict[str, Append]] = defaultdict(dict)  # by follower

    def accepted(self, append: Append) -> None:
        """Take a request that has got True."""
        for entry in append.entries:
            if entry.index <= self._safe:
                continue
            self._accepted[entry].setdefault(append.call.receiver, append)
            if entry.term == append.term and self._majority_by(entry):
                self._safe = entry.index
        safe_entries = [entry for entry in self._accepted if entry.index <= self._safe]
        for entry in safe_entries:
            del self._accepted[entry]

    def too_late(self, entry: Entry) -> Append | None:
        """Return the request that has brought an entry to a majority, if that is not safe."""
        append = self._majority_by(entry)
        return append if append and append.term > entry.term else None

    def _majority_by(self, entry: Entry) -> Append | None:
        holders = {entry.first.sender}
        for follower, append in self._accepted.get(entry, {}).items():
            holders |= {follower, append.call.sender}
            if len(holders) > self._size // 2:
                return append
        return None
