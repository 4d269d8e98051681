"""The plain labs 1 and 2: where their servers listen, how they stop, and what a client reports."""

import socket
from contextlib import ExitStack

import pytest

from labtools.catalog import plain_folder
from labtools.course.files import write_missing
from labtools.course.starter import starter
from tests.support.machine import needs_second_loopback

# The server of lab 2 keeps a descriptor for each client that waits.
DESCRIPTORS = "import resource; resource.setrlimit(resource.RLIMIT_NOFILE, ({0}, {0}))"
# A socket comes out of the queue through a connection to a helper thread. If the workers take the
# last descriptors for that, the thread cannot accept them. This brings it about every time.
GET_HANGS = """
import multiprocessing.resource_sharer, time
multiprocessing.resource_sharer.DupFd.detach = lambda self: time.sleep(60)
"""
# It runs a script, and presses Ctrl-C just as the main thread has taken the lock of a queue.
CTRL_C_IN_PUT = """
import itertools, runpy, signal, sys, threading

puts = itertools.count()  # The first one starts the queue's thread and its finalizer.

def enter(condition):
    condition.acquire()
    if sys._getframe(1).f_code.co_name == "put" and next(puts):
        signal.raise_signal(signal.SIGINT)

threading.Condition.__enter__ = enter
runpy.run_path(sys.argv.pop(1), run_name="__main__")
"""


def port_of(server):
    return int(server.expect(r"Listening on .*?(\d+)$")[1])


@needs_second_loopback
@pytest.mark.parametrize("upto", [0, 9], ids=["starter", "solution"])
@pytest.mark.parametrize("lab, kind", [(1, socket.SOCK_DGRAM), (2, socket.SOCK_STREAM)])
def test_a_server_leaves_its_port_free_on_other_addresses(spawn, tmp_path, lab, kind, upto):
    write_missing(starter(lab, upto), tmp_path)
    port = port_of(spawn(tmp_path / "server.py", 0, cwd=tmp_path))
    with socket.socket(type=kind) as other:
        other.bind(("127.0.0.2", port))


@pytest.mark.parametrize("name", ["фото.jpg", "photos/a.jpg"])
def test_the_client_of_lab_1_tells_which_names_a_server_may_refuse(spawn, tmp_path, name):
    (tmp_path / "file").write_text("data")
    port = port_of(spawn("lab01_udp/server.py", 0, cwd=tmp_path))
    client = spawn(plain_folder(1) / "client.py", f"127.0.0.1:{port}", "file", name, cwd=tmp_path)
    assert client.wait() == 1
    assert "refuses the file" in client.err and "ASCII, without a folder" in client.err


@pytest.mark.linux
def test_ctrl_c_ends_lab_2_while_500_clients_wait(spawn):
    server = spawn(plain_folder(2) / "server.py", 0)
    address = "127.0.0.1", port_of(server)
    with ExitStack() as clients:
        for _ in range(500):
            clients.enter_context(socket.create_connection(address))
        server.interrupt()
        assert (server.wait(), server.err) == (0, "")


def test_ctrl_c_ends_lab_2_while_it_puts_a_connection_into_the_queue(spawn, tmp_path):
    (tmp_path / "run.py").write_text(CTRL_C_IN_PUT)
    server = spawn(tmp_path / "run.py", plain_folder(2) / "server.py", 0)
    address = "127.0.0.1", port_of(server)
    with socket.create_connection(address), socket.create_connection(address):
        assert (server.wait(), server.err) == (0, "")


@pytest.mark.linux
@pytest.mark.parametrize("patch", ["", GET_HANGS], ids=["as it comes", "get hangs"])
def test_lab_2_ends_with_its_workers_when_it_has_no_descriptor_left(spawn_after, patched, patch):
    script = plain_folder(2) / "server.py"
    server = spawn_after(DESCRIPTORS.format(64), script, 0, env=patched(patch))
    address = "127.0.0.1", port_of(server)
    with ExitStack() as clients:
        with pytest.raises(ConnectionError):
            while True:
                clients.enter_context(socket.create_connection(address))
        assert server.wait() == 1 and "Too many clients are waiting" in server.err


def test_the_client_of_lab_1_looks_its_host_up_once(spawn, patched, tmp_path):
    server = spawn(plain_folder(1) / "server.py", 0, cwd=tmp_path)
    patch = "import sys\nsys.addaudithook(lambda e, a: e == 'socket.sendto' and print(a[1][0]))"
    arguments = f"localhost:{port_of(server)}", __file__, "copy.py"
    client = spawn(plain_folder(1) / "client.py", *arguments, env=patched(patch))
    assert client.wait() == 0 and "127.0.0.1" in client.out and "localhost" not in client.out
