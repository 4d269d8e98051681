"""The log of one server. As in the paper, its first index is 1."""

# gRPC refuses a message of 4 MB, and a small batch does not hold up the heartbeats.
MAX_BATCH_BYTES = 256 * 1024
MAX_BATCH_ENTRIES = 200


class Log:
    def __init__(self):
        self.entries = []

    def __getitem__(self, index):
        return self.entries[index - 1]

    @property
    def lastIndex(self):
        return len(self.entries)

    @property
    def lastTerm(self):
        return self.termAt(self.lastIndex)

    def termAt(self, index):
        if index == 0:
            return 0
        return self[index].term

    def contains(self, index, term):
        return index <= self.lastIndex and self.termAt(index) == term

    def isNewerThan(self, lastLogIndex, lastLogTerm):
        """Section 5.4.1: the last term decides, and the length only breaks a tie."""
        return (self.lastTerm, self.lastIndex) > (lastLogTerm, lastLogIndex)

    def append(self, entry):
        self.entries.append(entry)

    def merge(self, prevLogIndex, entries):
        """Take a leader's entries. Only a conflict deletes, since the request may be old."""
        for index, entry in enumerate(entries, start=prevLogIndex + 1):
            if self.contains(index, entry.term):
                continue
            del self.entries[index - 1 :]
            self.entries.append(entry)

    def batchAfter(self, prevLogIndex):
        """Return the entries for one request: at least one, if there are any."""
        batch = []
        batchBytes = 0
        for entry in self.entries[prevLogIndex : prevLogIndex + MAX_BATCH_ENTRIES]:
            batchBytes += entry.ByteSize()
            if batch and batchBytes > MAX_BATCH_BYTES:
                break
            batch.append(entry)
        return batch
