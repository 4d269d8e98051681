"""Clients of a far registry, whose node has the same address as a node of a local ring."""

import pytest

from labtools.clients import chord_client
from labtools.common.waiting import wait_until
from tests.lab05.ring import Ring
from tests.support.live_page import do
from tests.support.tunnels import Tunnel


@pytest.fixture
def local(spawn):
    return Ring(spawn, 1)


@pytest.fixture
def far_registry(local, spawn, network):
    host = network.host()
    node = f"127.0.0.1:{local.nodes[0].port}"
    spawn("lab05_chord/Registry.py", local.address, 5, host=host).expect("listens")
    spawn("lab05_chord/Node.py", local.address, node, host=host).expect("assigned")
    with Tunnel(host, local.port) as tunnel:
        yield tunnel.address


def test_the_library_says_that_its_save_has_had_no_effect(local, far_registry, monkeypatch):
    # A timeout during an attempt rightly gives OutcomeUnknown. With attempts after 0.5 and 1.5 s
    # only, it comes in the pause that follows them.
    monkeypatch.setattr("lab05_chord.chord_client.calls.RETRY_INTERVALS", (0.5, 2.0))
    client = chord_client.Client(far_registry, timeout=3)
    with client, pytest.raises(ConnectionError, match="a node of another ring"):
        client.save("city", "far")
    assert local.ask("keys", at=local.nodes[0]) == []


def test_info_does_not_show_the_local_node_as_the_far_one(far_registry, spawn):
    client = spawn("lab05_chord/Client.py", "-c", f"connect {far_registry}", "-c", "info")
    assert client.wait() == 1 and "is a node of another ring" in client.lines[-1]


def test_the_page_saves_nothing_in_the_local_ring(local, far_registry, spawn):
    port = spawn("lab05_chord/watch.py", "--port", 0, far_registry).port()
    save = {"key": "city", "text": "far", "at": local.nodes[0].id}
    wait_until(lambda: "is a node of another ring" in str(do(port, "save", save)))
    assert local.ask("keys", at=local.nodes[0]) == []
