"""Lab 1's client at its socket: network errors, strangers, and the time that it measures."""

import contextlib
import io
import socket
import types

import pytest

from labtools.catalog import ROOT
from labtools.common.ports import free_port
from labtools.common.waiting import wait_until
from tests.lab01.peers import CLIENT, RawServer
from tests.support.harness import load


@pytest.fixture
def module():
    """The program, loaded within a test: a fault at its start fails this test alone."""
    return load(ROOT / CLIENT)


@pytest.mark.slow
def test_a_message_is_sent_although_the_network_reports_an_earlier_error(module, monkeypatch):
    """On a connected socket the next send() reports the earlier error, and sends nothing."""
    calls = []

    class Socket(socket.socket):
        def send(self, message):
            calls.append(message)
            if len(calls) == 1:
                raise ConnectionRefusedError

    monkeypatch.setattr(module.socket, "socket", Socket)
    with contextlib.closing(module.Wire("127.0.0.1", 9)) as wire:
        wire.send(b"message")
    assert calls == [b"message"] * 2


@pytest.mark.slow
def test_a_network_error_is_forgotten_when_a_datagram_arrives(module):
    port = free_port(socket.SOCK_DGRAM)
    with contextlib.closing(module.Wire("127.0.0.1", port)) as wire:

        def refused():
            wire.send(b"message")
            wire.receive()
            return wire.trouble == "Connection refused"

        wait_until(refused)
        with RawServer(port) as server:
            wire.send(b"message")
            server.receive()
            server.send(b"a | 1")
            wait_until(lambda: wire.receive())
            assert wire.trouble == ""


@pytest.mark.slow
@pytest.mark.linux
def test_without_a_route_to_the_server_no_datagram_counts(module):
    """The socket is not connected then, and takes datagrams from any address."""
    with contextlib.closing(module.Wire("255.255.255.255", 9)) as wire, RawServer() as stranger:
        assert wire.trouble
        port = wire._sock.getsockname()[1]
        stranger.sock.sendto(b"a | 1 | 1024", ("127.0.0.1", port))
        assert wire.wait(20)
        assert wire.receive() == b"" and wire.trouble


def test_the_time_that_reading_the_file_takes_is_not_the_servers(module, monkeypatch):
    """In a network folder it may take longer than an ack."""
    clock = types.SimpleNamespace(now=0.0)
    monkeypatch.setattr(module, "time", types.SimpleNamespace(monotonic=lambda: clock.now))

    class SlowFile(io.BytesIO):
        def read(self, size=-1):
            clock.now += 0.6
            return super().read(size)

    class Wire:
        acks = iter([b"a | 1 | 11", b"a | 2", b"a | 3"])
        left = []  # s until the message is sent again

        def send(self, message):
            self.left.append(sender.timeout(clock.now))

        def receive(self):
            return next(self.acks)

    sender = module.Sender("a", 6)
    progress = types.SimpleNamespace(show=lambda sent, now: None)
    module.upload(Wire(), sender, SlowFile(b"abcdef"), progress)
    assert Wire.left == pytest.approx([0.5] * 3)
