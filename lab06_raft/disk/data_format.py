"""The tables of a server's SQLite file, and the migration of earlier formats to them.

Today's format is 6, which `PRAGMA user_version` shows. Each row has a `checksum`, a CRC-32, and:

    state     One row: node_id, members, current_term, voted_for, snapshot_index, snapshot_term and
              last_index. `saves` counts the disk writes. `snapshot_sum` has the number of rows and
              the sum of checksums of `snapshot`, and then of `session`. For core/disk_guard.py,
              `directories` has the known ids, such as "0:5f3a91c2 2:7e44d1b0", `is_recovering`
              marks a lost disk, and `committed` is the commit index.
    log       `position`, and the `entry` as a serialized message Entry of raft.proto.
    snapshot  `key` and `value`. A key of more than 200 characters is in `long_key`, and `key` is
              then its SHA-256.
    session   `client_id`, its last `sequence`, its `position` in the order of use, and the
              `results` of its last 500 commands (core/state_machine.py).
    versions  Each `word` says which commands a peer knows (core/versions.py).

SCHEMA is format 3, and each later format changes it:

    format 1   term, vote and log; no snapshot, no checksums
    format 2   as format 3, but `snapshot` has its values inside its index
    format 3   SCHEMA; the first one with its number in PRAGMA user_version
    format 4   SCHEMA and _FORMAT_4: entries that compare or delete, and their results
    format 5   also _FORMAT_5: the record that reveals a lost disk
    format 6   also _FORMAT_6: an entry is one column, whatever its kind; the versions of the peers

../docs/upgrading.md says which release wrote which format.
"""

import contextlib
import hashlib
import os
import sqlite3
import zlib
from collections.abc import Iterable, Iterator
from pathlib import Path

from core.commands import AnyEntry, Entry, SwapEntry, UnknownCommand
from network.encoding import Message, decode, encode

FORMAT = 6
EMPTY = 0  # in place of a format: nothing was ever saved in the file
EMPTY_SUM = "0 0 0 0"  # snapshot_sum: the values' count and sum of checksums, then the sessions'
LONGEST_INDEXED_KEY = 200  # characters
_LOCK_TIMEOUT = 0.5  # s to wait for a file that another process has open

# SQLite reads a whole index record to compare it. So nothing large may be in the index: neither a
# value, as in a table WITHOUT ROWID, nor a long key. The checksum comes before both, so that it can
# be read without them.
SNAPSHOT_TABLE = "CREATE TABLE snapshot (key PRIMARY KEY, checksum, long_key, value)"
SCHEMA = (
    "CREATE TABLE state (one INTEGER PRIMARY KEY, node_id, members, current_term, voted_for,"
    " snapshot_index, snapshot_term, last_index, snapshot_sum, saves, checksum)",
    "CREATE TABLE log"
    " (position INTEGER PRIMARY KEY, term, key, value, client_id, sequence, checksum)",
    SNAPSHOT_TABLE,
    "CREATE TABLE session (client_id INTEGER PRIMARY KEY, sequence, position, checksum)",
)
# A row that does not use the added columns leaves them NULL, and its checksum does not cover them.
# So the rows of format 3 stay valid as they are.
_FORMAT_4 = (
    "ALTER TABLE log ADD COLUMN compares",
    "ALTER TABLE log ADD COLUMN expected",
    "ALTER TABLE log ADD COLUMN deletes",
    "ALTER TABLE session ADD COLUMN results",
    "CREATE TABLE upgraded (node_id INTEGER PRIMARY KEY, checksum)",
)
_FORMAT_5 = (
    "ALTER TABLE state ADD COLUMN directories",
    "ALTER TABLE state ADD COLUMN is_recovering",
    "ALTER TABLE state ADD COLUMN committed",
)
_FORMAT_6 = (
    "DROP TABLE log",
    "CREATE TABLE log (position INTEGER PRIMARY KEY, entry, checksum)",
    "CREATE TABLE versions (word, checksum)",
    "INSERT INTO versions SELECT * FROM upgraded",
    "DROP TABLE upgraded",
)
_STATE = [  # the columns of format 3
    "node_id",
    "members",
    "current_term",
    "voted_for",
    "snapshot_index",
    "snapshot_term",
    "last_index",
    "snapshot_sum",
    "saves",
]
_RECORD = ["directories", "is_recovering", "committed"]  # those that format 5 adds
DAMAGE_ADVICE = (
    "If these files were copied, check that none is missing. Otherwise move this server's files"
    ' away, and follow "A new disk" in docs/labs/raft.md'
)

