"""Lab 5's connections: what shares one, when they are closed, and when they die without a word."""

import contextlib
import socket
import time
from functools import partial

import pytest

from labtools.common.ports import free_port
from labtools.common.waiting import pass_time, wait_until
from tests.lab05.loop import Loop, codec, connections, runtime, serving
from tests.support.harness import LOSSY
from tests.support.machine import needs_programs
from tests.support.relays import TcpRelay

pytestmark = pytest.mark.slow

values = connections.messages
REGISTRY_PORT, NODE_PORT = 5000, 5001


# --- channels ---


class Obedient(codec.services.NodeServiceServicer):
    """A node that agrees to all."""

    def replicate(self, request, context):
        return codec.protobuf.Ack(accepted=True)

    def digest(self, request, context):
        return codec.protobuf.Digest(accepted=True)

    def route(self, request, context):
        return codec.protobuf.Outcome(status=values.Status.RETRY)


def call_node(loop, port, method, request, timeout=5):
    """Call a node; if loopback loses packets, repeat a call that was lost."""
    deadline = time.monotonic() + (timeout if LOSSY else 0)
    while True:
        try:
            return loop.call(port, method, request, timeout)
        except values.Unreachable:
            if time.monotonic() >= deadline:
                raise
        time.sleep(0.05)


@contextlib.contextmanager
def relayed():
    """Yield a relay before a node, and what calls the node over it."""
    with serving(Obedient(), "Node") as port, TcpRelay(port) as relay, Loop() as loop:
        yield relay, partial(call_node, loop, relay.port)


def copies(size):
    return values.Copies(1, 1, (values.Record("key", 1, "x" * size),))


@pytest.mark.parametrize(
    "method, request_",
    [
        ("replicate", copies(100_000)),
        ("replicate", values.Copies(1, 1, copies(1000).records * 2)),
        ("digest", values.DigestRequest(1, connections.codec.View(), 1, 1)),
        ("route", values.Operation(values.Kind.GET, "key")),
    ],
)
def test_what_may_be_large_has_a_connection_of_its_own(method, request_):
    with relayed() as (relay, call):
        for _ in range(2):
            call("replicate", copies(10_000))
        assert LOSSY or relay.connections == 1
        for _ in range(2):
            call(method, request_)
        assert LOSSY or relay.connections == 2


def test_a_refusal_is_never_an_old_one(loop):
    """A node that was killed may be there again; else it would count as dead."""
    for _ in range(3):
        port = free_port()
        with pytest.raises(values.Refused):
            call_node(loop, port, "replicate", copies(1))
        with serving(Obedient(), "Node", port=port):
            assert call_node(loop, port, "replicate", copies(1)).accepted


def test_a_connection_that_is_not_used_is_closed_and_comes_back_with_the_next_call(monkeypatch):
    monkeypatch.setattr(connections, "CONNECTION_IDLE_TIMEOUT", 1.0)  # the least that gRPC takes
    with relayed() as (relay, call):
        for size in (1, 100_000):
            call("replicate", copies(size))
        assert LOSSY or relay.connections == 2
        wait_until(lambda: relay.connections == 0, "the connections to be closed", 5)
        for size in (1, 100_000):
            assert call("replicate", copies(size)).accepted


def test_a_link_that_has_long_been_idle_is_closed_when_another_one_is_opened(monkeypatch, loop):
    monkeypatch.setattr(connections, "LINK_IDLE_TIMEOUT", -1.0)
    with serving(Obedient(), "Node") as port, TcpRelay(port) as relay:
        for size in (1, 100_000):
            call_node(loop, relay.port, "replicate", copies(size))
        call_node(loop, port, "replicate", copies(1))
        wait_until(lambda: relay.connections == 0, "both connections to be closed", 5)


def test_after_a_silence_the_next_call_takes_a_new_connection(monkeypatch):
    monkeypatch.setattr(connections, "ANSWER_TIMEOUT", 0.2)
    with relayed() as (relay, call):
        call("replicate", copies(1))
        relay.hold()
        with pytest.raises(values.Unreachable):
            call("replicate", copies(1), 0.3)
        relay.release(old_connections=False)
        assert call("replicate", copies(1), 1).accepted
        assert LOSSY or relay.connections == 2


def test_one_late_answer_among_others_costs_no_connection():
    with relayed() as (relay, call):
        call("replicate", copies(1))
        relay.hold()
        with pytest.raises(values.Unreachable):
            call("replicate", copies(1), 0.1)
        relay.release()
        assert call("replicate", copies(1)).accepted
        assert LOSSY or relay.connections == 1


# --- several hosts ---


