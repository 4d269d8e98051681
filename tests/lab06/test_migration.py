"""Lab 6, the disk: what earlier releases have stored opens whole."""

import itertools
import os
import shutil
import signal
import sqlite3
import subprocess
import sys
from contextlib import closing
from functools import partial
from pathlib import Path

import pytest

from labtools.catalog import ROOT
from labtools.common.waiting import wait_until
from tests.lab06.core import raft
from tests.lab06.disks import MEMBERS, Disk, Snapshot, StorageError, protocol, storage, unsaved
from tests.lab06.released import LATER_VALUES, VALUES, printed, swap, unpack

PAGE = 4096  # bytes of a page of SQLite
EARLIER_FORMATS = ["format1", "format2/0", "format3/0", "format4/0", "format5/0"]
FILES = dict.fromkeys([*EARLIER_FORMATS, "format6/0"], "raft-0.sqlite3")
FILES["format2/0"] = "raft.sqlite3"
STORED = dict.fromkeys(FILES, LATER_VALUES) | {"format1": VALUES}
each_earlier_format = pytest.mark.parametrize("name", EARLIER_FORMATS)


def opened(directory, server=0):
    """Return the (term, vote), the values and the warning that a server starts with."""
    with closing(Disk(directory, server, MEMBERS)) as disk:
        saved = disk.load()
    state = raft.Replica(saved, raft.Limits())
    state.commit(state.log.last_index)
    return (saved.current_term, saved.voted_for), state.machine.values, disk.warning


def whole(name):
    return printed(name, 0), STORED[name], None


def execute(path, statement):
    with closing(sqlite3.connect(path, isolation_level=None)) as db:
        return db.execute(statement).fetchall()


@pytest.mark.parametrize("name", FILES)
@pytest.mark.parametrize("merged", [False, True])
def test_term_vote_and_values_are_there_at_each_start(name, merged, tmp_path):
    path = unpack(name, tmp_path / "дир #1?") / FILES[name]
    if merged:
        execute(path, "PRAGMA wal_checkpoint")
    assert Path(f"{path}-wal").exists() != merged
    assert opened(path.parent) == opened(path.parent) == whole(name)
    assert execute(path, "PRAGMA user_version") == [(6,)]


@pytest.mark.parametrize("name", ["format4/0", "format5/0", "format6/0"])
def test_the_stored_versions_of_the_peers_are_read_and_outlast_a_save(name, tmp_path):
    """A cluster would not show their loss, since an unknown peer counts as version 1 too."""
    with closing(Disk(unpack(name, tmp_path), 0, MEMBERS)) as disk:
        saved = disk.load()
        assert saved.versions == {1: 1, 2: 1}
        end = saved.snapshot.index + len(saved.log)
        disk.save(unsaved(first=end + 1)._replace(versions=saved.versions))
    with closing(Disk(tmp_path, 0, MEMBERS)) as disk:
        assert disk.load().versions == {1: 1, 2: 1}


@pytest.mark.parametrize("name", ["format2/0", "format3/0", "format5/0", "format6/0"])
def test_a_released_snapshot_has_its_sessions_and_takes_changes(name, tmp_path):
    with closing(Disk(unpack(name, tmp_path), 0, MEMBERS)) as disk:
        before = disk.load()
        old = before.snapshot
        end = old.index + len(before.log)
        assert old.sessions[7] > 200 and len(old.values) == 30
        new = Snapshot(old.index, old.term, dict.fromkeys(old.values, "new"), old.sessions)
        disk.save(unsaved(first=end + 1, compacted=new))
        assert (disk.load().snapshot, disk.load().log) == (new, before.log)


def values_at(cluster, node_id, keys):
    """Return what a server has for these keys, however long it takes to answer."""
    values = {}
    for key in keys:
        reply = wait_until(partial(cluster.getval, node_id, key), f"an answer for {key}")
        values[key] = reply.value if reply.success else None
    return values