Owner = tuple[int, str]  # a server's id, and all ids of its cluster, such as "0 1 2"


class StorageError(Exception):
    """The data directory cannot be used; the text says why, in one line."""


def connect(path: Path) -> sqlite3.Connection:
    """Open a file; from the first statement until close(), no other process can."""
    # isolation_level=None: transactions begin and end where it is written. The thread that saves is
    # not the one that opens; there are never two at a time.
    db = sqlite3.connect(path, timeout=_LOCK_TIMEOUT, isolation_level=None, check_same_thread=False)
    db.execute("PRAGMA locking_mode = EXCLUSIVE")
    return db


@contextlib.contextmanager
def in_words(path: Path) -> Iterator[None]:
    """Turn SQLite's exceptions about a file into a StorageError with words for the user."""
    damaged = f"it is damaged: {path.name} cannot be read. {DAMAGE_ADVICE}"
    try:
        yield
    except sqlite3.OperationalError as error:
        text = str(error)
        if "locked" in text:
            raise StorageError("another process is using it") from None
        if not all(os.access(place, os.W_OK) for place in (path.parent, path) if place.exists()):
            raise StorageError("it is read-only: use a writable copy of it") from None
        if not ("decode" in text or "no such" in text):  # such as a full disk
            raise StorageError(text) from None
        raise StorageError(damaged) from None
    except UnknownCommand:
        raise StorageError(
            "its log has a command that this server does not know; use the release that wrote"
            " these files"
        ) from None
    except sqlite3.Error, ValueError, TypeError, OverflowError:
        raise StorageError(damaged) from None


def check_pages(db: sqlite3.Connection) -> None:
    """Raise StorageError if the pages of a file do not fit together."""
    if db.execute("PRAGMA integrity_check(1)").fetchall() != [("ok",)]:
        raise StorageError(f"it is damaged: SQLite finds its pages inconsistent. {DAMAGE_ADVICE}")


# Rows


def checksum(row: tuple) -> int:
    return zlib.crc32(ascii(row).encode())  # repr() escapes what this version does not know


def checked(row: tuple) -> tuple:
    """Return a row with its checksum as the last column."""
    return (*row, checksum(row))


def indexed(key: str) -> str | bytes:
    """Return what stands for a key in the snapshot's index: itself, or a long one's digest."""
    return key if len(key) <= LONGEST_INDEXED_KEY else hashlib.sha256(key.encode()).digest()


def read_state(db: sqlite3.Connection) -> tuple:
    rows = read_rows(db, ", ".join(_STATE), "state", *_RECORD)
    if len(rows) != 1:
        raise StorageError(f"it is damaged: term and vote are missing. {DAMAGE_ADVICE}")
    return rows[0]


def write_state(db: sqlite3.Connection, state: tuple) -> None:
    """Replace the row of `state`. It may end before the columns of format 5."""
    names = ", ".join((_STATE + _RECORD)[: len(state)])
    marks = "?, " * len(state)
    db.execute(f"REPLACE INTO state (one, {names}, checksum) VALUES (1, {marks}?)", checked(state))


def read_rows(db: sqlite3.Connection, columns: str, table: str, *added: str) -> list[tuple]:
    """Return checked rows. A row ends before the `added` columns if these are all NULL."""
    names = ", ".join((columns, *added))
    rows = db.execute(f"SELECT {names}, checksum FROM {table}").fetchall()
    if added:
        start = -1 - len(added)
        unused = (None,) * len(added)
        for number, row in enumerate(rows):
            if row[start:-1] == unused:
                rows[number] = (*row[:start], row[-1])
    if any(checksum(row[:-1]) != row[-1] for row in rows):
        raise StorageError(
            f"it is damaged: a row of the {table.split()[0]} has changed. {DAMAGE_ADVICE}"
        )
    return [row[:-1] for row in rows]


def read_log(db: sqlite3.Connection, where: str = "") -> dict[int, AnyEntry]:
    """Return the entries of the log by their indices, in order."""
    log = {}
    for index, entry, crc in db.execute(f"SELECT * FROM log {where} ORDER BY position"):
        if zlib.crc32(entry, index) != crc:
            raise StorageError(f"it is damaged: a row of the log has changed. {DAMAGE_ADVICE}")
        log[index] = decode(Message.FromString(entry))
    return log


def write_log(db: sqlite3.Connection, entries: Iterable[tuple[int, AnyEntry]]) -> None:
    """Add entries to the log, each with its index."""
    db.executemany("INSERT INTO log VALUES (?, ?, ?)", _log_rows(entries))


