"""Real servers of lab 6: `status`, and the procedures of docs/labs/raft.md."""

import os
import shutil
import signal
import sqlite3
from contextlib import closing, suppress

import pytest

from labtools.catalog import ROOT
from labtools.clients import raft_client
from labtools.common.ports import free_port
from labtools.common.waiting import wait_until
from tests.lab06.cluster import CLIENT, LONG, Cluster, messages
from tests.lab06.disks import MEMBERS, Disk, StorageError, storage
from tests.lab06.released import LATER_VALUES, unpack
from tests.lab06.test_migration import opened
from tests.lab06.test_store import client_of

RECOVER = "lab06_raft/recover.py"
VALUES = {f"key{n}": f"{n}" for n in range(50)}


def status(cluster, member, cwd=None):
    """Return the exit status and the lines of `status` at one server."""
    connect = f"connect 127.0.0.1:{cluster.ports[member]}"
    client = cluster.spawn(
        CLIENT, "-c", connect, "-c", "status", cwd=cwd or cluster.folders[member]
    )
    return client.wait(), client.lines[1:-1]


def await_catch_up(cluster):
    """Wait until all servers have caught up. The library asks, so no poll starts a process."""

    def have_caught_up():
        with client_of(cluster) as store, suppress(ConnectionError):
            return all(server.is_caught_up for server in store.status())
        return False

    wait_until(have_caught_up, "all servers to catch up")


def await_good_status(cluster):
    """Wait until all servers have caught up, and the client's `status` at server 0 says so."""
    await_catch_up(cluster)
    wait_until(lambda: status(cluster, 0)[0] == 0, "`status` to succeed")


def fill(cluster, values=VALUES):
    with client_of(cluster) as store:
        for key, value in values.items():
            store.set(key, value)


def has(cluster, values=VALUES):
    with client_of(cluster) as store:
        return all(store.get(key) == value for key, value in values.items())


def stop(cluster, *numbers, empty=False):
    for member in numbers:
        cluster.servers[member].kill()
        if empty:
            shutil.rmtree(cluster.folders[member] / "data")


def move(cluster, member, port):
    """Give a server another port in every config.conf."""
    cluster.ports[member] = port
    for owner, folder in enumerate(cluster.folders):
        (folder / "config.conf").write_text(cluster._config(owner, None))


@pytest.fixture
def cluster(start):
    cluster = start(3, "--data-dir", "data")
    await_catch_up(cluster)
    return cluster


def test_status_names_all_servers_to_a_client_that_knows_one(start):
    three = start(3)  # The shared cluster would send heartbeats until the end of this file.
    three.roles()
    await_catch_up(three)
    lines = [
        f"{member} 127.0.0.1:{three.ports[member]} {role}, term {term}, 0 behind"
        for member, (role, term) in enumerate(three.states())
    ]
    assert status(three, 1) == (0, lines)
    with raft_client.Client(f"localhost:{three.ports[2]}") as store:
        states = [(server.id, server.is_level) for server in store.status()]
        assert states == [(member, True) for member in range(3)]
    store = raft_client.Client(f"127.0.0.1:{free_port()}", timeout=0.3)
    with store, pytest.raises(ConnectionError):
        store.status()


@pytest.mark.parametrize("size, options", [(3, ()), (3, ("--data-dir", "data")), (1, ())])
def test_status_fails_if_another_cluster_s_server_has_one_of_our_addresses(
    start, spawn, tmp_path, size, options
):
    (tmp_path / "other").mkdir()
    ours = start(3, *options)
    other = Cluster(spawn, tmp_path / "other", size, *options, timeouts=LONG)
    await_catch_up(ours)
    await_catch_up(other)
    stop(ours, 0, 1, 2)
    move(ours, 0, other.ports[0])
    other.servers[0].kill()  # With other ids, it would make our servers exit while they are new.
    ours.start(1)
    ours.start(2)
    ours.write("key", "value", through=[1, 2])
    other.start(0)
    await_catch_up(other)
    code, lines = status(ours, 1)
    assert code == 1 and ["another cluster" in line for line in lines] == [True, False, False]


def test_status_knows_a_peer_under_two_addresses(start, relay):
    await_good_status(start(3, relay=relay))


def test_status_fails_for_two_leaders_of_one_term():
    first = messages.State(role="leader", term=3, leader_id=0)
    second = messages.State(role="leader", term=3, leader_id=1)
    judge = raft_client.status._judge
    member = raft_client.status.ServerStatus(0, "")
    replies = [messages.StatusReply(state=state) for state in (first, second)]
    assert [judge(member, reply, first).is_caught_up for reply in replies] == [True, False]


def test_a_new_disk_loses_no_write_although_a_stale_server_starts_first(cluster):
    stop(cluster, 2)
    fill(cluster)
    stop(cluster, 0)
    stop(cluster, 1, empty=True)
    cluster.start(1)
    cluster.start(2)
    wait_until(lambda: "has lost its data" in cluster.servers[1].err)
    code, (dead, emptied, stale) = status(cluster, 2)
    assert code == 1 and dead.endswith("does not answer") and " recovering, " in emptied
    assert stale.endswith("follows no leader") and not cluster.setval(2, "new", "1")
    cluster.start(0)
    await_good_status(cluster)
    stop(cluster, 0)
    assert has(cluster)


