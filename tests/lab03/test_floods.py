"""Lab 3 under floods: what waits, what is refused as too much, and that no answer is lost."""

import socket
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import zmq

from labtools.catalog import ROOT
from labtools.common.waiting import pass_time, wait_until
from tests.lab03.parts import CLIENT, GREETING, Peer
from tests.support.harness import load

pytestmark = pytest.mark.slow
NO_TEXT = b"\xff" * 60_000  # three times as long if it is decoded with "replace"


def flood(peer, port, lines):
    """Send lines without waiting for confirmations; return those."""
    return exchange(peer.connect(zmq.DEALER, port, mark=0), lines)


def exchange(sender, lines, pause=0):
    """Send all lines, and read the confirmations after a pause in s; return them."""
    for line in lines:
        sender.send_multipart([b"", line])
    pass_time(pause)
    confirmations = []
    for _ in lines:
        assert sender.poll(20_000), "no confirmation"
        confirmations.append(sender.recv_multipart()[1])
    return confirmations


def test_every_accepted_line_is_answered_however_many_there_are(pipeline, peer):
    """The first take long, so that the others have to wait somewhere."""
    slow = 10**990 + 1_000_003  # without a small factor
    lines = [b"isprime %d" % (slow if k < 10 else 10**990 + 2 * k) for k in range(12_000)]
    outputs = peer.connect(zmq.SUB, pipeline.ports[1], mark=0)
    wait_until(lambda: peer.ask(pipeline.ports[0], b"isprime 7") and outputs.poll(200))
    outputs.recv()
    accepted = flood(peer, pipeline.ports[0], lines).count(b"accepted")
    answers = 0
    while answers < accepted:
        assert outputs.poll(20_000), f"{answers} answers to {accepted} accepted lines"
        outputs.recv()
        answers += 1
    assert accepted > 1000


def test_a_client_that_sends_first_and_reads_later_gets_every_confirmation(parts, peer):
    parts.server()
    stranger = peer.connect(zmq.SUB, parts.ports[2], b"00" * 25)
    for number in range(1, 20):
        stranger.subscribe(b"%02d" % number * 25)
    wait_until(lambda: len(peer.ask(parts.ports[0], b"foo")) > 1000)  # it names all of them
    sender = peer.socket(zmq.DEALER)
    sender.sndhwm, sender.rcvhwm, sender.rcvbuf = 0, 1, 10_000
    sender.connect(f"tcp://127.0.0.1:{parts.ports[0]}")
    exchange(sender, [b"foo"] * 5_000, pause=5)


ANSWER = b"x" * 5000
MANY = 4_000  # of these are more than the connection and both queues take


@pytest.fixture
def broker(monkeypatch):
    """(the server's sockets, in this process; a subscriber that does not read its answers yet)."""
    server, sockets = (load(ROOT / f"lab03_zmq/{name}.py") for name in ("server", "sockets"))
    monkeypatch.setattr(server.descriptors, "keep_spare", lambda sockets: None)  # a thread
    with sockets.open_context("127.0.0.1") as context, Peer() as peer:
        broker = server.Broker(context, "127.0.0.1", [0] * 4)
        reader = peer.connect(zmq.SUB, broker.addresses[1].rpartition(":")[2], mark=1)

        def heard():
            broker.publish(b"first")
            return reader.poll(10)

        wait_until(heard)
        while reader.poll(100):
            reader.recv()
        yield broker, reader
        context.destroy(linger=0)


def test_answers_wait_for_a_client_that_was_held_up(broker):
    """As on a busy machine, where the server's own thread for its connections may come too late."""
    broker, reader = broker
    broker.client_outputs.sndtimeo = 20_000
    with ThreadPoolExecutor() as pool:
        publishing = pool.submit(publish, broker)
        pass_time(0.5)
        for _ in range(MANY):
            assert reader.poll(5_000), "an answer is missing"
            assert reader.recv() == ANSWER
        publishing.result()


