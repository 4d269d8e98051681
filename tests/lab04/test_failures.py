"""Lab 4's client and servers that are away, hang or break a stream, and lines that are cut."""

import threading
import time

import grpc
import pytest

from labtools.common.ports import free_port
from labtools.common.waiting import pass_time, wait_until
from tests.lab04.scripts import CLIENT, COMMANDS, SERVER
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


def test_a_stream_that_breaks_is_reported_after_the_answers_so_far(fake, spawn):
    def answer_once(messages, requests, context):
        yield messages.IsPrimeReply(text="an answer")
        context.abort(grpc.StatusCode.UNAVAILABLE, "as if the connection had broken")

    address = fake(isprime=answer_once)
    client = spawn(CLIENT, address, "-c", "isprime 1 2")
    assert client.wait() == 1
    assert client.lines[:2] == ["an answer", f"The server {address} is unavailable"]


def test_a_server_that_is_slow_to_answer_a_new_connection_is_waited_for(server, spawn):
    client = spawn(CLIENT, server.address)
    client.send("help")
    client.expect("commands: ")
    server.pause()
    client.send("reverse abc")
    pass_time(2)  # longer than the usual attempt to connect
    server.resume()
    assert client.expect("cba|unavailable|not answer")[0] == "cba"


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
