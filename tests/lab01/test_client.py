"""Lab 1's client: what it promises beyond the assignment."""

import contextlib
import io
import os
import signal
import socket
import time
import types

import pytest

from labtools.catalog import ROOT
from labtools.common.ports import free_port
from labtools.common.waiting import pass_time
from tests.lab01.peers import CLIENT, SERVER, RawServer
from tests.support.harness import LOSSY, load


def test_the_client_understands_acks_without_blanks(raw_server, upload):
    client = upload(b"abc")
    raw_server.answer(b"a|1|1024")
    assert raw_server.receive() == b"d | 1 | abc"
    raw_server.answer(b"a|2")
    assert raw_server.end(client) == 0


def test_only_the_expected_ack_from_the_servers_own_port_counts(raw_server, upload):
    client = upload(b"abcdef")
    with RawServer() as stranger:
        stranger.sock.sendto(b"a | 1 | 1024", raw_server.client)
        raw_server.send(b"a | 2 | 1024")
        raw_server.send(b"nonsense")
        assert raw_server.receive() == b"s | 0 | a | 6"  # only the time-out brings it again
        raw_server.answer(b"a | 1 | 11")
        assert raw_server.receive() == b"d | 1 | abc"
        for _ in range(5):
            raw_server.send(b"a | 1 | 11")
            stranger.sock.sendto(b"a | 2", raw_server.client)
        raw_server.answer(b"a | 2")
        assert raw_server.receive() == b"d | 2 | def"
        raw_server.answer(b"a | 3")
        assert raw_server.end(client) == 0
    assert client.err == ""  # no progress without a terminal, however long it takes


@pytest.mark.linux
def test_an_ack_from_the_same_port_of_another_host_is_no_proof_of_saving(raw_server, upload):
    client = upload(b"abc")
    raw_server.answer(b"a | 1 | 11")
    assert raw_server.receive() == b"d | 1 | abc"
    with socket.socket(type=socket.SOCK_DGRAM) as stranger:
        stranger.bind(("127.0.0.2", raw_server.port))
        stranger.sendto(b"a | 2", raw_server.client)
    assert raw_server.receive() == b"d | 1 | abc" and client.running


@pytest.mark.parametrize("name", ["a/b", "", "été"])
def test_a_name_that_servers_refuse_is_one_line_and_nothing_is_sent(
    raw_server, spawn, tmp_path, name
):
    (tmp_path / "a").write_bytes(b"abc")
    client = spawn(CLIENT, f"127.0.0.1:{raw_server.port}", "a", name, cwd=tmp_path)
    assert client.wait() == 2
    assert client.err.count("\n") == 1 and "file name" in client.err
    raw_server.sock.settimeout(0)
    with pytest.raises(BlockingIOError):
        raw_server.receive()


def test_stale_acks_do_not_delay_the_retransmission(raw_server, upload):
    client = upload(b"abc")
    raw_server.sock.settimeout(0.1)
    begun, datagrams = time.monotonic(), 1
    while client.running:
        raw_server.send(b"a | 77")
        with contextlib.suppress(TimeoutError):
            raw_server.receive()
            datagrams += 1
        assert time.monotonic() - begun < 10
    assert client.wait() == 1 and (LOSSY or datagrams == 6)


def test_without_a_server_the_client_ends_with_one_line_after_three_seconds(spawn, tmp_path):
    (tmp_path / "a").write_bytes(b"abc")
    begun = time.monotonic()
    port = free_port(socket.SOCK_DGRAM)
    client = spawn(CLIENT, f"127.0.0.1:{port}", "a", "a", cwd=tmp_path)
    assert client.wait() == 1
    assert time.monotonic() - begun > 2.9
    assert client.err.count("\n") == 1 and "malfunctioning" in client.err
    assert client.out == ""


def test_the_client_finds_a_server_that_starts_after_it(spawn, tmp_path):
    (tmp_path / "a").write_bytes(b"abc")
    port = free_port(socket.SOCK_DGRAM)
    with RawServer(port) as silent:
        client = spawn(CLIENT, f"127.0.0.1:{port}", "a", "b", cwd=tmp_path)
        silent.receive()
    spawn(SERVER, port, cwd=tmp_path)
    assert client.wait() == 0
    assert (tmp_path / "b").read_bytes() == b"abc"


def test_a_server_killed_during_the_upload_ends_the_client_with_one_line(raw_server, upload):
    client = upload(b"abcdef")
    raw_server.answer(b"a | 1 | 10")
    raw_server.receive()
    raw_server.close()
    assert client.wait() == 1
    assert client.err.count("\n") == 1 and "malfunctioning" in client.err


@pytest.mark.parametrize("path", ["missing", "folder", "fifo", "/dev/zero"])
def test_a_file_that_cannot_be_read_is_one_line_and_nothing_is_sent(
    raw_server, spawn, tmp_path, path
):
    (tmp_path / "folder").mkdir()
    os.mkfifo(tmp_path / "fifo")
    client = spawn(CLIENT, f"127.0.0.1:{raw_server.port}", path, "name", cwd=tmp_path)
    assert client.wait() == 2
    assert client.err.count("\n") == 1 and path in client.err
    raw_server.sock.settimeout(0)
    with pytest.raises(BlockingIOError):
        raw_server.receive()


