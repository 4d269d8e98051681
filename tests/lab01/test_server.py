"""Lab 1's server without a socket, in virtual time: what it asks of the network, and when."""

import contextlib
import types

import pytest

from labtools.catalog import ROOT
from tests.support.harness import load


@pytest.fixture
def module():
    """The program, loaded within a test: a fault at its start fails this test alone."""
    return load(ROOT / "lab01_udp/server.py")


class Network:
    """A network that delivers `datagrams`: (time, client, datagram) of each; it ends at `end`."""

    def __init__(self, datagrams, end=0.0):
        self.datagrams, self.end = datagrams, end
        self.now = 0.0
        self.acks = []

    def recvfrom(self, size):
        due = self.datagrams[0][0] if self.datagrams else self.end
        if due > self.now + 0.1:
            self.now += 0.1
            raise BlockingIOError
        self.now = due
        if not self.datagrams:
            raise BlockingIOError
        _, client, datagram = self.datagrams.pop(0)
        if isinstance(datagram, OSError):
            raise datagram
        return datagram, client

    def sendto(self, datagram, client):
        if client == ("unreachable", 1):
            raise OSError(22, "Invalid argument")
        self.acks.append((client, datagram))

    def ended(self):
        return not self.datagrams and self.now >= self.end


@pytest.fixture
def serve(module, receiver, monkeypatch):
    """Have the server serve these datagrams; return the network."""

    def serve(*datagrams, end=0.0):
        network = Network(list(datagrams), end)
        clock = types.SimpleNamespace(monotonic=lambda: network.now)
        monkeypatch.setattr(module, "time", clock)
        module.serve(network, receiver, types.SimpleNamespace(is_set=network.ended))
        return network

    return serve


CLIENT = "::1", 5555, 0, 0  # an address of IPv6 has two more parts


def test_a_client_that_cannot_be_answered_does_not_stop_the_server(serve):
    start = b"s | 0 | a | 3"
    network = serve((0.0, ("unreachable", 1), start), (0.0, CLIENT, start))
    assert network.acks == [(CLIENT, b"a | 1 | 100")]


def test_an_icmp_error_that_windows_reports_does_not_stop_the_server(serve):
    network = serve((0.0, CLIENT, ConnectionResetError()), (0.0, CLIENT, b"s | 0 | a | 3"))
    assert network.acks == [(CLIENT, b"a | 1 | 100")]


@pytest.mark.parametrize("end, abandoned", [(3.0, False), (3.35, True)])
def test_a_client_is_silent_for_three_seconds_until_its_file_goes(serve, uploads, end, abandoned):
    serve((0.0, CLIENT, b"s | 0 | a | 3"), end=end)
    assert uploads.open == [] if abandoned else len(uploads.open) == 1


@pytest.mark.parametrize("size, fits", [(0, False), (1, True), (65507, True), (65508, False)])
def test_the_buf_size_is_that_of_a_datagram(module, size, fits):
    with contextlib.nullcontext() if fits else pytest.raises(SystemExit):
        assert module.parse_args(["0", "--buf-size", str(size)]).buf_size == size


def test_a_refused_datagram_gets_a_line_with_the_clients_address(serve, capfd):
    assert serve((0.0, CLIENT, b"nonsense")).acks == []
    expected = "[::1]:5555: refused: neither a start nor a data message\n"
    assert capfd.readouterr().err == expected


def test_many_datagrams_cause_no_more_looks_for_silent_clients(serve, receiver, monkeypatch):
    looks = []
    monkeypatch.setattr(receiver, "expire", lambda now: looks.append(now) or [])
    serve(*((k / 1000, CLIENT, b"nonsense") for k in range(1000)))
    assert 8 <= len(looks) <= 10


@pytest.mark.parametrize(
    "host, uploads, size",
    [
        ("192.0.2.1", 1, 1232),
        ("2001:db8::1", 1, 1232),
        ("127.0.0.1", 1, 65507),
        ("::1", 2, 53248),
        ("::ffff:127.0.0.1", 20, 5324),
        ("127.0.1.1", 500, 1232),
    ],
)
@pytest.mark.linux
def test_only_clients_on_loopback_get_large_datagrams_and_share_the_buffer(
    module, host, uploads, size
):
    sock = types.SimpleNamespace(getsockopt=lambda *option: 425_984)  # Linux's usual limit
    assert module.default_buf_size(sock, (host, 9), uploads) == size
