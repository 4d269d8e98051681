"""Lab 3: what the assignment asks for, in its order, on the real scripts."""

import pytest
import zmq

from labtools.common.ports import listens
from labtools.common.waiting import wait_until
from tests.lab03.parts import CLIENT, GCD, PRIME


@pytest.fixture
def answer_of(peer, spawn):
    """Start a worker at the ports of a fake server, and return its answer to a line."""

    def answer(script, line):
        inputs, inputs_port = peer.bind(zmq.PUB)
        outputs, outputs_port = peer.bind(zmq.SUB)
        outputs.subscribe(b"")
        spawn(script, inputs_port, outputs_port)

        def answered():  # A publisher drops a message until the subscription has arrived.
            inputs.send(line)
            return outputs.poll(200) and outputs.recv()

        return wait_until(answered, "an answer on worker_outputs")

    return answer


# --- The client ---


def test_the_client_sends_a_typed_line_and_prints_the_message_that_comes_back(peer, spawn):
    inputs, inputs_port = peer.bind(zmq.REP)
    outputs, outputs_port = peer.bind(zmq.XPUB)
    client = spawn(CLIENT, inputs_port, outputs_port)
    assert outputs.poll(20_000), "no subscription on client_outputs"
    client.send("any line")
    assert inputs.poll(20_000) and inputs.recv() == b"any line"
    inputs.send(b"")
    outputs.send(b"any message")
    client.expect("^any message$")


# --- The server ---


def test_the_server_binds_the_four_ports_of_its_command_line(shared_ports):
    assert [listens(port) for port in shared_ports] == [True] * 4


def test_a_worker_of_any_author_gets_its_lines_and_its_answers_are_published(parts, peer):
    parts.server()
    client = parts.client()
    inputs = peer.connect(zmq.SUB, parts.ports[2], b"upper")
    outputs = peer.connect(zmq.PUB, parts.ports[3])

    def passed():
        client.send("upper abc")
        return inputs.poll(300)

    wait_until(passed, "the line to reach the worker")
    assert inputs.recv() == b"upper abc"

    def printed():
        outputs.send(b"upper for abc is ABC")
        return "upper for abc is ABC" in client.out

    wait_until(printed, "the answer to reach the client")


def test_a_client_of_any_author_gets_its_answer(shared_pipeline, peer):
    outputs = peer.connect(zmq.SUB, shared_pipeline.ports[1])

    def answered():
        peer.ask(shared_pipeline.ports[0], b"isprime 13")
        return outputs.poll(200) and outputs.recv() == b"13 is prime"

    wait_until(answered, "an answer on client_outputs")


# --- The workers ---


@pytest.mark.parametrize("answer", [b"7 is prime", b"49 is not prime"])
def test_the_prime_worker_answers_isprime_on_worker_outputs(answer_of, answer):
    assert answer_of(PRIME, b"isprime " + answer.split()[0]) == answer


def test_the_gcd_worker_answers_gcd_on_worker_outputs(answer_of):
    assert answer_of(GCD, b"gcd 12 18") == b"gcd for 12 18 is 6"


# --- All parts ---


def test_a_command_from_the_terminal_is_answered(shared_pipeline):
    client = shared_pipeline.client()
    for command, answer in (
        ("isprime 7", "7 is prime"),
        ("isprime 15492810", "15492810 is not prime"),
        ("gcd 12 18", "gcd for 12 18 is 6"),
        ("gcd 17 5", "gcd for 17 5 is 1"),
    ):
        client.send(command)
        client.expect(f"^{answer}$")


def test_two_clients_work_at_the_same_time(shared_pipeline):
    first = shared_pipeline.client()
    second = shared_pipeline.client()
    first.send("isprime 101")
    first.expect("^101 is prime$")
    second.send("gcd 100 75")
    second.expect("^gcd for 100 75 is 25$")
    first.send("isprime 100")
    first.expect("^100 is not prime$")
