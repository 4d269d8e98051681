"""How lab 2's workers wait for the queue and for sockets, also as on Windows and macOS."""

import contextlib
import queue
import select
import selectors
import socket

import pytest

from labtools.catalog import ROOT
from tests.lab02.clients import SERVER
from tests.support.harness import load


@pytest.fixture
def module():
    return load(ROOT / SERVER)


@pytest.fixture
def pairs():
    """Five connections: (the server's end, the client's end) of each."""
    with contextlib.ExitStack() as stack:
        yield [tuple(map(stack.enter_context, socket.socketpair())) for _ in range(5)]


@pytest.mark.parametrize("count", [1, 2, 1000])
def test_the_queue_is_readable_exactly_while_it_has_items(module, count):
    with contextlib.closing(module.SelectableQueue()) as items:
        for item in range(count):
            items.put(item)
        for item in range(count):
            assert select.select([items], [], [], 0)[0]
            assert items.get(block=False) == item
        assert not select.select([items], [], [], 0)[0]
        with pytest.raises(queue.Empty):
            items.get(block=False)


def test_a_worker_that_has_clients_takes_more_from_the_queue(module, pairs):
    items = module.SelectableQueue()
    connections = {ours.fileno(): module.Connection(ours, ("host", 1)) for ours, _ in pairs}
    lane = module.SlowLane(items)
    worker = module.Worker(items, connections, lane)
    lane.start()
    worker.start()
    try:
        for ours, client in pairs:
            items.put(ours.fileno())
            client.settimeout(20)
            client.sendall(b"7\n")
            assert client.recv(100) == b"7 is prime\n"
    finally:
        module.end_threads(items, lane, [worker])
        items.close()


def test_more_sockets_than_one_select_takes_are_all_watched(module, pairs, monkeypatch):
    monkeypatch.setattr(module.system, "MAX_SELECT", 2)
    with module.system.BatchSelector() as selector:
        for k, (ours, _) in enumerate(pairs):
            selector.register(ours, selectors.EVENT_READ, k)
        assert selector.select() == []
        for k in (0, 3, 4):
            pairs[k][1].sendall(b"7")
        assert [key.data for key, _ in selector.select()] == [0, 3, 4]


def test_a_half_close_is_noticed_without_linux_s_flag(module, pairs, monkeypatch):
    monkeypatch.setattr(module.system, "SENDS_NO_MORE", 0)
    ours, client = pairs[0]
    ours.setblocking(False)
    assert not module.system.sends_no_more(ours)
    client.sendall(b"7")
    assert not module.system.sends_no_more(ours) and ours.recv(9) == b"7"
    client.shutdown(socket.SHUT_WR)
    assert module.system.sends_no_more(ours)
