"""A write-ahead log: one file of records with checksums, written by a thread of its own."""

import os
import struct
import sys
import threading
import zlib

try:
    import fcntl
except ImportError:  # Windows
    fcntl = None

HEADER = struct.Struct(">II")  # the size of the payload, and its checksum


def checksum(payload):
    # The size is included, or a run of zero bytes would pass for an empty record.
    return zlib.crc32(struct.pack(">I", len(payload)) + payload)


def frame(payload):
    return HEADER.pack(len(payload), checksum(payload)) + payload


def parse(content):
    """Return the payloads before the first damaged record, and the number of bytes they take."""
    payloads = []
    offset = 0
    while offset + HEADER.size <= len(content):
        size, expected_checksum = HEADER.unpack_from(content, offset)
        start = offset + HEADER.size
        payload = content[start : start + size]
        if len(payload) < size or checksum(payload) != expected_checksum:
            break
        payloads.append(payload)
        offset = start + size
    return payloads, offset


def sync_directory(directory):
    if os.name == "nt":  # Windows cannot open a directory.
        return
    descriptor = os.open(directory, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def sync_ancestors(path):
    """Make every name on the way to `path` durable; any of them may be new."""
    parent = os.path.dirname(path)
    while parent != path and os.access(parent, os.R_OK | os.W_OK):
        sync_directory(parent)
        path = parent
        parent = os.path.dirname(path)


def lock_directory(directory):
    """Keep other servers out until the returned descriptor is closed or the process ends."""
    descriptor = os.open(os.path.join(directory, "lock"), os.O_RDWR | os.O_CREAT, 0o644)
    if fcntl is not None:
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            sys.exit(f"Another server uses {directory}")
    return descriptor


class WriteAheadLog:
    """Each record gets a ticket: 1, 2, 3 and so on. Records become durable in that order."""

    def __init__(self, directory):
        os.makedirs(directory, exist_ok=True)
        self.lock_descriptor = lock_directory(directory)
        self.path = os.path.abspath(os.path.join(directory, "wal"))
        self.file = None
        self.changed = threading.Condition()
        self.queued = []
        self.last_ticket = 0
        self.synced_ticket = 0

    def recover(self):
        """Open the file, and return the payloads of its intact records."""
        self.file = open(self.path, "a+b")  # noqa: SIM115 (open as long as the server runs)
        self.file.seek(0)
        payloads, intact_size = parse(self.file.read())
        # A torn tail was never acknowledged, and would hide the records that come after it.
        self.file.truncate(intact_size)
        self.file.seek(0, os.SEEK_END)
        # After a kill, some of what was just read may be in the system's cache only.
        os.fsync(self.file.fileno())
        sync_ancestors(self.path)
        return payloads

    def start(self, on_synced):
        """Start the writer, which calls `on_synced` after each group, holding no lock."""
        threading.Thread(target=self.run_writer, args=(on_synced,), daemon=True).start()

    def submit(self, payloads):
        """Queue records for the same group, and return their ticket without waiting."""
        with self.changed:
            self.queued.extend(payloads)
            self.last_ticket += 1
            self.changed.notify_all()
            return self.last_ticket

    def wait(self, ticket):
        with self.changed:
            self.changed.wait_for(lambda: self.synced_ticket >= ticket)

    def run_writer(self, on_synced):
        while True:
            with self.changed:
                self.changed.wait_for(lambda: self.queued)
                group = self.queued
                group_ticket = self.last_ticket
                self.queued = []
            self.write_group(group)
            with self.changed:
                self.synced_ticket = group_ticket
                self.changed.notify_all()
            on_synced()

    def write_group(self, group):
        try:
            self.file.write(b"".join(frame(payload) for payload in group))
            self.file.flush()
            os.fsync(self.file.fileno())
        except OSError as error:
            # Nobody knows what the file holds now, and a second fsync would not tell.
            print(f"Cannot write {self.path}: {error}", file=sys.stderr, flush=True)
            os._exit(1)
