"""The replicated state: the values by key, and sessions, so that a retry has no second effect.

A client that retries cannot know whether its first attempt is in the log. So a client with a
session has an id and numbers its commands; an entry whose number is not above the last one of its
session changes nothing (§8; §6.3 of Ongaro's dissertation). All servers apply the same log, so
they agree on it.

A command that compares or deletes also has a result, which its retry must get again. One request
can hold many commands, so a session keeps the results of its last MAX_RESULTS. They take two bits
each, the latest lowest, so that those of all sessions fit into one message.
"""

import math
from collections.abc import Mapping, Sequence
from itertools import takewhile

from ordered import Ordered
from protocol import Entry, SwapEntry, is_plain

MAX_SESSIONS = 10_000  # beyond that, the session that was used longest ago is forgotten
MAX_RESULTS = 500
_RESULTS = (None, False, True)  # by their two bits
_KEPT_BITS = (1 << 2 * MAX_RESULTS) - 1


class StateMachine:
    """The values after some entry of the log.

    Args:
        values: the state to begin with.
        sessions: the last sequence number by client id, least recently used first.
        results: by client id, for the sessions that have any.
    """

    def __init__(
        self,
        values: dict[str, str],
        sessions: dict[int, int],
        results: Mapping[int, bytes] | None = None,
    ):
        self.restore(values, sessions, results)

    def restore(
        self,
        values: dict[str, str],
        sessions: dict[int, int],
        results: Mapping[int, bytes] | None = None,
    ) -> None:
        """Take over another state."""
        self.values = values
        self.ordered = Ordered(values)
        self.size = 0  # by how many characters the keys and values have grown since then
        self.sessions = sessions
        self._used: dict[int, int] = {}  # the index of each session's last entry since then
        self._restored_by = math.inf  # no other session was used after this index
        self.results = dict(results or {})
        # What a compaction needs to know about the applied entries, by their indices.
        self._skipped: set[int] = set()  # they have changed nothing
        self._refused: set[int] = set()  # they have changed only their session
        self._results_after: dict[int, bytes] = {}  # of their session

    def apply(self, index: int, entry: Entry) -> None:
        """Carry out the entry at `index`, unless its session has seen that number already."""
        result = self._finds_expected(entry) if isinstance(entry, SwapEntry) else None
        if entry.client_id:
            if entry.sequence <= self.sessions.get(entry.client_id, 0):
                self._skipped.add(index)
                return
            if result is not None or entry.client_id in self.results:
                self._keep_result(index, entry, result)
            self._use_session(index, entry)
        if result is False:
            self._refused.add(index)
        elif result and entry.deletes:
            self._delete(entry.key)
        elif entry.key:
            self._set(entry.key, entry.value)

    def _set(self, key: str, value: str) -> None:
        old = self.values.get(key)
        self.size += len(value) + (len(key) if old is None else -len(old))
        self.values[key] = value
        self.ordered.set(key, value)

    def _delete(self, key: str) -> None:
        if key in self.values:
            self.size -= len(key) + len(self.values.pop(key))
            self.ordered.delete(key)

    def _use_session(self, index: int, entry: Entry) -> None:
        if not self._used:
            self._restored_by = index - 1
        self.sessions.pop(entry.client_id, None)  # so that it comes last
        self.sessions[entry.client_id] = entry.sequence
        self._used[entry.client_id] = index
        if len(self.sessions) > MAX_SESSIONS:
            oldest = next(iter(self.sessions))
            del self.sessions[oldest]
            self.results.pop(oldest, None)
            self._used.pop(oldest, None)

    def _finds_expected(self, entry: SwapEntry) -> bool:
        """Tell whether the key has the expected value; a mere delete expects any value."""
        found = self.values.get(entry.key)
        return found == entry.expected if entry.compares else found is not None

    def _keep_result(self, index: int, entry: Entry, result: bool | None) -> None:
        """Put an entry's result before the earlier ones of its session, which may skip numbers."""
        steps = min(entry.sequence - self.sessions.get(entry.client_id, 0), MAX_RESULTS)
        bits = int.from_bytes(self.results.get(entry.client_id, b""), "little")
        bits = (bits << 2 * steps | _RESULTS.index(result)) & _KEPT_BITS
        packed = bits.to_bytes((bits.bit_length() + 7) // 8, "little")
        self.results[entry.client_id] = self._results_after[index] = packed
        if not packed:
            del self.results[entry.client_id]

    def result(self, client_id: int, sequence: int) -> bool | None:
        """Return a command's result; None if it is plain, not applied, or forgotten."""
        age = self.sessions.get(client_id, 0) - sequence
        bits = int.from_bytes(self.results.get(client_id, b""), "little")
        return _RESULTS[bits >> 2 * age & 0b11] if 0 <= age < MAX_RESULTS else None

    def has_done(self, index: int, entry: Entry) -> bool:
        """Tell whether an applied entry's command has taken effect, here or in an earlier copy."""
        return index not in self._skipped or self.sessions.get(entry.client_id) == entry.sequence

    def may_have_forgotten(
        self, client_id: int, since: int = 0, coming: Sequence[Entry] = ()
    ) -> bool:
        """Tell whether a session that was used after the index `since` may have made room.

        It has if enough other clients have written after it, counting the `coming` entries.
        """
        if len(self.sessions) + len(coming) < MAX_SESSIONS:
            return False
        later = takewhile(
            lambda it: it != client_id and self._used.get(it, self._restored_by) > since,
            reversed(self.sessions),
        )
        return len({*later, *(it.client_id for it in coming)} - {0, client_id}) >= MAX_SESSIONS

    def take_changes(
        self, first: int, entries: Sequence[Entry]
    ) -> tuple[dict[str, str | None], dict[int, int]]:
        """Return the values and sessions that applied entries have set, `first` being their index.

        A deleted key has None. Of each session the last use comes last. The entries leave the log:
        forget about them.
        """
        values, sessions = {}, {}
        for index, entry in enumerate(entries, first):
            if index in self._skipped:
                self._skipped.remove(index)
                continue
            if entry.client_id:
                sessions.pop(entry.client_id, None)
                sessions[entry.client_id] = entry.sequence
            if index in self._refused:
                self._refused.remove(index)
            elif entry.key:
                values[entry.key] = entry.value if is_plain(entry) or not entry.deletes else None
        return values, sessions

    def take_results(self, first: int, entries: Sequence[Entry]) -> dict[int, bytes]:
        """Return the results that these entries' sessions had after them; before `take_changes`."""
        results = {
            entry.client_id: self._results_after.pop(index, b"")
            for index, entry in enumerate(entries, first)
            if index not in self._skipped
        }
        return {client_id: packed for client_id, packed in results.items() if packed}
