"""Lab 3's pipeline and strangers on its sockets: garbage, malformed and large messages."""

import contextlib
import random
import socket

import pytest
import zmq
from zmq.utils.monitor import recv_monitor_message

from labtools.common.waiting import wait_until
from tests.lab03.parts import GREETING, Peer
from tests.support.relays import reset


def test_garbage_on_every_socket_does_not_stop_the_pipeline(pipeline):
    noise = random.Random(5)
    with Peer() as peer:
        answers = peer.connect(zmq.PUB, pipeline.ports[3])
        for _ in range(100):
            peer.ask(pipeline.ports[0], noise.randbytes(noise.randrange(40)))
            answers.send(noise.randbytes(noise.randrange(40)))
        with peer.connect(zmq.REQ, pipeline.ports[0]) as requests:
            requests.send_multipart([b"isprime", b"7"])
            assert requests.recv() == b"accepted"
        with peer.connect(zmq.REQ, pipeline.ports[0]) as requests:
            requests.send(b"isprime " + b"1" * 200_000)  # too long: the connection ends
            assert not requests.poll(200)
    client = pipeline.client()
    client.send("isprime 7")
    client.expect("7 is prime")


def command(name, data=b""):
    """Return a command of ZMTP, which libzmq itself sends and answers."""
    return bytes([4, len(name) + len(data) + 1, len(name)]) + name + data


def test_a_peer_with_heartbeats_that_dies_in_full_flow_ends_no_server(parts):
    server = parts.server()
    ready = command(b"READY", b"\x0bSocket-Type\0\0\0\x06DEALER")
    line = b"\x01\x00" + b"\x00\x09isprime 7"  # an empty frame and one of nine bytes
    lines = (line * 5 + command(b"PING", b"\0\0")) * 1000
    for _ in range(3):
        with socket.create_connection(("127.0.0.1", parts.ports[0])) as stranger:
            stranger.sendall(GREETING + ready)
            assert stranger.recv(1000)
            stranger.sendall(lines)
            reset(stranger)
        with Peer() as peer:
            assert peer.ask(parts.ports[0], b"isprime 7")
    assert server.running


def test_a_line_in_many_frames_that_is_too_long_ends_no_workers_connection(shared_pipeline, peer):
    with peer.connect(zmq.REQ, shared_pipeline.ports[0]) as requests:
        requests.send_multipart([b"gcd", *[b"1" * 60_000] * 4])
        assert requests.poll(20_000)
        assert requests.recv().startswith(b"no worker takes a line of more than")
    outputs = peer.connect(zmq.SUB, shared_pipeline.ports[1])
    wait_until(lambda: peer.ask(shared_pipeline.ports[0], b"isprime 7") and outputs.poll(200))
    assert peer.ask(shared_pipeline.ports[0], b"gcd 4 6") == b"accepted"
    wait_until(lambda: outputs.poll(1000) and outputs.recv() == b"gcd for 4 6 is 2")


def test_a_malformed_message_of_a_client_that_left_costs_no_other_a_confirmation(prime_pipeline):
    """libzmq's REP would lose the next one, if it came to read the message only then."""
    with Peer() as peer, peer.connect(zmq.REQ, prime_pipeline.ports[0]) as honest:
        for _ in range(10):
            with peer.connect(zmq.DEALER, prime_pipeline.ports[0]) as stranger:
                for each, message in ((honest, [b"isprime 7"]), (stranger, [b"", b"isprime 7"])):
                    each.send_multipart(message)
                    assert each.poll(20_000) and each.recv_multipart()[-1] == b"accepted"
                prime_pipeline.broker.pause()
                stranger.linger = 1000
                stranger.send_multipart([b"no", b"empty", b"frame"])
            honest.send(b"isprime 7")
            prime_pipeline.broker.resume()
            assert honest.poll(2000) and honest.recv() == b"accepted"


def test_a_message_that_is_not_a_subscription_removes_no_worker(prime_pipeline, peer):
    stranger = peer.connect(zmq.XSUB, prime_pipeline.ports[2])
    stranger.send(b"xisprime")
    stranger.send(b"\x01seen")

    def seen():
        return b"seen" in peer.ask(prime_pipeline.ports[0], b"foo")

    wait_until(seen, "the server to hear the stranger")
    assert peer.ask(prime_pipeline.ports[0], b"isprime 7") == b"accepted"


@pytest.mark.parametrize("index, kind", [*enumerate([zmq.REQ, zmq.XSUB, zmq.XSUB, zmq.PUB])])
def test_a_message_too_large_ends_its_connection_on_every_socket(shared_ports, index, kind):
    with Peer() as peer:
        stranger = peer.context.socket(kind)
        monitor = stranger.get_monitor_socket(
            zmq.EVENT_HANDSHAKE_SUCCEEDED | zmq.EVENT_DISCONNECTED
        )
        stranger.connect(f"tcp://127.0.0.1:{shared_ports[index]}")
        assert (
            monitor.poll(20_000)
            and recv_monitor_message(monitor)["event"] != zmq.EVENT_DISCONNECTED
        )

        def dropped():
            with contextlib.suppress(zmq.ZMQError):  # a REQ sends only once
                stranger.send(b"x" * 200_000, zmq.NOBLOCK)
            return monitor.poll(20)

        wait_until(dropped, "the connection to be dropped")
        assert recv_monitor_message(monitor)["event"] == zmq.EVENT_DISCONNECTED
        stranger.disable_monitor()
