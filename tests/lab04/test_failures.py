"""Lab 4's client and servers that are away, hang or break a stream, and lines that are cut."""

import threading
import time

import grpc
import pytest

from labtools.catalog import ROOT
from labtools.common.ports import free_port
from labtools.common.waiting import pass_time, wait_until
from tests.lab04.scripts import CLIENT, COMMANDS, SERVER
from tests.support.harness import load
from tests.support.relays import TcpRelay

REPORTED = 9.0  # s: silence may take 5, and a whole stream of one number 10


def test_no_server_is_one_line_for_each_command_and_the_prompt_stays(spawn):
    address = f"127.0.0.1:{free_port()}"
    client = spawn(CLIENT, address)
    client.write("reverse a\nsplit a\nisprime 7\nhelp\n")
    client.close_stdin()
    assert client.wait() == 0
    unavailable = f"The server {address} is unavailable\n"
    assert client.out == unavailable * 3 + COMMANDS + "\nShutting down\n"


def test_a_session_survives_restarts_of_the_server(spawn):
    port = free_port()
    client = spawn(CLIENT, f"127.0.0.1:{port}")
    for _ in range(3):
        server = spawn(SERVER, port)
        server.port()

        def answered():
            client.send("isprime 7")
            client.expect("7 is prime|unavailable")
            return client.lines[-1] == "7 is prime"

        wait_until(answered, "an answer from the new server")
        server.kill()
        client.send("isprime 7")
        client.expect("unavailable")


def test_a_server_that_hangs_is_one_line(server, spawn):
    client = spawn(CLIENT, server.address)
    client.send("reverse abc")
    client.expect("cba")
    server.pause()
    client.send("reverse abc")
    client.expect(f"The server {server.address} (does not answer|is unavailable)", REPORTED)
    server.resume()
    client.send("reverse xyz")
    client.expect("zyx")


def test_a_connection_that_a_tunnel_has_forgotten_fails_one_command(shared_server, spawn):
    with TcpRelay(int(shared_server.address.split(":")[1])) as relay:
        client = spawn(CLIENT, f"127.0.0.1:{relay.port}")
        client.send("reverse abc")
        client.expect("cba")
        relay.hold()
        client.send("reverse abc")
        client.expect("does not answer|is unavailable", REPORTED)
        relay.release(old_connections=False)
        client.send("reverse xyz")
        client.expect("zyx")


@pytest.mark.parametrize("command", ["reverse abc", "isprime 7 9", "isprime 7"])
def test_a_function_that_hangs_is_reported_when_it_has_been_silent_for_5_s(fake, spawn, command):
    """The server's process goes on, and so does the connection."""
    called, go_on = threading.Event(), threading.Event()

    def hang(messages, request, context):
        called.set()
        go_on.wait(20)
        return messages.ReverseReply()

    def answer_once(messages, requests, context):
        called.set()
        yield messages.IsPrimeReply(text="the first")
        go_on.wait(20)

    address = fake(reverse=hang, isprime=answer_once)
    client = spawn(CLIENT, address)
    begun = time.monotonic()
    client.send(command)
    wait_until(called.is_set, "the call")  # the start of the client does not count
    client.expect(f"The server {address} does not answer", REPORTED)
    assert time.monotonic() - begun >= 5
    go_on.set()


def test_a_stream_may_take_longer_than_one_answer_may(fake, spawn):
    def answer_slowly(messages, requests, context):
        for request in requests:
            pass_time(1.5)
            yield messages.IsPrimeReply(text=f"{request.num} is slow")

    client = spawn(CLIENT, fake(isprime=answer_slowly))
    client.send("isprime 1 2 3 4")
    client.expect("4 is slow")
    assert "does not answer" not in client.out


def test_a_client_that_was_suspended_goes_on_with_its_stream(fake, spawn):
    """Time in which the client could not read does not count as silence of the server."""
    begun, go_on = threading.Event(), threading.Event()

    def answer_later(messages, requests, context):
        begun.set()
        go_on.wait(20)
        yield messages.IsPrimeReply(text="an answer")

    client = spawn(CLIENT, fake(isprime=answer_later))
    client.send("isprime 7")
    assert begun.wait(20)
    client.pause()
    pass_time(5.5)
    client.resume()
    pass_time(0.5)
    go_on.set()
    client.expect("an answer|does not answer")
    assert client.lines == ["an answer"]


class PromptStream:
    """A stream whose two replies have come already."""

    def __init__(self):
        self.replies = iter(["first", "second"])
        self.cancelled = False

    def __next__(self) -> str:
        return next(self.replies)

    def cancel(self) -> None:
        self.cancelled = True


@pytest.mark.slow
def test_a_slow_reader_does_not_count_as_a_silent_server(monkeypatch):
    client = load(ROOT / "lab04_grpc/client.py")
    monkeypatch.setattr(client, "CALL_TIMEOUT", 0.5)
    stream = PromptStream()
    for _ in client.unless_silent(stream):
        pass_time(1.0)
    assert not stream.cancelled


@pytest.mark.parametrize("status", ["UNAVAILABLE", "DEADLINE_EXCEEDED"])
def test_numbers_whose_answers_a_broken_stream_lost_are_sent_again(fake, spawn, status):
    """Each stream breaks after one answer, so each attempt makes some progress."""
    asked = []

    def answer_once(messages, requests, context):
        asked.append([request.num for request in requests])
        yield messages.IsPrimeReply(text=f"answer to {asked[-1][0]}")
        context.abort(grpc.StatusCode[status], "as if the connection had broken")

    address = fake(isprime=answer_once)
    client = spawn(CLIENT, address)
    client.send("isprime 1 2 3 4")
    client.send("exit")
    client.wait()
    assert asked == [[1, 2, 3, 4], [2, 3, 4], [3, 4], [4]]
    assert client.lines[:4] == [f"answer to {n}" for n in (1, 2, 3, 4)]


def test_a_stream_that_ends_early_is_reported(fake, spawn):
    def answer_once(messages, requests, context):
        yield messages.IsPrimeReply(text="an answer")

    client = spawn(CLIENT, fake(isprime=answer_once))
    client.send("isprime 1 2")
    client.expect("has not answered all numbers")


def test_a_connection_cut_in_mid_session_is_made_again(shared_server, spawn):
    with TcpRelay(int(shared_server.address.split(":")[1])) as relay:
        client = spawn(CLIENT, f"127.0.0.1:{relay.port}")

        def answered(line, answer):
            client.send(line)
            client.expect(f"{answer}|unavailable")
            return answer in client.out

        wait_until(lambda: answered("reverse abc", "cba"), "an answer through the relay")
        relay.cut()
        wait_until(lambda: answered("reverse xyz", "zyx"), "the connection to be made again")
