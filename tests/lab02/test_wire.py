"""Lab 2 on the wire: what is a number, where it ends, how long it may be, and the answers."""

import socket

import pytest

from labtools.catalog import ROOT
from tests.lab02.clients import PRIME_1000, Arrivals, connect, receive
from tests.support.harness import load
from tests.support.relays import TcpRelay


@pytest.fixture
def sock(shared_server):
    with connect(shared_server.port_number) as sock:
        yield sock


@pytest.mark.parametrize(
    "sent, replies",
    [
        (b"0 1 -7 +7 007\n", b"0 is not prime\n1 is not prime\n-7 is not prime\n"
         b"7 is prime\n7 is prime\n"),
        (b"9 " + PRIME_1000 + b" 7 " + PRIME_1000 + b" 9\n",
         b"9 is not prime\n" + PRIME_1000 + b" is prime\n7 is prime\n"
         + PRIME_1000 + b" is prime\n9 is not prime\n"),
    ],
)  # fmt: skip
def test_every_number_is_answered_in_order(sock, sent, replies):
    sock.sendall(sent)
    assert receive(sock, replies.count(b"\n")) == replies


@pytest.mark.parametrize(
    "bad", [b"abc", b"1.5", b"1_000", b"0x11", b"--7", b"\xd9\xa3", b"\xff", b"1" * 1001]
)
def test_a_token_that_is_no_integer_gets_an_error(bad):
    reply = load(ROOT / "lab02_tcp_threads/connection.py").reply_to(bad)
    assert reply.startswith(b"error: ")


@pytest.mark.parametrize("bad", [b"\xff\x00", b"1" * 1001], ids=["no text", "1001 digits"])
def test_the_connection_goes_on_after_a_token_that_is_no_integer(sock, bad):
    sock.sendall(bad + b"\n7\n")
    error, answer = receive(sock, 2).splitlines()
    assert error.startswith(b"error: ")
    assert answer == b"7 is prime"


def test_digits_without_white_space_are_answered_after_a_short_silence(sock):
    for _ in range(3):
        sock.sendall(b"7")
        assert receive(sock) == b"7 is prime\n"


def test_silence_ends_the_last_number_of_a_list(sock):
    sock.sendall(b"7 8 9")
    assert receive(sock, 3) == b"7 is prime\n8 is not prime\n9 is not prime\n"


@pytest.mark.parametrize("last", [PRIME_1000, b"9" * 51, b"7"])
def test_the_end_of_the_input_ends_the_last_number_and_then_the_connection(sock, last):
    sock.sendall(b"4 " + last)
    sock.shutdown(socket.SHUT_WR)
    verdict = b" is not prime\n" if last[:1] == b"9" else b" is prime\n"
    assert receive(sock, 9) == b"4 is not prime\n" + last + verdict


def test_a_thousand_numbers_sent_at_once_are_answered_in_order(sock):
    sock.sendall(b"".join(b"%d\n" % n for n in range(1000)))
    replies = receive(sock, 1000).splitlines()
    assert [int(reply.split()[0]) for reply in replies] == list(range(1000))


@pytest.mark.parametrize("pieces", [[b"\xef\xbb\xbf7\r\n9\r\n"], [b"\xef\xbb", b"\xbf7\n9\n"]])
def test_a_byte_order_mark_is_no_part_of_a_number(sock, pieces):
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    for piece in pieces:
        sock.sendall(piece)
    assert receive(sock, 2) == b"7 is prime\n9 is not prime\n"


def test_a_token_of_65536_bytes_leaves_the_connection_usable(sock):
    sock.sendall(b"x" * 65536 + b"\n7\n")
    error, answer = receive(sock, 2).splitlines()
    assert error.startswith(b"error: ") and answer == b"7 is prime"


@pytest.mark.parametrize("rest", [b"", b"\n7\n"])
def test_a_longer_token_gets_an_error_and_ends_the_connection(sock, rest):
    """At once if its end has not come, and also if its end comes with the byte that is too much."""
    sock.sendall(b"3 " + b"1" * 65537 + rest)
    answer, error, *_ = receive(sock, 9).splitlines()
    assert answer == b"3 is prime" and error.startswith(b"error: ")


def test_the_limit_holds_for_a_token_that_arrives_in_pieces(shared_server):
    with TcpRelay(shared_server.port_number, piece=1000) as relay, connect(relay.port) as sock:
        sock.sendall(b"\n" + b"x" * 65536 + b"\n7\n")
        assert receive(sock, 2).endswith(b"\n7 is prime\n")
        sock.sendall(b"x" * 65537)
        assert receive(sock, 9).startswith(b"error: ")


def test_an_error_shows_how_the_token_begins():
    reply = load(ROOT / "lab02_tcp_threads/connection.py").reply_to(b"x" * 39 + b"yz")
    shown = "x" * 39 + "y"
    assert reply.decode() == f"error: not an integer of at most 1000 digits: '{shown}'\n"


@pytest.mark.parametrize(
    "pieces, tokens",
    [
        ([b" \r\n7\t11 \n"], [b"7", b"11"]),
        ([b"7 7"], [b"7", b"7"]),
        ([b"15", 0.45, b"49", 0.45, b"2781\n"], [b"15492781"]),
        ([b"7\n154", 3600, b"92781\n"], [b"7", b"15492781"]),
        ([b"\n154", 3600, b"92781\n"], [b"15492781"]),
        ([b"7", 0.55, b"8", 0.055, b"1", 0.045, b"1"], [b"7", b"8", b"11"]),
        ([b"\xef\xbb", b"\xbf", b"7\0"], [b"7"]),
    ],
)
def test_silence_ends_a_token_only_before_the_first_line_end(pieces, tokens):
    module = load(ROOT / "lab02_tcp_threads/connection.py")
    batches = module.read_tokens(Arrivals(*pieces, b""))
    assert [token for batch in batches for token in batch] == tokens
