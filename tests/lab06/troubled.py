"""Runs lab 6's server with a slow disk, or with frequent snapshots.

Two files in the current directory control it. `sync` has the seconds that each save takes; it may
change at any time. `snapshot_after` has the number of entries after which the log is compacted.
"""

import functools
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parents[2] / "lab06_raft"))

import server  # noqa: E402
from core.replica import Limits  # noqa: E402
from disk import storage  # noqa: E402

save = storage.Disk.save


def slow_save(disk, unsaved) -> None:
    time.sleep(read("sync", 0.0))
    save(disk, unsaved)


def read(name: str, default: float) -> float:
    """Return the number in a file, or the default if the file is missing or still empty."""
    try:
        return float(Path(name).read_text() or default)
    except FileNotFoundError:
        return default


if __name__ == "__main__":
    storage.Disk.save = slow_save
    limits = Limits(snapshot_after=int(read("snapshot_after", Limits().snapshot_after)))
    server.Raft = functools.partial(server.Raft, limits=limits)
    server.cli.run(server.main)
