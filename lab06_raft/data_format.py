"""The tables of a server's SQLite file, and the migration of earlier formats to them.

    format 1   term, vote and log; no snapshot, no checksums
    format 2   as format 3, but `snapshot` has its values inside its index
    format 3   SCHEMA; the first one with its number in PRAGMA user_version
    format 4   SCHEMA and _FORMAT_4: entries that compare or delete, and their results
    format 5   also _FORMAT_5: the record that reveals a lost disk

../docs/raft.md describes today's format, and ../docs/upgrading.md the earlier ones.
"""

import contextlib
import hashlib
import itertools
import os
import sqlite3
import zlib
from collections.abc import Iterable, Iterator
from pathlib import Path

FORMAT = 5
EMPTY = 0  # in place of a format: nothing was ever saved in the file
EMPTY_SUM = "0 0 0 0"  # snapshot_sum: the values' count and sum of checksums, then the sessions'
LONGEST_INDEXED_KEY = 200  # characters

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

Owner = tuple[int, str]  # a server's id, and all ids of its cluster, such as "0 1 2"


class StorageError(Exception):
    """The data directory cannot be used; the text says why, in one line."""


def connect(path: Path) -> sqlite3.Connection:
    """Open a file; from the first statement until close(), no other process can."""
    # isolation_level=None: transactions begin and end where it is written. The thread that saves is
    # not the one that opens; there are never two at a time.
    db = sqlite3.connect(path, timeout=0.5, isolation_level=None, check_same_thread=False)
    db.execute("PRAGMA locking_mode = EXCLUSIVE")
    return db


@contextlib.contextmanager
def in_words(path: Path) -> Iterator[None]:
    """Turn SQLite's exceptions about a file into a StorageError with words for the user."""
    damaged = f"it is damaged: {path.name} cannot be read"
    try:
        yield
    except sqlite3.OperationalError as error:
        text = str(error)
        if "locked" in text:
            raise StorageError("another process is using it") from None
        if not all(os.access(it, os.W_OK) for it in (path.parent, path) if it.exists()):
            raise StorageError("it is read-only: use a writable copy of it") from None
        if not ("decode" in text or "no such" in text):  # such as a full disk
            raise StorageError(text) from None
        raise StorageError(damaged) from None
    except (sqlite3.Error, ValueError, TypeError, OverflowError):
        raise StorageError(damaged) from None


def check_pages(db: sqlite3.Connection) -> None:
    """Raise StorageError if the pages of a file do not fit together."""
    if db.execute("PRAGMA integrity_check(1)").fetchall() != [("ok",)]:
        raise StorageError("it is damaged: SQLite finds its pages inconsistent")


# Rows


def checksum(row: tuple) -> int:
    return zlib.crc32(ascii(row).encode())  # repr() escapes what this version does not know


def checked(row: tuple) -> tuple:
    """Return a row with its checksum as the last column."""
    return (*row, checksum(row))


def indexed(key: str) -> str | bytes:
    """Return what stands for a key in the snapshot's index: itself, or a long one's digest."""
    return key if len(key) <= LONGEST_INDEXED_KEY else hashlib.sha256(key.encode()).digest()


def write_state(db: sqlite3.Connection, state: tuple) -> None:
    """Replace the row of `state`. It may end before the columns of format 5."""
    columns = (
        "node_id members current_term voted_for snapshot_index snapshot_term last_index"
        " snapshot_sum saves directories is_recovering committed"
    )
    names, marks = ", ".join(columns.split()[: len(state)]), "?, " * len(state)
    db.execute(f"REPLACE INTO state (one, {names}, checksum) VALUES (1, {marks}?)", checked(state))


def write_entries(db: sqlite3.Connection, rows: Iterable[tuple]) -> None:
    """Add rows of (position, term, key, value, client_id, sequence) to the log.

    The row of an entry that compares or deletes also has (compares, expected, deletes).
    """
    columns = "position term key value client_id sequence compares expected deletes"
    _write_rows(db, "INSERT INTO log", columns.split(), rows)


def write_sessions(db: sqlite3.Connection, rows: Iterable[tuple]) -> None:
    """Put rows of (client_id, sequence, position), and results if any, into the snapshot."""
    columns = ["client_id", "sequence", "position", "results"]
    _write_rows(db, "INSERT OR REPLACE INTO session", columns, rows)


def _write_rows(
    db: sqlite3.Connection, insert: str, columns: list[str], rows: Iterable[tuple]
) -> None:
    """Insert rows with their checksums; a short row leaves the last columns NULL."""
    for length, alike in itertools.groupby(rows, len):
        names, marks = ", ".join(columns[:length]), "?, " * length
        db.executemany(f"{insert} ({names}, checksum) VALUES ({marks}?)", map(checked, alike))


def write_values(db: sqlite3.Connection, rows: Iterable[tuple]) -> None:
    """Put rows of (key, value, checksum) into the snapshot."""
    db.executemany(
        "INSERT OR REPLACE INTO snapshot VALUES (?, ?, ?, ?)",
        (
            (indexed(key), crc, key if len(key) > LONGEST_INDEXED_KEY else None, value)
            for key, value, crc in rows
        ),
    )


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
    if version == EMPTY:
        _create_tables(db, owner, term=0, voted_for=None, last_index=0, saves=0)
    elif version == 1:
        _migrate_format_1(db, owner, saves)
    elif version == 2:
        _migrate_format_2(db)
    for number, statements in (4, _FORMAT_4), (5, _FORMAT_5):
        for statement in statements if version < number else ():
            db.execute(statement)
    db.execute(f"PRAGMA user_version = {FORMAT}")


def _create_tables(
    db: sqlite3.Connection,
    owner: Owner,
    term: int,
    voted_for: int | None,
    last_index: int,
    saves: int,
) -> None:
    """Create all tables, in place of those of format 1."""
    db.execute("DROP TABLE IF EXISTS log")
    db.execute("DROP TABLE IF EXISTS state")
    for table in SCHEMA:
        db.execute(table)
    write_state(db, (*owner, term, voted_for, 0, 0, last_index, EMPTY_SUM, saves))


def _migrate_format_1(db: sqlite3.Connection, owner: Owner, saves: int) -> None:
    """All entries stay in the log: only the next leader can tell which are committed."""
    term, voted_for, rows = read_format_1(db)
    _create_tables(db, owner, term, voted_for, len(rows), saves)
    write_entries(db, rows)


def read_format_1(db: sqlite3.Connection) -> tuple[int, int | None, list[tuple]]:
    """Return the term, the vote and the log's rows; raise StorageError if they are damaged."""
    ((term, voted_for),) = db.execute("SELECT current_term, voted_for FROM state")
    rows = db.execute("SELECT position, term, key, value, 0, 0 FROM log").fetchall()
    # There are no checksums, and the write-ahead log of a later format may lie over this file.
    check_pages(db)
    if not isinstance(voted_for, int | None) or not all(isinstance(row[3], str) for row in rows):
        raise StorageError("it is damaged: it has rows of another format")
    return term, voted_for, rows


def _migrate_format_2(db: sqlite3.Connection) -> None:
    """The checksums are copied, not computed: a damaged row must not become a valid one."""
    rows = db.execute("SELECT key, value, checksum FROM snapshot").fetchall()
    db.execute("DROP TABLE snapshot")
    db.execute(SNAPSHOT_TABLE)
    write_values(db, rows)
