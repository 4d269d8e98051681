"""Lab 1's scripts and the network: addresses, path MTUs, and routes that come and go."""

import re
import time

import pytest

from labtools.common.waiting import pass_time, wait_until
from tests.lab01.peers import CLIENT, CONTENT, SERVER
from tests.support.machine import needs_ipv6, needs_second_loopback
from tests.support.patches import LOCALHOST_IS_BOTH

# --- Addresses ---


@pytest.mark.parametrize("host", ["0.0.0.0", pytest.param("::", marks=needs_ipv6)])
@pytest.mark.linux
@needs_second_loopback
def test_a_server_on_a_wildcard_address_takes_uploads_at_each_address(spawn, source, folder, host):
    port = spawn(SERVER, 0, "--host", host, "--dir", folder).port()
    for address in ("127.0.0.1", "127.0.0.2"):
        client = spawn(CLIENT, f"{address}:{port}", source, address)
        assert client.wait() == 0
        assert (folder / address).read_bytes() == CONTENT


def test_a_server_takes_uploads_at_each_ipv6_address(network, spawn, source, folder):
    client, server = network.host(), network.router
    client.ip("-6 address add fd00::2/64 dev eth0 nodad")
    for address in ("fd00::1", "fd00::9"):
        server.ip(f"-6 address add {address}/64 dev port1 nodad")
    spawn(SERVER, 5555, "--host", "::", "--dir", folder, host=server).port()
    for address in ("fd00::1", "fd00::9"):
        script = spawn(CLIENT, f"[{address}]:5555", source, "copy", host=client)
        assert script.wait() == 0, script.transcript()


def test_a_link_local_address_keeps_its_interface(network, spawn, source, folder):
    client, server = network.host(), network.router
    address = server.link_local("port1")
    options = ["--host", f"{address}%port1", "--dir", folder]
    spawn(SERVER, 5555, *options, host=server).port()
    target = f"[{address}%eth0]:5555"
    assert spawn(CLIENT, target, source, "copy", host=client).wait() == 0
    assert (folder / "copy").read_bytes() == CONTENT


@pytest.mark.parametrize("host", ["localhost", "127.0.0.1"])
def test_localhost_is_the_same_address_for_both(spawn, source, folder, patched, host):
    environment = patched(LOCALHOST_IS_BOTH)
    server = spawn(SERVER, 0, "--host", host, "--dir", folder, env=environment)
    client = spawn(CLIENT, f"localhost:{server.port()}", source, "copy", env=environment)
    assert client.wait() == 0


# --- Routes and paths ---


def test_a_smaller_path_mtu_than_expected_costs_only_retransmissions(
    network, spawn, source, folder
):
    client, server = network.host(), network.host(path_mtu=1000)
    options = ["--host", server.address, "--dir", folder]
    spawn(SERVER, 5555, *options, host=server).port()
    script = spawn(CLIENT, f"{server.address}:5555", source, "copy", host=client)
    assert script.wait() == 0, script.transcript()
    assert (folder / "copy").read_bytes() == CONTENT
    assert int(re.search(r"(\d+) retransmissions", script.out)[1]) <= 2


def test_a_path_on_which_no_router_says_that_a_datagram_is_too_long_carries_an_upload(
    network, spawn, source, folder
):
    """As where a firewall drops all ICMP messages."""
    client, server, router = network.host(), network.host(path_mtu=1400), network.router
    router.ip("rule del priority 0 lookup local")
    router.ip("rule add priority 10 lookup local")
    router.ip("rule add iif lo priority 5 blackhole")  # what the router itself sends
    options = ["--host", server.address, "--dir", folder]
    spawn(SERVER, 5555, *options, host=server).port()
    script = spawn(CLIENT, f"{server.address}:5555", source, "copy", host=client)
    assert script.wait() == 0, script.transcript()
    assert (folder / "copy").read_bytes() == CONTENT


@pytest.mark.parametrize("side", ["client", "server"])
def test_an_upload_goes_on_after_an_interface_was_down_for_a_moment(
    network, spawn, tmp_path, folder, side
):
    (tmp_path / "source").write_bytes(CONTENT * 100)
    client, server = network.host(), network.host()
    options = ["--host", "0.0.0.0", "--dir", folder, "--buf-size", 1000]
    spawn(SERVER, 5555, *options, host=server).port()
    script = spawn(CLIENT, f"{server.address}:5555", "source", "copy", cwd=tmp_path, host=client)
    wait_until(lambda: any(path.stat().st_size for path in folder.iterdir()), "the first data")
    host = client if side == "client" else server
    host.unplug()
    pass_time(0.7)
    assert script.running
    host.plug()
    assert script.wait(60) == 0, script.transcript()
    assert (folder / "copy").read_bytes() == CONTENT * 100


def test_an_upload_succeeds_if_its_route_exists_only_after_the_start(
    network, spawn, source, folder
):
    client, server = network.host(), network.host()
    options = ["--host", server.address, "--dir", folder]
    spawn(SERVER, 5555, *options, host=server).port()
    client.unplug()
    script = spawn(CLIENT, f"{server.address}:5555", source, "copy", host=client)
    pass_time(0.7)
    client.plug()
    assert script.wait() == 0, script.transcript()


def test_without_a_route_the_client_ends_with_one_line_after_all_retries(network, spawn, source):
    client = network.host()
    client.unplug()
    begun = time.monotonic()
    script = spawn(CLIENT, "10.9.9.9:5555", source, "copy", host=client)
    assert script.wait() == 1
    assert time.monotonic() - begun > 2.9
    assert script.err.count("\n") == 1
    assert "malfunctioning" in script.err and "Network is unreachable" in script.err
