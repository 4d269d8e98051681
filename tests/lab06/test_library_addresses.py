"""Lab 6's library at addresses that lead to several servers, to the wrong one, or to a hung one."""

import contextlib
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest

from labtools.clients import raft_client
from labtools.common.waiting import wait_until
from tests.lab06.cluster import ASSIGNED, LONG, Cluster
from tests.support.balancers import Balancer
from tests.support.tunnels import Tunnel

LARGE = "x" * 100_000
ON_THE_SECOND_CHANNEL = {
    "list": lambda client: client.list("large") == {"large": LARGE},
    "get": lambda client: client.get("large") == LARGE,
    "set": lambda client: client.set("large", LARGE) is None,
}


def succeeds(operation, *addresses):
    """Tell whether a new client carries out an operation."""
    with raft_client.Client(*addresses) as client:
        return operation(client)


@pytest.mark.parametrize("name", ON_THE_SECOND_CHANNEL)
def test_large_calls_reach_a_leader_to_which_a_balancer_has_taken_only_the_stream(three, name):
    three.write("large", LARGE)
    leader, followers = three.roles()
    with Balancer(three.ports[followers[0]]) as balancer:
        balancer.divert(three.ports[leader])
        assert succeeds(ON_THE_SECOND_CHANNEL[name], balancer.address)


def test_a_balancer_is_enough_where_the_servers_cannot_be_reached(spawn, tmp_path, network):
    host = network.host()
    far = Cluster(partial(spawn, host=host), tmp_path, 3, timeouts=LONG)
    far.roles()
    with contextlib.ExitStack() as stack:
        tunnels = [stack.enter_context(Tunnel(host, port)) for port in far.ports]
        ports = [tunnel.port for tunnel in tunnels]
        for first in range(3):
            balancer = stack.enter_context(Balancer(*ports[first:], *ports[:first]))
            for name in "set", "get", "list":
                assert succeeds(ON_THE_SECOND_CHANNEL[name], balancer.address)


def test_a_leader_without_a_majority_is_neither_gone_around_nor_blamed_on_a_tunnel(start, relay):
    cluster = start(2)
    leader, (follower,) = cluster.roles()
    proxy = f"127.0.0.1:{relay(cluster.ports[leader]).port}"
    cluster.servers[follower].pause()
    client = raft_client.Client(proxy, timeout=3)
    with client, pytest.raises(ConnectionError) as failure:
        client.list()
    assert str(failure.value) == f"{proxy}: it does not lead a majority"


@pytest.fixture
def endless_attempts(monkeypatch):
    """Let a client that waits for a hung server use up its whole timeout."""
    monkeypatch.setattr(raft_client.calls, "ATTEMPT_TIMEOUT", 60)


@pytest.mark.parametrize("host", ["localhost", "127.0.0.1"])
def test_a_client_of_one_follower_does_not_wait_for_a_hung_leader(start, endless_attempts, host):
    cluster = start(3, timeouts=ASSIGNED)
    leader, followers = cluster.roles()
    with raft_client.Client(f"{host}:{cluster.ports[followers[0]]}") as client:
        cluster.servers[leader].pause()
        client.set("hung", "x")


def test_a_client_with_all_addresses_does_not_wait_for_a_hung_leader(
    start, endless_attempts, relay
):
    cluster = start(3, timeouts=ASSIGNED)
    leader, followers = cluster.roles()
    proxies = [relay(cluster.ports[member]) for member in (*followers, leader)]
    silent = proxies[-1]
    silent.hold()
    addresses = [f"127.0.0.1:{proxy.port}" for proxy in proxies]
    with ThreadPoolExecutor() as pool, raft_client.Client(*addresses) as client:
        write = pool.submit(client.set, "hung", "x")
        wait_until(lambda: silent.connections or write.done(), "the client to seek the leader")
        cluster.servers[leader].pause()
        write.result()


def test_a_client_that_comes_during_an_election_does_not_wait_for_the_hung_leader(
    start, endless_attempts, relay
):
    """No server can name a leader, so the client tries each address in turn."""
    cluster = start(3, timeouts=ASSIGNED)
    leader, (follower, late) = cluster.roles()
    cluster.servers[leader].pause()
    cluster.servers[late].pause()
    wait_until(lambda: cluster.states()[follower][0] == "candidate", "an election")
    silent = relay(cluster.ports[leader])
    ports = cluster.ports[follower], silent.port, cluster.ports[late]
    addresses = [f"127.0.0.1:{port}" for port in ports]
    with ThreadPoolExecutor() as pool, raft_client.Client(*addresses) as client:
        write = pool.submit(client.set, "hung", "x")
        wait_until(lambda: silent.connections or write.done(), "the client to try the hung leader")
        cluster.servers[late].resume()
        write.result()


class Named(Cluster):
    """A cluster whose servers know each other by `names`, which are balancers."""

    def __init__(self, spawn, folder, stack):
        self.stack = stack
        self.names = []
        super().__init__(spawn, folder, 3, timeouts=LONG)

    def _config(self, n, relay):
        if not self.names:
            self.names = [self.stack.enter_context(Balancer(port)) for port in self.ports]
        ports = [name.port for name in self.names]
        ports[n] = self.ports[n]
        return "".join(f"{id} 127.0.0.1 {port}\n" for id, port in enumerate(ports))


@pytest.fixture
def named(spawn, tmp_path):
    with contextlib.ExitStack() as stack:
        yield Named(spawn, tmp_path, stack)


def test_a_client_connects_anew_where_the_leader_s_name_has_led_to_a_follower(named):
    leader, followers = named.roles()
    addresses = [named.names[member].address for member in (leader, *followers)]
    named.names[leader].divert(named.ports[followers[0]])
    assert succeeds(lambda client: client.get("absent") is None, *addresses)


def test_status_connects_anew_where_a_name_has_led_to_another_server(named):
    first, second = named.followers()
    named.names[first].divert(named.ports[second])
    with raft_client.Client(*(name.address for name in named.names)) as client:
        assert [server.answers for server in client.status()] == [True] * 3
