"""Lab 2's client without a server: which replies it takes, and which numbers."""

import argparse
import types

import pytest

from labtools.catalog import ROOT
from tests.lab02.clients import Arrivals
from tests.support.harness import load


@pytest.fixture
def module():
    """The program, loaded within a test: a fault at its start fails this test alone."""
    return load(ROOT / "lab02_tcp_threads/client.py")


class Server(Arrivals):
    """Sends the next list of pieces for each request."""

    def __init__(self, *replies):
        super().__init__()
        self.replies = list(replies)

    def sendall(self, request):
        assert request == b"7\n"
        self.pieces += self.replies.pop(0)


@pytest.fixture
def ask(module, monkeypatch):
    """Ask for the number 7 once for each reply of a server; return the lines that are printed."""

    def run(server):
        lines = []
        monkeypatch.setattr(module.cli, "show", lines.append)
        monkeypatch.setattr(module, "time", types.SimpleNamespace(monotonic=lambda: server.now))
        module.ask_all(server, [7] * len(server.replies))
        return lines

    return run


@pytest.mark.parametrize(
    "pieces, line, seconds",
    [
        ([b"7 is prime\n"], "7 is prime", 0),
        ([b"7 is", 0.25, b" prime\r\n"], "7 is prime", 0.25),
        ([29, b"7 is prime\n"], "7 is prime", 29),
        ([b"7 is prime"], "7 is prime", 0),
        ([b"7 is prime", b"\r\n"], "7 is prime", 0),
        ([b"7\n is prime"], "7 is prime", 0),  # It repeats the request with its line end.
        ([b"7\n", b"is prime\n"], "7 is prime", 0),
        ([b"7 is a prime number"], "7 is a prime number", 0.5),
        ([b"True"], "True", 0.5),
        ([b"N\n"], "N", 0),
        ([b"x" * 4096, b"\n"], "x" * 4096, 0),
        ([b"7 \xd0", b"\xbf\n"], "7 п", 0),
    ],
)
def test_each_reply_is_printed_as_one_line(ask, pieces, line, seconds):
    server = Server(pieces, pieces, pieces)
    assert ask(server) == [line] * 3
    assert server.now == 3 * seconds


def test_only_a_line_end_ends_a_reply_once_the_server_has_sent_one(ask):
    server = Server([b"yes\n"], [b"7 is", 10, b" prime", 10, b", yes\n"])
    assert ask(server) == ["yes", "7 is prime, yes"]


@pytest.mark.parametrize(
    "reply, line",
    [
        (b"\x1b]0;mine\x07\xff\xc2\x9b 7 is prime\r\n", r"\x1b]0;mine\x07\xff\x9b 7 is prime"),
        (b"7 \xff is\xe2\x80\xae prime\n", r"7 \xff is\u202e prime"),
        (b"\0", r"\x00"),
    ],
)
def test_control_characters_of_a_reply_are_escaped(ask, reply, line):
    assert ask(Server([reply])) == [line]


@pytest.mark.parametrize(
    "pieces, reason, seconds",
    [
        ([b"7\n"], "the server only echoes the number", 0.5),
        ([b"7"], "the server only echoes the number", 0.5),
        ([], "timed out", 30),
        ([b"x", 0.25] * 200, "timed out", 30),
        ([b"\n", 0.25] * 200, "timed out", 30),
        ([b""], "the server has closed the connection", 0),
        ([b"Full\x1b", b""], r"the server has closed the connection after 'Full\x1b'", 0),
        ([b"error: the server is full\x1b\n", b""], r"the server is full\x1b", 0),
        ([b"\xff\0\0\x7f"], "the server does not answer in text; is it another lab's?", 0),
        ([b"x" * 4097, b"\n"], "the server answers with an endless line", 0),
    ],
)
def test_a_server_that_gives_no_answer_is_a_failure_with_its_reason(ask, pieces, reason, seconds):
    server = Server(pieces)
    with pytest.raises(OSError) as failure:
        ask(server)
    assert (str(failure.value), server.now) == (reason, seconds)


@pytest.mark.parametrize("text", ["7", "+7", "-7", "007", "9" * 1000])
def test_an_integer_of_up_to_1000_digits_is_sent(module, text):
    assert module.parse_integer(text) == int(text)


@pytest.mark.parametrize("text", ["", "x", "1.5", "1_000", " 7", "7\n", "--7", "٣", "9" * 1001])
def test_any_other_argument_is_refused(module, text):
    with pytest.raises(argparse.ArgumentTypeError):
        module.parse_integer(text)
