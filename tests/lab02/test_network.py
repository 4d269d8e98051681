"""Lab 2's scripts and the network: addresses, and machines that vanish."""

import contextlib
import socket
import time

import pytest

from labtools.catalog import ROOT
from labtools.common.waiting import wait_until
from tests.lab02.clients import ANSWERS, CLIENT, PRIME_1000, SERVER, receive
from tests.support.harness import load
from tests.support.machine import needs_ipv6
from tests.support.patches import LOCALHOST_IS_BOTH

# --- Addresses ---


@needs_ipv6
def test_ipv6_works_for_both(spawn):
    port = spawn(SERVER, 0, "--host", "::1").port()
    client = spawn(CLIENT, f"[::1]:{port}")
    assert client.wait() == 0
    assert client.lines[0] == f"Connected to ('::1', {port})" and ANSWERS in client.out


def test_localhost_is_the_same_address_for_both(spawn, patched):
    environment = patched(LOCALHOST_IS_BOTH)
    port = spawn(SERVER, 0, "--host", "localhost", env=environment).port()
    client = spawn(CLIENT, f"127.0.0.1:{port}")
    assert client.wait() == 0
    client = spawn(CLIENT, f"localhost:{port}", env=environment)
    assert client.wait() == 0 and client.lines[0] == f"Connected to ('127.0.0.1', {port})"


def test_a_link_local_address_keeps_its_interface(network, spawn):
    client, server = network.host(), network.router
    address = server.link_local("port1")
    assert client.link_local("eth0")
    spawn(SERVER, 5555, "--host", f"{address}%port1", host=server).port()
    script = spawn(CLIENT, f"[{address}%eth0]:5555", host=client)
    assert script.wait() == 0 and ANSWERS in script.out, script.transcript()


# --- Machines that vanish ---


def test_a_client_whose_machine_vanishes_is_disconnected_after_30_s(network, spawn):
    far, host = network.host(), network.host()
    server = spawn(SERVER, 5555, "--host", "0.0.0.0", host=host)
    server.port()
    sockets = [far.call(lambda: socket.create_connection((host.address, 5555))) for _ in range(10)]
    with contextlib.ExitStack() as stack:
        for sock in sockets:
            stack.enter_context(sock)
        sockets[0].sendall(PRIME_1000 + b"\n")  # its answer will not be acknowledged
        wait_until(lambda: server.out.count(" connected") == 10)
        far.vanish()
        begun = time.monotonic()
        near = network.host()  # others are served meanwhile
        with near.call(lambda: socket.create_connection((host.address, 5555))) as sock:
            sock.sendall(b"7\n")
            assert receive(sock) == b"7 is prime\n"
        wait_until(lambda: server.out.count(" disconnected") == 11, timeout=60)
        assert 10 < time.monotonic() - begun < 40


def test_a_server_whose_machine_vanishes_ends_the_client_after_30_s(network, spawn):
    near, far = network.host(), network.host()
    with far.call(lambda: socket.create_server(("", 5555))) as listener:
        client = spawn(CLIENT, f"{far.address}:5555", host=near)
        client.expect("Connected")
        with listener.accept()[0]:
            far.vanish()
            begun = time.monotonic()
            assert client.wait(60) == 1
            assert 10 < time.monotonic() - begun < 40
    assert client.err == f"client.py: {far.address}:5555: timed out\n"


def test_a_server_that_cannot_be_reached_ends_the_client_within_seconds(network, spawn):
    client, server = network.host(), network.host()
    server.vanish()
    script = spawn(CLIENT, f"{server.address}:5555", host=client)
    assert script.wait() == 1
    assert script.out == "" and script.err.count("\n") == 1


@pytest.mark.slow
def test_accepted_connections_have_no_delay_and_end_after_30_s_without_an_answer():
    module = load(ROOT / "lab02_tcp_threads/server.py")
    with socket.socket() as sock:
        module.set_options(sock)
        assert sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY)
        assert sock.getsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE)
        if not hasattr(socket, "TCP_USER_TIMEOUT"):
            return
        idle, interval, probes, unacknowledged = (
            sock.getsockopt(socket.IPPROTO_TCP, getattr(socket, f"TCP_{name}"))
            for name in ("KEEPIDLE", "KEEPINTVL", "KEEPCNT", "USER_TIMEOUT")
        )
        assert idle + interval * probes == 30 and unacknowledged == 30_000
