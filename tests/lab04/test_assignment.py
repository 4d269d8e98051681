"""Lab 4: what the assignment asks for, in its order, on the real scripts."""

import threading

import grpc
import pytest

from labtools.common.ports import free_port
from tests.lab04.scripts import CLIENT, SERVER


@pytest.fixture(scope="module")
def port(shared_spawn):
    port = free_port()
    shared_spawn(SERVER, port).port()
    return port


@pytest.fixture
def stub(port, proto):
    with grpc.insecure_channel(f"127.0.0.1:{port}") as channel:
        yield proto[1].TextToolsStub(channel)


@pytest.fixture(scope="module")
def client(shared_spawn, port):
    """One client for several tests: it keeps reading commands."""
    return shared_spawn(CLIENT, f"127.0.0.1:{port}")


# --- The server ---


def test_reverse_returns_the_text_backwards(stub, proto):
    assert stub.reverse(proto[0].ReverseRequest(text="ab cd"), timeout=20).message == "dc ba"


@pytest.mark.parametrize(
    "text, delim, parts",
    [("a,b,,c", ",", ["a", "b", "", "c"]), ("a<>b", "<>", ["a", "b"]), ("", ",", [""])],
)
def test_split_divides_at_every_delimiter(stub, proto, text, delim, parts):
    reply = stub.split(proto[0].SplitRequest(text=text, delim=delim), timeout=20)
    assert (reply.number, list(reply.parts)) == (len(parts), parts)


def test_isprime_answers_each_number_before_the_next_is_sent(stub, proto):
    step = threading.Semaphore(0)

    def numbers():
        for num in (2, 9, 2147483647):
            yield proto[0].IsPrimeRequest(num=num)
            step.acquire(timeout=20)

    replies = stub.isprime(numbers(), timeout=30)
    for expected in ("2 is prime", "9 is not prime", "2147483647 is prime"):
        assert next(replies).text == expected
        step.release()
    assert list(replies) == []


def test_clients_are_served_at_the_same_time(port, spawn):
    clients = [spawn(CLIENT, f"127.0.0.1:{port}") for _ in range(3)]
    for client in clients:
        client.send("isprime 2 10 5555 14567")
    for client in clients:
        client.expect("2 is prime")
        client.expect("10 is not prime")
        client.expect("5555 is not prime")
        client.expect("14567 is not prime")  # 7 * 2081


def test_an_idle_client_does_not_stop_another(port, spawn, client):
    client.send("reverse abc")
    client.expect("cba")
    other = spawn(CLIENT, f"127.0.0.1:{port}")
    other.send("reverse xyz")
    other.expect("zyx")


# --- The client ---


def test_the_command_reverse_takes_the_rest_of_the_line(client):
    client.send("reverse some text")
    client.expect('^message: "txet emos"$')


def test_the_command_split_divides_at_white_space(client):
    client.send("split some  more\ttext")
    client.expect('^number: 3\nparts: "some"\nparts: "more"\nparts: "text"$')


def test_the_command_isprime_prints_a_line_for_each_number(client):
    client.send("isprime 2 10 5555 14567")
    client.expect("^2 is prime\n10 is not prime\n5555 is not prime\n14567 is not prime$")


def test_the_client_runs_commands_until_exit(port, spawn):
    """The output has a blank line after `reverse` and `split` only."""
    client = spawn(CLIENT, f"127.0.0.1:{port}")
    client.write("reverse Hello there!\nsplit Hello there!\nisprime 2 5 9\nexit\n")
    assert client.wait() == 0
    assert client.out == (
        'message: "!ereht olleH"\n\nnumber: 2\nparts: "Hello"\nparts: "there!"\n\n'
        "2 is prime\n5 is prime\n9 is not prime\nShutting down\n"
    )