def test_one_good_directory_is_kept_and_makes_a_cluster_again(cluster, spawn):
    stop(cluster, 2)
    fill(cluster)
    stop(cluster, 0, 1)
    stop(cluster, 1, 2, empty=True)
    cluster.start(1)
    cluster.start(2)
    cluster.write("new", "1")
    cluster.start(0)
    # With a later term it may win an election, and then the others end.
    wait_until(lambda: any("a majority has forgotten" in server.err for server in cluster.servers))

    stop(cluster, 0, 1, 2)
    assert spawn(RECOVER, 0, "data", "recovered", cwd=cluster.folders[0]).wait() == 0
    cluster.options = "--data-dir", cluster.folders[0] / "recovered"
    cluster.start(2)
    cluster.start(1)
    assert has(cluster)
    cluster.start(0)
    await_catch_up(cluster)


def test_a_server_that_is_stopped_right_after_a_commit_remembers_it(start):
    cluster = start(1, "--data-dir", "data")
    cluster.write("last", "1")
    os.kill(cluster.servers[0].pid, signal.SIGTERM)
    cluster.servers[0].wait()
    with closing(Disk(cluster.folders[0] / "data", 0, [0])) as disk:
        assert disk.load().record.committed == len(disk.load().log)


def test_recover_copies_snapshot_and_log_and_refuses_what_would_lose_data(spawn, tmp_path):
    def recover(*arguments):
        script = spawn(RECOVER, *arguments, cwd=tmp_path)
        return script.wait(), script.err.removeprefix("recover.py: ").strip()

    unpack("format4/0", tmp_path / "old")
    Disk(tmp_path / "old", 1, MEMBERS).close()
    assert recover(2, "old", "new") == (1, "old: it has no file of server 2")
    assert "server 1 has lost its data" in recover(1, "old", "new")[1]
    assert "old exists already" in recover(0, "old", "old")[1]
    assert recover(0, "old", "new") == (0, "")
    assert [opened(tmp_path / "new", member)[1] for member in MEMBERS] == [LATER_VALUES] * 3


# Runs recover.py on a disk that hangs for a minute, in the method that an argument names.
RECOVER_ON_A_HUNG_DISK = """
import sys, time
sys.path.insert(0, sys.argv[1])
import recover

def hang(*arguments):
    print("the disk hangs", flush=True)
    time.sleep(60)

setattr(recover.Disk, sys.argv[2], hang)
recover.cli.run(lambda: recover.main(["0", "old", "new"]), "interrupted")
"""


@pytest.mark.parametrize("method, signum", [("load", signal.SIGINT), ("save", signal.SIGTERM)])
def test_a_stop_signal_ends_recover_and_leaves_only_the_old_data(spawn, tmp_path, method, signum):
    folder = tmp_path / "server"
    unpack("format4/0", folder / "old")
    (tmp_path / "recover_slowly.py").write_text(RECOVER_ON_A_HUNG_DISK)
    script = spawn(tmp_path / "recover_slowly.py", ROOT / "lab06_raft", method, cwd=folder)
    script.expect("the disk hangs")
    script.signal(signum)
    assert script.wait() == 130
    assert script.err == "recover_slowly.py: interrupted\n"
    assert os.listdir(folder) == ["old"]
    assert opened(folder / "old")[1] == LATER_VALUES


def test_servers_with_the_files_of_separate_recoveries_say_so(cluster, spawn):
    stop(cluster, 0, 1, 2)
    cluster.options = "--data-dir", "recovered"
    for member in range(3):
        assert spawn(RECOVER, member, "data", "recovered", cwd=cluster.folders[member]).wait() == 0
        cluster.start(member)
    wait_until(lambda: all("files of another cluster" in server.err for server in cluster.servers))


def test_a_trial_copy_that_names_a_server_of_the_original_does_it_no_harm(cluster, spawn, tmp_path):
    fill(cluster, {"first": "1"})
    (tmp_path / "trial").mkdir()
    trial = Cluster(spawn, tmp_path / "trial", 3, timeouts=LONG)
    stop(trial, 0, 1, 2)
    stop(cluster, 0)
    assert spawn(RECOVER, 0, "data", tmp_path / "copy", cwd=cluster.folders[0]).wait() == 0
    cluster.start(0)
    fill(cluster)
    move(trial, 2, cluster.ports[2])
    trial.options = "--data-dir", tmp_path / "copy"
    trial.start(0)
    trial.start(1)
    trial.write("first", "trial", through=[0, 1])
    wait_until(lambda: "another cluster" in cluster.servers[2].err)
    await_catch_up(cluster)
    assert has(cluster, {**VALUES, "first": "1"})


def test_a_read_only_directory_is_named_as_the_cause(tmp_path, monkeypatch):
    monkeypatch.setattr(os, "access", lambda path, mode: False)  # chmod does not bind root
    with pytest.raises(StorageError, match="read-only"), storage.in_words(tmp_path / "file"):
        raise sqlite3.OperationalError("disk I/O error")


def test_a_server_moves_to_a_new_address(cluster):
    fill(cluster)
    stop(cluster, 2)
    move(cluster, 2, free_port())
    for member in 0, 1:
        cluster.break_down(member, "kill")()
        wait_until(lambda: sum(", 0 behind" in line for line in status(cluster, 0)[1]) == 2)
    cluster.start(2)
    await_catch_up(cluster)
    stop(cluster, 0)
    assert has(cluster)