def test_a_cluster_goes_on_in_the_shared_directory_of_format_1(start, tmp_path):
    cluster = start(3, "--data-dir", unpack("format1", tmp_path / "data"))
    cluster.write("new", "1")
    for node_id, server in enumerate(cluster.servers):
        wait_until(lambda node_id=node_id: cluster.value(node_id, "new"))
        assert server.lines[1] == f"I am a follower. Term: {printed('format1', node_id)[0]}"
        assert (values_at(cluster, node_id, VALUES), server.err) == (VALUES, "")


@pytest.mark.parametrize("name", ["format4", "format5", "format6"])
def test_a_cluster_goes_on_with_the_values_and_the_results_of_a_release(start, name, tmp_path):
    for node_id in range(3):
        unpack(f"{name}/{node_id}", tmp_path / "data")
    cluster = start(3, "--data-dir", tmp_path / "data")
    cluster.write("new", "1")
    for node_id, server in enumerate(cluster.servers):
        wait_until(lambda node_id=node_id: cluster.value(node_id, "new"))
        assert server.lines[1] == f"I am a follower. Term: {printed(name, node_id)[0]}"
        assert values_at(cluster, node_id, LATER_VALUES) == LATER_VALUES
        assert (values_at(cluster, node_id, ["lock"]), server.err) == ({"lock": None}, "")
    cluster.write("lock", "b")  # Swaps that were applied again would now have other results.
    swap(cluster, client=8)
    swap(cluster, client=9)


# A migration that is interrupted

# For each line "NUMBER DIRECTORY" it forks, which is quicker than a new Python, and prints the
# child's exit status. The child opens the directory, and gets SIGKILL as SQLite begins statement
# NUMBER. Queries do not count, and of the rows that go into one table only the first does.
KILLED_STARTS = """
import os, pathlib, signal, sys
from disk import data_format, storage

def count(statement, seen=set()):
    if not statement.startswith("SELECT"):
        seen.add(statement.partition("VALUES")[0])
    if len(seen) == int(number):
        os.kill(os.getpid(), signal.SIGKILL)

def connect(path, connect=data_format.connect):
    db = connect(path)
    db.execute("PRAGMA cache_size = 1")  # Uncommitted pages reach the disk, as in a large file.
    db.set_trace_callback(count)
    return db

data_format.connect = connect
for line in sys.stdin:
    number, directory = line.rstrip().split(" ", 1)
    if os.fork() == 0:
        storage.Disk(pathlib.Path(directory), 0, range(3)).close()
        os._exit(0)
    _, status = os.wait()
    print("status", os.waitstatus_to_exitcode(status), flush=True)
"""


def overwrite(path, content):
    """Give a file this content. Write only the pages that differ, since SQLite syncs each one."""
    present = path.read_bytes()
    with path.open("r+b") as file:
        for start in range(0, len(content), PAGE):
            page = content[start : start + PAGE]
            if page != present[start : start + PAGE]:
                file.seek(start)
                file.write(page)
        file.truncate(len(content))


