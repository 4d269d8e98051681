"""The simulated hosts of support/namespaces.py: its faults happen, or tests would prove nothing."""

import contextlib
import errno
import socket

import pytest

from labtools.common.waiting import wait_until
from tests.support import namespaces


def listen(host):
    return host.call(lambda: socket.create_server(("", 5555)))


def connect(client, server):
    return client.call(lambda: socket.create_connection((server.address, 5555), timeout=20))


def datagrams(host):
    """Return a UDP socket on this host."""
    sock = host.call(lambda: socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
    sock.settimeout(20)
    sock.bind(("", 0))
    return sock


def test_hosts_reach_each_other_and_each_has_its_own_loopback(network):
    client, server = network.host(), network.host()
    with listen(server), connect(client, server) as sock:
        assert sock.getsockname()[0] == client.address
        with pytest.raises(ConnectionRefusedError):
            client.call(lambda: socket.create_connection(("127.0.0.1", 5555)))


def test_a_vanished_host_is_silent_and_its_connections_survive(network):
    client, server = network.host(), network.host()
    with listen(server) as listener, connect(client, server) as near:
        far = listener.accept()[0]
        with far:
            server.vanish()
            near.sendall(b"lost for now")
            far.settimeout(0.3)
            with pytest.raises(TimeoutError):
                far.recv(100)
            server.reappear()
            far.settimeout(20)
            assert far.recv(100) == b"lost for now"


def test_forgotten_connections_die_silently_and_new_ones_work(network):
    client, server = network.host(), network.host()
    with listen(server) as listener, connect(client, server) as near:
        far = listener.accept()[0]
        with far:
            network.forget_connections()
            near.sendall(b"lost")
            far.sendall(b"lost")
            for sock in (near, far):
                sock.settimeout(0.3)
                with pytest.raises(TimeoutError):
                    sock.recv(100)
            with connect(client, server) as new, listener.accept()[0] as served:
                new.sendall(b"new")
                assert served.recv(100) == b"new"


def test_an_unplugged_host_reaches_no_other(network):
    client, server = network.host(), network.host()
    with datagrams(client) as near, datagrams(server) as far:
        target = (server.address, far.getsockname()[1])
        client.unplug()
        with pytest.raises(OSError) as error:
            near.sendto(b"x", target)
        assert error.value.errno == errno.ENETUNREACH
        client.plug()
        near.sendto(b"x", target)
        assert far.recv(100) == b"x"


def test_a_narrow_path_is_reported_by_the_router(network):
    client, server = network.host(), network.host(path_mtu=1000)
    with datagrams(client) as near, datagrams(server) as far:
        near.connect((server.address, far.getsockname()[1]))

        def too_long():
            with contextlib.suppress(OSError):
                return not near.send(bytes(1472))
            return True

        wait_until(too_long)
        near.send(b"x")  # this one fits
        assert far.recv(100) == b"x"


def test_a_lossy_interface_loses_the_given_part_of_the_packets(network):
    host = network.host()
    namespaces.lose(20, "lo", host.run)
    with datagrams(host) as sock:
        sock.setblocking(False)
        received = 0
        for _ in range(2000):
            sock.sendto(b"x", ("127.0.0.1", sock.getsockname()[1]))
            with contextlib.suppress(BlockingIOError):
                received += len(sock.recv(100))
    assert 1400 < received < 1800
