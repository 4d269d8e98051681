"""The key-value service: the store, and the thread that applies committed entries to it."""

import threading
from typing import NamedTuple

WRITE_TIMEOUT = 2.0
CONFIRM_TIMEOUT = 1.5
APPLY_TIMEOUT = 1.0
# A larger entry would not fit into an AppendEntries, and would block the log for ever.
MAX_ENTRY_BYTES = 4 * 1024 * 1024 - 1024


class NotLeaderError(Exception):
    """Only the leader takes writes."""


class Outcome(NamedTuple):
    success: bool
    swapped: bool


UNKNOWN = Outcome(success=False, swapped=False)


class Store:
    """The state machine. The same entries build the same store on every server."""

    def __init__(self):
        self.values = {}
        self._last_writes = {}  # By client id: the sequence and the outcome.

    def apply(self, entry):
        if not entry.key:
            return UNKNOWN
        if entry.client_id == 0:
            return self._execute(entry)
        if entry.client_id in self._last_writes:
            last_sequence, last_outcome = self._last_writes[entry.client_id]
            if entry.sequence == last_sequence:
                return last_outcome
            if entry.sequence < last_sequence:
                return UNKNOWN
        outcome = self._execute(entry)
        self._last_writes[entry.client_id] = (entry.sequence, outcome)
        return outcome

    def _execute(self, entry):
        expected = entry.expected if entry.HasField("expected") else None
        if entry.compares and self.values.get(entry.key) != expected:
            return Outcome(success=True, swapped=False)
        if entry.deletes:
            self.values.pop(entry.key, None)
        else:
            self.values[entry.key] = entry.value
        return Outcome(success=True, swapped=True)


class Waiter:
    """A handler that waits for the entry which it has proposed in this term."""

    def __init__(self, term):
        self.term = term
        self.outcome = UNKNOWN
        self.done = threading.Event()


class KeyValueService:
    def __init__(self, raft, committed_queue):
        self._raft = raft
        self._committed_queue = committed_queue
        self._lock = threading.Lock()
        self._applied = threading.Condition(self._lock)
        self._store = Store()
        self._applied_index = 0
        self._waiters = {}  # By index. Proposals of different terms can share one.

    def start(self):
        threading.Thread(target=self._run_applier, daemon=True).start()

    def write(self, entry):
        if entry.ByteSize() > MAX_ENTRY_BYTES:
            return UNKNOWN
        # The lock keeps the applier from passing the index before the waiter is there.
        with self._lock:
            position = self._raft.propose(entry)
            if position is None:
                raise NotLeaderError
            index, term = position
            waiter = Waiter(term)
            self._waiters.setdefault(index, []).append(waiter)
        waiter.done.wait(WRITE_TIMEOUT)
        return waiter.outcome

    def read(self, key):
        """Return the value or None, and whether that answer is fresh."""
        read_index = self._raft.read_index(CONFIRM_TIMEOUT)
        if read_index is None:
            return self.read_local(key), False
        with self._lock:
            # Committed entries may still be in the queue.
            fresh = self._applied.wait_for(lambda: self._applied_index >= read_index, APPLY_TIMEOUT)
            return self._store.values.get(key), fresh

    def read_local(self, key):
        with self._lock:
            return self._store.values.get(key)

    def _run_applier(self):
        while True:
            index, entry = self._committed_queue.get()
            with self._lock:
                outcome = self._store.apply(entry)
                self._applied_index = index
                self._wake_waiters(index, entry, outcome)
                self._applied.notify_all()

    def _wake_waiters(self, index, entry, outcome):
        for waiter in self._waiters.pop(index, []):
            if waiter.term == entry.term:
                waiter.outcome = outcome
            waiter.done.set()
