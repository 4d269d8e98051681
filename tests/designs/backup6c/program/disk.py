"""What survives a restart: the term with its vote, and the log. The caller holds the lock."""

import bisect
import contextlib
import json
import os
import sys

import raft_pb2


@contextlib.contextmanager
def exit_on_disk_error():
    """After a failed write the file's content is unknown, so no further promise can be kept."""
    try:
        yield
    except OSError as error:
        print(f"Cannot save: {error}", file=sys.stderr, flush=True)
        os._exit(1)


def sync_file(file):
    file.flush()
    os.fsync(file.fileno())


def sync_directory(path):
    if os.name == "nt":  # Windows cannot open a directory.
        return
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def make_directory(path):
    path.mkdir(parents=True, exist_ok=True)
    for parent in path.parents:
        # A directory that we may not read or sync is not one that we have made.
        with contextlib.suppress(OSError):
            sync_directory(parent)


class TermFile:
    """The term and the vote, in one small file that is replaced as a whole."""

    def __init__(self, directory):
        self.path = directory / "term.json"
        self.saved = (0, None)
        if self.path.exists():
            record = json.loads(self.path.read_bytes())
            self.saved = (record["term"], record["voted_for"])
            # The last run may have been killed between its rename and its sync.
            sync_directory(directory)

    def save(self, term, voted_for):
        if (term, voted_for) == self.saved:
            return
        draft = self.path.with_suffix(".new")
        record = {"term": term, "voted_for": voted_for}
        with exit_on_disk_error():
            with open(draft, "wb") as file:
                file.write(json.dumps(record).encode())
                sync_file(file)
            os.replace(draft, self.path)
            sync_directory(self.path.parent)
        self.saved = (term, voted_for)


def encode_entry(entry):
    fields = {field.name: value for field, value in entry.ListFields()}
    return json.dumps(fields).encode() + b"\n"


def decode_entry(line):
    """Return the entry of a line, or None if the line is torn."""
    if not line.endswith(b"\n"):
        return None
    try:
        return raft_pb2.Entry(**json.loads(line))
    except (ValueError, TypeError):
        return None


class Log:
    """The entries, counted from 1. Each is a line of JSON, and is on disk once a call returns."""

    def __init__(self, directory):
        self.path = directory / "log.jsonl"
        self.entries = []
        self.ends = [0]  # ends[i] is the size of a file with the first i entries.
        self.load()
        sync_directory(directory)

    def load(self):
        with open(self.path, "ab"):
            pass  # The first run has no file yet.
        for line in self.path.read_bytes().splitlines(keepends=True):
            entry = decode_entry(line)
            if entry is None:
                break
            self.remember(entry, line)
        # A torn tail was never acknowledged. Whole lines may still be only in the system's cache.
        self.cut_file(self.ends[-1])

    def remember(self, entry, line):
        self.entries.append(entry)
        self.ends.append(self.ends[-1] + len(line))

    def cut_file(self, size):
        with exit_on_disk_error(), open(self.path, "r+b") as file:
            file.truncate(size)
            sync_file(file)

    def append(self, entries):
        lines = [encode_entry(entry) for entry in entries]
        with exit_on_disk_error(), open(self.path, "ab") as file:
            file.write(b"".join(lines))
            sync_file(file)
        for entry, line in zip(entries, lines, strict=True):
            self.remember(entry, line)

    def delete_from(self, index):
        # The cut has its own sync, so that a power cut cannot mix old lines with new ones.
        self.cut_file(self.ends[index - 1])
        del self.entries[index - 1 :]
        del self.ends[index:]

    def merge(self, prev_index, entries):
        """Take a leader's entries. Only a conflict deletes, since the request may be a late one."""
        for position, entry in enumerate(entries):
            index = prev_index + 1 + position
            if self.has(index, entry.term):
                continue
            if index <= self.last_index:
                self.delete_from(index)
            self.append(entries[position:])
            return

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

    def count_up_to_term(self, term):
        """How many entries have this term or a lower one. Terms never fall along a log."""
        return bisect.bisect_right(self.entries, term, key=lambda entry: entry.term)

    def batch_from(self, index, max_count, max_bytes):
        """The first few entries from `index` on: at least one, if there is any."""
        batch = []
        size = 0
        for entry in self.entries[index - 1 : index - 1 + max_count]:
            size += entry.ByteSize()
            if batch and size > max_bytes:
                break
            batch.append(entry)
        return batch
