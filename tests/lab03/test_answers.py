"""Lab 3's client: every line gets its answer, from the right worker, whatever other clients ask."""

import sys
import termios
from pathlib import Path

import pytest
import zmq

from labtools.catalog import ROOT
from labtools.common.waiting import wait_until
from tests.lab03.parts import CLIENT

ANSWERS = [
    ("isprime 0", "0 is not prime"),
    ("isprime -7", "-7 is not prime"),
    ("gcd -12 18", "gcd for -12 18 is 6"),
    ("gcd 0 0", "gcd for 0 0 is 0"),
    ("gcd 0 -5", "gcd for 0 -5 is 5"),
    ("isprime abc", "isprime abc : expected isprime N, an integer of at most 1000 digits"),
    ("isprime", "isprime : expected isprime N, an integer of at most 1000 digits"),
    ("isprime 1 2", "isprime 1 2 : expected isprime N, an integer of at most 1000 digits"),
    ("gcd 1", "gcd 1 : expected gcd A B, two integers of at most 1000 digits"),
    ("gcd \udcff", r"The line is not valid UTF-8 (save the text as UTF-8): gcd \udcff"),
    ("gcd 1 2 3", "gcd 1 2 3 : expected gcd A B, two integers of at most 1000 digits"),
    ("gcd 1 x", "gcd 1 x : expected gcd A B, two integers of at most 1000 digits"),
    (f"gcd {10**999} 7", f"gcd for {10**999} 7 is 1"),
    ("isprime 1_3", "isprime 1_3 : expected isprime N, an integer of at most 1000 digits"),
    (f"isprime {2**89 - 1}", f"{2**89 - 1} is prime"),
    ("foo bar", "foo bar: no worker takes such a line; now taken: gcd, isprime"),
    ("isprimes 7", "isprimes 7: no worker takes such a line; now taken: gcd, isprime"),
    ("help", "commands: isprime N, gcd A B, anything else that a worker takes, help, exit"),
]


def test_every_line_gets_exactly_one_line(shared_pipeline):
    client = shared_pipeline.client()
    for command, _ in ANSWERS:
        client.send("")
        client.send(command)
    client.close_stdin()
    assert client.wait() == 0
    assert client.out.splitlines() == [answer for _, answer in ANSWERS]


def test_the_refusal_of_a_long_line_is_short_and_has_its_reason(shared_pipeline):
    client = shared_pipeline.client()
    client.send("x" * 50_000)
    client.close_stdin()
    assert client.wait() == 0
    assert "no worker takes" in client.out and len(client.out) < 500
    assert client.err == ""


@pytest.mark.parametrize(
    "command, status",
    [
        ("gcd 4 6", 0),
        ("gcd 4", 1),
        ("foo", 1),
    ],
)
def test_a_refused_command_on_the_command_line_is_exit_1(shared_pipeline, command, status):
    client = shared_pipeline.spawn(CLIENT, *shared_pipeline.ports[:2], "-c", command)
    assert client.wait() == status
    assert len(client.lines) == 1 and client.err == ""


def test_from_a_pipe_every_line_is_answered_before_the_next_and_none_is_missing(shared_pipeline):
    lines = [f"isprime {n}" for n in range(100)] + [f"gcd {n} 12" for n in range(100)]
    client = shared_pipeline.client()
    client.write("\n".join(lines))  # the last without a line end
    client.close_stdin()
    assert client.wait() == 0
    assert len(client.lines) == 200
    assert [line.split()[0] for line in client.lines[:100]] == [str(n) for n in range(100)]
    assert [line.split()[2] for line in client.lines[100:]] == [str(n) for n in range(100)]


@pytest.mark.parametrize(
    "line, other",
    [
        ("isprime 7", "gcd for 14 7 is 7"),
        ("gcd 3 5", "gcd for 1 3 is 5 and more"),
    ],
)
def test_an_answer_to_another_client_is_not_taken_for_the_awaited_one(parts, line, other, peer):
    requests, inputs_port = peer.bind(zmq.REP)
    outputs, outputs_port = peer.bind(zmq.XPUB)
    client = parts.spawn(CLIENT, inputs_port, outputs_port)
    client.write(f"{line}\nnext 1\nlast 2")
    client.close_stdin()
    assert requests.poll(20_000) and requests.recv() == line.encode()
    requests.send(b"ok")
    assert outputs.poll(20_000) and outputs.recv() == b"\x01"  # it is subscribed
    outputs.send(other.encode())
    client.expect(other)
    assert not requests.poll(200)  # it still waits
    own = "7 is prime" if line == "isprime 7" else "gcd for 3 5 is 1"
    outputs.send(own.encode())
    assert requests.poll(20_000) and requests.recv() == b"next 1"
    requests.send_multipart([b"ok", b"next 1"])
    outputs.send(b"2 is no answer")
    client.expect("no answer")
    assert not requests.poll(200)
    outputs.send(b"next for 1 is 2")
    assert requests.poll(20_000) and requests.recv() == b"last 2"
    requests.send(b"ok")
    outputs.send(b"last for 2 is 3")
    assert client.wait() == 0
    assert client.lines == [other, own, "2 is no answer", "next for 1 is 2", "last for 2 is 3"]


