"""Lab 6's servers with --data-dir: what kill -9 does not take, and which data they refuse."""

import fcntl
import functools
import os
import re

import pytest

from labtools.common.ports import free_port
from labtools.common.waiting import wait_until
from tests.lab06.cluster import SERVER, Cluster, messages
from tests.lab06.disks import MEMBERS, Disk


def test_with_data_dir_term_vote_and_values_survive_kill_9_of_all(start):
    cluster = start(3, "--data-dir", "data")
    cluster.followers()  # all three are there
    for n in range(20):
        wait_until(lambda n=n: cluster.setval(cluster.leader(), f"k{n}", str(n)))
    for server in cluster.servers:
        server.kill()
    terms = [term for _, term in cluster.states()]
    assert min(terms) > 0
    for n in range(3):
        again = cluster.start(n)  # what was announced had been saved
        assert int(again.expect(r"I am a follower. Term: (\d+)")[1]) >= terms[n]
    for n in range(20):
        wait_until(lambda n=n: cluster.value(cluster.leader(), f"k{n}") == str(n))
    assert max(term for _, term in cluster.states()) > max(terms)


def test_with_data_dir_a_vote_is_not_given_again_after_kill_9(start):
    cluster = start(3, "--data-dir", "data")
    for server in cluster.servers[1:]:
        server.kill()
    ask = {"last_log_index": 9, "last_log_term": 2**30, "term": 2**30}

    def votes_for(candidate: int) -> bool:
        request = messages.RequestVoteRequest(candidate_id=candidate, **ask)
        return wait_until(lambda: cluster.call(0, "RequestVote", request), "an answer").result

    assert votes_for(1)
    assert not votes_for(1)
    cluster.servers[0].kill()
    cluster.start(0)
    assert not votes_for(2)


def test_without_data_dir_a_start_begins_at_term_0(start):
    cluster = start(1)
    cluster.leader()  # of term 1
    cluster.servers[0].kill()
    cluster.start(0).expect("^I am a follower. Term: 0$")


def test_two_servers_never_share_one_data_file(spawn, start, tmp_path):
    cluster = start(1, "--data-dir", tmp_path / "data")
    cluster.leader()
    (tmp_path / "other.conf").write_text(f"0 127.0.0.1 {free_port()}\n")
    second = spawn(SERVER, 0, "--config", tmp_path / "other.conf", "--data-dir", tmp_path / "data")
    assert second.wait() == 1
    assert second.err.splitlines() == [
        f"server.py: {tmp_path / 'data'}: another process is using it"
    ]


def test_a_broken_data_file_is_one_line_and_exit_1(start):
    cluster = start(1, "--data-dir", "data")
    cluster.leader()
    cluster.servers[0].kill()
    for path in (cluster.folders[0] / "data").iterdir():  # the write-ahead log could mend the rest
        path.write_bytes(b"no database at all" * 300)
    again = cluster.start(0)
    assert again.wait() == 1
    assert again.err == (
        "server.py: data: it is damaged: raft-0.sqlite3 cannot be read. If these files were copied,"
        " check that none is missing. Otherwise move this server's files away, and follow"
        ' "A new disk" in docs/labs/raft.md\n'
    )


def test_a_data_dir_that_is_a_file_is_one_line_and_exit_1(spawn, tmp_path):
    (tmp_path / "config.conf").write_text(f"0 127.0.0.1 {free_port()}\n")
    server = spawn(SERVER, 0, "--data-dir", "config.conf", cwd=tmp_path)
    assert server.wait() == 1
    assert server.err == "server.py: [Errno 17] File exists: 'config.conf'\n"


def test_a_server_starts_in_a_directory_that_its_user_has_locked(spawn, tmp_path):
    """`flock DIR python3 server.py ...` is a common way to have one process only."""
    (tmp_path / "data").mkdir()
    (tmp_path / "config.conf").write_text(f"0 127.0.0.1 {free_port()}\n")
    descriptor = os.open(tmp_path / "data", os.O_RDONLY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        spawn(SERVER, 0, "--data-dir", "data", cwd=tmp_path).expect("I am a leader")
    finally:
        os.close(descriptor)


@pytest.mark.linux
@pytest.mark.parametrize("stderr", ["", "os.dup2(os.open('/dev/full', os.O_WRONLY), 2)"])
def test_a_server_that_cannot_save_ends(spawn_after, tmp_path, stderr):
    """It would forget a vote. Its log may be on the same full disk."""
    limit = "import resource; resource.setrlimit(resource.RLIMIT_FSIZE, (300_000, 300_000))"
    spawn = functools.partial(spawn_after, f"{limit}\n{stderr}")
    cluster = Cluster(spawn, tmp_path, 1, "--data-dir", "data")
    cluster.leader()
    assert not cluster.setval(0, "key", "x" * 500_000)
    assert cluster.servers[0].wait(5) == 1
    assert re.fullmatch("" if stderr else "server.py: cannot save: .*\n", cluster.servers[0].err)


def test_a_server_that_starts_empty_beside_another_ones_file_says_so(start, tmp_path):
    Disk(tmp_path / "data", 2, MEMBERS).close()
    cluster = start(1, "--data-dir", tmp_path / "data")
    cluster.leader()
    warning = (
        "server 0 starts empty, beside the files of other servers: raft-2.sqlite3. This is normal"
        " at its first start in a shared directory; otherwise check the id and the directory"
    )
    assert cluster.servers[0].err == f"server.py: {tmp_path / 'data'}: {warning}\n"
