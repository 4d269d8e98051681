"""Lab 5, clients of a real ring: many at once, any key, and every line of the shell."""

import contextlib
import socket
from concurrent.futures import ThreadPoolExecutor
from unittest.mock import Mock

import pytest

from labtools.catalog import ROOT
from labtools.common.ports import free_port
from tests.lab05.ring import Ring, save_some
from tests.support.harness import load
from tests.support.patches import FEW_DESCRIPTORS
from tests.support.relays import TcpRelay


def test_connect_tells_what_is_there(spawn, lone_ring):
    client = spawn("lab05_chord/Client.py")
    client.send(f"connect 127.0.0.1:{free_port()}")
    client.send(f"connect {lone_ring.address}")
    client.expect("Connected to Registry")
    client.send(f"connect 127.0.0.1:{lone_ring.nodes[0].port}")
    client.expect("Connected to Node")
    client.send("quit")
    assert client.wait() == 0
    assert len(client.lines) == 3


def test_a_connection_that_a_tunnel_has_forgotten_fails_one_command(spawn):
    ring = Ring(spawn, 1)
    with TcpRelay(ring.nodes[0].port) as relay:
        client = spawn("lab05_chord/Client.py")
        client.send(f"connect 127.0.0.1:{relay.port}")
        client.expect("Connected to Node")
        relay.hold()
        client.send("find Kazan")
        client.expect("does not answer")
        relay.release(old_connections=False)
        client.send("find Kazan")
        client.expect("False, Kazan does not exist")


def test_many_clients_through_every_node_do_not_block_each_other(spawn, rpc):
    ring = Ring(spawn, 4)
    save_some(rpc, ring, 10)

    def client(number):
        stub = rpc.node(ring.nodes[number % 4])
        for i in range(5):
            assert stub.save(rpc.SaveRequest(key=f"{number} {i}", text="x"), timeout=20).success
            assert stub.find(rpc.KeyRequest(key="key 3"), timeout=20).success

    with ThreadPoolExecutor(80) as threads:
        list(threads.map(client, range(80)))  # raises the first failure of a client


@pytest.mark.parametrize("asked", ["registry", "node"])
def test_a_hundred_connections_do_not_stop_a_new_client(spawn, spawn_after, asked):
    registry = spawn_after(FEW_DESCRIPTORS, "lab05_chord/Registry.py", 0, 5)
    port = registry.port()
    if asked == "node":
        address = f"127.0.0.1:{port}"
        port = spawn_after(FEW_DESCRIPTORS, "lab05_chord/Node.py", address, "127.0.0.1:0").port()
    with contextlib.ExitStack() as stack:
        for _ in range(100):
            stack.enter_context(socket.create_connection(("127.0.0.1", port)))
        client = spawn("lab05_chord/Client.py", "-c", f"connect 127.0.0.1:{port}")
        assert client.wait() == 0
        assert client.out == f"Connected to {asked.title()}\n"


def test_a_collection_of_garbage_passes_over_what_earlier_ones_have_left(spawn, patched):
    """It stops the node, and with millions of records for longer than a lease lasts."""
    environment = patched(
        """
import gc, sys, threading
def collect():
    sys.stdin.readline()
    before = gc.get_freeze_count()
    records = [[] for _ in range(20_000)]
    while gc.get_freeze_count() <= before + 10_000:  # else another thread has just begun one
        gc.collect()
    print("passed over:", gc.get_freeze_count() - before, flush=True)
threading.Thread(target=collect, daemon=True).start()
"""
    )
    node = Ring(spawn, 0).start_node(env=environment)
    node.expect("assigned")
    node.send("now")
    assert int(node.expect(r"passed over: (\d+)")[1]) > 10_000


