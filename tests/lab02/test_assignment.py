"""Lab 2: what the assignment asks for, in its order, on the real scripts."""

import os
import re

import pytest

from labtools.common.ports import free_port
from labtools.common.waiting import wait_until
from tests.lab02.clients import ANSWERS, CLIENT, SERVER, ask, connect

# Runs in the server before its own code, and prints which thread uses a queue of multiprocessing.
TRACE_QUEUE = """
import multiprocessing.queues, os, threading
def trace(name):
    real = getattr(multiprocessing.queues.Queue, name)
    def traced(*arguments, **options):
        result = real(*arguments, **options)
        is_main = threading.current_thread() is threading.main_thread()
        os.write(2, f"{name} by {'the main thread' if is_main else 'a worker'}\\n".encode())
        return result
    setattr(multiprocessing.queues.Queue, name, traced)
trace("put")
trace("get")
"""

# --- The client ---


def test_the_client_prints_every_answer_in_the_order_of_its_list(shared_server, spawn):
    client = spawn(CLIENT, f"127.0.0.1:{shared_server.port_number}")
    assert client.wait() == 0
    lines = client.out.splitlines(keepends=True)
    assert lines[0] == f"Connected to ('127.0.0.1', {shared_server.port_number})\n"
    assert "".join(lines[1:-1]) == ANSWERS
    assert lines[-1] == "Completed\n"


def test_the_client_sends_the_next_number_only_after_the_reply(accepted):
    client, sock = accepted
    assert int(sock.recv(100)) == 15492781
    sock.settimeout(0.2)
    with pytest.raises(TimeoutError):
        sock.recv(100)
    sock.sendall(b"15492781 is prime\n")
    sock.settimeout(20)
    assert int(sock.recv(100)) == 15492787
    sock.close()
    client.wait()


def test_no_server_is_one_line_and_exit_1(spawn):
    client = spawn(CLIENT, f"127.0.0.1:{free_port()}")
    assert client.wait() == 1
    assert client.out == "" and client.err.count("\n") == 1 and "refused" in client.err


def test_a_server_that_goes_away_ends_the_client(accepted):
    client, sock = accepted
    sock.recv(100)
    sock.sendall(b"15492781 is prime\n")
    sock.recv(100)
    sock.close()
    assert client.wait() != 0
    assert "15492781 is prime" in client.out and "Completed" not in client.out


# --- The server ---


@pytest.mark.linux
def test_the_server_has_several_threads_before_a_client_connects(server):
    assert len(os.listdir(f"/proc/{server.pid}/task")) > 2


def test_the_server_prints_each_connection_and_its_end(shared_server):
    with connect(shared_server.port_number) as sock:
        name = re.escape(str(sock.getsockname()))
        shared_server.expect(f"^{name} connected$")
    shared_server.expect(f"^{name} disconnected$")


def test_a_connection_is_served_for_as_many_numbers_as_it_sends(shared_server):
    with connect(shared_server.port_number) as sock:
        for answer in ANSWERS.encode().splitlines():
            sock.sendall(answer.split()[0])
            assert sock.recv(100).strip() == answer


def test_ctrl_c_stops_the_server_with_clients_connected(server):
    with connect(server.port_number) as sock:
        sock.sendall(b"15492781")
        assert b"15492781 is prime" in sock.recv(100)
        server.interrupt()
        assert server.wait(5) == 0
        assert sock.recv(100) == b""
    assert server.lines[-1] == "Done" and "Shutting down" in server.lines


def test_a_client_is_served_while_others_are_connected(shared_server, spawn):
    with connect(shared_server.port_number), connect(shared_server.port_number) as second:
        second.sendall(b"15492781")
        assert second.recv(100).strip() == b"15492781 is prime"
        assert spawn(CLIENT, f"127.0.0.1:{shared_server.port_number}").wait() == 0


def test_clients_at_the_same_time_all_complete(shared_server, spawn):
    clients = [spawn(CLIENT, f"127.0.0.1:{shared_server.port_number}") for _ in range(4)]
    assert [client.wait() for client in clients] == [0] * 4
    assert all(ANSWERS in client.out for client in clients)


def test_the_server_listens_on_the_port_of_its_command_line(spawn):
    port = free_port()
    assert spawn(SERVER, port).port() == port
    ask(port)


def test_the_main_thread_puts_a_connection_into_a_queue_and_a_worker_takes_it(spawn, patched):
    server = spawn(SERVER, 0, env=patched(TRACE_QUEUE))
    ask(server.port())
    steps = "put by the main thread", "get by a worker"  # Either may be printed first.

    def has_printed_both():
        return all(step in server.err for step in steps)

    wait_until(has_printed_both, "the put and the get")
