"""What survives a crash: term and vote in one file, and the log in another.

A change is on the disk when its method returns. The caller provides the locking.
"""

import contextlib
import json
import os
import struct
import sys
import zlib

import raft_pb2

NUMBER = struct.Struct(">I")


@contextlib.contextmanager
def exit_on_disk_error():
    """After a failed write the file's content is unknown, so only a restart is safe."""
    try:
        yield
    except OSError as error:
        print(f"Cannot write to the disk: {error}", file=sys.stderr, flush=True)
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
    """Create the directory, and make its name and those of its parents durable."""
    path = os.path.abspath(path)
    os.makedirs(path, exist_ok=True)
    while path != os.path.dirname(path):
        path = os.path.dirname(path)
        # We cannot have created anything in a directory that is closed to us.
        with contextlib.suppress(PermissionError):
            sync_directory(path)


class TermFile:
    """The current term, and the vote of that term."""

    def __init__(self, directory):
        self._directory = directory
        self._path = os.path.join(directory, "term.json")
        self.term = 0
        self.voted_for = None
        if os.path.exists(self._path):
            with open(self._path, encoding="utf-8") as file:
                saved = json.load(file)
            self.term = saved["term"]
            self.voted_for = saved["voted_for"]
            # The last run may have been killed between its rename and its sync.
            sync_directory(directory)

    def save(self, term, voted_for):
        if (term, voted_for) == (self.term, self.voted_for):
            return
        draft_path = self._path + ".new"
        with exit_on_disk_error():
            with open(draft_path, "w", encoding="utf-8") as file:
                file.write(json.dumps({"term": term, "voted_for": voted_for}))
                sync_file(file)
            os.replace(draft_path, self._path)
            sync_directory(self._directory)
        self.term = term
        self.voted_for = voted_for


def pack_record(record):
    """A record on the disk is its checksum, its length and its body."""
    body = record.SerializeToString()
    # The checksum covers the length too, so that a run of zeros is not a valid record.
    checked = NUMBER.pack(len(body)) + body
    return NUMBER.pack(zlib.crc32(checked)) + checked


def unpack_records(data):
    """Yield each record with the offset of its end, up to the first that is torn."""
    offset = 0
    while offset + 2 * NUMBER.size <= len(data):
        length_offset = offset + NUMBER.size
        body_offset = length_offset + NUMBER.size
        (checksum,) = NUMBER.unpack_from(data, offset)
        (length,) = NUMBER.unpack_from(data, length_offset)
        end = body_offset + length
        if end > len(data) or zlib.crc32(data[length_offset:end]) != checksum:
            return
        yield raft_pb2.LogRecord.FromString(data[body_offset:end]), end
        offset = end


class LogFile:
    """The entries, counted from 1.

    The file only grows. A record replaces all entries from its first index on, so a deletion
    and the entries that cause it reach the disk together, with one sync.
    """

    def __init__(self, directory):
        self._path = os.path.join(directory, "log.bin")
        self._entries = []
        with open(self._path, "a+b") as file:
            file.seek(0)
            intact_size = self._replay(file.read())
            # New records must follow the last intact one, or the next start cannot find them.
            file.truncate(intact_size)
            # What a killed run has written may still be only in the system's cache.
            sync_file(file)
        sync_directory(directory)

    def _replay(self, data):
        intact_size = 0
        for record, end in unpack_records(data):
            self._entries[record.first_index - 1 :] = record.entries
            intact_size = end
        return intact_size

    @property
    def last_index(self):
        return len(self._entries)

    @property
    def last_term(self):
        return self.term_at(self.last_index)

    def entry_at(self, index):
        return self._entries[index - 1]

    def term_at(self, index):
        return self.entry_at(index).term if index > 0 else 0

    def has(self, index, term):
        return index <= self.last_index and self.term_at(index) == term

    def append(self, entry):
        self._write(self.last_index + 1, [entry])

    def merge(self, first_index, entries):
        """Take a leader's entries. Those that the log already has delete nothing."""
        for position, entry in enumerate(entries):
            index = first_index + position
            if not self.has(index, entry.term):
                self._write(index, entries[position:])
                return

    def _write(self, first_index, entries):
        record = raft_pb2.LogRecord(first_index=first_index, entries=entries)
        with exit_on_disk_error(), open(self._path, "ab") as file:
            file.write(pack_record(record))
            sync_file(file)
        self._entries[first_index - 1 :] = record.entries
