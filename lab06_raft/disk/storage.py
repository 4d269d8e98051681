"""A server's persistent state: term, vote, log and snapshot (Figure 2, §7), in one SQLite file.

Damage is detected at the start. Every row has a checksum, the log has no gap, and the table `state`
has the end of the log and the sum of the snapshot's checksums. SQLite itself silently ignores its
write-ahead log from the first damaged commit on, or if the file is missing. So the saves are
numbered, and after each one a small file beside the database gets its number: the database may have
a later one, but never an earlier one.

SQLite does not notice when another program writes to its files, as `cp` does with a backup. So
check_files() compares them with what this server has left there, before and after each save.

data_dir.py finds the file, and data_format.py has its tables.
"""

import contextlib
import logging
import os
import sqlite3
from collections.abc import Iterable, Mapping
from pathlib import Path

from core.protocol import (
    Record,
    Saved,
    Snapshot,
    Unsaved,
    ids_from_text,
    ids_to_text,
    versions_from_text,
    versions_to_text,
)
from core.state_machine import MAX_SESSIONS

from . import data_dir, data_format
from .data_format import EMPTY, FORMAT, StorageError, checked, in_words, read_rows

logger = logging.getLogger(__name__)

_WAL_SIZE = 820_000  # bytes of the write-ahead log, about 200 pages, at which a checkpoint is due
_SPARE_PAGES = 2000  # free pages of 4 kB that the file keeps, since the log will need them again
_SHRINK_PAGES = 1000  # that one shrink() gives back: saves wait for it
PRAGMAS = f"""
    PRAGMA journal_mode = WAL;           -- one write to the disk per transaction
    PRAGMA synchronous = FULL;           -- COMMIT returns when the disk has it,
    PRAGMA fullfsync = ON;               -- on macOS too
    PRAGMA wal_autocheckpoint = 0;       -- save() makes them, so that a commit writes only one file
    PRAGMA journal_size_limit = {_WAL_SIZE};
    PRAGMA secure_delete = FAST;         -- else a delete may need as much space as it frees
    PRAGMA temp_store = MEMORY;          -- not in TMPDIR, which may be small
"""
NUMBER_SIZE = 20  # digits of the number of a save
MAX_PARAMETERS = 999  # of a statement, before SQLite 3.32


def _replaced(path: Path) -> StorageError:
    return StorageError(f"{path} was deleted, moved or replaced while the server ran")


def _record(directories: str = "", is_recovering: int = 0, committed: int = 0) -> Record:
    return Record(ids_from_text(directories), bool(is_recovering), committed)


class Memory:
    """Keeps nothing: a start begins at term 0, as assigned. See core/memory_guard.py."""

    def load(self) -> Saved:
        return Saved()

    def save(self, unsaved: Unsaved) -> None:
        pass