def _log_rows(entries: Iterable[tuple[int, AnyEntry]]) -> Iterator[tuple[int, bytes, int]]:
    for index, entry in entries:
        data = Message(**encode(entry)).SerializeToString()
        yield index, data, zlib.crc32(data, index)


def write_entries(db: sqlite3.Connection, rows: Iterable[tuple]) -> None:
    """Add rows of an earlier format to the log: a position, and the fields of an entry."""
    entries = []
    for position, *fields in rows:
        kind = SwapEntry if len(fields) > len(Entry._fields) else Entry
        entries.append((position, kind(*fields)))
    write_log(db, entries)


def write_sessions(db: sqlite3.Connection, rows: Iterable[tuple]) -> None:
    """Put rows of (client_id, sequence, position), and results if any, into the snapshot."""
    stored = []
    for row in rows:
        client_id, sequence, position, *added = row
        results = added[0] if added else None
        stored.append((client_id, sequence, position, checksum(row), results))
    db.executemany("REPLACE INTO session VALUES (?, ?, ?, ?, ?)", stored)


def write_values(db: sqlite3.Connection, rows: Iterable[tuple]) -> None:
    """Put rows of (key, value, checksum) into the snapshot."""
    stored = []
    for key, value, crc in rows:
        long_key = key if len(key) > LONGEST_INDEXED_KEY else None
        stored.append((indexed(key), crc, long_key, value))
    db.executemany("INSERT OR REPLACE INTO snapshot VALUES (?, ?, ?, ?)", stored)


# Formats


def format_of(db: sqlite3.Connection) -> int:
    """Return the format of a file, or EMPTY; raise StorageError for one of a later release."""
    version: int = db.execute("PRAGMA user_version").fetchone()[0]
    if not 0 <= version <= FORMAT:
        raise StorageError(
            f"it has format {version}, and this server reads formats 1 to {FORMAT}:"
            " use a newer release"
        )
    if version:
        return version
    tables = {name for (name,) in db.execute("SELECT name FROM sqlite_master")}
    if tables - {"log", "state"}:
        return 2
    # Format 1 made its tables one by one, so a kill may have left them without any row.
    has_rows = any(db.execute(f"SELECT 1 FROM {table} LIMIT 1").fetchall() for table in tables)
    return 1 if has_rows else EMPTY


def migrate(db: sqlite3.Connection, version: int, owner: Owner, saves: int = 0) -> None:
    """Bring a file from a format, or from EMPTY, to FORMAT, within the caller's transaction.

    Format 1 did not number its saves; the numbers go on from `saves`.
    """
    # All entries of format 1 stay in the log: only a leader can tell which are committed.
    term, voted_for, log = read_format_1(db) if version == 1 else (0, None, [])
    if version in (EMPTY, 1):
        _run(db, "DROP TABLE IF EXISTS log", "DROP TABLE IF EXISTS state", *SCHEMA)
        saves = 0 if version == EMPTY else saves
        write_state(db, (*owner, term, voted_for, 0, 0, len(log), EMPTY_SUM, saves))
    if version == 2:  # The checksums are copied: a damaged row must not become a valid one.
        values = db.execute("SELECT key, value, checksum FROM snapshot").fetchall()
        _run(db, "DROP TABLE snapshot", SNAPSHOT_TABLE)
        write_values(db, values)
    if version < 4:
        _run(db, *_FORMAT_4)
    if version < 5:
        _run(db, *_FORMAT_5)
    if version < 6:  # These rows get new checksums, so the old ones are checked first.
        columns = "position, term, key, value, client_id, sequence"
        log += read_rows(db, columns, "log", "compares", "expected", "deletes")
        _run(db, *_FORMAT_6)
        write_entries(db, log)
    db.execute(f"PRAGMA user_version = {FORMAT}")


def _run(db: sqlite3.Connection, *statements: str) -> None:
    for statement in statements:  # executescript() would commit the caller's transaction.
        db.execute(statement)


def read_format_1(db: sqlite3.Connection) -> tuple[int, int | None, list[tuple]]:
    """Return the term, the vote and the log's rows; raise StorageError if they are damaged."""
    ((term, voted_for),) = db.execute("SELECT current_term, voted_for FROM state")
    rows = db.execute("SELECT position, term, key, value, 0, 0 FROM log").fetchall()
    # There are no checksums, and the write-ahead log of a later format may lie over this file.
    check_pages(db)
    if not isinstance(voted_for, int | None) or not all(isinstance(row[3], str) for row in rows):
        raise StorageError(f"it is damaged: it has rows of another format. {DAMAGE_ADVICE}")
    return term, voted_for, rows
