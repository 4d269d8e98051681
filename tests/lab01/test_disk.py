"""Lab 1's server with a disk that is slow, hangs or is full."""

import contextlib
import os
import random
from pathlib import Path

import pytest

from labtools.catalog import ROOT
from labtools.common.waiting import pass_time
from tests.lab01.peers import CLIENT, SERVER, RawClient
from tests.support.harness import load

# fsync() takes as long as on a disk that writes `rate` bytes per second.
SLOW_DISK = """
import os, stat, time
on_disk = {{}}
def fsync(fd):
    status = os.fstat(fd)
    if stat.S_ISREG(status.st_mode):
        before = sum(on_disk.values())
        on_disk[status.st_ino] = status.st_size
        time.sleep(max(0, sum(on_disk.values()) - before) / {rate})
os.fsync = fsync
"""
# The receive buffer that Linux gives by default.
SMALL_BUFFER = """
import socket
set_option = socket.socket.setsockopt
def setsockopt(self, level, option, *value):
    if option == socket.SO_RCVBUF:
        value = [min(212992, *value)]
    set_option(self, level, option, *value)
socket.socket.setsockopt = setsockopt
"""


@pytest.mark.linux
def test_the_buf_size_is_smaller_for_a_client_that_comes_during_an_upload(spawn, folder, patched):
    port = spawn(SERVER, 0, "--dir", folder, env=patched(SMALL_BUFFER)).port()
    with RawClient(port) as first, RawClient(port) as second:
        assert first.start(b"a", 5) == 65507
        assert second.start(b"b", 5) < 65507


@pytest.mark.linux
def test_ctrl_c_ends_a_server_whose_disk_hangs(spawn, tmp_path, folder, patched):
    (tmp_path / "source").write_bytes(b"abc")
    environment = patched("import os, time; os.fsync = lambda fd: print('sync') or time.sleep(99)")
    server = spawn(SERVER, 0, "--dir", folder, env=environment)
    spawn(CLIENT, f"127.0.0.1:{server.port()}", "source", "copy", cwd=tmp_path)
    server.expect("sync")
    server.interrupt()
    assert server.wait() == 0


def descriptors_at(path):
    """Count the descriptors of this process for a path and for the files below it.

    The number of all descriptors may change at any time: the garbage collector and gRPC's threads
    close those of earlier tests.
    """
    targets = []
    for link in Path("/proc/self/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):  # closed since it was listed
            targets.append(link.readlink())
    return sum(target.is_relative_to(path) for target in targets)


@pytest.mark.linux
def test_every_end_of_an_upload_gives_back_its_file(tmp_path):
    folder = load(ROOT / "lab01_udp/files.py").Folder(tmp_path, lambda *file: None)
    descriptors = descriptors_at(tmp_path)
    saved, unfinished, failed = uploads = [folder.create(name, 3) for name in "abc"]
    assert descriptors_at(tmp_path) > descriptors
    for upload in uploads:
        upload.write(b"abc")
    saved.save()
    unfinished.discard()
    with open("/dev/full", "wb") as full:
        os.dup2(full.fileno(), failed._file.fileno())
    with pytest.raises(OSError, match="No space"):
        failed.save()
    failed.discard()
    assert os.listdir(tmp_path) == ["a"]
    assert descriptors_at(tmp_path) == descriptors
    assert failed._file.closed  # As /dev/full, it is no longer in the folder.


@pytest.mark.linux
def test_an_upload_to_a_disk_of_5_mb_per_second_succeeds(spawn, tmp_path, folder, patched):
    content = random.Random(2).randbytes(20_000_000)
    (tmp_path / "source").write_bytes(content)
    server = spawn(SERVER, 0, "--dir", folder, env=patched(SLOW_DISK.format(rate=5e6)))
    client = spawn(CLIENT, f"127.0.0.1:{server.port()}", "source", "copy", cwd=tmp_path)
    assert client.wait(60) == 0
    assert (folder / "copy").read_bytes() == content


@pytest.mark.linux
def test_a_lost_last_ack_is_repeated_after_a_save_of_more_than_a_second(spawn, folder, patched):
    environment = patched(SLOW_DISK.format(rate=2))
    with RawClient(spawn(SERVER, 0, "--dir", folder, env=environment).port()) as client:
        client.start(b"a", 3)
        assert client.ask(b"d | 1 | abc") == b"a | 2"  # 1.5 s later
        pass_time(0.6)
        assert client.ask(b"d | 1 | abc") == b"a | 2"


@pytest.mark.parametrize("seed", range(3))
def test_uploads_that_advance_in_step_sync_in_time_and_in_different_rounds(
    tmp_path, monkeypatch, seed
):
    module = load(ROOT / "lab01_udp/files.py")
    synced = []
    monkeypatch.setattr(module, "MAX_UNSYNCED", 100)
    monkeypatch.setattr(module, "random", random.Random(seed))
    monkeypatch.setattr(module.disk, "sync", synced.append)
    create = module.Folder(tmp_path, print).create
    uploads = [create(str(k), 1000) for k in range(100)]
    rounds = []
    for _ in range(300):
        for upload in uploads:
            upload.write(b"x")
        rounds.append(set(synced))
        synced.clear()
    for upload in uploads:
        upload.discard()
    assert max(map(len, rounds)) <= 10
    assert all(len(set().union(*rounds[k : k + 100])) == 100 for k in range(200))