def test_of_several_saves_of_one_key_at_the_same_time_one_succeeds(spawn, rpc):
    ring = Ring(spawn, 3)
    stubs = [rpc.node(node) for node in ring.nodes]
    for key in ("one", "two", "three", "four", "five"):
        calls = [
            stubs[i % 3].save.future(rpc.SaveRequest(key=key, text=f"text {i}"), timeout=15)
            for i in range(9)
        ]
        winners = [i for i, call in enumerate(calls) if call.result().success]
        assert len(winners) == 1
        text = stubs[0].get(rpc.KeyRequest(key=key), timeout=15).text
        assert text == f"text {winners[0]}"


def test_keys_are_any_text_but_none(lone_ring):
    lines = ['save "Набережные Челны" ÿ \U0001f600', 'get "Набережные Челны"', 'save "" x', "find"]
    answers = lone_ring.ask(*lines, at=lone_ring.nodes[0])
    assert answers[:2] == ["True, Набережные Челны is saved in node 24"] * 2
    assert answers[2] == "ÿ \U0001f600"
    assert len(answers) == 5 and "needs a key" in answers[3] and "needs one key" in answers[4]


def test_a_line_of_the_wrong_form_gets_one_that_shows_the_right_one(lone_ring):
    lines = ["save 'Nizhny Novgorod' x", 'save "Kazan x', "save Kazan", 'find "a" b', "get 'a'"]
    saving = 'save needs a key and a text: save "some key" some text'
    assert lone_ring.ask(*lines, at=lone_ring.nodes[0]) == [
        *[saving] * 3,
        'find needs one key: find "some key"',
        'get needs one key: get "some key"',
    ]


def test_the_client_answers_every_line_until_the_end_of_its_input(spawn):
    client = spawn("lab05_chord/Client.py")
    for line in ("", "help", "foo bar", "find x", "get_info", "connect nowhere", "\udcff"):
        client.send(line)
    client.close_stdin()
    assert client.wait() == 0
    assert client.err == ""
    assert len(client.lines) == 6
    assert "commands:" in client.lines[0] and "commands:" in client.lines[1]


def test_info_and_keys_tell_what_each_node_has(spawn):
    ring = Ring(spawn, 4)  # with the ids 24, 26, 2 and 16
    ports = [node.port for node in ring.nodes]
    client = spawn("lab05_chord/Client.py")
    for line in ("info", "keys", f"connect 127.0.0.1:{ports[1]}"):
        client.send(line)
    for key in ("Kazan", "Moscow", "Minsk", "gone"):  # on the nodes 24, 26 and 16
        client.send(f"save {key} text")
    for line in ("remove gone", "keys", "info", f"connect {ring.address}", "info", "keys"):
        client.send(line)
    client.expect("Not connected: connect <ip:port> comes first\nNot connected to a node: ")
    client.expect("^True, gone is removed .*\nMoscow\n26: ")
    client.expect("Connected to Registry\n")
    lines = []
    for id, port, predecessor in zip((24, 26, 2, 16), ports, (16, 24, 26, 2), strict=True):
        place = rf"^{id}: 127.0.0.1:{port}, (\d) keys, (\d) replicas, predecessor {predecessor}, "
        lines.append(client.expect(place + r"epoch 4$"))
    assert [int(line[1]) for line in lines] == [1, 1, 0, 1]
    assert sum(int(line[2]) for line in lines) == 6  # two of each key
    client.expect("Connected to the registry only: ")
    ring.nodes[2].kill()
    client.send("info")
    client.expect(f"^127.0.0.1:{ports[2]} is unavailable\n16: ")


@pytest.mark.parametrize(
    "line",
    ['save "old town" a "fine" place', "find old town", "get old town", 'remove "old town"'],
)
def test_only_save_needs_quotes_around_a_key_with_blanks(line):
    client = load(ROOT / "lab05_chord/Client.py").Client()
    client.node = Mock()
    client._operate = Mock()
    client.onecmd(line)
    method, request, *_ = client._operate.call_args.args
    assert (method, request.key) == (line.split()[0], "old town")
