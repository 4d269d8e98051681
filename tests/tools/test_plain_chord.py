"""The plain Chord loses no acknowledged key while nodes join and leave."""

import contextlib
import functools
import itertools
import random
import signal
import threading
from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest

from labtools.catalog import ROOT
from labtools.common.ports import free_port, listens
from labtools.common.waiting import pass_time, wait_until
from tests.support.harness import load
from tests.support.plain import compiled

TIMEOUT = 20  # s


class Ring:
    """A registry of the plain solution, its nodes, and the keys that they have acknowledged."""

    def __init__(self, spawn, folder):
        self.spawn = spawn
        self.folder = folder
        self.registry = f"127.0.0.1:{free_port()}"
        spawn(folder / "Registry.py", self.registry, 5).expect("Listening")
        codec = load(ROOT / "lab05_chord/network/codec.py")
        self.messages = codec.protobuf
        self.services = codec.services
        self.saved = {}
        self._numbers = itertools.count()

    def start(self):
        address = f"127.0.0.1:{free_port()}"
        node = self.spawn(self.folder / "Node.py", self.registry, address)
        node.address = address
        return node

    def join(self, count):
        """Start nodes at once, and wait until they are in the ring."""
        nodes = [self.start() for _ in range(count)]
        for node in nodes:
            node.expect("assigned")
        return nodes

    def leave(self, nodes):
        for node in nodes:
            node.interrupt()
        assert [(node.wait(), node.err) for node in nodes] == [(0, "")] * len(nodes)

    def call(self, node, method, **fields):
        request = self.messages.SaveRequest if "text" in fields else self.messages.KeyRequest
        with grpc.insecure_channel(node.address) as channel:
            stub = self.services.NodeServiceStub(channel)
            return getattr(stub, method)(request(**fields), TIMEOUT)

    def save(self, node):
        key = f"key {next(self._numbers)}"
        assert self.call(node, "save", key=key, text=key.upper()).success
        self.saved[key] = key.upper()

    def check(self, node, keys):
        found = {key: self.call(node, "get", key=key).text for key in keys}
        assert found == {key: self.saved[key] for key in keys}

    @contextlib.contextmanager
    def clients_at(self, node):
        """Save new keys and read old ones, in two threads, for the time of a with statement."""
        done = threading.Event()

        def work():
            while not done.is_set():
                self.save(node)
                self.check(node, [random.choice(list(self.saved))])

        with ThreadPoolExecutor() as pool:
            clients = [pool.submit(work) for _ in range(2)]
            try:
                wait_until(lambda: len(self.saved) >= 100 or clients[0].done(), "100 keys")
                yield
            finally:
                done.set()
        for client in clients:
            client.result()


@pytest.fixture
def ring(spawn, tmp_path):
    return Ring(spawn, compiled(5, tmp_path))


@pytest.mark.parametrize("before, joining", [(3, 1), (1, 5)], ids=["one join", "five at once"])
def test_saves_during_joins_are_kept(ring, before, joining):
    first, *_ = ring.join(before)
    with ring.clients_at(first):
        *_, last = ring.join(joining)
    ring.check(last, ring.saved)


def test_saves_are_kept_while_five_of_six_nodes_leave_at_once(ring):
    first, *others = ring.join(6)
    with ring.clients_at(first):
        ring.leave(others)
    ring.check(first, ring.saved)


def test_saves_are_kept_while_nodes_leave_as_others_join(ring):
    first, *others = ring.join(4)
    with ring.clients_at(first):
        new = [ring.start() for _ in range(3)]
        wait_until(lambda: any("assigned" in node.out for node in new), "the first join")
        ring.leave(others)
        for node in new:
            node.expect("assigned")
    ring.check(first, ring.saved)


def test_all_nodes_can_leave_at_once(ring):
    ring.leave(ring.join(4))


@pytest.mark.parametrize("signum", [signal.SIGTERM, signal.SIGHUP])
def test_a_node_also_leaves_on_kill_and_when_its_window_is_closed(ring, signum):
    (first,) = ring.join(1)
    (other,) = ring.join(1)
    for _ in range(40):
        ring.save(first)

    def ends_on_the_signal():
        other.signal(signum)
        return not other.running

    wait_until(ends_on_the_signal, "its end")
    assert other.err == ""
    ring.check(first, ring.saved)


def test_a_node_under_nohup_stays_when_its_window_is_closed(ring, spawn_after):
    code = "import signal; signal.signal(signal.SIGHUP, signal.SIG_IGN)"
    ring.spawn = functools.partial(spawn_after, code)
    (node,) = ring.join(1)
    node.signal(signal.SIGHUP)
    pass_time(1)
    ring.save(node)


def test_a_node_that_cannot_print_keeps_the_keys_that_it_has_fetched(ring):
    (first,) = ring.join(1)
    for _ in range(40):
        ring.save(first)
    ring.spawn = functools.partial(ring.spawn, head=0)
    other = ring.start()
    port = int(other.address.partition(":")[2])
    wait_until(lambda: listens(port), "the new node")
    ring.check(other, ring.saved)
