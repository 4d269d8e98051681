"""Term, vote and log. A change is in memory at once, and on disk a little later."""

import bisect
import struct

import raft_pb2

BALLOT_RECORD = struct.Struct(">cQ?i")  # b"B", term, whether there is a vote, the vote
ENTRY_RECORD = struct.Struct(">cQ")  # b"E", index; the serialized entry follows
MAX_BATCH_ENTRIES = 128
MAX_BATCH_BYTES = 256 * 1024


class Journal:
    """The node's lock guards this object."""

    def __init__(self, wal):
        self.wal = wal
        self.term = 0
        self.vote = None
        self.entries = []
        for payload in wal.recover():
            self.replay(payload)
        self.tickets = [0] * len(self.entries)  # the ticket of each entry's record

    def replay(self, payload):
        if payload.startswith(b"B"):
            _, self.term, has_voted, vote = BALLOT_RECORD.unpack(payload)
            self.vote = vote if has_voted else None
            return
        _, index = ENTRY_RECORD.unpack_from(payload)
        entry = raft_pb2.Entry.FromString(payload[ENTRY_RECORD.size :])
        # A second record for an index also stands for the deletion of all that followed it.
        del self.entries[index - 1 :]
        self.entries.append(entry)

    def set_ballot(self, term, vote):
        if (term, vote) == (self.term, self.vote):
            return
        self.term = term
        self.vote = vote
        self.wal.submit([BALLOT_RECORD.pack(b"B", term, vote is not None, vote or 0)])

    @property
    def last_index(self):
        return len(self.entries)

    @property
    def last_term(self):
        return self.term_at(self.last_index)

    @property
    def durable_index(self):
        return bisect.bisect_right(self.tickets, self.wal.synced_ticket)

    def entry_at(self, index):
        return self.entries[index - 1]

    def term_at(self, index):
        return self.entry_at(index).term if index > 0 else 0

    def has(self, index, term):
        return index == 0 or (index <= self.last_index and self.term_at(index) == term)

    def batch_from(self, index):
        """Return the entries for one request: at least one, if the log reaches `index`."""
        batch = []
        size = 0
        for entry in self.entries[index - 1 : index - 1 + MAX_BATCH_ENTRIES]:
            size += entry.ByteSize()
            if batch and size > MAX_BATCH_BYTES:
                break
            batch.append(entry)
        return batch

    def append(self, entry):
        self.replace_from(self.last_index + 1, [entry])
        return self.last_index

    def merge(self, previous_index, entries):
        """Take a leader's entries. Those already here stay, since requests overtake each other."""
        for offset, entry in enumerate(entries):
            index = previous_index + 1 + offset
            if not self.has(index, entry.term):
                self.replace_from(index, entries[offset:])
                return

    def replace_from(self, first_index, entries):
        payloads = [
            ENTRY_RECORD.pack(b"E", index) + entry.SerializeToString()
            for index, entry in enumerate(entries, first_index)
        ]
        ticket = self.wal.submit(payloads)
        self.entries[first_index - 1 :] = entries
        self.tickets[first_index - 1 :] = [ticket] * len(entries)
