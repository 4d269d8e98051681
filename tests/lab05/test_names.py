"""Lab 5's calls to host names that are slow to resolve, or that get another IP address."""

import asyncio
import contextlib
import gc
import sys
import weakref
from types import SimpleNamespace
from unittest import mock

import pytest

from labtools.catalog import ROOT
from labtools.common.ports import free_port
from labtools.common.waiting import pass_time, wait_until
from tests.lab05.loop import codec, connections, runtime
from tests.lab05.parts import chord, messages, node_in, view_of
from tests.lab05.test_wrong_addresses import REGISTRY
from tests.support.harness import load
from tests.support.machine import needs_ipv6
from tests.support.namespaces import with_file

NODE = "lab05_chord/Node.py"


@pytest.fixture
def address(lone_ring):
    return f"node.test:{lone_ring.port}"


def answers(loop, address, timeout=20.0):
    """Tell whether the registry at an address answers a call."""
    with contextlib.suppress(runtime.Unreachable):
        loop.run(loop.host.call(address, "deregister", connections.messages.Departure(-1), timeout))
        return True
    return False


def reconnect(loop, address):
    async def on_the_loop():
        loop.host.reconnect(address)

    loop.run(on_the_loop())


def test_calls_that_overlap_share_one_look_up_and_later_ones_need_none(loop, names, address):
    request = connections.messages.Departure(-1)
    names.ips["node.test"] = ["127.0.0.1"]
    calls = [loop.host.call(address, "deregister", request, 20) for _ in range(3)]
    loop.run(loop.host.gather(*calls))
    assert answers(loop, address) and names.asked == ["node.test"]


def test_a_look_up_that_outlasts_its_call_serves_the_next_one(loop, names, address):
    assert not answers(loop, address, 0.05)
    names.ips["node.test"] = ["127.0.0.1"]
    names.answer()
    assert answers(loop, address) and names.asked == ["node.test"]


def test_calls_to_a_name_that_hangs_share_one_look_up(loop, names, address):
    for _ in range(12):
        assert not answers(loop, address, 0.1)
    assert names.asked == ["node.test"]


def test_tests_of_the_connection_share_the_look_up_that_hangs(loop, names, address):
    for _ in range(3):
        assert loop.run(loop.host.can_connect(address, 0.05))
    assert names.asked == ["node.test"]


@pytest.mark.slow
def test_a_call_gets_only_the_time_that_its_look_up_has_left(loop, names):
    timeouts = []

    class Node(codec.services.NodeServiceServicer):
        async def install(self, request, context):
            timeouts.append(context.time_remaining())
            return codec.protobuf.Ack()

    call = loop.host.call(f"node.test:{loop.serve(Node())}", "install", chord.View(), 9)
    reply = asyncio.run_coroutine_threadsafe(call, loop.loop)
    wait_until(lambda: names.asked, "a look-up")
    pass_time(0.6)
    names.ips["node.test"] = ["127.0.0.1"]
    names.answer()
    reply.result(20)
    assert timeouts[0] < 8.7


def test_the_registry_does_not_wait_for_an_old_look_up_when_a_node_is_back(loop, names, address):
    assert not answers(loop, address, 0.05)
    wait_until(lambda: names.asked, "a look-up")
    names.ips["node.test"] = ["127.0.0.1"]
    reconnect(loop, address)
    assert answers(loop, address)


def test_a_node_does_not_wait_for_an_old_look_up_when_it_probes_one_that_is_back(
    loop, names, address
):
    place = node_in(view_of([16]), 16).place
    member = SimpleNamespace(place=place, probe=mock.AsyncMock(return_value=messages.Ack(True)))
    port = loop.serve(load(ROOT / NODE).Servicer(loop.host, member))
    assert not answers(loop, address, 0.05)
    wait_until(lambda: names.asked, "a look-up")
    names.ips["node.test"] = ["127.0.0.1"]
    loop.call(port, "probe", messages.Probe(address, 1))
    assert answers(loop, address)


def test_after_the_wrong_node_has_answered_its_ip_address_is_not_used_again(loop, names, address):
    names.ips["node.test"] = ["127.0.0.1"]
    assert answers(loop, address)
    names.ips["node.test"] = []
    reconnect(loop, address)
    assert not answers(loop, address)
    assert not loop.run(loop.host.can_connect(address, 20))


