"""Lab 1's server with bad clients, and at the limits of memory, disk and file descriptors."""

import contextlib
import random

import pytest

from labtools.common.waiting import wait_until
from tests.lab01.peers import CLIENT, CONTENT, SERVER, RawClient, unfinished
from tests.support.packages import need
from tests.support.patches import FEW_DESCRIPTORS
from tests.support.processes import resident


def test_a_refused_message_gets_a_log_line_and_no_ack(server, tmp_path):
    (tmp_path / "folder").mkdir()
    with RawClient(server.port()) as client:
        for message, reason in [
            (b"s | 0 | ../a | 5", "not a plain file name"),
            (b"s | 0 | a | -5", "not a number"),
            (b"\xff\xfe", "neither a start nor a data message"),
            (b"d | 1 | abc", "without a session"),
            (b"s | 0 | folder | 5", "folder: Is a directory"),
            (b"s | 0 | .upload-%s | 5" % (64 * b"0"), "reserved"),
            (b"s | 0 | big | 99999999999999999", "No space left"),
        ]:
            assert client.is_refused(message, server, reason)
        client.start(b"good", 1)
        assert client.ask(b"d | 1 | x") == b"a | 2"


@pytest.mark.linux
def test_garbage_does_not_stop_the_server_or_fill_its_memory(server, tmp_path):
    need("psutil")
    port = server.port()
    garbage = random.Random(3)
    with RawClient(port) as client:
        client.start(b"warm", 0)
        before = resident(server.pid)
        for _ in range(40):
            for _ in range(500):
                head = garbage.choice([b"", b"s | 0 | ", b"d | ", b"s|", b"a | 1", b"s | 0 | x | "])
                with contextlib.suppress(ConnectionRefusedError):
                    client.sock.send(head + garbage.randbytes(garbage.randrange(80)))
            client.start(b"good", 0)  # it keeps up
        assert resident(server.pid) - before < 8 << 20
    assert {path.name for path in tmp_path.iterdir()} == {"warm", "good"}


@pytest.mark.linux
def test_memory_does_not_grow_with_the_file(spawn, tmp_path):
    need("psutil")
    (tmp_path / "source").write_bytes(CONTENT * 300)  # 90 MB
    server = spawn(SERVER, 0, "--dir", tmp_path)
    target = f"127.0.0.1:{server.port()}"
    assert spawn(CLIENT, target, "source", "first", cwd=tmp_path).wait(120) == 0
    before = resident(server.pid)
    client = spawn(CLIENT, target, "source", "copy", cwd=tmp_path)
    peak = 0
    while client.running:
        with contextlib.suppress(OSError, ValueError):
            peak = max(peak, resident(client.pid))
    assert client.wait() == 0
    assert resident(server.pid) - before < 4 << 20
    assert peak < 40 << 20


@pytest.mark.linux
def test_many_sessions_that_only_start_do_not_prevent_an_upload(server, spawn, source, tmp_path):
    port = server.port()
    with contextlib.ExitStack() as stack:
        for k in range(600):
            client = stack.enter_context(RawClient(port))
            client.sock.send(b"s | 0 | x%d | 5" % k)
        wait_until(lambda: len(unfinished(tmp_path)) == 500)  # and no more
        client = spawn(CLIENT, f"127.0.0.1:{port}", source, "copy")
        assert client.wait() == 0
    assert (tmp_path / "copy").read_bytes() == CONTENT


@pytest.mark.linux
def test_a_full_disk_fails_the_upload_and_leaves_nothing(server, tmp_path):
    import resource

    port = server.port()
    resource.prlimit(server.pid, resource.RLIMIT_FSIZE, (100_000, 100_000))
    with RawClient(port) as client:
        client.start(b"big", 600_000)
        acks = iter(lambda: client.ask(b"d | %d | " % next(seqnos) + bytes(900), 3.0), None)
        seqnos = iter(range(1, 667))
        assert 50 < len(list(acks)) < 300  # The write buffer takes 291 of them.
        server.expect_err("refused: big: File too large")
        assert not unfinished(tmp_path) and not (tmp_path / "big").exists()
        client.start(b"small", 900)
        assert client.ask(b"d | 1 | " + bytes(900)) == b"a | 2"


def test_the_server_raises_a_low_limit_of_file_descriptors(spawn_after, tmp_path):
    options = ["--dir", tmp_path, "--buf-size", 1000]
    port = spawn_after(FEW_DESCRIPTORS, SERVER, 0, *options).port()
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(RawClient(port)) for _ in range(60)]

        def all_are_open():
            for client in clients:
                client.sock.send(b"s | 0 | x | 1")  # again, if it was lost
            return len(unfinished(tmp_path)) == 60

        wait_until(all_are_open)