def test_a_worker_waits_while_the_queue_of_its_answers_is_full():
    """Its server may be waiting for a slow client."""
    worker = load(ROOT / "lab03_zmq/worker.py")
    with Peer() as peer:
        outputs, port = peer.bind(zmq.SUB)
        outputs.subscribe(b"")
        full = worker.Worker(None, peer.context, "127.0.0.1", port, port)
        full.outputs.connect(f"tcp://{full.outputs_address}")
        wait_until(lambda: outputs.poll(10) or worker.has_message(full.outputs), "the subscription")
        followed = []

        def follow(socket, timeout):
            """Stop at the second attempt; the worker itself would go on."""
            followed.append(timeout)
            if len(followed) == 2:
                raise EOFError

        full.follow_connections = follow
        with pytest.raises(EOFError):
            for _ in range(3 * MANY):
                full.send("x" * 5000)
        assert followed == [10, 10]  # ms


def publish(broker):
    """Publish many answers; return how many of them had to wait."""
    waits = 0
    for _ in range(MANY):
        began = time.monotonic()
        broker.publish(ANSWER)
        waits += time.monotonic() - began >= broker.client_outputs.sndtimeo / 1000
    return waits


def test_answers_wait_once_for_a_client_that_does_not_read_and_again_after_it_has_read(broker):
    broker, reader = broker
    assert broker.client_outputs.sndtimeo == 1000  # ms
    assert publish(broker) == 1
    while reader.poll(1000):  # on a busy machine there may be a pause before the last ones
        reader.recv()
    assert publish(broker) == 1


def test_a_stranger_that_subscribes_and_does_not_read_stops_lines_for_a_moment_only(pipeline, peer):
    """Its queue fills, so lines are refused as too many; then its connection counts as dead."""
    peer.connect(zmq.SUB, pipeline.ports[2], b"isprime 1", mark=1)
    line = b"isprime 1" + b"0" * 10_000

    def busy():
        confirmations = set(flood(peer, pipeline.ports[0], [line] * 1000))
        assert all(one == b"accepted" or one.startswith(b"busy") for one in confirmations)
        return confirmations - {b"accepted"}

    wait_until(busy, "a confirmation that says busy")
    assert peer.ask(pipeline.ports[0], b"gcd 4 6") == b"accepted"
    outputs = peer.connect(zmq.SUB, pipeline.ports[1], b"13 is prime")
    wait_until(
        lambda: peer.ask(pipeline.ports[0], b"isprime 13") and outputs.poll(200),
        "an answer",
    )


SENDER = """
import os, sys, threading, time, zmq
sender = zmq.Context().socket(zmq.DEALER)
sender.rcvhwm = 1
sender.connect("tcp://127.0.0.1:" + sys.argv[1])
threading.Timer(0.99, os._exit, [0]).start()  # as kill -9, just before a heartbeat after 1 s
while True:
    try:
        sender.send_multipart([b"", b"isprime 7"], zmq.NOBLOCK)
    except zmq.Again:
        time.sleep(0.0005)
"""


def test_senders_that_are_killed_in_full_flow_end_no_server(parts, peer):
    """With its own heartbeats libzmq aborts the process: github.com/zeromq/libzmq/issues/4364."""
    server = parts.server()
    pass_time(2.0)  # in which lines wait for their workers
    command = [sys.executable, "-c", SENDER, str(parts.ports[0])]
    for _ in range(3):
        for sender in [subprocess.Popen(command) for _ in range(4)]:
            assert sender.wait(20) == 0
    pass_time(1.5)
    assert server.running
    assert peer.ask(parts.ports[0], b"isprime 7").startswith(b"no worker")


def test_a_client_whose_output_was_held_up_goes_on(pipeline):
    """More answers come meanwhile than its queue takes."""
    command = '"$0" "$@" | { sleep 12; cat; }'
    python = (sys.executable, ROOT / CLIENT, *pipeline.ports[:2])
    client = pipeline.spawn(Path("/bin/sh"), "-c", command, *python, interpreter=())
    with Peer() as peer:
        outputs = peer.connect(zmq.SUB, pipeline.ports[1], b"gcd", mark=0)
        wait_until(lambda: peer.ask(pipeline.ports[0], b"gcd 1 1") and outputs.poll(200))
        client.send("gcd 4 6")
        wait_until(lambda: outputs.poll(200) and outputs.recv() == b"gcd for 4 6 is 2")
        flood(peer, pipeline.ports[0], [b"isprime %d" % (10**900 + 2 * k) for k in range(2500)])
    client.expect("is not prime")

    def answered():
        client.send("gcd 21 14")
        return client.expect("gcd for 21 14 is 7|No answer .* gcd 21 14")[0].startswith("gcd")

    wait_until(answered, "an answer")


