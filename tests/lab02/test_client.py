"""Lab 2's client without a server: which replies it takes, and which numbers."""

import argparse
from contextlib import nullcontext

import pytest

from labtools.catalog import ROOT
from tests.support.harness import load


@pytest.fixture
def module():
    """The program, loaded within a test: a fault at its start fails this test alone."""
    return load(ROOT / "lab02_tcp_threads/client.py")


class Socket:
    """A connection on which these pieces of a reply arrive, and then nothing."""

    def __init__(self, *pieces):
        self.pieces = list(pieces)

    def sendall(self, message):
        assert message == b"7\n"

    def getsockname(self):
        return "client", 1

    def getpeername(self):
        return "server", 2

    def settimeout(self, seconds):
        self.timeout = seconds

    def recv(self, size):
        if not self.pieces:
            raise TimeoutError
        piece, self.pieces[0] = self.pieces[0][:size], self.pieces[0][size:]
        if not self.pieces[0]:
            del self.pieces[0]
        return piece


@pytest.mark.parametrize(
    "pieces, reply",
    [
        ([b"7 is prime\n"], "7 is prime"),
        ([b"7 is", b" prime\r\n"], "7 is prime"),
        ([b"\r\n7 is prime\n"], "7 is prime"),  # the end of the line before came late
        ([b"7 is prime"], "7 is prime"),
        ([b"x" * 4096, b"\n"], "x" * 4096),
        ([b"7\n is prime"], "7 is prime"),  # it repeats what it has received
        ([b"7\n", b"is prime\n"], "7 is prime"),
        ([b"7 is a prime number"], "7 is a prime number"),
        ([b"+7", b" is prime\n"], "+7 is prime"),
        ([b"True"], "True"),
    ],
)
def test_a_reply_is_one_line_without_the_white_space_around_it(module, pieces, reply):
    assert module.ask(Socket(*pieces), 7) == reply


@pytest.fixture
def printed_for(module, monkeypatch):
    """Return what the client prints for the number 7, if these pieces of a reply arrive."""

    def run(*pieces):
        lines = []
        connection = nullcontext(Socket(*pieces))
        monkeypatch.setattr(module.socket, "create_connection", lambda *_: connection)
        monkeypatch.setattr(module.cli, "show", lines.append)
        module.run("server", 2, [7])
        return lines[1:-1]

    return run


@pytest.mark.parametrize(
    "pieces, line",
    [
        ([b"is prime"], "7 is prime"),
        ([b"is not", b" prime"], "7 is not prime"),
        ([b"Not prime\r\n"], "7: Not prime"),
        ([b"The number is composite.\n"], "7: The number is composite."),
        ([b"True"], "7: True"),
        ([b"0\n"], "7: 0"),
        ([b"Server: the number is prime\n"], "7: Server: the number is prime"),
        ([b"7 is prime\nNext number: "], "7 is prime"),
        ([b"Testing if 7\n is prime\n", b"No\n"], "Testing if 7 is prime No"),
        ([b"Is 7 prime?\n", b"Yes\n"], "Is 7 prime? Yes"),
        ([b"7: yes\n"], "7: yes"),
        ([b"Result: 7\n", b" is prime"], "Result: 7 is prime"),
        ([b"Welcome to the prime server\n", b"7 is prime\n"], "7 is prime"),
        ([b"Send a number to see if it is prime\n", b"is not prime"], "7 is not prime"),
    ],
)
def test_each_number_is_printed_with_its_verdict(printed_for, pieces, line):
    assert printed_for(*pieces) == [line]


class Server(Socket):
    """Sends the next list of pieces for each request. A number among them is a pause in seconds."""

    def __init__(self, replies):
        super().__init__()
        self.replies = iter(replies)
        self.waited = 0  # s of virtual time that ended with a timeout

    def sendall(self, message):
        self.pieces += next(self.replies)

    def recv(self, size):
        if self.pieces and not isinstance(self.pieces[0], bytes):
            self.pieces[0] -= self.timeout
            if self.pieces[0] < 0:
                del self.pieces[0]
        if self.pieces and isinstance(self.pieces[0], bytes):
            return super().recv(size)
        self.waited += self.timeout
        raise TimeoutError


@pytest.fixture
def dialogue(module, monkeypatch, capsys):
    """Return the lines for the numbers 7, 9 and 11, and the time that the client waited in vain."""

    def run(*replies):
        server = Server(replies)
        monkeypatch.setattr(module.socket, "create_connection", lambda *_: nullcontext(server))
        monkeypatch.setattr(module.cli, "show", print)
        module.run("server", 2, [7, 9, 11])
        return capsys.readouterr().out.splitlines()[1:-1], server.waited

    return run


@pytest.mark.parametrize(
    "pieces, line",
    [
        ([b"N\n"], "N"),
        ([b"N\n", 0.1, b"Next: "], "N Next:"),
        ([b"0 0\r\n"], "0 0"),
        ([b"\0"], r"\x00"),
        ([b"composite (3 * 3)\n"], "composite (3 * 3)"),
    ],
)
def test_a_reply_without_a_known_verdict_is_printed(dialogue, pieces, line):
    lines, waited = dialogue(pieces, pieces, pieces)
    assert lines == [line] * 3 and waited < 10


def test_a_repeated_request_does_not_end_a_reply_in_unknown_words(dialogue):
    lines, _ = dialogue([b"Y\n"], [b"9\n", 3, b" is not\n"], [b"Y\n"])
    assert lines == ["Y", "9 is not", "Y"]


