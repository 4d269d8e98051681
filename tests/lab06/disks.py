"""Lab 6's disk, and what servers save there."""

from labtools.catalog import ROOT
from tests.support.harness import load

storage = load(ROOT / "lab06_raft/disk/storage.py")
protocol = load(ROOT / "lab06_raft/core/protocol.py")
Disk, StorageError = storage.Disk, storage.StorageError
Entry, Snapshot = protocol.Entry, protocol.Snapshot
MEMBERS = (0, 1, 2)


def unsaved(term=1, vote=None, first=1, entries=(), installed=None, compacted=None):
    return protocol.Unsaved(term, vote, installed, first, list(entries), compacted)
