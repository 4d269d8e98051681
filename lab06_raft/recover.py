"""Make the data files of a whole cluster from those of one server.

    python3 recover.py 0 data recovered

This is for a cluster that has lost half of its disks or more, and for a trial copy of a cluster;
../docs/labs/raft.md has the steps. The new files have new ids (core/disk_guard.py), so they form a
new cluster.
"""

import argparse
import sqlite3
import tempfile
from contextlib import closing
from pathlib import Path

import cli
from core.protocol import Record, Saved, Unsaved
from disk import data_dir
from disk.storage import Disk, StorageError
from network.config import add_config, members_of, parse_id


def _interrupt() -> None:
    """Stop without the usual time limit: to remove the unfinished files may take longer."""
    raise KeyboardInterrupt


def _read(directory: Path, node_id: int, members: list[int]) -> Saved:
    path, _ = data_dir.find(directory, data_dir.as_owner(node_id, members))
    if not path.exists():
        raise StorageError(f"it has no file of server {node_id}")
    with closing(Disk(directory, node_id, members)) as disk:
        saved = disk.load()
    if saved.record.is_recovering or not (saved.log or saved.snapshot.index):
        raise StorageError(
            f"server {node_id} has lost its data, or never had any; give the id and the data"
            " directory of another server"
        )
    return saved


def _write(saved: Saved, directory: Path, members: list[int]) -> None:
    """Write a file for each server; the directory appears only when all are complete."""
    index = saved.snapshot.index
    snapshot = saved.snapshot if index else None
    ids = {member: data_dir.new_id() for member in members}
    record = Record(ids, committed=index + len(saved.log))
    copy = Unsaved(saved.current_term, None, snapshot, index + 1, saved.log, None, record=record)
    directory.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=directory.parent) as temporary:
        unfinished = Path(temporary, "unfinished")
        for member in members:
            with closing(Disk(unfinished, member, members)) as disk:
                disk.save(copy)
        unfinished.rename(directory)


def parse_args(argv: list[str] | None) -> argparse.Namespace:
    parser = cli.parser("Make the data files of all servers from those of one.", "0 data recovered")
    parser.add_argument("id", type=parse_id, help="the server whose data is left, such as 0")
    parser.add_argument("old", type=Path, help="its data directory")
    parser.add_argument("new", type=Path, help="the directory to make")
    add_config(parser)
    args = parser.parse_args(argv)
    args.members = sorted(members_of(parser, args.config))
    if args.new.exists():
        parser.error(f"{args.new} exists already; give a new name for the directory to make")
    return args


def main(argv: list[str] | None = None) -> int:
    args = parse_args(argv)
    directory = args.old
    cli.on_stop(_interrupt)
    try:
        saved = _read(directory, args.id, args.members)
        directory = args.new
        _write(saved, directory, args.members)
    except (OSError, sqlite3.Error, StorageError) as error:
        return cli.complain(f"{directory}: {error}")
    last = saved.snapshot.index + len(saved.log)
    term = saved.log[-1].term if saved.log else saved.snapshot.term
    cli.say(f"{args.new} has the files of all servers, up to entry {last} of term {term}")
    return 0


if __name__ == "__main__":
    cli.run(main, interrupted="interrupted")
