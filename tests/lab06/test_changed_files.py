"""Lab 6, the disk: files that are restored, deleted or replaced, and a TMPDIR without room."""

import os
import shutil
import subprocess
import sys
from contextlib import closing

import pytest

from labtools.catalog import ROOT
from tests.lab06.disks import MEMBERS, Disk, Entry, StorageError, unsaved
from tests.lab06.released import unpack
from tests.lab06.test_migration import execute, opened, whole

RESTORED = (
    "raft-0.sqlite3 is older than raft-0.saves: using it as a restored backup. This is normal if"
    " you have restored a backup of release 1.0.0. Otherwise recent writes are missing: stop the"
    ' server, and see "it is damaged" in docs/labs/raft.md'
)


def save_one(disk):
    saved = disk.load()
    first = saved.snapshot.index + len(saved.log) + 1
    disk.save(unsaved(100, 1, first, [Entry(100, "later", "x")]))


@pytest.fixture
def killed(tmp_path):
    """A directory of format 1 as kill -9 leaves it after the migration and one save."""
    with closing(Disk(unpack("format1", tmp_path / "data"), 0, MEMBERS)) as disk:
        save_one(disk)
        return shutil.copytree(tmp_path / "data", tmp_path / "killed")


@pytest.mark.parametrize("beside", [[], ["idle2/0"]])
def test_a_backup_of_format_1_that_is_copied_over_the_directory_is_migrated_again(killed, beside):
    for name in ("format1", *beside):
        unpack(name, killed)
    assert opened(killed) == (*whole("format1")[:2], RESTORED)
    assert opened(killed) == whole("format1")


def test_a_migrated_file_without_its_write_ahead_log_does_not_pass_for_a_backup(killed):
    (killed / "raft-0.sqlite3-wal").unlink()
    with pytest.raises(StorageError, match="the latest saves are missing"):
        opened(killed)


def test_a_backup_under_the_write_ahead_log_of_a_later_format_is_migrated(killed, tmp_path):
    backup = unpack("format1", tmp_path / "backup") / "raft-0.sqlite3"
    execute(backup, "PRAGMA wal_checkpoint")
    shutil.copy(backup, killed)
    log = (killed / "raft-0.sqlite3-wal").read_bytes()
    assert opened(killed) == (*whole("format1")[:2], RESTORED)
    assert opened(killed) == whole("format1")
    assert (killed / "raft-0.sqlite3-wal.old").read_bytes() == log


def test_a_write_ahead_log_that_holds_the_migration_stays(tmp_path, monkeypatch):
    """The previous release left the database in format 1 until that log was full."""
    execute(unpack("format1", tmp_path / "data") / "raft-0.sqlite3", "PRAGMA wal_checkpoint")
    monkeypatch.setattr(Disk, "checkpoint", lambda self: None)
    with closing(Disk(tmp_path / "data", 0, MEMBERS)) as disk:
        save_one(disk)
        killed = shutil.copytree(tmp_path / "data", tmp_path / "killed")
    assert opened(killed) == ((100, 1), whole("format1")[1] | {"later": "x"}, None)
    assert not list(killed.glob("*.old")) and not list(killed.glob("*-shm"))


def test_a_stopped_server_has_all_in_its_database_and_an_empty_write_ahead_log(start, tmp_path):
    cluster = start(1, "--data-dir", tmp_path / "data")
    cluster.write("a", "stored")
    cluster.servers[0].interrupt()
    assert (cluster.servers[0].wait(), cluster.servers[0].err) == (0, "")
    assert (tmp_path / "data/raft-0.sqlite3-wal").read_bytes() == b""
    assert b"stored" in execute(tmp_path / "data/raft-0.sqlite3", "SELECT entry FROM log")[-1][0]


@pytest.mark.parametrize("name", ["raft-0.sqlite3", "raft-0.sqlite3-wal"])
@pytest.mark.parametrize("replaced", [False, True])
def test_no_save_succeeds_in_a_file_that_a_restart_would_not_find(name, replaced, tmp_path):
    with closing(Disk(tmp_path, 0, MEMBERS)) as disk:
        save_one(disk)
        moved = (tmp_path / name).rename(tmp_path / "moved")
        if replaced:
            shutil.copy(moved, tmp_path / name)
        with pytest.raises(StorageError, match=f"{name} was deleted, moved or replaced"):
            save_one(disk)


def contents(directory):
    return {path.name: path.read_bytes() for path in directory.iterdir()}


