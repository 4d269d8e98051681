"""rpc.py, in labs 4 to 6: the names and addresses of a host, and where a server listens."""

import logging
import socket
import sys
from pathlib import Path

import pytest

from labtools.catalog import ROOT
from labtools.common.waiting import pass_time, wait_until
from tests.support.harness import load
from tests.support.namespaces import with_file

SERVER, CLIENT = "lab04_grpc/server.py", "lab04_grpc/client.py"
PORT = 5555
LISTENERS = ["lab04_grpc/server.py", "lab06_raft/server.py"]  # the second one uses grpc.aio
CALLER = """
import asyncio, sys
sys.path.append(sys.argv[1])
from core import messages
from serving import runtime

call = runtime.AsyncioHost().call("localhost:5000", "deregister", messages.Departure(1), 20)
try:
    asyncio.run(call)
except messages.Unreachable as error:
    print(type(error).__name__, flush=True)
"""


@pytest.fixture
def two_localhosts(network, tmp_path):
    """Return (host, interpreter for scripts on it), where localhost is ::1 and 127.0.0.1."""
    host = network.host()
    names = tmp_path / "hosts"
    names.write_text("127.0.0.1 localhost\n::1 localhost\n")
    return host, (*host.enter, *with_file(names, "/etc/hosts"), sys.executable)


def listen_on_localhost(spawn, tmp_path, script, interpreter):
    """Start a script that listens on localhost:5555."""
    config = tmp_path / "config.conf"
    config.write_text(f"0 localhost {PORT}\n")
    arguments = {
        "lab04_grpc/server.py": [PORT, "--host", "localhost"],
        "lab06_raft/server.py": [0, "--config", config],
    }[script]
    return spawn(script, *arguments, interpreter=interpreter)


@pytest.mark.parametrize("script", LISTENERS)
@pytest.mark.parametrize("taken", ["127.0.0.1", "::1"])
def test_a_port_taken_at_one_of_two_addresses_is_an_error(
    two_localhosts, spawn, tmp_path, script, taken
):
    host, interpreter = two_localhosts
    family = socket.AF_INET6 if ":" in taken else socket.AF_INET
    with host.call(lambda: socket.create_server((taken, PORT), family=family)):
        server = listen_on_localhost(spawn, tmp_path, script, interpreter)
        assert server.wait() == 1
    name = script.rpartition("/")[2]
    problem = f"{name}: cannot listen on localhost:{PORT}: Address already in use"
    assert server.err.startswith(problem) and server.err.count("\n") == 1
    assert server.out == ""


@pytest.mark.parametrize("script", LISTENERS)
def test_a_server_on_localhost_listens_on_all_its_addresses(
    two_localhosts, spawn, tmp_path, script
):
    host, interpreter = two_localhosts
    listen_on_localhost(spawn, tmp_path, script, interpreter).port()
    for address in ("127.0.0.1", "::1"):
        host.call(lambda a=address: socket.create_connection((a, PORT), timeout=20)).close()


@pytest.fixture
def without_ipv6(two_localhosts):
    """Return an interpreter for which localhost is also ::1, although IPv6 is off."""
    host, interpreter = two_localhosts
    off = Path("/proc/sys/net/ipv6/conf/all/disable_ipv6")
    host.call(lambda: off.write_text("1"))
    return interpreter


def test_a_server_on_localhost_starts_without_ipv6(without_ipv6, spawn):
    spawn(SERVER, PORT, "--host", "localhost", interpreter=without_ipv6).port()
    client = spawn(CLIENT, f"localhost:{PORT}", interpreter=without_ipv6)
    client.send("reverse abc")
    client.expect("cba")


def test_peers_that_are_down_cause_no_traceback_without_ipv6(without_ipv6, spawn, tmp_path):
    config = tmp_path / "config.conf"
    config.write_text("".join(f"{id} localhost {PORT + id}\n" for id in range(3)))
    server = spawn("lab06_raft/server.py", 0, "--config", config, interpreter=without_ipv6)
    server.port()
    pass_time(3)
    assert "Traceback" not in server.err


@pytest.mark.parametrize("lab", ["lab04_grpc", "lab05_chord", "lab06_raft"])
def test_stray_bytes_in_grpc_s_reason_for_a_failure_are_not_logged(lab):
    error = UnicodeDecodeError("utf-8", b"\xc3", 0, 1, "invalid continuation byte")
    fields = {"msg": "Invalid encoding on %s", "exc_info": (type(error), error, None)}
    assert not load(ROOT / lab / "network/rpc.py").is_our_error(logging.makeLogRecord(fields))


def test_a_dead_peer_at_localhost_is_known_as_such_without_ipv6(without_ipv6, spawn, tmp_path):
    (tmp_path / "caller.py").write_text(CALLER)
    caller = spawn(tmp_path / "caller.py", ROOT / "lab05_chord", interpreter=without_ipv6)
    assert caller.expect("Refused|Unreachable")[0] == "Refused"


def test_a_name_in_etc_hosts_is_found_whatever_it_is_and_without_a_name_server(
    network, spawn, tmp_path
):
    """Also one that gRPC could read as a scheme."""
    host = network.host()
    (tmp_path / "hosts").write_text("127.0.0.1 dns\n")
    (tmp_path / "resolv.conf").write_text("nameserver 10.9.9.9\n")
    network.router.ip("route add blackhole 10.9.9.9/32")
    hosts = with_file(tmp_path / "hosts", "/etc/hosts")
    name_servers = with_file(tmp_path / "resolv.conf", "/etc/resolv.conf")
    mounted = (*hosts, *name_servers, sys.executable)
    spawn(SERVER, PORT, host=host).port()
    client = spawn(CLIENT, f"dns:{PORT}", interpreter=(*host.enter, *mounted))
    client.send("reverse abc")
    assert client.expect("cba|unavailable|does not answer")[0] == "cba"


def test_a_server_that_comes_back_with_another_address_is_found_soon(network, spawn, tmp_path):
    """As a container does, or a machine with DHCP."""
    host, hosts = network.host(), tmp_path / "hosts"
    hosts.write_text("127.0.0.2 node1\n")
    mounted = (*with_file(hosts, "/etc/hosts"), sys.executable)
    server = spawn(SERVER, PORT, "--host", "127.0.0.2", host=host)
    server.port()
    client = spawn(CLIENT, f"node1:{PORT}", interpreter=(*host.enter, *mounted))
    client.send("reverse abc")
    client.expect("cba")
    server.kill()
    hosts.write_text("127.0.0.3 node1\n")
    spawn(SERVER, PORT, "--host", "127.0.0.3", host=host).port()

    def answered():
        client.send("reverse xyz")
        return client.expect("zyx|unavailable|not answer")[0] == "zyx"

    wait_until(answered, "an answer")  # By default, gRPC resolves a name again after 30 s.


def test_a_link_local_address_keeps_its_interface(network, spawn):
    client, server = network.host(), network.router
    address = server.link_local("port1")
    assert client.link_local("eth0")
    spawn(SERVER, PORT, "--host", f"{address}%port1", host=server).port()
    script = spawn(CLIENT, f"[{address}%eth0]:{PORT}", host=client)
    script.send("reverse abc")
    script.expect("cba")
