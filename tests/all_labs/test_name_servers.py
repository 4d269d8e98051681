"""Scripts that wait for a name server which does not answer: Ctrl-C, and `exit`."""

import sys
from pathlib import Path

import pytest

from labtools.common.waiting import wait_until
from tests.all_labs.scripts import ONE_SHOT_LABS
from tests.support.namespaces import with_file

SILENT = "nameserver 10.9.9.9\n"
# A query then takes a minute, so a script that waits for its end fails `wait`.
PATIENT = SILENT + "options timeout:30 attempts:2\n"


@pytest.fixture
def query(network, spawn, tmp_path):
    """Start a script that asks a silent name server; return it when it does."""
    (tmp_path / "source").touch()
    (tmp_path / "resolv.conf").write_text(PATIENT)
    (tmp_path / "config.conf").write_text("0 server.example 5555\n")
    network.router.ip("route add blackhole 10.9.9.9/32")
    mounted = with_file(tmp_path / "resolv.conf", "/etc/resolv.conf")
    interpreter = [*network.host().enter, *mounted, sys.executable]

    def start(script, *arguments):
        process = spawn(script, *arguments, cwd=tmp_path, interpreter=interpreter)
        # Wait for its query: a UDP socket with port 53, in hexadecimal, at the other end. In the
        # network from which the script comes, other programs may have one.
        own, proc = Path("/proc/self/ns/net").readlink(), Path(f"/proc/{process.pid}")
        wait_until(lambda: (proc / "ns/net").readlink() != own)
        wait_until(lambda: ":0035 " in (proc / "net/udp").read_text())
        return process

    return start


@pytest.fixture
def interrupted_query(query):
    """Start a script that asks a silent name server, and press Ctrl-C; return the script."""

    def start(script, *arguments):
        process = query(script, *arguments)
        process.interrupt()
        process.wait()
        return process

    return start


@pytest.mark.parametrize("lab, more", ONE_SHOT_LABS)
def test_ctrl_c_ends_a_client_that_waits_for_a_name_server(interrupted_query, lab, more):
    client = interrupted_query(f"{lab}/client.py", "server.example:5555", *more)
    assert client.wait() == 130
    assert client.err.count("\n") == 1


@pytest.mark.parametrize(
    "command",
    [
        "lab01_udp/server.py 0 --host server.example",
        "lab02_tcp_threads/server.py 0 --host server.example",
        "lab03_zmq/server.py 0 0 0 0 --host server.example",
        "lab04_grpc/server.py 0 --host server.example",
        "lab05_chord/Registry.py server.example:0 5",
        "lab05_chord/Node.py 127.0.0.1:1 server.example:0",
        "lab06_raft/server.py 0",
    ],
)
def test_ctrl_c_ends_a_server_that_waits_for_a_name_server(interrupted_query, command):
    server = interrupted_query(*command.split())
    assert server.wait() == 0
    assert server.err == ""


def test_ctrl_c_ends_an_interactive_client_that_waits_for_a_name_server(interrupted_query):
    client = interrupted_query("lab03_zmq/client.py", 5555, 5556, "--host", "server.example")
    assert (client.wait(), client.err) == (0, "")


def test_exit_does_not_wait_for_a_name_server(query, tmp_path):
    (tmp_path / "resolv.conf").write_text(SILENT)  # The prompt comes only after the first query.
    client = query("lab03_zmq/client.py", 5555, 5556, "--host", "server.example")
    (tmp_path / "resolv.conf").write_text(PATIENT)
    client.expect("not reachable", 60)
    client.send("exit")
    assert (client.wait(), client.err) == (0, "")
