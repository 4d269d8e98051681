"""Lab 1's complete uploads: sizes of files and datagrams, many clients, IPv6."""

import re

from labtools.common.relay import UP, UdpRelay
from labtools.common.waiting import wait_until
from tests.lab01.peers import CLIENT, CONTENT, SERVER
from tests.support.harness import LOSSY
from tests.support.machine import needs_ipv6


def test_files_of_any_size_arrive(server, spawn, tmp_path):
    target = f"localhost:{server.port()}"
    for size in (0, 1, 991, 992, 993, 2 * 992, 100_000):
        (tmp_path / "source").write_bytes(CONTENT[:size])
        client = spawn(CLIENT, target, "source", "copy", cwd=tmp_path)
        assert client.wait() == 0
        assert (tmp_path / "copy").read_bytes() == CONTENT[:size]
        retransmissions = r"\d+" if LOSSY else "0"
        summary = rf"Sent copy: {size} bytes in [\d.]+ s, [\d.]+ MB/s, {retransmissions} retrans.*"
        assert re.fullmatch(summary, client.out.rstrip("\n"))
        server.expect(rf"^Saved copy: {size} bytes$")


def test_no_datagram_is_longer_than_the_buf_size_and_all_but_the_last_fill_it(
    server, spawn, source
):
    sizes = {}  # by what a message begins with, its number included

    def fate(direction, k, datagram):
        if direction == UP:
            sizes[datagram[:16]] = len(datagram)
        return [0.0]

    with UdpRelay(server.port(), fate=fate) as relay:
        client = spawn(CLIENT, f"127.0.0.1:{relay.port}", source, "copy")
        assert client.wait() == 0
    _, *full, last = sizes.values()
    assert set(full) == {1000} and last <= 1000


def test_a_server_that_was_suspended_continues_the_upload(server, client):
    client.start(b"a", 4)
    server.pause()
    assert client.ask(b"d | 1 | ab", timeout=0.3) is None
    server.resume()
    wait_until(lambda: client.ask(b"d | 2 | cd") == b"a | 3")  # perhaps after another a | 2


def test_sixteen_uploads_at_once_are_all_identical(server, spawn, source, tmp_path):
    target = f"127.0.0.1:{server.port()}"
    clients = [spawn(CLIENT, target, source, f"copy{k}") for k in range(16)]
    assert [client.wait() for client in clients] == [0] * 16
    assert all((tmp_path / f"copy{k}").read_bytes() == CONTENT for k in range(16))


@needs_ipv6
def test_ipv6_works_when_asked_for(spawn, source, tmp_path):
    server = spawn(SERVER, 0, "--host", "::1", "--dir", tmp_path)
    port = server.port()
    assert spawn(CLIENT, f"[::1]:{port}", source, "copy").wait() == 0
    assert (tmp_path / "copy").read_bytes() == CONTENT
