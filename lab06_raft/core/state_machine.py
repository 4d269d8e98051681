"""The replicated state: the values by key, and sessions, so that a retry has no second effect.

A client that retries cannot know whether its first attempt is in the log. So a client with a
session has an id and numbers its commands; an entry whose number is not above the last one of its
session changes nothing (§8; §6.3 of Ongaro's dissertation). All servers apply the same log, so
they agree on it. commands.py says what each command does.

All commands but the plain write have a result, which a retry must get again. One request can hold
many commands, so a session keeps the results of its last MAX_RESULTS. They take two bits each, the
latest lowest, so that those of all sessions fit into one message.
"""

import math
from collections.abc import Mapping, Sequence
from itertools import takewhile

from .commands import Entry, has_result
from .contract import MAX_RESULTS
from .ordered import Ordered

MAX_SESSIONS = 10_000  # beyond that, the session that was used longest ago is forgotten
_RESULTS = (None, False, True)  # by their two bits
_KEPT_BITS = (1 << 2 * MAX_RESULTS) - 1

# What an entry has changed: a key ("" for none) and its value (None: deleted), and the id (0 for
# none), sequence number and results of a session. A named tuple would slow the garbage collector.
Change = tuple[str, str | None, int, int, bytes]
_NOTHING: Change = "", None, 0, 0, b""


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
        self.values = values
        self.ordered = Ordered(values)
        self.size = 0  # by how many characters the keys and values have grown since then
        self.has_changed = bool(values)  # A command has set or deleted a value.
        self.sessions = sessions
        self._used: dict[int, int] = {}  # the index of each session's last entry since then
        self._restored_by = math.inf  # no other session was used after this index
        self.results = dict(results or {})
        self._changes: dict[int, Change] = {}  # by index, until a compaction takes them

    restore = __init__  # takes over another state

    def apply(self, index: int, entry: Entry) -> Change:
        """Carry out the entry at `index`, unless its session has seen that number already."""
        key, client_id, sequence = entry.key, entry.client_id, entry.sequence
        if client_id and sequence <= self.sessions.get(client_id, 0):
            self._changes[index] = _NOTHING
            return _NOTHING
        result, value = entry.apply(old := self.values.get(key))
        if result and not (value is None or isinstance(value, str)):
            kind = type(value).__name__
            raise TypeError(f"the new value from `apply` must be str or None, not {kind}")
        if client_id:
            if has_result(entry):
                self._keep_result(entry, bool(result))
            elif client_id in self.results:
                self._keep_result(entry, None)
            self._use_session(index, entry)
        session = client_id, sequence, self.results.get(client_id, b"")
        changed = self._set(key, old, value) if result and key else ("", None)
        change = self._changes[index] = changed + session
        return change

    def _set(self, key: str, old: str | None, value: str | None) -> tuple[str, str | None]:
        self.has_changed |= value != old
        if value is not None:
            self.size += len(value) + (len(key) if old is None else -len(old))
            self.values[key] = value
            self.ordered.set(key, value)
        elif old is not None:
            self.size -= len(key) + len(self.values.pop(key))
            self.ordered.delete(key)
        return key, value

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

    def _keep_result(self, entry: Entry, result: bool | None) -> None:
        """Put an entry's result before the earlier ones of its session, which may skip numbers."""
        steps = min(entry.sequence - self.sessions.get(entry.client_id, 0), MAX_RESULTS)
        bits = int.from_bytes(self.results.pop(entry.client_id, b""), "little")
        if bits := (bits << 2 * steps | _RESULTS.index(result)) & _KEPT_BITS:
            self.results[entry.client_id] = bits.to_bytes((bits.bit_length() + 7) // 8, "little")

    def result(self, client_id: int, sequence: int) -> bool | None:
        """Return a command's result; None if it is plain, not applied, or forgotten."""
        age = self.sessions.get(client_id, 0) - sequence
        bits = int.from_bytes(self.results.get(client_id, b""), "little")
        return _RESULTS[bits >> 2 * age & 0b11] if 0 <= age < MAX_RESULTS else None

    def has_done(self, index: int, entry: Entry) -> bool:
        """Tell whether an applied entry's command has taken effect, here or in an earlier copy."""
        is_skipped = entry.client_id and self._changes.get(index) == _NOTHING
        return not is_skipped or self.sessions.get(entry.client_id) == entry.sequence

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
        for index in range(first, first + len(entries)):
            key, value, client_id, sequence, _ = self._changes.pop(index)
            if key:
                values[key] = value
            if client_id:
                sessions.pop(client_id, None)
                sessions[client_id] = sequence
        return values, sessions

    def take_results(self, first: int, entries: Sequence[Entry]) -> dict[int, bytes]:
        """Return the results that these entries' sessions had after them; before `take_changes`."""
        changes = (self._changes[index] for index in range(first, first + len(entries)))
        results = {client_id: packed for _, _, client_id, _, packed in changes}
        return {client_id: packed for client_id, packed in results.items() if packed}
