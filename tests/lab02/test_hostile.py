"""Lab 2's server with greedy, silent and broken clients, and at the limits of the system."""

import contextlib
import os
import re
import select
import socket
import time

import pytest

from labtools.catalog import ROOT
from labtools.common.waiting import pass_time, wait_until
from tests.lab02.clients import (
    CLIENT,
    PRIME_24,
    PRIME_150,
    PRIME_200,
    PRIME_1000,
    SERVER,
    ask,
    connect,
    connected,
    pipelining,
    receive,
)
from tests.support.harness import load
from tests.support.packages import need
from tests.support.patches import FEW_DESCRIPTORS
from tests.support.processes import processor_time, resident
from tests.support.relays import reset

# --- Greedy clients ---


@pytest.mark.parametrize("clients, question", [(50, PRIME_150), (200, PRIME_24)])
def test_a_new_client_is_answered_beside_clients_that_pipeline(server, clients, question):
    with pipelining(server.port_number, clients, question):
        wait_until(lambda: server.out.count(" connected") == clients)
        ask(server.port_number)
        server.interrupt()
        assert server.wait(5) == 0
    assert server.out.count(" disconnected") >= clients


def test_huge_numbers_do_not_delay_other_clients(spawn):
    server = spawn(SERVER, 0, "--workers", 2)
    port = server.port()
    with connected(port, 30) as greedy:
        for sock in greedy:
            sock.sendall((PRIME_1000 + b"\n") * 10)  # a minute of work
        for _ in range(5):
            ask(port)
        # A server that took its clients in turn would have answered all of them by now.
        assert len(select.select(greedy, [], [], 0)[0]) < len(greedy) / 2
        server.interrupt()
        assert server.wait(5) == 0
        assert server.err == ""


def test_a_client_is_served_on_after_a_number_that_takes_long(server):
    with connect(server.port_number) as sock:
        for _ in range(3):
            sock.sendall(b"9" * 151 + b"\n7\n")
            assert receive(sock, 2) == b"9" * 151 + b" is not prime\n7 is prime\n"


# --- Clients that are idle, or do not read ---


@pytest.mark.linux
def test_idle_clients_block_no_other_client_and_use_no_processor_time(server):
    with connected(server.port_number, 200):
        wait_until(lambda: server.out.count(" connected") == 200)
        ask(server.port_number)
        wait_until(lambda: server.out.count(" disconnected") == 1)
        used = processor_time(server.pid)
        pass_time(1.0)
        assert processor_time(server.pid) - used < 0.03


@pytest.mark.linux
def test_an_endless_line_ends_the_connection_and_takes_no_memory(server):
    need("psutil")
    before = resident(server.pid)
    with connect(server.port_number) as sock, contextlib.suppress(ConnectionError):
        for _ in range(100):
            sock.sendall(b"1" * 100_000)
        pytest.fail("ten megabytes were taken")
    assert resident(server.pid) - before < 4 << 20
    ask(server.port_number)


def test_the_server_reads_no_more_from_a_client_until_it_takes_its_answers(server):
    with socket.socket() as deaf:
        for option in (socket.SO_SNDBUF, socket.SO_RCVBUF):
            deaf.setsockopt(socket.SOL_SOCKET, option, 4096)
        deaf.connect(("127.0.0.1", server.port_number))
        deaf.setblocking(False)
        sent, quiet_since = 0, time.monotonic()
        while time.monotonic() - quiet_since < 0.5:
            with contextlib.suppress(BlockingIOError):
                sent += deaf.send((b"7\n" * 1000)[sent % 2 :])
                quiet_since = time.monotonic()
            assert sent < 8 << 20, "the server takes everything"
        ask(server.port_number)
        deaf.settimeout(20)
        assert receive(deaf, sent // 2) == b"7 is prime\n" * (sent // 2)


# --- Clients that go ---


@pytest.mark.linux
def test_clients_that_reset_cost_no_worker(server):
    for k in range(200):
        sock = connect(server.port_number)
        if k % 2:
            sock.sendall(b"15492781\n" * 100)
        reset(sock)
    ask(server.port_number)
    wait_until(lambda: server.out.count(" disconnected") == 201)


@pytest.mark.linux
def test_a_reset_in_the_middle_of_a_number_leaves_nothing(server):
    for _ in range(100):
        sock = connect(server.port_number)
        sock.sendall(b"154")
        reset(sock)
    wait_until(lambda: server.out.count(" disconnected") == 100)
    with connect(server.port_number) as sock:
        sock.sendall(b"7")
        assert receive(sock) == b"7 is prime\n"


@pytest.mark.linux
def test_clients_that_have_gone_leave_no_descriptor_and_no_memory(server):
    need("psutil")

    def churn(first, last):
        for _ in range(first, last):
            ask(server.port_number)
        wait_until(lambda: server.out.count(" disconnected") == last)

    churn(0, 50)
    folder = f"/proc/{server.pid}/fd"
    descriptors, memory = len(os.listdir(folder)), resident(server.pid)
    churn(50, 550)
    assert len(os.listdir(folder)) == descriptors
    assert resident(server.pid) - memory < 1 << 20


# --- Limits ---


def test_the_client_after_the_thousandth_is_refused_until_one_leaves(spawn):
    load(ROOT / "lab02_tcp_threads/cli").allow_open_files()  # for this test's own sockets
    server = spawn(SERVER, 0)
    port = server.port()
    with connected(port, 1000) as sockets:
        client = spawn(CLIENT, f"127.0.0.1:{port}")
        assert client.wait() == 1
        reason = "the server is full (it has 1000 clients); try again later"
        assert client.err == f"client.py: 127.0.0.1:{port}: {reason}\n"
        server.expect_err(" refused: the server is full")
        sockets[0].close()
        server.expect(" disconnected")
        ask(port)


def test_the_server_raises_a_low_limit_of_file_descriptors(spawn_after):
    server = spawn_after(FEW_DESCRIPTORS, SERVER, 0)
    with connected(server.port(), 100):
        wait_until(lambda: server.out.count(" connected") == 100)


@pytest.mark.linux
def test_a_server_without_free_descriptors_refuses_clients_until_others_go(spawn):
    import resource

    server = spawn(SERVER, 0)
    port = server.port()
    resource.prlimit(server.pid, resource.RLIMIT_NOFILE, (60, 60))
    with connected(port, 100) as sockets:
        assert b"Too many open files" in receive(sockets[-1])
    wait_until(lambda: server.out.count(" disconnected") + server.err.count(" refused") == 100)
    ask(port)


# --- The server stops ---


def test_ctrl_c_disconnects_every_client(server):
    with contextlib.ExitStack() as stack:
        for question in (b"", b"154", b"7\n", (PRIME_1000 + b"\n") * 9, PRIME_200 * 9):
            stack.enter_context(connect(server.port_number)).sendall(question)
        wait_until(lambda: server.out.count(" connected") == 5)
        server.interrupt()
        assert server.wait(5) == 0
    names = re.findall(r"^(\(.*\)) connected$", server.out, re.MULTILINE)
    assert sorted(re.findall(r"^(\(.*\)) disconnected$", server.out, re.MULTILINE)) == sorted(names)
    assert server.lines[-1] == "Done"


def test_a_server_that_was_suspended_answers_as_before(server):
    with connect(server.port_number) as sock:
        server.pause()
        sock.sendall(b"7\n")
        sock.settimeout(0.2)
        with pytest.raises(TimeoutError):
            sock.recv(100)
        server.resume()
        sock.settimeout(20)
        assert receive(sock) == b"7 is prime\n"
