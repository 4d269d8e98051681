"""Lab 2's slow lane by itself: the order of its connections, and what ends a test early."""

import queue
import socket
import threading
import time
import types

import pytest

from labtools.catalog import ROOT
from tests.lab02.clients import PRIME_150, PRIME_1000, connect
from tests.support.harness import load
from tests.support.relays import reset


@pytest.fixture
def lane():
    """A slow lane that runs, and a connection for it with its client."""
    module = load(ROOT / "lab02_tcp_threads/slow_lane.py")
    lane = module.SlowLane(queue.SimpleQueue())
    with socket.create_server(("127.0.0.1", 0)) as listener:
        client = connect(listener.getsockname()[1])
        connection = module.Connection(*listener.accept())
    connection.tokens.append(PRIME_1000)
    lane.daemon = True  # should it not end
    lane.start()
    yield lane, connection, client
    lane.stop()
    lane.join(20)
    client.close()
    connection.sock.close()


@pytest.fixture
def endless(lane):
    """The same while the slow lane tests a number without end."""
    lane, connection, client = lane
    begun = threading.Event()

    def answer_next(pause):
        while True:
            pause()
            begun.set()

    connection.answer_next = answer_next
    lane.put(connection)
    assert begun.wait(20)
    return lane, connection, client


@pytest.mark.slow
def test_a_test_ends_when_its_client_resets_the_connection(endless):
    lane, connection, client = endless
    reset(client)
    assert lane.queue.get(timeout=20) == connection.fd
    assert connection.ended and not connection.tokens


@pytest.mark.slow
def test_a_test_ends_when_the_server_stops(endless):
    lane, _, _ = endless
    lane.stop()
    lane.join(20)
    assert not lane.is_alive()


def test_cheap_numbers_come_first_but_no_number_waits_for_ever(monkeypatch):
    """A number of 1000 digits waits for 10 s at most, one of 500 digits for an eighth of that."""
    lane = load(ROOT / "lab02_tcp_threads/slow_lane.py").SlowLane(None)
    arrivals = [
        *[(0.0, "1000", 1000), (0.05, "junk", 4096), (0.1, "500", 500)],
        *[(1.3, "cheap", 9), (1.4, "cheap", 9), (9.95, "cheap", 9), (10.1, "cheap", 9)],
    ]
    for now, name, digits in arrivals:
        monkeypatch.setattr(time, "monotonic", lambda now=now: now)
        lane.put(types.SimpleNamespace(name=name, tokens=[b"1" * digits, b"7"]))
    monkeypatch.setattr(lane, "_serve", lambda *entry: served.append(entry[2].name))
    served = []
    lane._waiting.put((99.0, 0, None))  # ends the run
    lane.run()
    assert served == ["cheap", "500", "cheap", "cheap", "1000", "junk", "cheap"]


@pytest.mark.parametrize(
    "deadline, token, is_served",
    [
        *[(5.0, b"7", True), (10.0, b"7", True), (10.1, b"7", False)],
        *[(5.0, b"9" * 500, True), (5.0, b"9" * 501, False), (5.0, b"x" * 4000, True)],
    ],
)
def test_in_the_middle_of_a_test_those_are_served_that_are_due_before_it_and_cost_much_less(
    monkeypatch, deadline, token, is_served
):
    lane = load(ROOT / "lab02_tcp_threads/slow_lane.py").SlowLane(None)
    connection, served = types.SimpleNamespace(tokens=[token, b"9" * 1000]), []
    monkeypatch.setattr(lane, "_serve", lambda *entry: served.append(entry[2]))
    lane._waiting.put((deadline, 1, connection))
    lane._serve_cheaper_ones(10.0, 1000)
    assert served == [connection] * is_served
    assert lane._waiting.qsize() == (not is_served)
    lane.stop()
    lane._serve_cheaper_ones(10.0, 1000)
    assert lane._waiting.get()[2] is None  # it still ends the thread


def test_a_client_has_one_number_that_takes_long_tested_at_a_time(monkeypatch):
    module = load(ROOT / "lab02_tcp_threads/slow_lane.py")
    lane, lengths = module.SlowLane(queue.SimpleQueue()), set()
    monkeypatch.setattr(lane, "_serve_cheaper_ones", lambda _, digits: lengths.add(digits))
    ours, theirs = socket.socketpair()
    with ours, theirs:
        connection = module.Connection(ours, ("host", 1))
        connection.tokens.extend([PRIME_150.strip(), PRIME_150.strip(), b"7"])
        lane._serve(0.0, 0, connection)
        assert theirs.recv(1000) == PRIME_150.strip() + b" is prime\n"
        assert len(connection.tokens) == 2 and lengths == {150}
        assert lane._waiting.get(timeout=20)[2] is connection and lane.queue.empty()