def test_the_client_reports_that_the_workers_are_busy(parts, peer):
    requests, inputs_port = peer.bind(zmq.REP)
    _, outputs_port = peer.bind(zmq.XPUB)
    client = parts.spawn(CLIENT, inputs_port, outputs_port)
    client.send("isprime 7")
    assert requests.poll(20_000) and requests.recv() == b"isprime 7"
    requests.send(load(ROOT / "lab03_zmq/server.py").BUSY)
    client.expect("^isprime 7: busy: ")


def test_a_worker_with_a_full_backlog_answers_that_it_is_busy(prime_pipeline, peer):
    slow = 10**990 + 1_000_003
    lines = [b"isprime %d" % (slow + 2 * k) for k in range(1300)]
    outputs = peer.connect(zmq.SUB, prime_pipeline.ports[1])
    outputs.poll(200)
    assert set(flood(peer, prime_pipeline.ports[0], lines)) == {b"accepted"}
    wait_until(lambda: outputs.poll(1000) and b" : isprime is busy" in outputs.recv())


def test_lines_that_are_not_utf_8_cost_no_other_client_an_answer(shared_pipeline):
    client = shared_pipeline.client()
    with Peer() as peer:
        outputs = peer.connect(zmq.SUB, shared_pipeline.ports[1], b"gcd \xff")
        for number in range(20):
            assert peer.ask(shared_pipeline.ports[0], b"gcd " + NO_TEXT) == b"accepted"
            client.send(f"gcd {number} 7")
            client.expect(f"^gcd for {number} 7 is ")
        assert outputs.poll(20_000)
        assert outputs.recv().startswith(b"gcd " + NO_TEXT + b" : expected")
    assert "No answer" not in client.out


def test_the_longest_line_gets_its_answer_which_is_longer(shared_pipeline, peer):
    line = b"gcd " + b"x" * ((1 << 16) - 4)
    outputs = peer.connect(zmq.SUB, shared_pipeline.ports[1], b"gcd x")
    wait_until(lambda: peer.ask(shared_pipeline.ports[0], b"gcd x") and outputs.poll(200))
    assert peer.ask(shared_pipeline.ports[0], line) == b"accepted"
    wait_until(lambda: outputs.poll(1000) and outputs.recv().startswith(line))


READY = b"\x04\x19\x05READY\x0bSocket-Type\0\0\0\x03SUB"


def test_a_client_that_has_just_connected_misses_no_answer(pipeline, peer):
    """While others are answered: the server then need not look after newcomers to send.

    The newcomer is a bare TCP connection: what it has sent has arrived when its line is sent.
    """
    asker = pipeline.client()
    asker.write("".join(f"gcd 7 {n}\n" for n in range(5_000)))
    requests = peer.connect(zmq.REQ, pipeline.ports[0])
    requests.send(b"gcd 5 5")
    assert requests.recv() == b"accepted"
    for number in range(100):
        with socket.create_connection(("127.0.0.1", pipeline.ports[1]), 20) as newcomer:
            newcomer.sendall(GREETING + READY)
            receive_until(newcomer, b"READY")
            topic = b"gcd for 5 "
            newcomer.sendall(bytes([0, 1 + len(topic), 1]) + topic)
            requests.send(b"gcd 5 %d" % number)
            assert requests.recv() == b"accepted"
            receive_until(newcomer, b"gcd for 5 %d is " % number)
    assert "gcd for 7 4999 is" not in asker.out  # it still asked


def receive_until(sock, end):
    """Receive from a connection until these bytes have come, among others such as heartbeats."""
    data, deadline = b"", time.monotonic() + 10
    while end not in data:
        piece = sock.recv(1000)
        assert piece and time.monotonic() < deadline, data[-200:]
        data += piece
