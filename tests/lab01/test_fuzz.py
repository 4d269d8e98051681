"""Lab 1 with random messages, and random datagrams to both sides."""

import contextlib

from labtools.catalog import ROOT
from tests.lab01.memory import Uploads
from tests.support.fuzzing import assume, given, st
from tests.support.harness import load

core = load(ROOT / "lab01_udp/stop_and_wait.py")
messages = load(ROOT / "lab01_udp/messages.py")


@given(
    st.integers(0, 10**18 - 1),
    st.text(st.sampled_from('a| ."~'), min_size=1, max_size=12) | st.just("n" * 255),
    st.integers(0, 10**18 - 1),
    st.sampled_from(messages.DELIMITERS),
)
def test_every_start_message_is_decoded_as_it_was_encoded(seqno0, filename, total_size, delimiter):
    assume(filename not in (".", ".."))
    start = messages.Start(seqno0, filename, total_size, delimiter)
    assert messages.decode_start(start.encode()) == start


NUMBERS = st.sampled_from([b"0", b"1", b"2", b"9", b"-1", b"9" * 19, b"\xb2", b""])
FIELDS = st.sampled_from([b"x", b"y", b"../x", b"|", b"data"]) | NUMBERS
DATAGRAMS = st.binary(max_size=40) | st.builds(
    lambda delimiter, kind, number, fields: delimiter.join([kind, number, *fields]),
    st.sampled_from([b" | ", b" | ", b" | ", b"|", b" |"]),
    st.sampled_from([b"s", b"d", b"a", b"x"]),
    NUMBERS,
    st.lists(FIELDS, max_size=3),
)


@given(st.lists(DATAGRAMS, max_size=20))
def test_the_server_answers_or_refuses_any_datagram_and_loses_track_of_no_file(datagrams):
    uploads = Uploads()
    receiver = core.Receiver(uploads.create, lambda address: 100)
    for k, datagram in enumerate(datagrams):
        with contextlib.suppress(core.Refused):
            assert messages.decode_ack(receiver.receive(datagram, k % 2, 0.1 * k))
        assert len(uploads.open) == len(receiver.unfinished())
        assert not [name for name in uploads if "/" in name]
    receiver.abandon_all()
    assert not uploads.open


@given(st.lists(DATAGRAMS, max_size=20))
def test_any_datagram_but_the_expected_ack_changes_nothing_at_the_client(datagrams):
    sender = core.Sender("a", 10, seqno0=7)
    sender.start(0.0)
    for datagram in datagrams:
        assert not sender.receive(datagram)
    assert sender.seqno == 7 and sender.sent == 0 and sender.buf_size is None
    assert sender.receive(b"a | 8 | 100")
