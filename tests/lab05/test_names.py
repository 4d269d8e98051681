"""Lab 5's calls to host names that are slow to resolve, or that get another IP address."""

import contextlib

import pytest

from labtools.catalog import ROOT
from labtools.common.waiting import wait_until
from tests.lab05.loop import connections, runtime
from tests.lab05.test_wrong_addresses import REGISTRY
from tests.support.machine import needs_ipv6
from tests.support.marks import next_stage


@pytest.fixture
def address(lone_ring):
    return f"node.test:{lone_ring.port}"


def answers(loop, address, timeout=20.0):
    """Tell whether the registry at an address answers a call."""
    with contextlib.suppress(runtime.Unreachable):
        loop.run(loop.host.call(address, "deregister", connections.messages.Departure(-1), timeout))
        return True
    return False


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
    wait_until(lambda: loop.host.channels._current, "a channel")
    assert answers(loop, address) and names.asked == ["node.test"]


def test_a_node_that_is_back_does_not_wait_for_the_look_up_that_hangs(loop, names, address):
    assert not answers(loop, address, 0.05)
    wait_until(lambda: names.asked, "a look-up")
    names.ips["node.test"] = ["127.0.0.1"]
    wait_until(lambda: answers(loop, address, 1), "an answer")


def test_a_new_connection_never_takes_the_ip_address_of_an_earlier_one(loop, names, address):
    async def reconnect():
        loop.host.reconnect(address)

    names.ips["node.test"] = ["127.0.0.1"]
    assert answers(loop, address)
    names.ips["node.test"] = []
    loop.run(reconnect())
    assert not answers(loop, address)
    assert not loop.run(loop.host.can_connect(address, 20))


@needs_ipv6
def test_a_name_is_looked_up_again_after_a_failed_call(loop, names, address):
    names.ips["node.test"] = ["::1"]
    assert not answers(loop, address)
    names.ips["node.test"] = ["127.0.0.1"]
    assert answers(loop, address)


def test_a_name_is_looked_up_again_after_its_connection_was_idle(loop, names, address):
    names.ips["node.test"] = ["127.0.0.1"]
    assert answers(loop, address)
    channel = loop.host.channels.to(address)
    channel.used -= connections.CONNECTION_IDLE_TIMEOUT
    channel.heard -= connections.CONNECTION_IDLE_TIMEOUT
    assert answers(loop, address) and len(names.asked) == 2


def test_a_slow_name_server_does_not_make_a_node_uncallable(loop, names, address):
    assert loop.run(loop.host.can_connect(address, 0.05))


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


@next_stage
def test_names_that_hang_delay_neither_another_call_nor_the_exit(name_server, spawn, tmp_path):
    name_server.publish({"registry": "127.0.0.1"})
    spawn(REGISTRY, 5000, 5, interpreter=name_server.interpreter).expect("listens")
    (tmp_path / "caller.py").write_text(CALLER)
    lab = ROOT / "lab05_chord"
    caller = spawn(tmp_path / "caller.py", lab, interpreter=name_server.interpreter)
    caller.expect("answered")
    assert caller.wait() == 0 and name_server.count_look_ups()
