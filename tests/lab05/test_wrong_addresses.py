"""Lab 5 where an address leads to the wrong node, or to none."""

import asyncio
import socket
import sys

import pytest

from labtools.common.ports import free_port
from labtools.common.waiting import pass_time, wait_until
from tests.lab05.parts import Contact, messages
from tests.lab05.ring import Ring, assert_all_found, save_some
from tests.support.namespaces import with_file
from tests.support.relays import TcpRelay

NODE, REGISTRY, CLIENT = (f"lab05_chord/{name}.py" for name in ("Node", "Registry", "Client"))


@pytest.mark.parametrize("addressee", ["host:24", ""])
def test_a_node_grants_no_lease_that_was_not_asked_of_it(node, addressee):
    node.place.contact = Contact.SILENT
    assert not node.grant_lease(messages.LeaseRequest(1, 1, addressee)).accepted
    assert not node.place.is_bound(2)
    assert node.grant_lease(messages.LeaseRequest(1, 1, "host:16")).accepted


@pytest.mark.parametrize("senders, grants", [({"host:24": "host:31"}, None), ({}, 2)])
def test_a_lease_counts_only_from_the_successor_that_was_asked(node, senders, grants):
    def grant(address):
        return messages.Ack(True, sender=senders.get(address, address))

    node.host.answers["grant_lease"] = grant
    assert asyncio.run(node.ask_successors()) == grants


def test_the_refusal_of_an_overloaded_owner_counts_although_it_names_no_sender(node):
    busy = messages.Outcome(messages.Status.RETRY, untouched=True, busy=True)
    node.host.answers["route"] = lambda address: busy
    assert asyncio.run(node.operate(messages.Kind.SAVE, "Kazan", "a city")) == busy


def test_every_reply_to_another_node_names_its_sender(node):
    node.host.answers["install"] = lambda address: messages.Ack(True, sender=address)
    view = node.place.view
    replies = [
        node.install(view),
        node.grant_lease(messages.LeaseRequest(1, 1)),
        node.digest(messages.DigestRequest(16, view)),
        node.fetch(messages.FetchRequest(ring=1)),
        node.replicate(messages.Copies(16, 1, (), 1)),
        asyncio.run(node.route(messages.Operation(key="a", ring=1))),
        asyncio.run(node.probe(messages.Probe("host:24", 1))),
    ]
    assert {reply.sender for reply in replies} == {"host:16"}


def test_a_connection_is_possible_only_where_a_server_takes_it(loop, lone_ring):
    def can_connect(port, timeout):
        return loop.run(loop.host.can_connect(f"127.0.0.1:{port}", timeout))

    assert can_connect(lone_ring.nodes[0].port, 20)
    assert not can_connect(free_port(), 20)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        assert not can_connect(silent.getsockname()[1], 0.2)


def test_a_node_that_can_no_longer_be_called_is_dropped_and_comes_back(spawn, rpc):
    ring = Ring(spawn, 3)
    port = free_port()
    with TcpRelay(port) as relay:
        announced = f"127.0.0.1:{relay.port}"
        victim = spawn(NODE, ring.address, f"127.0.0.1:{port}", "--announce", announced)
        victim.expect("assigned")
        keys = save_some(rpc, ring)
        relay.server = "127.0.0.1", free_port()
        relay.cut()
        ring.registry.expect_err(f"at {announced} cannot be called, so it is dropped")
        assert_all_found(rpc, ring, keys)
        victim.expect_err(f"cannot rejoin: this node does not answer at {announced}")
        relay.server = "127.0.0.1", port
        victim.expect("assigned")


def test_a_node_stays_although_each_connection_to_it_takes_longer_than_a_call_may(spawn, rpc):
    ring = Ring(spawn, 2)
    port = free_port()
    with TcpRelay(port) as relay:
        announce = "--announce", f"127.0.0.1:{relay.port}"
        spawn(NODE, ring.address, f"127.0.0.1:{port}", *announce).expect("assigned")
        relay.delay = 1.2
        pass_time(20)
        assert len(rpc.members(ring)) == 3 and ring.registry.err == ""


def test_two_nodes_come_back_with_each_other_s_ip_addresses(network, spawn, tmp_path):
    hosts_file, switch = tmp_path / "hosts", tmp_path / "nsswitch.conf"
    switch.write_text("hosts: files\n")
    mounts = [*with_file(hosts_file, "/etc/hosts"), *with_file(switch, "/etc/nsswitch.conf")]
    interpreter = [*network.host().enter, *mounts, sys.executable]

    def publish(*ips):
        hosts_file.write_text("".join(f"127.0.0.{ip} node{n}\n" for n, ip in enumerate(ips)))

    def join(n):
        node = spawn(NODE, "127.0.0.1:5000", f"node{n}:5001", interpreter=interpreter)
        node.expect("assigned")
        return node

    def succeed(n, *commands):
        options = [word for line in (f"connect node{n}:5001", *commands) for word in ("-c", line)]
        return spawn(CLIENT, *options, interpreter=interpreter).wait() == 0

    publish(10, 11, 12, 13)
    spawn(REGISTRY, 5000, 5, interpreter=interpreter).expect("listens")
    nodes = [join(n) for n in range(4)]
    keys = [f"key{n * 7}{'x' * n}" for n in range(24)]
    assert succeed(0, *(f"save {key} text" for key in keys))
    for node in nodes[2:]:
        node.interrupt()
        assert node.wait() == 0
    publish(10, 11, 13, 12)
    join(2)
    join(3)
    for n in range(4):
        wait_until(lambda n=n: succeed(n, *(f"get {key}" for key in keys)), "all keys")
