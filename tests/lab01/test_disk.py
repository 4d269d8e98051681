"""Lab 1's server with a slow disk, and after it was suspended."""

import contextlib
import os
import random
import time
from pathlib import Path

import pytest

from labtools.catalog import ROOT
from labtools.common.waiting import pass_time
from tests.lab01.peers import CLIENT, CONTENT, SERVER, RawClient
from tests.support.harness import load

# fsync() takes as long as on a disk that writes `rate` bytes per second, after `burst` bytes that a
# cache takes at once.
SLOW_DISK = """
import os, stat, time
on_disk = {{}}
def fsync(fd):
    status = os.fstat(fd)
    if stat.S_ISREG(status.st_mode):
        before = max({burst}, sum(on_disk.values()))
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


@pytest.mark.parametrize("uploads, burst", [(1, 0), (20, 0), (1, 40_000_000)])
@pytest.mark.linux
def test_uploads_to_a_disk_of_5_mb_per_second_succeed(
    spawn, tmp_path, folder, patched, uploads, burst
):
    content = random.Random(2).randbytes((20_000_000 + burst) // uploads)
    (tmp_path / "source").write_bytes(content)
    environment = patched(SMALL_BUFFER + SLOW_DISK.format(rate=5e6, burst=burst))
    server = spawn(SERVER, 0, "--dir", folder, env=environment)
    target = f"127.0.0.1:{server.port()}"
    clients = [spawn(CLIENT, target, "source", str(k), cwd=tmp_path) for k in range(uploads)]
    assert [client.wait(60) for client in clients] == [0] * uploads
    assert all((folder / str(k)).read_bytes() == content for k in range(uploads))


@pytest.mark.parametrize("clients, size", [(1, 106_496), (2, 53_248), (20, 5_324), (500, 1_472)])
def test_clients_share_the_receive_buffer_four_datagrams_each(clients, size):
    module = load(ROOT / "lab01_udp/endpoint.py")
    endpoint = object.__new__(module.Endpoint)  # without a socket
    endpoint._room = 425_984  # what Linux gives by default
    assert endpoint.fair_buf_size(clients) == size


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


def test_the_pace_adapts_to_the_disk_and_is_shared_by_all_uploads():
    pace = load(ROOT / "lab01_udp/files.py").Pace()
    pace.uploads = 1
    megabytes = []
    for seconds in [0.05, 0.05, 0.3, 0.15, *[0.3] * 9, *[0.01] * 9]:
        pace.adapt(seconds)
        megabytes.append(pace.sync_every / 2**20)
    assert megabytes[:4] == [4, 8, 4, 4]
    assert min(megabytes) == 1 / 8 and megabytes[-1] == 8
    pace.uploads = 4  # each of them may have to wait for three others
    assert pace.sync_every == 2 << 20
    pace.adapt(0.07)
    assert pace.sync_every == 1 << 20


def test_time_that_each_sync_takes_makes_syncs_no_more_frequent():
    """Smaller ones would cost the same: a hard disk has to turn for each of them."""
    pace = load(ROOT / "lab01_udp/files.py").Pace()
    pace.uploads = 16
    for _ in range(10):
        pace.adapt(0.02)
    assert pace.sync_every == 1 << 19  # 8 MB for all


@pytest.mark.linux
def test_the_disk_writes_while_the_server_receives(tmp_path, monkeypatch):
    """From time to time the server starts the disk, and waits for it when too much is unsynced."""
    steps, kib = [], 1 << 10

    def advise(fd, offset, length, advice):
        steps.append((offset // kib, length // kib))

    monkeypatch.setattr(os, "POSIX_FADV_DONTNEED", 4, raising=False)
    monkeypatch.setattr(os, "posix_fadvise", advise, raising=False)
    monkeypatch.setattr(os, "fsync", lambda fd: steps.append("wait"))
    monkeypatch.setattr(time, "monotonic", lambda: 0.0)  # a disk that takes no time
    upload = load(ROOT / "lab01_udp/files.py").Folder(tmp_path, print).create("a", 1 << 30)
    for _ in range(7 << 6):
        upload.write(bytes(16 * kib))
    upload.discard()
    first = [(0, 128), (0, 1152), "wait"]  # 2 MiB are unsynced
    assert steps == [*first, (2176, 1024), (2176, 2048), (2176, 3072), "wait"]  # 4 MiB


def test_datagrams_are_written_in_whole_blocks_and_the_rest_at_the_end(tmp_path):
    upload = load(ROOT / "lab01_udp/files.py").Folder(tmp_path, print).create("a", len(CONTENT))
    (temporary,) = tmp_path.iterdir()
    blocks = []
    for begin in range(0, len(CONTENT), 65499):
        upload.write(CONTENT[begin : begin + 65499])
        blocks.append(temporary.stat().st_size / 65536)
    upload.save()
    assert blocks == [0, 1, 2, 3, 4] and (tmp_path / "a").read_bytes() == CONTENT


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
def test_every_end_of_an_upload_gives_back_its_file_and_its_share_of_the_pace(tmp_path):
    folder = load(ROOT / "lab01_udp/files.py").Folder(tmp_path, lambda *file: None)
    descriptors = descriptors_at(tmp_path)
    saved, unfinished, failed = uploads = [folder.create(name, 3) for name in "abc"]
    assert folder._pace.uploads == 3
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
    assert folder._pace.uploads == 0 and os.listdir(tmp_path) == ["a"]
    assert descriptors_at(tmp_path) == descriptors
    assert failed._file.closed  # As /dev/full, it is no longer in the folder.


@pytest.mark.linux
def test_a_session_is_kept_for_a_second_after_a_save_that_took_longer(spawn, folder, patched):
    environment = patched(SLOW_DISK.format(rate=2, burst=0))
    with RawClient(spawn(SERVER, 0, "--dir", folder, env=environment).port()) as client:
        client.start(b"a", 3)
        assert client.ask(b"d | 1 | abc") == b"a | 2"  # 1.5 s later
        pass_time(0.6)
        assert client.ask(b"d | 1 | abc") == b"a | 2"
        pass_time(0.6)  # the duplicate is a sign of life, too
        assert client.ask(b"s | 0 | a | 3").startswith(b"a | 1 | ")
        assert [path.name for path in folder.iterdir()] == ["a"]


def test_no_session_expires_while_the_server_is_suspended(spawn, folder):
    server = spawn(SERVER, 0, "--dir", folder)
    port = server.port()
    clients = [RawClient(port) for _ in range(5)]
    for client in clients:
        client.start(b"file", 4)
    server.pause()
    pass_time(3.5)
    for client in clients:
        client.sock.send(b"d | 1 | ab")
    server.resume()
    for client in clients:
        assert client.ask(b"d | 1 | ab") == b"a | 2"
        client.close()