class Distributed:
    """A ring on a network: hosts[0] has the registry, each of the others a node."""

    def __init__(self, spawn, network, count):
        self.spawn, self.hosts = spawn, [network.host()]
        self.registry_address = f"{self.hosts[0].address}:{REGISTRY_PORT}"
        self.registry = self.start(self.hosts[0], "Registry.py", self.registry_address, 5)
        self.registry.expect("Registry listens")
        self.nodes = []
        for _ in range(count):
            self.join(network.host())

    def start(self, host, script, *arguments):
        return self.spawn(f"lab05_chord/{script}", *arguments, host=host)

    def join(self, host):
        address = f"{host.address}:{NODE_PORT}"
        node = self.start(host, "Node.py", self.registry_address, address)
        node.host, node.address = host, address
        node.id = int(node.expect(r"assigned node_id=(\d+), .*")[1])
        self.hosts.append(host)
        self.nodes.append(node)
        return node

    def client(self, host, address):
        """Return a client on a host that has connected to an address there."""
        client = self.start(host, "Client.py")
        client.send(f"connect {address}")
        client.expect("Connected to .*")
        return client


def test_a_client_connects_although_its_first_packet_is_lost(spawn, network):
    ring, host = Distributed(spawn, network, 0), network.host()
    ring.hosts[0].vanish()
    client = ring.start(host, "Client.py", "-c", f"connect {ring.registry_address}")
    wait_until(lambda: "SYN-SENT" in host.run("ss", "-Htan"), "the first packet")
    ring.hosts[0].reappear()
    client.expect("Connected to Registry")


def test_connections_that_a_firewall_has_forgotten_are_made_anew(spawn, network):
    """Every node is in the ring and finds all keys within 5 s."""
    ring = Distributed(spawn, network, 3)
    clients = [ring.client(node.host, node.address) for node in ring.nodes]
    keys = ["Kazan", "Moscow", "Minsk"]  # one on each

    def finds_all(client):
        for key in keys:
            client.send(f"find {key}")
        answers = [client.expect("(True|False), .*|.* says: .*|.* is unavailable") for _ in keys]
        return all(answer[1] == "True" for answer in answers)

    for client, key in zip(clients, keys, strict=True):
        client.send(f"save {key} x")
        client.expect("True, .*")
    for client in clients:
        wait_until(lambda client=client: finds_all(client), "all to be in sync")
    network.forget_connections()
    wait_until(lambda: all([finds_all(client) for client in clients]), "all to serve")


def test_a_registry_that_is_cut_off_gives_the_ring_to_no_newcomer(spawn, network):
    """The nodes serve meanwhile, and the newcomer joins them when the line is mended."""
    ring = Distributed(spawn, network, 3)
    client = ring.client(ring.nodes[0].host, ring.nodes[0].address)
    client.send("save Kazan x")
    client.expect("True, Kazan is saved in node .*")
    ring.hosts[0].vanish()
    pass_time(3.5)  # a single node would be dropped
    newcomer = f"{ring.hosts[0].address}:{NODE_PORT}"
    newcomer = ring.start(ring.hosts[0], "Node.py", ring.registry_address, newcomer)
    pass_time(2.5)
    client.send("find Kazan")
    client.expect("True, Kazan is saved in node .*")
    assert not newcomer.out
    ring.hosts[0].reappear()
    newcomer.expect("assigned .*")
    client.send("find Kazan")
    client.expect("True, Kazan is saved in node .*")


def test_only_a_port_of_this_machine_without_a_listener_is_vacant(network):
    here, there = network.host(), network.host()
    hosts = ["127.0.0.1"], [here.address], [there.address, here.address], [there.address], []

    def vacant():
        return [runtime._is_vacant(f"node:{NODE_PORT}", ips) for ips in hosts]

    assert here.call(vacant) == [True, True, True, False, False]
    with here.call(lambda: socket.create_server(("0.0.0.0", NODE_PORT))):
        assert not any(here.call(vacant))


@needs_programs("nft")
def test_an_owner_behind_a_firewall_that_rejects_gives_no_old_value(spawn, network):
    ring = Distributed(spawn, network, 4)
    owner, other = (ring.client(node.host, node.address) for node in ring.nodes[:2])
    owner.send("save Kazan old")
    owner.expect("True, Kazan is saved in node 24")
    ring.nodes[0].host.reject()
    other.send("remove Kazan")
    other.expect("True, Kazan is removed from node 26")
    owner.send("get Kazan")
    assert "cannot be reached" in owner.expect("True, .*|.* says: .*")[0]


def test_a_transfer_holds_up_no_other_call_between_the_same_two_nodes(spawn, network):
    ring = Distributed(spawn, network, 1)
    saver = ring.client(ring.nodes[0].host, ring.nodes[0].address)
    for number in range(8):
        saver.send(f"save key{number} {'x' * 500_000}")
        saver.expect("True, .*")
    limit = "root tbf rate 8mbit burst 16kb latency 50ms"
    ring.nodes[0].host.run("tc", "qdisc", "add", "dev", "eth0", *limit.split())
    second = ring.join(network.host())

    def find():
        saver.send("find Moscow")
        return saver.expect("False, Moscow does not exist in node .*")[0].endswith(f" {second.id}")

    wait_until(find, "the second node to serve")
    waits, ends = [], time.monotonic() + 3  # s, less than the transfer takes
    while time.monotonic() < ends:
        begun = time.monotonic()
        assert find()
        waits.append(time.monotonic() - begun)
    # 0.1 s at most when nothing else runs; a busy machine may pause once.
    assert sum(wait > 0.5 for wait in waits) <= 1 < len(waits)