class Disk:
    """Keeps the state of one server of one cluster in DIR/raft-ID.sqlite3.

    A file of an earlier format is migrated. `warning` is a line for the user, or None.

    Args:
        directory: DIR; it is made if it does not exist. node_id: the server's id. members: all ids.

    Raises:
        OSError, StorageError: the directory cannot be used, or is another server's.
    """

    def __init__(self, directory: Path, node_id: int, members: Iterable[int]):
        directory.mkdir(parents=True, exist_ok=True)
        owner = data_dir.as_owner(node_id, members)
        self.path, self.warning = data_dir.find(directory, owner)
        # On Unix, SQLite follows a link and keeps its write-ahead log beside the real file.
        is_link = self.path.is_symlink() and os.name != "nt"
        self._wal = Path(f"{self.path.resolve() if is_link else self.path}-wal")
        self._left: dict[Path, os.stat_result] = {}  # each file after this server's last write
        self._noted = b""  # what this server has last written to the counter
        self._versions: Mapping[int, int] | None = None  # and to the table of this name
        with in_words(self.path), contextlib.ExitStack() as files:
            self.db = files.enter_context(contextlib.closing(data_format.connect(self.path)))
            version = data_format.format_of(self.db)
            if version == EMPTY:  # SQLite can give this ability only to a new file.
                self.db.execute("PRAGMA auto_vacuum = INCREMENTAL")
            self.db.executescript(PRAGMAS)
            if version != FORMAT:
                self._migrate(version, owner)
            self._state = self._read_state(owner)
            counter = data_dir.counter_of(self.path)
            counter.touch()
            self._counter = files.enter_context(counter.open("r+b", buffering=0))
            self._left = {path: path.stat() for path in (self.path, self._wal)}
            self._files = files.pop_all()

    def close(self) -> None:
        self._files.close()

    def checkpoint(self) -> None:
        """Move the write-ahead log into the database; if that fails, it stays valid as it is."""
        with contextlib.suppress(OSError, StorageError):
            self.check_files()
            self._checkpoint("TRUNCATE", self.path, self._wal)

    def shrink(self) -> None:
        """Check the files, and give some of their unused space back to the file system."""
        self.check_files()
        (free,) = self.db.execute("PRAGMA freelist_count").fetchone()
        if free > _SPARE_PAGES and self.db.execute("PRAGMA auto_vacuum").fetchone()[0]:
            with contextlib.suppress(sqlite3.OperationalError):  # The disk may be too full for it.
                self.db.executescript(f"PRAGMA incremental_vacuum({_SHRINK_PAGES})")
            self._checkpoint("TRUNCATE", self.path, self._wal)

    def _checkpoint(self, mode: str, *written: Path) -> None:
        with contextlib.suppress(sqlite3.Error):
            self.db.execute(f"PRAGMA wal_checkpoint({mode})")
        self._check_files(*written)

    def check_files(self) -> None:
        """Raise StorageError if a restart would not find what is saved: writes still work."""
        self._check_files()

    def _check_files(self, *written: Path) -> None:
        """Check the files, and note size and time of those that this server has just written."""
        for path, left in self._left.items():
            try:
                now = path.stat()
            except (FileNotFoundError, NotADirectoryError):
                raise _replaced(path) from None
            is_untouched = (now.st_size, now.st_mtime_ns) == (left.st_size, left.st_mtime_ns)
            if not (os.path.samestat(now, left) and (is_untouched or path in written)):
                raise _replaced(path)
            self._left[path] = now

    # At the start

    def _migrate(self, version: int, owner: tuple[int, str]) -> None:
        """Migrate in one transaction: a crash, a full disk or damage leaves the file as it was."""
        saves = data_dir.noted_saves(self.path)
        if version == 1 and saves:
            name, counter = self.path.name, data_dir.counter_of(self.path).name
            self.warning = (
                f"{name} is older than {counter}: using it as a restored backup. This is normal if"
                " you have restored a backup of release 1.0.0. Otherwise recent writes are missing:"
                ' stop the server, and see "it is damaged" in docs/labs/raft.md'
            )
        try:
            self.db.execute("BEGIN IMMEDIATE")
            data_format.migrate(self.db, version, owner, saves)
            self._state = self._read_state(owner)
            self.load()  # checks every row
            self.db.execute("COMMIT")
        except sqlite3.OperationalError as error:
            if version == EMPTY or "disk" not in str(error):
                raise
            raise StorageError(
                f"cannot migrate {self.path.name} ({error}); nothing is lost:"
                " it needs free space of twice its size"
            ) from None
        if version != EMPTY:
            self.checkpoint()  # or a file that loses its write-ahead log would pass for a backup
            logger.info("%s: migrated from format %d to %d", self.path, version, FORMAT)

    def load(self) -> Saved:
        """Return what has been saved; raise StorageError if any of it is damaged."""
        with in_words(self.path):
            data_format.check_pages(self.db)
            term, vote, snapshot_index, snapshot_term, last_index, total = self._state[2:8]
            if total != self._snapshot_sum(*self._sum("snapshot")):
                raise StorageError(
                    f"it is damaged: rows of the snapshot are missing. {data_format.DAMAGE_ADVICE}"
                )
            log = data_format.read_log(self.db)
            if list(log) != list(range(snapshot_index + 1, last_index + 1)):
                raise StorageError(
                    f"it is damaged: entries of the log are missing. {data_format.DAMAGE_ADVICE}"
                )
            values = read_rows(self.db, "coalesce(long_key, key), value", "snapshot ORDER BY rowid")
            columns = "client_id, sequence, position"
            rows = read_rows(self.db, columns, "session ORDER BY position", "results")
            sessions = {client_id: sequence for client_id, sequence, *_ in rows}
            results = {client_id: added[0] for client_id, _, _, *added in rows if added}
            snapshot = Snapshot(snapshot_index, snapshot_term, dict(values), sessions, results)
            words = [str(word) for (word,) in read_rows(self.db, "word", "versions")]
        versions = versions_from_text(" ".join(words))
        return Saved(term, vote, snapshot, [*log.values()], versions, _record(*self._state[9:]))

    def _read_state(self, owner: tuple[int, str]) -> tuple:
        state = data_format.read_state(self.db)
        data_dir.check_owner(state[:2], owner)
        data_dir.check_saves(self.path, state[8])
        return state

    def _sum(self, rows: str, *parameters) -> tuple[int, int]:
        """Return the number of some rows and the sum of their checksums."""
        query = f"SELECT count(*), coalesce(sum(checksum), 0) FROM {rows}"
        return self.db.execute(query, parameters).fetchone()

    def _snapshot_sum(self, count: int, checksums: int) -> str:
        """Return the `_sum` of the values, which is given, and that of the sessions."""
        return " ".join(map(str, (count, checksums, *self._sum("session"))))

    # While it runs

    def save(self, unsaved: Unsaved) -> None:
        """Write a change to the disk; a crash meanwhile leaves all of it there or nothing.

        Raises sqlite3.Error if it cannot be written, StorageError if the files are gone or
        overwritten.
        """
        owner, (index, term, last_index, total, saves, *record) = self._state[:2], self._state[4:]
        self.check_files()
        self.db.execute("BEGIN")
        if unsaved.installed:
            for table in ("log", "snapshot", "session"):
                self.db.execute(f"DELETE FROM {table}")
            index, term = unsaved.installed.index, unsaved.installed.term
            total = self._write_snapshot(unsaved.installed, data_format.EMPTY_SUM)
        if unsaved.first_index <= last_index:
            self.db.execute("DELETE FROM log WHERE position >= ?", (unsaved.first_index,))
        data_format.write_log(self.db, enumerate(unsaved.entries, unsaved.first_index))
        if unsaved.installed or unsaved.entries:
            last_index = unsaved.first_index + len(unsaved.entries) - 1
        if unsaved.compacted:
            index, term = unsaved.compacted.index, unsaved.compacted.term
            self.db.execute("DELETE FROM log WHERE position <= ?", (index,))
            total = self._write_snapshot(unsaved.compacted, total)
        if unsaved.versions not in (None, self._versions):
            self._versions = unsaved.versions
            self.db.execute("DELETE FROM versions")
            rows = (checked((word,)) for word in versions_to_text(unsaved.versions).split())
            self.db.executemany("INSERT INTO versions VALUES (?, ?)", rows)
        if unsaved.record:
            ids, is_recovering, committed = unsaved.record
            record = ids_to_text(ids), int(is_recovering), committed
        changed = unsaved.current_term, unsaved.voted_for, index, term, last_index, total, saves + 1
        data_format.write_state(self.db, (*owner, *changed, *record))
        self.db.execute("COMMIT")
        self._check_files(self._wal)
        self._state = *owner, *changed, *record
        self._note_save(saves + 1)
        if self._left[self._wal].st_size > _WAL_SIZE:
            self._checkpoint("PASSIVE", self.path)

    def save_commit(self, index: int, term: int) -> None:
        """Save that an entry is committed, if the log on disk has it."""
        record = _record(*self._state[9:])
        found = data_format.read_log(self.db, f"WHERE position = {index:d}").values()
        if [entry.term for entry in found] == [term] and index > record.committed:
            no_change = Unsaved(*self._state[2:4], None, self._state[6] + 1, (), None)
            self.save(no_change._replace(record=record._replace(committed=index)))

    def _note_save(self, number: int) -> None:
        """Write the number of a save to the counter; raise StorageError if that has changed.

        Only the counter reveals a `cp -p` during a commit, if the backup has the same database.
        """
        with contextlib.suppress(OSError):
            self._counter.seek(0)
            if self._counter.read(len(self._noted)) != self._noted:
                raise _replaced(data_dir.counter_of(self.path))
            text = b"%0*d" % (NUMBER_SIZE, number)
            self._counter.seek(0)
            self._noted = text[: self._counter.write(text)]

    def _write_snapshot(self, changes: Snapshot, total: str) -> str:
        """Change the snapshot whose sum is `total`; return its new sum, without reading it all."""
        count, checksums = map(int, total.split()[:2])
        values = list(map(checked, changes.values.items()))
        for start in range(0, len(values), MAX_PARAMETERS):
            part = values[start : start + MAX_PARAMETERS]
            keys = [data_format.indexed(key) for key, _, _ in part]
            marks = ", ".join("?" * len(keys))
            old_count, old_checksums = self._sum(f"snapshot WHERE key IN ({marks})", *keys)
            deleted = [(data_format.indexed(key),) for key, value, _ in part if value is None]
            self.db.executemany("DELETE FROM snapshot WHERE key = ?", deleted)
            part = [row for row in part if row[1] is not None]
            data_format.write_values(self.db, part)
            count += len(part) - old_count
            checksums += sum(row[-1] for row in part) - old_checksums
        (last,) = self.db.execute("SELECT coalesce(max(position), 0) FROM session").fetchone()
        numbered = enumerate(changes.sessions.items(), last + 1)
        rows = ((*session, position) for position, session in numbered)
        results = changes.results
        data_format.write_sessions(
            self.db, ((*row, results[row[0]]) if row[0] in results else row for row in rows)
        )
        self.db.execute(
            "DELETE FROM session WHERE position <="
            " (SELECT position FROM session ORDER BY position DESC LIMIT 1 OFFSET ?)",
            (MAX_SESSIONS,),
        )
        return self._snapshot_sum(count, checksums)
