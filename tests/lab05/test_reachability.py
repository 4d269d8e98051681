"""Lab 5: the registry admits only a newcomer that can call the members, and that they can call."""

import asyncio

import pytest

from tests.lab05.parts import advance, messages
from tests.lab05.test_network import Distributed
from tests.support.machine import needs_programs

MEMBERS = ["near:1", "near:2", "far:1", "far:2"]  # They get the ids 24, 26, 2 and 16.
NEWCOMER = "near:3"


class Nodes:
    """Answers the registry's calls for MEMBERS and NEWCOMER."""

    def __init__(self):
        self.processes = {address: n for n, address in enumerate([*MEMBERS, NEWCOMER], 1)}
        self.replies = {}  # by (caller, target), where the caller does not reach that process
        self.without_probe = set()
        self.probed = set()

    async def call(self, address, method, request, timeout):
        if address not in self.processes:
            raise messages.Unreachable
        if method == "install":
            return messages.Ack(True, process=self.processes[address])
        if address in self.without_probe:
            raise messages.Unreachable
        link = address, request.address
        self.probed.add(link)
        process = self.processes.get(request.address, 0)
        return self.replies.get(link, messages.Ack(bool(process), process=process))


@pytest.fixture
def nodes(registry):
    nodes = Nodes()
    registry.host.call = nodes.call
    for address in MEMBERS:
        assert register(registry, nodes, address).id >= 0
    nodes.probed.clear()
    return nodes


def register(registry, nodes, address=NEWCOMER, prepare=False):
    host, port = address.split(":")
    request = messages.Registration(host, int(port), None, prepare, nodes.processes[address])
    return asyncio.run(registry.register(request))


@pytest.mark.parametrize("prepare", [True, False])
@pytest.mark.parametrize("reply", [messages.Ack(False), messages.Ack(True, process=99)])
@pytest.mark.parametrize(
    "link, reason",
    [
        ((NEWCOMER, "near:1"), "this node cannot reach node 24 at near:1: "),
        ((NEWCOMER, "far:2"), "this node cannot reach node 16 at far:2: "),
        (("far:1", NEWCOMER), "node 2 at far:1 cannot reach this node at near:3: "),
    ],
)
def test_a_newcomer_is_refused_if_a_call_fails_or_reaches_another_process(
    registry, nodes, link, reason, reply, prepare
):
    nodes.replies[link] = reply
    answer = register(registry, nodes, prepare=prepare)
    assert answer.id == -1 and answer.reason.startswith(reason)
    assert len(registry.view.members) == len(MEMBERS) and not registry.joining()


def test_one_member_stands_for_all_on_the_machine_of_the_newcomer(registry, nodes):
    assert register(registry, nodes).id >= 0
    tested = ["near:1", "far:1", "far:2"]
    there = {(NEWCOMER, member) for member in tested}
    back = {(member, NEWCOMER) for member in tested}
    assert nodes.probed == there | back


def test_a_newcomer_is_refused_without_waiting_for_its_turn(registry, nodes):
    """Else several would hold up the queue one after the other, until all behind them time out."""
    registry.waiting = [("far:9", object())]
    nodes.replies[NEWCOMER, "far:1"] = messages.Ack(False)
    began = registry.host.time
    assert register(registry, nodes).reason.startswith("this node cannot reach node 2 at far:1")
    assert registry.host.time - began < 7


def test_a_link_that_comes_back_in_time_keeps_no_node_out(registry, nodes):
    nodes.replies[NEWCOMER, "far:1"] = messages.Ack(False)
    mended = registry.host.time + 5

    def tick():
        if registry.host.time > mended:
            nodes.replies.clear()

    registry.tick = tick
    assert register(registry, nodes, prepare=True).id >= 0


def test_a_member_that_has_just_died_keeps_no_node_out(registry, nodes):
    del nodes.processes["far:1"]
    began = registry.host.time
    assert register(registry, nodes, prepare=True).id >= 0
    assert registry.host.time == began


def test_a_member_that_is_late_is_not_called(registry, nodes):
    advance(registry, 2, heard=[24, 26, 16])
    assert register(registry, nodes, prepare=True).id >= 0
    assert not any("far:1" in link for link in nodes.probed)


@pytest.mark.parametrize("addresses", [[NEWCOMER], MEMBERS])
def test_nodes_that_answer_no_probe_keep_no_newcomer_out(registry, nodes, addresses):
    nodes.without_probe.update(addresses)
    assert register(registry, nodes).id >= 0


# --- several hosts ---


def refusal(node):
    assert node.wait() == 1 and not node.out
    (line,) = node.err.splitlines()
    return line


def test_a_ring_on_loopback_refuses_nodes_of_another_machine_and_keeps_serving(spawn, network):
    ring = Distributed(spawn, network, 0)
    there = network.host()
    (here,) = ring.hosts
    for port in (5001, 5002):
        node = ring.start(here, "Node.py", ring.registry_address, f"127.0.0.1:{port}")
        node.expect("assigned")
    client = ring.client(here, "127.0.0.1:5001")
    client.send("save Minsk x")
    client.expect("True, Minsk is saved in node 24")
    # At 127.0.0.1:5001 the first of these reaches itself, and the second reaches the first.
    announce = "--announce", f"{there.address}:5001"
    strangers = [
        ring.start(there, "Node.py", ring.registry_address, "0.0.0.0:5001", *announce),
        ring.start(there, "Node.py", ring.registry_address, f"{there.address}:5003"),
    ]
    for stranger in strangers:
        line = refusal(stranger)
        assert line.startswith("Node.py: this node cannot reach node 24 at 127.0.0.1:5001: ")
    client.send("find Minsk")
    client.expect("True, Minsk is saved in node 24")
    assert ring.registry.out.count("assigned") == 2


@needs_programs("nft")
def test_a_node_is_refused_while_a_firewall_drops_its_packets_to_one_member(spawn, network):
    ring = Distributed(spawn, network, 3)
    there = network.host()
    hidden = ring.nodes[1]
    rule = f"ip saddr {there.address} ip daddr {hidden.host.address} drop;"
    chain = f"chain cut {{ type filter hook forward priority 0; {rule} }}"
    network.router.run("nft", f"table ip firewall {{ {chain}; }}")
    node = ring.start(there, "Node.py", ring.registry_address, f"{there.address}:5001")
    assert f"this node cannot reach node 26 at {hidden.address}: " in refusal(node)
    network.router.run("nft", "delete table ip firewall")
    ring.join(there)