def test_a_buf_size_that_is_too_small_ends_the_client_with_one_line(raw_server, upload):
    client = upload(b"abc")
    raw_server.answer(b"a | 1 | 8")
    assert raw_server.end(client) == 1
    assert client.err == "client.py: the server's buf_size of 8 is too small for data\n"


def test_a_file_that_shrinks_during_the_upload_ends_the_client_with_one_line(
    raw_server, upload, tmp_path
):
    client = upload(b"x" * 10_000)
    (tmp_path / "a").write_bytes(b"")
    raw_server.answer(b"a | 1 | 100")
    assert raw_server.end(client) == 1
    assert client.err == "client.py: the file has shrunk while it was sent\n"


@pytest.mark.parametrize("change", ["grows", "goes", "is replaced"])
def test_a_file_that_grows_or_goes_arrives_as_it_was_at_the_start(
    raw_server, upload, tmp_path, change
):
    client, path = upload(b"abcdef"), tmp_path / "a"
    if change == "grows":
        path.write_bytes(b"abcdefghi")
    else:
        path.unlink()
    if change == "is replaced":
        path.write_bytes(b"another")
    raw_server.answer(b"a | 1 | 100")
    assert raw_server.receive() == b"d | 1 | abcdef"
    raw_server.answer(b"a | 2")
    assert raw_server.end(client) == 0


def test_a_client_that_was_suspended_continues_the_upload(raw_server, upload):
    client = upload(b"abc")
    client.pause()
    raw_server.answer(b"a | 1 | 100")
    raw_server.sock.settimeout(0.3)
    with pytest.raises(TimeoutError):
        raw_server.receive()
    raw_server.sock.settimeout(20)
    client.resume()
    while raw_server.receive() != b"d | 1 | abc":
        pass  # the start message again, if it was late
    raw_server.answer(b"a | 2")
    assert raw_server.end(client) == 0


def test_an_ack_that_came_while_the_client_was_suspended_counts_also_at_the_last_moment(
    upload, raw_server
):
    client = upload(b"abc")
    raw_server.answer(b"a | 1 | 100")
    for _ in range(6):
        assert raw_server.receive() == b"d | 1 | abc"
    pass_time(0.1)  # now it waits for the ack
    client.pause()
    raw_server.answer(b"a | 2")
    pass_time(0.6)  # now its time is up
    client.resume()
    assert client.wait() == 0


@pytest.mark.parametrize("signum", [signal.SIGINT, signal.SIGTERM])
def test_ctrl_c_ends_the_client_with_130_and_one_line(upload, signum):
    client = upload(b"abcdef")
    client.signal(signum)
    assert client.wait(5) == 130
    assert client.err == "client.py: interrupted before the server said that the file is saved\n"


def test_ctrl_c_on_a_terminal_leaves_the_reason_on_a_line_of_its_own(upload):
    client = upload(b"abcdef", tty=True)
    client.write("\x03")
    assert client.wait(5) == 130
    reason = "client.py: interrupted before the server said that the file is saved"
    assert reason in client.out.splitlines()


@pytest.mark.parametrize("path", ["/proc/version", "/sys/devices/system/cpu/online"])
def test_a_file_whose_size_the_system_reports_wrongly_is_refused(path, capsys):
    if not os.path.exists(path):
        pytest.skip(f"there is no {path}")
    with pytest.raises(SystemExit, match="2"):
        load(ROOT / CLIENT).parse_args(["127.0.0.1:1", path, "copy"])
    assert f"{path} reports a wrong size: send a copy" in capsys.readouterr().err


def test_ctrl_c_ends_a_client_whose_file_does_not_open(spawn, tmp_path, patched):
    """It may be in a network folder that hangs."""
    environment = patched(
        """
import os, time
stat = os.stat
def slow(path, **options):
    if path == "source":
        print("opening", flush=True)
        time.sleep(20)
    return stat(path, **options)
os.stat = slow
"""
    )
    client = spawn(CLIENT, "127.0.0.1:1", "source", "copy", cwd=tmp_path, env=environment)
    client.expect("opening")
    client.interrupt()
    assert client.wait(5) == 130


def test_the_time_that_reading_the_file_takes_is_not_the_servers(monkeypatch):
    """In a network folder it may take longer than an ack."""
    module = load(ROOT / CLIENT)
    clock = types.SimpleNamespace(now=0.0)
    monkeypatch.setattr(module, "time", types.SimpleNamespace(monotonic=lambda: clock.now))
    acks = iter([b"a | 1 | 11", b"a | 2", b"a | 3"])
    timeouts = []

    class SlowFile(io.BytesIO):
        def read(self, size=-1):
            clock.now += 0.6
            return super().read(size)

    class Server:
        def deliver(self, message, sender):
            timeouts.append(sender.timeout(clock.now))
            sender.receive(next(acks))

    module.upload(Server(), module.Sender("a", 6), SlowFile(b"abcdef"))
    assert timeouts == pytest.approx([0.5] * 3)
