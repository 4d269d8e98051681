"""Finds a server's file in a data directory, which several servers may share.

The file is raft-ID.sqlite3. Format 2 named it raft.sqlite3, and such a file keeps that name: a
database and its write-ahead log cannot be renamed in one step. The release of format 2 overlooked
the files of format 1, so a server may have both.
"""

import contextlib
import secrets
import sqlite3
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

from . import data_format
from .data_format import EMPTY, FORMAT, Owner, StorageError, connect, format_of, in_words

UNNUMBERED = "raft.sqlite3"
_CHECK_TIMEOUT = 0.5  # s to wait for a file's lock before its damage is checked


class Content(NamedTuple):
    """What decides between two files of one server."""

    has_values: bool  # a leader's no-op is none
    version: int
    term: int


def find(directory: Path, owner: Owner) -> tuple[Path, str | None]:
    """Return a server's file, which may not exist yet, and a warning for the user or None.

    Raises:
        StorageError: the directory is another server's, or one of two files cannot be read.
    """
    node_id = owner[0]
    numbered = directory / f"raft-{node_id}.sqlite3"
    unnumbered = directory / UNNUMBERED
    if numbered.exists():
        _set_aside_foreign_log(numbered)
        if unnumbered.exists() and _owner_of(unnumbered)[0] == node_id:
            return _choose(numbered, unnumbered)
        return numbered, None
    if unnumbered.exists():
        check_owner(_owner_of(unnumbered), owner)
        return unnumbered, None
    for missing in (numbered, unnumbered):
        check_saves(missing, 0)
    others = ", ".join(sorted(path.name for path in directory.glob("raft-*.sqlite3")))
    warning = (
        f"server {node_id} starts empty, beside the files of other servers: {others}. This is"
        " normal at its first start in a shared directory; otherwise check the id and the directory"
    )
    return numbered, warning if others else None


def new_id() -> int:
    """Return an id for a server's files (core/disk_guard.py). It is short: each message has it."""
    return secrets.randbits(31) + 1


def as_owner(node_id: int, members: Iterable[int]) -> Owner:
    """Return a server and its cluster as a file names them."""
    return node_id, " ".join(map(str, sorted(members)))


def check_owner(found: Owner, owner: Owner) -> None:
    """Raise StorageError if a file is that of another server, or of another cluster."""
    if found != owner:
        raise StorageError(
            f"it belongs to server {found[0]} of the servers {found[1]},"
            f" not to server {owner[0]} of the servers {owner[1]}. Start the server with its old"
            " id, and with the old list of servers in config.conf. To add or remove servers, see"
            ' "Another size" in docs/labs/raft.md'
        )


def counter_of(path: Path) -> Path:
    """Return the file that has the number of a database's latest save."""
    return path.with_suffix(".lock" if path.name == UNNUMBERED else ".saves")


def noted_saves(path: Path) -> int:
    """Return the number of a database's latest save, as noted beside it; 0 if it is not known."""
    try:
        noted = counter_of(path).read_bytes()  # a power cut may leave anything there
    except FileNotFoundError:
        return 0
    return int(noted) if noted.isdigit() else 0


def check_saves(path: Path, saves: int) -> None:
    """Raise StorageError if a database that holds so many saves once had more."""
    if noted_saves(path) > saves:
        raise StorageError(
            f"it is damaged: the latest saves are missing. {data_format.DAMAGE_ADVICE}"
        )


def _set_aside_foreign_log(path: Path) -> None:
    """Rename a killed server's write-ahead log if a backup of format 1 has replaced its database.

    Nothing ties such a log to its database: SQLite would write its pages into the backup.
    """
    log = Path(f"{path}-wal")
    if not (noted_saves(path) and log.exists() and log.stat().st_size):
        return
    # "immutable" reads the database alone. "ro" reads the log too, but does not merge the two.
    if _is_whole(path, "immutable=1", formats=[1]):
        is_foreign = not _is_whole(path, "mode=ro", formats=[1, *range(3, FORMAT + 1)])
        Path(f"{path}-shm").unlink(missing_ok=True)  # a reader leaves this index of the log behind
        if is_foreign:
            log.replace(f"{log}.old")


def _is_whole(path: Path, option: str, formats: list[int]) -> bool:
    """Tell whether a file, opened with this option, has one of these formats and no damage."""
    uri = f"{path.resolve().as_uri()}?{option}"
    try:
        with (
            in_words(path),
            contextlib.closing(sqlite3.connect(uri, timeout=_CHECK_TIMEOUT, uri=True)) as db,
        ):
            version = format_of(db)
            if version not in formats:
                return False
            if version == 1:
                data_format.read_format_1(db)
            else:
                data_format.check_pages(db)
            return True
    except StorageError as error:
        if not str(error).startswith("it is damaged"):
            raise
        return False


def _owner_of(path: Path) -> Owner:
    """Return the owner of raft.sqlite3, if possible without a lock: that server may be running."""
    try:
        # "immutable" also ignores the write-ahead log. The owner was written before there was one.
        return _read_owner(sqlite3.connect(f"{path.resolve().as_uri()}?immutable=1", uri=True))
    except sqlite3.Error, ValueError:  # after a crash, the file may be whole only with that log
        with in_words(path):
            return _read_owner(connect(path))


def _read_owner(db: sqlite3.Connection) -> Owner:
    with contextlib.closing(db):
        format_of(db)  # refuses a later one, whose tables may differ
        ((node_id, members),) = db.execute("SELECT node_id, members FROM state").fetchall()
    return node_id, members


def _choose(*paths: Path) -> tuple[Path, str | None]:
    """Choose between two files. Their logs are unrelated, so they cannot be merged.

    The chosen one is migrated and its term grows, so the next start makes the same choice.
    """
    contents = {path: _content(path) for path in paths}
    if not all(content.has_values for content in contents.values()):
        used = max(paths, key=lambda path: (contents[path].has_values, contents[path].term))
        return used, None
    unused, used = sorted(paths, key=lambda path: contents[path].version)
    warning = (
        f"both {used.name} and {unused.name} have data; using {used.name}. Two earlier releases"
        " have each left a file, and all servers must make the same choice between them: stop all"
        ' servers, and follow "A directory with both files" in docs/upgrading.md'
    )
    return used, warning


def _content(path: Path) -> Content:
    with in_words(path), contextlib.closing(connect(path)) as db:
        version = format_of(db)
        # A file that has lost its values must not pass for one that never had any.
        if version == EMPTY:
            check_saves(path, 0)
            return Content(False, version, 0)
        if version > 1:
            (saves,) = db.execute("SELECT saves FROM state").fetchone()
            check_saves(path, saves)
        ((term,),) = db.execute("SELECT current_term FROM state")
        return Content(_has_values(db, version), version, term)


def _has_values(db: sqlite3.Connection, version: int) -> bool:
    """Tell whether a file of this format holds anything that a client has written."""
    if version >= 6:
        has_writes = any(entry.key for entry in data_format.read_log(db).values())
    else:
        has_writes = _has_rows(db, "log WHERE key != ''")
    if version == 1:  # It has no snapshot.
        return has_writes
    # A session remains when all keys are deleted.
    return has_writes or _has_rows(db, "snapshot") or _has_rows(db, "session")


def _has_rows(db: sqlite3.Connection, source: str) -> bool:
    return bool(db.execute(f"SELECT 1 FROM {source} LIMIT 1").fetchall())
