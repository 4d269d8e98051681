"""Clients that reach a cluster under other addresses than those of its config.conf."""

import contextlib
import socket
from functools import partial
from types import SimpleNamespace

import pytest

from labtools.clients import raft_client
from labtools.common.ports import free_port
from labtools.common.waiting import wait_until
from tests.lab06.cluster import ASSIGNED, CLIENT, LONG, SERVER, Cluster
from tests.support.plain import compiled
from tests.support.tunnels import Tunnel

FOREIGN = "the server there may be of another cluster"


@pytest.fixture(params=["full", "plain"])
def script(request, tmp_path):
    """The full server, or a plain one, which lacks the RPC Status."""
    return SERVER if request.param == "full" else compiled("6c", tmp_path) / "server.py"


class Twin(Cluster):
    """Another cluster with the same config.conf."""

    def __init__(self, spawn, folder, original, script, timeouts):
        self.original = original
        folder.mkdir()
        super().__init__(spawn, folder, len(original.ports), script=script, timeouts=timeouts)

    def _config(self, n, relay):
        return self.original._config(n, relay)


@pytest.fixture
def twins(start, spawn, tmp_path, network):
    """Start a local cluster with a key, and a far one with a tunnel to each of its servers."""

    def begin(far_script=SERVER, timeouts=LONG):
        host = network.host()
        local = start(3)
        far = Twin(partial(spawn, host=host), tmp_path / "far", local, far_script, timeouts)
        for _ in range(10):  # So the two logs differ in length, whatever elections come.
            local.write("city", "local")
        tunnels = [stack.enter_context(Tunnel(host, port)) for port in local.ports]
        return SimpleNamespace(local=local, far=far, tunnels=tunnels)

    with contextlib.ExitStack() as stack:
        yield begin


def city_of(cluster):
    with raft_client.Client(*(f"127.0.0.1:{port}" for port in cluster.ports)) as client:
        return client.get("city")


def why_no_write(*addresses):
    """Return the error of a write that has had no effect, or "" if it has been committed."""
    with raft_client.Client(*addresses, timeout=3) as client:
        try:
            client.set("city", "far")
        except ConnectionError as error:
            return str(error)
    return ""


def test_a_client_with_all_tunnels_stays_with_them_also_when_the_leader_dies(twins, script):
    both = twins(script, timeouts=ASSIGNED)
    leader, followers = both.far.roles()
    addresses = [both.tunnels[member].address for member in (*followers, leader)]
    with raft_client.Client(*addresses, timeout=30) as client:
        assert client.get("city") is None
        client.set("city", "far")
        both.far.servers[both.far.leader()].kill()
        client.set("city", "still far")
        assert client.get("city") == "still far"
        if script == SERVER:
            assert {server.address for server in client.status() if server.answers} < set(addresses)
    assert city_of(both.local) == "local"


def test_without_a_tunnel_to_the_leader_a_write_fails(twins):
    both = twins()
    first, second = (both.tunnels[member].address for member in both.far.followers())
    assert FOREIGN in why_no_write(first)
    assert why_no_write(first, second, f"127.0.0.1:{free_port()}")
    assert city_of(both.local) == "local"


def test_a_local_cluster_that_lacks_a_server_is_not_taken_for_the_far_one(twins):
    both = twins()
    follower = both.far.followers()[0]
    both.local.servers[follower].kill()
    why_no_write(both.tunnels[follower].address)
    assert city_of(both.local) == "local"


def test_the_prompt_neither_changes_nor_shows_the_local_cluster(twins, spawn):
    both = twins()
    connect = f"connect {both.tunnels[both.far.followers()[0]].address}"
    piped = spawn(CLIENT, "--pipeline", "-c", connect, "-c", "setval city far")
    plain = spawn(CLIENT, "-c", connect, "-c", "setval city far", "-c", "list", "-c", "status")
    assert (plain.wait(), piped.wait()) == (1, 1)
    written, listed, *servers = plain.lines[1:-1]
    assert written == "True" and FOREIGN in piped.out
    assert listed == "city far" and "may be stale" in plain.err and FOREIGN in plain.err
    assert sum("another cluster" in line for line in servers) == 2
    assert city_of(both.local) == "local"


def test_a_hint_that_holds_is_followed(start, relay, script):
    timeouts = LONG if script == SERVER else ASSIGNED
    cluster = start(3, script=script, timeouts=timeouts)
    first, second = (cluster.ports[member] for member in cluster.followers())
    set_ups = {
        "another name": [f"localhost:{first}"],
        "a proxy": [f"127.0.0.1:{relay(first).port}"],
        "some servers": [f"127.0.0.1:{port}" for port in (first, second)],
        "a leader that has moved": [f"127.0.0.1:{port}" for port in (first, second, free_port())],
    }
    for name, addresses in set_ups.items():
        with raft_client.Client(*addresses, timeout=20) as client:
            client.set("set-up", name)
            assert client.get("set-up") == name


def test_a_hint_is_followed_through_a_tunnel_that_has_the_server_s_own_port(
    spawn, tmp_path, network
):
    host = network.host()
    far = Cluster(partial(spawn, host=host), tmp_path, 3, timeouts=LONG)
    given = far.ports[far.followers()[0]]
    with contextlib.ExitStack() as stack:
        for port in set(far.ports) - {given}:
            stack.enter_context(Tunnel(host, port, near_port=port))
        assert not why_no_write(stack.enter_context(Tunnel(host, given)).address)


def test_a_silent_hint_does_not_keep_a_client_from_a_leader_that_it_was_given(
    spawn, tmp_path, network
):
    host = network.host()
    far = Cluster(partial(spawn, host=host), tmp_path, 5, timeouts=LONG)
    leader, followers = far.roles()
    with contextlib.ExitStack() as stack:
        tunnels = [stack.enter_context(Tunnel(host, port)) for port in far.ports]
        for port in far.ports:
            stack.enter_context(socket.create_server(("127.0.0.1", port)))
        assert not why_no_write(*(tunnels[member].address for member in (*followers[1:], leader)))


def test_a_client_with_a_proxy_for_each_server_goes_around_none(three, relay):
    leader, followers = three.roles()
    proxies = [relay(three.ports[member]) for member in (*followers, leader)]
    addresses = {f"127.0.0.1:{proxy.port}": proxy for proxy in proxies}
    with raft_client.Client(*addresses, timeout=3) as client:
        client.set("proxied", "x")
        wait_until(lambda: all(server.is_caught_up for server in client.status()))
        for proxy in proxies:
            proxy.hold()
        with pytest.raises(ConnectionError):
            client.get("proxied")
