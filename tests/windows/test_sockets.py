"""Labs 1 and 2 where the sockets and the files of Windows differ from those of Unix."""

import contextlib
import os
import socket

import pytest

from labtools.common.ports import free_port
from labtools.common.relay import DOWN, UP, UdpRelay
from labtools.common.waiting import wait_until
from tests.lab01.peers import CLIENT, SERVER, RawClient, RawServer, unfinished
from tests.lab02 import clients as tcp
from tests.windows.assignments import BINARY, stop


@pytest.fixture
def server(spawn, tmp_path):
    """Lab 1's server, with tmp_path as its folder."""
    return spawn(SERVER, 0, "--dir", tmp_path)


@pytest.fixture
def upload(spawn, tmp_path):
    """Start a client that sends BINARY to a port, as "copy"."""
    (tmp_path / "source").write_bytes(BINARY)
    return lambda port: spawn(CLIENT, f"127.0.0.1:{port}", tmp_path / "source", "copy")


def test_lab1_replaces_a_file_through_losses_and_duplicates(server, upload, tmp_path):
    def fate(direction, k, datagram):
        return [] if (direction, k) in [(UP, 1), (UP, 4), (DOWN, 1), (DOWN, 2)] else [0.0, 0.005]

    (tmp_path / "copy").write_text("older")
    with UdpRelay(server.port(), fate=fate) as relay:
        client = upload(relay.port)
        assert int(client.expect(r"(\d+) retransmissions")[1]) >= 3
    assert (tmp_path / "copy").read_bytes() == BINARY


def test_lab1_client_gives_up_without_a_server(upload):
    client = upload(free_port(socket.SOCK_DGRAM))
    assert client.wait() == 1
    assert client.err.count("\n") == 1 and "malfunctioning" in client.err


@pytest.mark.parametrize("path", [".", "NUL"])
def test_lab1_client_sends_only_regular_files(spawn, path):
    client = spawn(CLIENT, f"127.0.0.1:{free_port(socket.SOCK_DGRAM)}", path, "copy")
    assert client.wait() == 2 and "not a regular file" in client.err


def test_lab1_client_ends_with_130_when_it_is_interrupted(upload):
    with RawServer() as silent:
        client = upload(silent.port)
        silent.receive()
        client.interrupt()
        assert client.wait() == 130


def test_lab1_refuses_names_that_are_no_plain_files(spawn, tmp_path):
    (tmp_path / "there").mkdir()
    server = spawn(SERVER, 0, cwd=tmp_path / "there")
    with RawClient(server.port()) as client:
        for name in (rb"..\x", b"C:x", b"x:stream", b"NUL", b"con.txt", b"x.", b"x ", b"a | b"):
            assert client.ask(b"s | 0 | %b | 0" % name, timeout=0.1) is None
            server.expect_err("refused: .*not a plain file name")
    assert list(tmp_path.rglob("*")) == [tmp_path / "there"]


def test_lab1_serves_on_after_a_client_has_gone_and_after_a_long_datagram(server):
    port = server.port()
    with RawClient(port) as gone:
        gone.sock.send(b"s | 0 | a | 0")  # the ack causes an ICMP error
    with RawClient(port) as client:
        client.sock.send(bytes(65507))
        client.start(b"b", 0)
    stop(server)
    assert server.err.count("\n") == 1 and "neither a start nor a data message" in server.err


def test_lab1_removes_unfinished_files_except_those_of_a_running_server(server, spawn, tmp_path):
    second = spawn(SERVER, 0, "--dir", tmp_path)
    with RawClient(server.port()) as living, RawClient(second.port()) as dying:
        living.start(b"a", 4)
        kept = unfinished(tmp_path)
        dying.start(b"b", 4)
        second.kill()
        third = spawn(SERVER, 0, "--dir", tmp_path)
        wait_until(lambda: living.ask(b"d | 1 | ab") and third.out)
        assert unfinished(tmp_path) == kept != []
    stop(server)
    assert os.listdir(tmp_path) == []


def test_lab2_grows_to_hundreds_of_workers_and_stops_them(spawn):
    server = spawn(tcp.SERVER, 0, "--workers", 1)
    port = server.port()
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(tcp.connect(port)) for _ in range(530)]
        for sock in clients[::-23]:
            sock.sendall(b"7")
            assert tcp.receive(sock) == b"7 is prime\n"
        stop(server)


def test_lab2_answers_a_long_number_after_a_half_close_and_restarts_at_once(spawn):
    port = free_port()
    for _ in range(2):
        server = spawn(tcp.SERVER, port)
        with tcp.connect(server.port()) as sock, tcp.connect(port):
            sock.sendall(tcp.PRIME_1000)
            sock.shutdown(socket.SHUT_WR)
            assert tcp.receive(sock) == tcp.PRIME_1000 + b" is prime\n"
            stop(server)