@needs_ipv6
def test_a_name_is_looked_up_again_after_a_failed_call(loop, names, address):
    names.ips["node.test"] = ["::1"]
    assert not answers(loop, address)
    names.ips["node.test"] = ["127.0.0.1"]
    wait_until(lambda: answers(loop, address), "an answer")


@pytest.mark.parametrize("later", [{}, {"node.test": []}], ids=["hangs", "fails"])
def test_a_new_connection_takes_the_known_ip_address_while_the_name_does_not_resolve(
    loop, names, address, later
):
    async def lose_the_connection():
        link = loop.host.links.to(address)
        link.resolver.refresh_now()
        await link.resolver.wait(0.1)
        link.give_up(link.channel(False))

    names.ips["node.test"] = ["127.0.0.1"]
    assert answers(loop, address)
    names.ips = later
    loop.run(lose_the_connection())
    assert answers(loop, address)


@pytest.mark.slow
def test_an_old_ip_address_proves_a_death_only_once(loop, names):
    """The peer may be back on another machine, while the name server is down."""
    names.ips["node.test"] = ["127.0.0.1"]
    address = f"node.test:{free_port()}"
    assert loop.run(loop.host.can_connect(address, 20)) is False
    names.ips["node.test"] = []
    errors = []
    for _ in range(2):
        with pytest.raises(messages.Unreachable) as caught:
            loop.run(loop.host.call(address, "install", chord.View(), 20))
        errors.append(caught.type)
    assert errors == [messages.Refused, messages.Unreachable]


def test_nothing_is_kept_of_a_name_that_is_no_longer_called(loop, names, address):
    names.ips = {"gone.test": [], "node.test": ["127.0.0.1"]}
    assert not answers(loop, "gone.test:5000")
    resolver = weakref.ref(loop.host.links.to("gone.test:5000").resolver)
    loop.host.links.to("gone.test:5000").used -= connections.LINK_IDLE_TIMEOUT
    assert answers(loop, address)
    gc.collect()
    assert resolver() is None


def test_a_node_joins_although_the_ipv6_addresses_of_its_name_are_silent(network, spawn, tmp_path):
    silent = [f"2001:db8::{number}" for number in range(2, 6)]
    host = network.host()
    host.ip("address add 2001:db8::1/64 dev eth0 nodad")
    hosts = tmp_path / "hosts"
    hosts.write_text("".join(f"{ip} node\n" for ip in [*silent, host.address]))
    options = {"interpreter": [*host.enter, *with_file(hosts, "/etc/hosts"), sys.executable]}
    spawn(REGISTRY, 5000, 5, **options).expect("listens")
    node = spawn(NODE, "127.0.0.1:5000", "0.0.0.0:5001", "--announce", "node:5001", **options)
    node.expect("assigned")


@pytest.mark.parametrize("ips", [{"registry.test": []}, {}], ids=["fails", "hangs"])
def test_a_node_gives_up_a_registry_whose_name_does_not_resolve(loop, names, monkeypatch, ips):
    joining = load(ROOT / "lab05_chord/serving/joining.py")
    monkeypatch.setattr(joining, "_SLOW_TIMEOUT", 0.5)
    names.ips = ips
    member = SimpleNamespace(place=SimpleNamespace(told_to_leave=False), registry="registry.test:1")
    problem = loop.run(joining.join(member, loop.host.links, 0.1))
    assert problem.startswith("no registry answers at registry.test:1")
    assert names.asked == ["registry.test"]


CALLER = """
import asyncio, sys
sys.path.append(sys.argv[1])
from core import messages
from serving import runtime

async def main():
    host = runtime.AsyncioHost()
    request = messages.Departure(-1)
    for number in range(60):
        host.spawn(host.call(f"dead{number}:5000", "deregister", request, 60))
    await asyncio.sleep(0.5)
    await host.call("registry:5000", "deregister", request, 15)
    print("answered", flush=True)

asyncio.run(main())
"""


def test_names_that_hang_delay_neither_another_call_nor_the_exit(name_server, spawn, tmp_path):
    name_server.publish({"registry": "127.0.0.1"})
    spawn(REGISTRY, 5000, 5, interpreter=name_server.interpreter).expect("listens")
    (tmp_path / "caller.py").write_text(CALLER)
    lab = ROOT / "lab05_chord"
    caller = spawn(tmp_path / "caller.py", lab, interpreter=name_server.interpreter)
    caller.expect("answered")
    assert caller.wait() == 0 and name_server.count_look_ups()