def test_unknown_words_are_printed_as_they_are_after_one_wait(dialogue):
    lines, waited = dialogue([b"jep\n"], [b"ei ole\n"], [b"17 is prime\n"])
    assert lines == ["jep", "ei ole", "17 is prime"] and waited < 10


def test_ask_waits_only_once_on_a_socket(module):
    server = Server([[b"jep\n"]] * 3)
    assert [module.ask(server, 7) for _ in range(3)] == ["jep"] * 3 and server.waited == 5


@pytest.mark.parametrize("text", [b"OK\n", b"Hola\n", b"-----\n", b"Prime/factor server\n"])
@pytest.mark.parametrize("answers", [[b"yes", b"no", b"yes"], [b"jep", b"ei", b"jep"]])
def test_a_line_before_a_slow_answer_shifts_no_answer(dialogue, text, answers):
    lines, _ = dialogue(*([text, 4, answer + b"\n"] for answer in answers))
    assert [line.split()[-1].encode() for line in lines] == answers


def test_a_late_sentence_is_not_taken_for_the_next_answer(dialogue):
    lines, _ = dialogue([b"Y\n", 2, b"7 is prime\n"], [b"N\n", 2, b"9 is not prime\n"], [b"Y\n"])
    assert lines == ["7 is prime", "9 is not prime", "Y"]


def test_answers_that_come_one_number_late_are_all_printed_and_get_no_number(dialogue):
    lines, _ = dialogue([b"Hola\n", 6, b"yes\n"], [b"no\n"], [b"yes\n"])
    assert lines == ["Hola", "yes", "no", "yes"]


@pytest.mark.parametrize(
    "reply, protocol",
    [
        (b"HTTP/1.1 400 Bad\r\n", "HTTP"),
        (b"SSH-2.0-OpenSSH\r\n", "SSH"),
        (b"\xff\0\0\0\0\0\0\0\x01\x7f", "ZeroMQ"),
        (b"\0\0\x18\x04\0\0\0\0\0", "gRPC"),
    ],
)
def test_a_server_of_another_protocol_is_a_failure(module, printed_for, reply, protocol):
    with pytest.raises(module.ServerGone, match=f"speaks {protocol}"):
        printed_for(reply)


@pytest.mark.parametrize("reply", [b"True", b"FALSE", b"Not Prime", b"Not Prime\0"])
def test_a_bare_verdict_needs_no_line_end(dialogue, reply):
    lines, waited = dialogue([reply], [reply], [reply])
    assert [line.split(":")[0] for line in lines] == ["7", "9", "11"]
    assert waited == 1  # once, for a verdict too many


def test_a_reply_in_utf8_is_printed_as_text_also_if_a_letter_comes_in_two_parts(printed_for):
    reply = "7 простое\n".encode()
    assert printed_for(reply[:3], reply[3:]) == ["7 простое"]


def test_control_characters_of_a_reply_are_escaped(printed_for):
    lines = printed_for(b"\x1b]0;mine\x07\xff\xc2\x9b 7 is prime\r\n")
    assert lines == [r"\x1b]0;mine\x07\xff\x9b 7 is prime"]


def test_other_bytes_and_unicode_controls_are_escaped(printed_for):
    assert printed_for(b"7 \xff is\xe2\x80\xae prime\n") == [r"7 \xff is\u202e prime"]


@pytest.mark.parametrize("end", [b"", b"\n"])
def test_a_server_that_turns_the_client_away_is_a_failure(module, printed_for, end):
    with pytest.raises(module.ServerGone, match="closed the connection"):
        printed_for(b"Full, try later" + end, b"")


def test_a_server_may_close_after_its_last_answer(printed_for, dialogue):
    assert printed_for(b"Yes", b"") == ["7: Yes"]
    lines, _ = dialogue([b"jep"], [b"ei"], [b"jep", b""])
    assert lines == ["jep", "ei", "jep"]


def test_a_verdict_too_many_is_a_failure(module, printed_for):
    with pytest.raises(module.ServerGone, match="more verdicts than numbers"):
        printed_for(b"I tell prime from composite\n", b"prime\n")


def test_an_unknown_reply_is_printed_without_control_characters(printed_for):
    assert printed_for(b"\x1b[2J") == [r"\x1b[2J"]


def test_a_server_has_30_s_for_a_reply_and_1_s_for_the_rest_of_it(module):
    silent, partial = Socket(), Socket(b"Yes")
    with pytest.raises(TimeoutError):
        module.ask(silent, 7)
    module.ask(partial, 7)
    assert (silent.timeout, partial.timeout) == (30.0, 1.0)


def test_a_reply_of_more_than_4096_bytes_is_endless(module):
    with pytest.raises(module.ServerGone, match="endless"):
        module.ask(Socket(b"x" * 4097, b"\n"), 7)


@pytest.mark.parametrize("text", ["7", "+7", "-7", "007", "9" * 1000])
def test_an_integer_of_up_to_1000_digits_is_sent(module, text):
    assert module.parse_integer(text) == int(text)


@pytest.mark.parametrize("text", ["", "x", "1.5", "1_000", " 7", "7\n", "--7", "٣", "9" * 1001])
def test_any_other_argument_is_refused(module, text):
    with pytest.raises(argparse.ArgumentTypeError):
        module.parse_integer(text)
