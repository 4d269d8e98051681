"""Lab 2's scripts: how they start and end."""

import contextlib
import os
import socket

import pytest

from labtools.common.ports import free_port
from labtools.common.waiting import wait_until
from tests.lab02.clients import CLIENT, SERVER, connect, receive
from tests.support.edits import copy_to_edit
from tests.support.relays import TcpRelay


def test_a_fault_of_the_server_itself_ends_only_one_connection(spawn):
    """The fault here: an environment in which Python converts at most 640 digits to a number."""
    server = spawn(SERVER, 0, env={"PYTHONINTMAXSTRDIGITS": "640"})
    port = server.port()
    for digits in (641, 999):  # the second one needs the same threads
        with socket.create_connection(("127.0.0.1", port), 20) as sock:
            sock.sendall(b"9" * digits + b"\n")
            assert sock.recv(100) == b""
    server.expect_err("ValueError: Exceeds the limit")
    with socket.create_connection(("127.0.0.1", port), 20) as sock:
        sock.sendall(b"9" * 600 + b"\n7\n")
        assert receive(sock, 2).endswith(b" is not prime\n7 is prime\n")
    server.interrupt()
    assert server.wait(5) == 0


@pytest.mark.parametrize(
    "file, line, question",
    [
        ("connection.py", "number = int(token)", b"7\n"),
        ("server.py", "sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, True)", b""),
    ],
    ids=["answer", "worker"],
)
def test_a_typo_in_any_thread_prints_its_traceback(spawn, labs, tmp_path, file, line, question):
    copy = copy_to_edit((labs / SERVER).parent, tmp_path / "lab")
    (copy / file).write_text((copy / file).read_text().replace(line, "typo"))
    server = spawn(copy / "server.py", 0)
    with connect(server.port()) as sock:
        sock.sendall(question)
        server.expect_err(rf"(?s)Traceback.*{file}.*NameError: name 'typo'")


def test_ctrl_c_while_the_threads_start_is_not_lost(spawn, patched):
    environment = patched(
        """
import os, signal, threading
begin = threading.Thread.start
def start(thread):
    os.kill(os.getpid(), signal.SIGINT)
    begin(thread)
    os.kill(os.getpid(), signal.SIGINT)
threading.Thread.start = start
"""
    )
    server = spawn(SERVER, 0, env=environment)
    assert server.wait(5) == 0
    assert server.err == ""


def test_a_server_for_which_the_system_has_too_few_descriptors_says_so(spawn_after):
    limit = "import resource; resource.setrlimit(resource.RLIMIT_NOFILE, ({0}, {0}))"
    servers = [spawn_after(limit.format(count), SERVER, 0) for count in range(5, 10)]
    wait_until(lambda: all(server.out or not server.running for server in servers))
    begun = [server for server in servers if server.out]
    for server in begun:
        server.interrupt()
        assert (server.wait(5), server.err) == (0, "")
    for server in set(servers) - set(begun):
        assert server.wait(5) == 1
        assert server.err.count("\n") == 1 and "Too many open files" in server.err
    assert 0 < len(begun) < len(servers)


def test_the_server_restarts_on_its_port_at_once(spawn):
    port = free_port()
    for _ in range(2):
        server = spawn(SERVER, port)
        server.port()
        with connect(port) as sock:
            sock.sendall(b"7\n")
            assert receive(sock) == b"7 is prime\n"
            server.interrupt()
            assert server.wait(5) == 0


@pytest.mark.linux
def test_there_are_eight_worker_threads_or_as_many_as_asked_for(spawn):
    def threads(*options):
        server = spawn(SERVER, 0, *options)
        server.port()
        return len(os.listdir(f"/proc/{server.pid}/task"))

    others = threads("--workers", 1) - 1
    assert (threads() - others, threads("--workers", 3) - others) == (8, 3)


@pytest.mark.linux
def test_the_server_has_no_helper_process_whatever_the_start_method(spawn, patched):
    environment = patched("import multiprocessing; multiprocessing.set_start_method('forkserver')")
    server = spawn(SERVER, 0, env=environment)
    server.port()
    with open(f"/proc/{server.pid}/task/{server.pid}/children") as children:
        assert children.read() == ""


def test_a_reply_without_an_end_is_one_line_and_exit_1(accepted):
    client, sock = accepted
    address = f"127.0.0.1:{sock.getsockname()[1]}"
    sock.recv(100)
    sock.sendall(b"15492781 is")
    sock.close()
    assert client.wait() == 1
    reason = "the server has closed the connection after '15492781 is'"
    assert client.err == f"client.py: {address}: {reason}\n"


def test_an_endless_reply_is_one_line_and_exit_1(accepted):
    client, sock = accepted
    sock.recv(100)
    with contextlib.suppress(ConnectionError):
        sock.sendall(b"x" * 10_000_000)
    assert client.wait() == 1
    assert client.err.count("\n") == 1 and "endless" in client.err


def test_a_killed_server_is_one_line_and_exit_1(server, spawn):
    with TcpRelay(server.port_number) as relay:
        relay.hold()
        client = spawn(CLIENT, f"127.0.0.1:{relay.port}")
        client.expect("Connected")
        server.kill()
        relay.release()
        assert client.wait() == 1
    assert client.err.count("\n") == 1


def test_ctrl_c_ends_the_client_with_130_and_one_line(accepted):
    client, _ = accepted
    client.expect("Connected")
    client.interrupt()
    assert client.wait(5) == 130
    assert client.err == "client.py: interrupted\n"