@pytest.fixture
def backed_up(tmp_path):
    """An open Disk in data/, and in backup/ its files as they were one save earlier."""
    with closing(Disk(tmp_path / "data", 0, MEMBERS)) as disk:
        save_one(disk)
        disk.checkpoint()
        shutil.copytree(tmp_path / "data", tmp_path / "backup")
        save_one(disk)
        yield disk


@pytest.mark.parametrize("copy", [shutil.copy, shutil.copy2], ids=["cp", "cp -p"])
def test_neither_a_save_nor_a_stop_writes_into_a_backup_that_was_copied_in(
    backed_up, tmp_path, copy
):
    shutil.copytree(tmp_path / "backup", tmp_path / "data", copy_function=copy, dirs_exist_ok=True)
    with pytest.raises(StorageError, match="was deleted, moved or replaced"):
        backed_up.save(unsaved(101, 1, 3, []))
    backed_up.checkpoint()
    assert contents(tmp_path / "data") == contents(tmp_path / "backup")


@pytest.mark.parametrize("pattern", ["*", "*.sqlite3"], ids=["all files", "an older database"])
def test_a_save_fails_if_a_backup_is_copied_in_while_it_runs(backed_up, tmp_path, pattern):
    def restore(statement):
        if statement == "COMMIT":
            for path in (tmp_path / "backup").glob(pattern):
                shutil.copy2(path, tmp_path / "data")

    if pattern != "*":
        os.utime(tmp_path / "backup/raft-0.sqlite3", (0, 0))
    backed_up.db.set_trace_callback(restore)
    with pytest.raises(StorageError, match="was deleted, moved or replaced"):
        backed_up.save(unsaved(101, 1, 3, []))


def test_a_server_goes_on_when_its_files_are_read_linked_or_given_other_rights(backed_up, tmp_path):
    for name in contents(tmp_path / "data"):
        (tmp_path / "data" / name).chmod(0o600)
        os.link(tmp_path / "data" / name, tmp_path / name)
    save_one(backed_up)


def test_a_database_may_be_a_link_to_another_folder(tmp_path):
    Disk(tmp_path / "other", 0, MEMBERS).close()
    (tmp_path / "raft-0.sqlite3").symlink_to(tmp_path / "other/raft-0.sqlite3")
    with closing(Disk(tmp_path, 0, MEMBERS)) as disk:
        save_one(disk)


def test_the_write_ahead_log_stays_below_a_megabyte(backed_up, tmp_path):
    for index in range(3, 100):
        backed_up.save(unsaved(100, 1, index, [Entry(100, "key", "x" * 30_000)]))
        assert (tmp_path / "data/raft-0.sqlite3-wal").stat().st_size < 1_000_000


def test_a_server_ends_when_a_backup_is_copied_over_its_directory(start, tmp_path):
    cluster = start(1, "--data-dir", tmp_path / "data")
    cluster.write("a", "1")
    shutil.copytree(tmp_path / "data", tmp_path / "backup")
    cluster.write("b", "2")
    shutil.copytree(tmp_path / "backup", tmp_path / "data", dirs_exist_ok=True)
    assert cluster.servers[0].wait() == 1
    (line,) = cluster.servers[0].err.splitlines()
    assert line.startswith("server.py: cannot save: ") and "replaced" in line
    with closing(Disk(tmp_path / "data", 0, [0])) as disk:
        assert [entry.key for entry in disk.load().log if entry.key] == ["a"]


def test_an_idle_server_ends_with_one_line_when_its_directory_is_deleted(start, tmp_path):
    cluster = start(1, "--data-dir", tmp_path / "data")
    cluster.write("a", "1")
    shutil.rmtree(tmp_path / "data")
    assert cluster.servers[0].wait() == 1
    (line,) = cluster.servers[0].err.splitlines()
    assert line.startswith("server.py: cannot save: ") and "was deleted" in line


@pytest.mark.slow
@pytest.mark.linux
def test_a_migration_makes_no_temporary_file(tmp_path):
    """SQLite removes such a file at once, so only the time of its folder tells."""
    path = unpack("format1", tmp_path / "data") / "raft-0.sqlite3"
    execute(path, "UPDATE log SET value = hex(zeroblob(20000))")
    folder = tmp_path / "tmp"
    folder.mkdir()
    before = folder.stat().st_mtime_ns
    code = "import pathlib, sys; from disk import storage\n"
    code += "storage.Disk(pathlib.Path(sys.argv[1]), 0, range(3))"
    command = [sys.executable, "-c", code, path.parent]
    variables = os.environ | {"SQLITE_TMPDIR": str(folder)}  # The stubs may need TMPDIR.
    subprocess.run(command, cwd=ROOT / "lab06_raft", env=variables, check=True)
    assert folder.stat().st_mtime_ns == before
