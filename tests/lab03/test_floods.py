"""Lab 3 under floods: what waits, what is refused as too much, and that no answer is lost."""

import socket
import subprocess
import sys
import time
from pathlib import Path

import pytest
import zmq

from labtools.catalog import ROOT
from labtools.common.waiting import pass_time, wait_until
from tests.lab03.parts import CLIENT, GREETING, Peer
from tests.support.edits import copy_to_edit

pytestmark = pytest.mark.slow
NO_TEXT = b"\xff" * 60_000  # three times as long if it is decoded with "replace"
NAPPING_WORKER = """
import time, worker
worker.main(worker.Task("nap", lambda words: time.sleep(int(words[0])) or "awake", "nap SECONDS"))
"""


def flood(peer, port, lines):
    """Send lines without waiting for confirmations; return those."""
    sender = peer.connect(zmq.DEALER, port, mark=0)
    for line in lines:
        sender.send_multipart([b"", line])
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


def test_no_accepted_line_is_lost_while_a_worker_needs_long_for_one(parts, peer, tmp_path):
    """Longer than data may wait in a connection; and the lines are more than that takes."""
    lab = copy_to_edit(ROOT / "lab03_zmq", tmp_path / "lab")
    (lab / "nap.py").write_text(NAPPING_WORKER)
    parts.server()
    parts.spawn(lab / "nap.py", *parts.ports[2:]).expect("Ready")
    outputs = peer.connect(zmq.SUB, parts.ports[1], b"awake", mark=0)
    wait_until(lambda: peer.ask(parts.ports[0], b"nap 0") and outputs.poll(200))
    while outputs.poll(200):
        outputs.recv()
    lines = [b"nap 8", *[b"nap 0 " + b"x" * 5000] * 5000]
    accepted = flood(peer, parts.ports[0], lines).count(b"accepted")
    for answers in range(accepted):
        assert outputs.poll(20_000), f"{answers} answers to {accepted} accepted lines"
        outputs.recv()
    assert accepted > 1000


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
    """More answers come meanwhile than the pipe and the connection take."""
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
    requests.send(b"busy: the workers do not keep up, ask again later")
    client.expect("^isprime 7: busy: ")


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