def test_output_that_is_held_up_does_not_count_as_a_missing_answer(shared_pipeline):
    """A pipe holds 64 KB. What is behind it here, such as `less`, reads only after 5 s."""
    command = '"$0" "$@" | { sleep 5; cat; }'
    python = (sys.executable, ROOT / CLIENT, *shared_pipeline.ports[:2])
    client = shared_pipeline.spawn(Path("/bin/sh"), "-c", command, *python, interpreter=())
    number = "7" * 900
    client.write(f"gcd {number} {number}\n" * 30)
    client.close_stdin()
    assert client.wait() == 0
    assert client.lines == [f"gcd for {number} {number} is {number}"] * 30


def test_answers_to_other_clients_are_printed_at_once(shared_pipeline):
    waiting = shared_pipeline.client()
    waiting.send("isprime 3")
    waiting.expect("3 is prime")
    other = shared_pipeline.client()
    other.send("isprime 1000003")
    waiting.expect("1000003 is prime")


def test_an_answer_to_another_client_leaves_the_typed_line_on_the_screen(shared_pipeline):
    typing = shared_pipeline.client(tty=True)
    typing.expect("> ")
    typing.write("isprime 1")
    typing.expect("isprime 1")
    other = shared_pipeline.client()
    other.send("gcd 8 12")
    typing.expect(r"gcd for 8 12 is 4\n\s*> isprime 1")
    typing.write("3\n")
    typing.expect("13 is prime")


def test_after_a_stop_during_a_command_answers_still_go_above_the_typed_line(pipeline):
    client = pipeline.client(tty=True)
    client.expect("> ")
    pipeline.prime_worker.pause()
    client.send("isprime 7")
    # Once readline has given the terminal back, the command is under way.
    wait_until(lambda: termios.tcgetattr(client.out_stream.fd)[3] & termios.ICANON)
    client.pause()
    client.resume()
    pipeline.prime_worker.resume()
    client.expect(r"7 is prime\n.*> ")
    client.write("isprime 1")
    client.expect("isprime 1")
    pipeline.client().send("gcd 8 12")
    client.expect("gcd for 8 12 is 4")
    assert "isprime 1gcd" not in client.out


def test_control_characters_in_an_answer_do_not_reach_the_terminal(shared_pipeline):
    client = shared_pipeline.client()
    client.send("gcd \x1b[2J 1")
    client.expect(r"gcd \\x1b\[2J 1 : expected")
    assert "\x1b" not in client.out


def test_many_clients_get_every_answer_they_asked_for(shared_pipeline):
    clients = [shared_pipeline.client() for _ in range(6)]
    for k, client in enumerate(clients):
        client.write("".join(f"gcd {k} {n}\n" for n in range(50)))
        client.close_stdin()
    for k, client in enumerate(clients):
        assert client.wait() == 0
        assert "No answer" not in client.out
        assert all(f"gcd for {k} {n} is " in client.out for n in range(50))


@pytest.mark.parametrize(
    "typed, printed",
    [
        ("isprime 7\r\ngcd\t4  6\r\n", "7 is prime\ngcd for 4 6 is 2\n"),
        ("isprime \0\n", "isprime \\x00 : expected isprime N, an integer of at most 1000 digits\n"),
        ("x" * 1_000_000 + "\nisprime 7", "The line is longer than 60000 bytes\n7 is prime\n"),
        ("\n" * 1000 + "isprime 7", "7 is prime\n"),
    ],
    ids=["CRLF and tabs", "NUL", "1 MB", "empty lines"],
)
def test_input_of_any_kind_from_a_pipe_is_answered(shared_pipeline, typed, printed):
    environment = {"LANG": "C", "TERM": "dumb", "http_proxy": "http://127.0.0.1:1"}
    client = shared_pipeline.client(env=environment)
    client.write(typed)
    client.close_stdin()
    assert client.wait() == 0
    assert (client.out, client.err) == (printed, "")
