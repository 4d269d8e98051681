"""The log, and the key-value store that its committed entries make."""


class Store:
    """Entries count from 1. The node's lock guards all of this."""

    def __init__(self):
        self.entries = []
        self.commit_index = 0
        self.values = {}

    @property
    def last_index(self):
        return len(self.entries)

    @property
    def last_term(self):
        return self.term_at(self.last_index)

    def entry_at(self, index):
        return self.entries[index - 1]

    def term_at(self, index):
        if index == 0:
            return 0
        return self.entry_at(index).term

    def has(self, index, term):
        return index <= self.last_index and self.term_at(index) == term

    def is_newer_than(self, last_index, last_term):
        return (self.last_term, self.last_index) > (last_term, last_index)

    def append(self, entry):
        self.entries.append(entry)
        return self.last_index

    def merge(self, previous_index, entries):
        """Take a leader's entries. Another implementation may send several at once."""
        for index, entry in enumerate(entries, start=previous_index + 1):
            if self.has(index, entry.term):
                continue
            self.delete_from(index)
            self.append(entry)

    def delete_from(self, index):
        del self.entries[index - 1 :]
        if self.commit_index > self.last_index:
            # Restarts can make a cluster forget committed entries. The values follow the log.
            self.commit_index = 0
            self.values = {}
            self.commit_up_to(self.last_index)

    def commit_up_to(self, index):
        while self.commit_index < index:
            entry = self.entry_at(self.commit_index + 1)
            if entry.key:  # a leader's first entry has none
                self.values[entry.key] = entry.value
            self.commit_index += 1