@pytest.mark.slow
@each_earlier_format
def test_a_kill_at_any_point_of_the_migration_loses_nothing(name, tmp_path, monkeypatch):
    """A migration appends to the write-ahead log, and a checkpoint then copies its pages."""
    path = unpack(name, tmp_path / "data") / FILES[name]
    execute(path, "PRAGMA wal_checkpoint")
    old = path.read_bytes()
    monkeypatch.setattr(Disk, "checkpoint", lambda self: None)  # closing the file makes one
    with closing(Disk(path.parent, 0, MEMBERS)):
        wal = Path(f"{path}-wal").read_bytes()
    new = path.read_bytes()
    appending = [(old, wal[:size]) for size in range(0, len(wal), min(3000, len(wal) // 3))]
    ends = range(PAGE, len(new) + 1, PAGE)
    changed = [end for end in ends if new[end - PAGE : end] != old[end - PAGE : end]]
    assert len(appending) > 2 and changed
    copying = ((new[:end] + old[end:], wal) for end in changed)  # lazily: each has up to 4 MB
    for database, log in itertools.chain(appending, copying):
        overwrite(path, database)
        Path(f"{path}-wal").write_bytes(log)
        assert opened(path.parent) == whole(name)


@pytest.mark.linux
@each_earlier_format
def test_kill_9_at_each_statement_of_the_migration_loses_nothing(name, spawn, tmp_path):
    script = tmp_path / "killed_starts.py"
    script.write_text(KILLED_STARTS)
    starter = spawn(script, env={"PYTHONPATH": str(ROOT / "lab06_raft")})
    formats = set()
    for count in itertools.count(1):
        directory = unpack(name, tmp_path / str(count))
        starter.send(f"{count} {directory}")
        status = int(starter.expect(r"^status (-?\d+)$")[1])
        if not status:
            break
        assert status == -signal.SIGKILL
        copy = shutil.copytree(directory, tmp_path / f"copy {count}")  # A look repairs the file.
        formats.update(*execute(copy / FILES[name], "PRAGMA user_version"))
        assert opened(directory) == whole(name)
    assert len(formats) == 2, "kills before and after the commit"


def test_a_kill_before_the_commit_leaves_the_old_format(tmp_path, monkeypatch):
    name = "format4/0"

    def migrate_and_copy(*arguments, migrate=storage.data_format.migrate):
        migrate(*arguments)
        shutil.copytree(tmp_path / "data", tmp_path / "killed")

    with monkeypatch.context() as patch:
        patch.setattr(storage.data_format, "migrate", migrate_and_copy)
        opened(unpack(name, tmp_path / "data"))
    assert execute(tmp_path / "killed" / FILES[name], "PRAGMA user_version") == [(4,)]
    assert opened(tmp_path / "killed") == whole(name)


@pytest.mark.slow
@pytest.mark.parametrize("name", EARLIER_FORMATS)
def test_a_full_disk_ends_the_migration_and_loses_nothing(name, tmp_path):
    code = (
        "import pathlib, resource, sys\n"
        "from disk import storage\n"
        "resource.setrlimit(resource.RLIMIT_FSIZE, (5_000, 5_000))\n"
        "storage.Disk(pathlib.Path(sys.argv[1]), 0, range(3))"
    )
    command = [sys.executable, "-c", code, unpack(name, tmp_path)]
    done = subprocess.run(command, cwd=ROOT / "lab06_raft", capture_output=True, text=True)
    assert f"StorageError: cannot migrate {FILES[name]} (" in done.stderr
    assert opened(tmp_path) == whole(name)


def test_a_file_that_format_1_had_only_begun_is_a_new_one(tmp_path):
    execute(tmp_path / "raft-0.sqlite3", "CREATE TABLE log (position, term, key, value)")
    with closing(Disk(tmp_path, 0, MEMBERS)) as disk:
        assert disk.load() == protocol.Saved()


# What is refused


@pytest.mark.parametrize("name", FILES)
def test_a_newer_format_is_refused_and_left_as_it_is(name, tmp_path):
    path = unpack(name, tmp_path) / FILES[name]
    execute(path, "ALTER TABLE state RENAME TO other")
    execute(path, "PRAGMA user_version = 7")
    before = path.read_bytes()
    with pytest.raises(StorageError, match="^it has format 7, .* 1 to 6: use a newer release$"):
        opened(tmp_path)
    assert path.read_bytes() == before


@pytest.mark.parametrize(
    ("name", "damage"),
    [
        ("format1", "DELETE FROM log WHERE position = 7"),
        ("format1", "DELETE FROM state"),
        ("format2/0", "UPDATE snapshot SET value = 'other' WHERE key = 'key7'"),
        ("format2/0", "DELETE FROM snapshot WHERE key = 'key7'"),
        ("format2/0", "DROP TABLE snapshot"),
        ("format3/0", "UPDATE session SET sequence = 1"),
        ("format4/0", "UPDATE state SET current_term = 99"),
        ("format5/0", "UPDATE log SET expected = 'other' WHERE compares"),
        ("format5/0", "UPDATE upgraded SET node_id = 7 WHERE node_id = 1"),
    ],
)
def test_a_damaged_file_is_not_migrated(name, damage, tmp_path):
    path = unpack(name, tmp_path) / FILES[name]
    execute(path, damage)
    before = path.read_bytes()
    with pytest.raises(StorageError, match="^it is damaged"):
        opened(tmp_path)
    assert path.read_bytes() == before


@pytest.mark.parametrize("missing", ["raft.sqlite3", "raft.sqlite3-wal"])
def test_format_2_without_one_of_its_files_is_refused(missing, tmp_path):
    (unpack("format2/0", tmp_path) / missing).unlink()
    with pytest.raises(StorageError, match="the latest saves are missing"):
        opened(tmp_path)


def test_format_2_is_refused_under_another_id_before_and_after_its_migration(tmp_path):
    unpack("format2/0", tmp_path)
    for _ in range(2):
        with pytest.raises(StorageError, match="^it belongs to server 0 .* not to server 1 "):
            opened(tmp_path, 1)
        assert opened(tmp_path) == whole("format2/0")


# Both files: cab5e79 was started in a directory of a784c89


def test_of_two_files_the_one_with_values_is_used(tmp_path):
    unpack("idle2/0", unpack("format1", tmp_path))
    execute(tmp_path / "raft.sqlite3", "UPDATE state SET current_term = 1000")
    assert opened(tmp_path) == opened(tmp_path) == whole("format1")
    assert execute(tmp_path / "raft.sqlite3", "SELECT current_term FROM state") == [(1000,)]


def test_of_two_files_without_values_the_one_with_the_later_term_is_used(tmp_path):
    Disk(tmp_path, 0, MEMBERS).close()
    assert opened(unpack("idle2/0", tmp_path)) == (printed("idle2", 0), {}, None)


def test_of_two_files_with_values_the_later_is_used_and_the_other_kept(tmp_path):
    unpack("format2/0", unpack("format1", tmp_path))
    for _ in range(2):
        _, values, warning = opened(tmp_path)
        assert values == LATER_VALUES
        assert "both raft.sqlite3 and raft-0.sqlite3 have data; using raft.sqlite3" in warning
    for file in tmp_path.glob("raft.*"):
        file.unlink()
    assert opened(tmp_path) == whole("format1")


def test_of_two_files_the_used_one_stays_in_use_when_all_its_keys_are_deleted(tmp_path):
    with closing(Disk(unpack("format2/0", unpack("format1", tmp_path)), 0, MEMBERS)) as disk:
        disk.save(unsaved(first=1001, installed=Snapshot(1000, 1, {}, {7: 1000})))
    assert opened(tmp_path)[1] == {}


def test_a_server_with_its_own_file_ignores_format_2_of_another_that_runs(tmp_path):
    unpack("format2/0", unpack("format1", tmp_path))
    with closing(Disk(tmp_path, 0, MEMBERS)):
        assert opened(tmp_path, 1) == (printed("format1", 1), VALUES, None)


# What format 3 is for


@pytest.mark.linux
@pytest.mark.parametrize("migrated", [False, True])
@pytest.mark.parametrize(
    ("count", "key_size", "value_size"), [(8, 0, 990_000), (8, 990_000, 0), (2500, 0, 3000)]
)
def test_a_compaction_does_not_read_what_it_leaves_as_it_is(
    count, key_size, value_size, migrated, tmp_path
):
    def bytes_read():
        return int(Path("/proc/thread-self/io").read_text().split()[1])

    if not os.path.exists("/proc/thread-self/io"):
        pytest.skip("this kernel does not count what a thread reads")
    with closing(Disk(unpack("idle2/0", tmp_path) if migrated else tmp_path, 0, MEMBERS)) as disk:
        large = {f"{n}{'k' * key_size}": "v" * value_size for n in range(count)}
        disk.save(unsaved(compacted=Snapshot(0, 0, large)))
        before = bytes_read()
        disk.save(unsaved(compacted=Snapshot(0, 0, {f"{n % 9}-{n}": "v" for n in range(100)})))
        assert bytes_read() - before < 500_000
