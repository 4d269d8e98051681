"""Lab 1's messages: which are understood, and which are refused."""

import pytest

from labtools.catalog import ROOT
from tests.support.harness import load

core = load(ROOT / "lab01_udp/stop_and_wait.py")
messages = load(ROOT / "lab01_udp/messages.py")


@pytest.mark.parametrize(
    "datagram, expected",
    [
        (b"s | 0 | a.txt | 5", (0, "a.txt", 5, b" | ")),
        (b"s|0|a.txt|5", (0, "a.txt", 5, b"|")),
        (b"s | 41 | a.txt | 0", (41, "a.txt", 0, b" | ")),
        (b"s | 0 | a.txt | " + b"9" * 18, (0, "a.txt", 10**18 - 1, b" | ")),
        (b"s | 0 | this | that | 5", (0, "this | that", 5, b" | ")),
        (b"s|0|this | that|5", (0, "this | that", 5, b"|")),
        (b"s | 0 | " + b"n" * 255 + b" | 5", (0, "n" * 255, 5, b" | ")),
        (b"s | 0 | ..a | 5", (0, "..a", 5, b" | ")),
    ],
)
def test_a_start_message_has_a_name_between_two_numbers(datagram, expected):
    start = messages.decode_start(datagram)
    assert (start.seqno0, start.filename, start.total_size, start.delimiter) == expected
    assert start.encode() == datagram


@pytest.mark.parametrize(
    "datagram",
    [
        b"",
        b"s",
        b"x | 0 | a | 5",
        b"s | 0 | a",
        b"s | 0 | 5",
        b"s | 0 |  | 5",
        b"s | 0 | . | 5",
        b"s | 0 | .. | 5",
        b"s | 0 | ../a | 5",
        b"s | 0 | /etc/passwd | 5",
        b"s | 0 | a\\b | 5",
        b"s | 0 | a\0b | 5",
        b"s | 0 | a\nb | 5",
        b"s | 0 | " + b"n" * 256 + b" | 5",
        b"s | 0 | caf\xc3\xa9 | 5",
        b"s | 0 | a | -1",
        b"s | 0 | a | 5.0",
        b"s | 0 | a | +5",
        b"s | 0 | a | 5 ",
        b"s | -1 | a | 5",
        b"s | x | a | 5",
        b"s | \xb2 | a | 5",
        b"s | 0 | a | " + b"9" * 19,
        b"s |0| a | 5",
    ],
)
def test_a_malformed_or_dangerous_start_message_is_refused(receiver, uploads, datagram):
    with pytest.raises(core.Refused):
        receiver.receive(datagram, "client", 0.0)
    assert not receiver.sessions and not uploads.open


@pytest.mark.parametrize("delimiter", [b" | ", b"|"])
@pytest.mark.parametrize("data", [b"", b" ", b" | ", b"|||", b" x ", bytes(range(256))])
def test_data_may_contain_anything(delimiter, data):
    seqno, found = messages.decode_data(b"d%b7%b%b" % (delimiter, delimiter, data), delimiter)
    assert (seqno, bytes(found)) == (7, data)


@pytest.mark.parametrize(
    "datagram",
    [
        *(b"d", b"d | 1", b"d | 12", b"d | x | ", b"d |1 | a", b"d---1 | a", b"d | -1 | a"),
        b"d | " + b"1" * 99,
    ],
)
def test_a_malformed_data_message_is_refused_and_the_session_goes_on(receiver, uploads, datagram):
    receiver.receive(b"s | 0 | a | 3", "client", 0.0)
    with pytest.raises(core.Refused):
        receiver.receive(datagram, "client", 0.0)
    receiver.receive(b"d | 1 | abc", "client", 0.0)
    assert uploads == {"a": b"abc"}


@pytest.mark.parametrize(
    "datagram, expected",
    [
        (b"a | 1 | 1024", (1, 1024)),
        (b"a|1|1024", (1, 1024)),
        (b"a | 7", (7, None)),
        (b"a|7", (7, None)),
        (b"a | 7\n", (7, None)),
    ],
)
def test_an_ack_may_have_either_delimiter(datagram, expected):
    assert messages.decode_ack(datagram) == expected


@pytest.mark.parametrize("datagram", [b"", b"a", b"a | ", b"a | x", b"a | 1 | 2 | 3", b"b | 1"])
def test_a_datagram_that_is_no_ack_changes_nothing_at_the_client(datagram):
    sender = core.Sender("a", 3)
    sender.start(0.0)
    assert not sender.receive(datagram)
    sender.receive(b"a | 1 | 20")
    sender.data(b"abc", 0.0)
    assert not sender.receive(datagram)
