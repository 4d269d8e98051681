"""Lab 1's sessions at the server: when they end, what they leave, and how many there may be."""

import contextlib

import pytest

from labtools.catalog import ROOT
from tests.support.harness import load

core = load(ROOT / "lab01_udp/stop_and_wait.py")


def insist(receiver, message, now):
    """Return the ack to a message that the server may refuse once; then the client repeats it."""
    with contextlib.suppress(core.Refused):
        return receiver.receive(message, "client", now)
    return receiver.receive(message, "client", now + 0.5)


def test_three_seconds_of_silence_end_a_session_and_remove_its_file(receiver, uploads):
    receiver.receive(b"s | 0 | a | 6", "client", 0.0)
    receiver.receive(b"d | 1 | abc", "client", 2.0)
    assert receiver.expire(5.0) == [] and uploads.open
    assert [s.start.filename for s in receiver.expire(5.01)] == ["a"]
    assert not uploads.open and not receiver.sessions
    with pytest.raises(core.Refused, match="without a session"):
        receiver.receive(b"d | 2 | def", "client", 5.02)


def test_only_silent_sessions_expire(receiver):
    for k in range(10):
        receiver.receive(b"s | 0 | f%d | 6" % k, k, 0.0)
    receiver.receive(b"d | 1 | abc", 3, 2.0)
    assert len(receiver.expire(3.5)) == 9
    assert list(receiver.sessions) == [3]


@pytest.mark.parametrize("sign", [b"s | 0 | a | 6", b"d | 1 | abc", b"d | 9 | xyz"])
def test_any_message_of_a_session_counts_as_a_sign_of_life(receiver, sign):
    receiver.receive(b"s | 0 | a | 6", "client", 0.0)
    receiver.receive(b"d | 1 | abc", "client", 1.0)
    receiver.receive(sign, "client", 3.0)
    assert receiver.expire(5.9) == []
    assert receiver.receive(b"d | 2 | def", "client", 5.9) == b"a | 3"


def test_a_finished_session_expires_sooner_than_an_unfinished_one(receiver):
    receiver.receive(b"s | 0 | a | 6", "unfinished", 0.0)
    receiver.receive(b"s | 0 | b | 0", "finished", 0.5)
    receiver.receive(b"s | 0 | c | 0", "finished later", 1.5)
    assert receiver.expire(2.0) == []
    assert list(receiver.sessions) == ["unfinished", "finished later"]


def test_a_duplicate_keeps_a_finished_session_for_another_second(receiver):
    receiver.receive(b"s | 0 | a | 3", "client", 0.0)
    receiver.receive(b"d | 1 | abc", "client", 0.0)
    receiver.receive(b"d | 1 | abc", "client", 0.9)
    receiver.expire(1.8)
    assert receiver.receive(b"d | 1 | abc", "client", 1.8) == b"a | 2"
    receiver.expire(2.7)
    assert receiver.receive(b"d | 1 | abc", "client", 2.7) == b"a | 2"


def test_a_finished_session_answers_duplicates_for_one_second(receiver):
    receiver.receive(b"s | 0 | a | 3", "client", 0.0)
    receiver.receive(b"d | 1 | abc", "client", 1.0)
    receiver.expire(1.9)
    assert receiver.receive(b"d | 1 | abc", "client", 1.9) == b"a | 2"
    receiver.expire(2.91)
    assert not receiver.sessions
    with pytest.raises(core.Refused):
        receiver.receive(b"d | 1 | abc", "client", 2.92)


def test_a_finished_session_appends_nothing(receiver, uploads):
    receiver.receive(b"s | 0 | a | 3", "client", 0.0)
    receiver.receive(b"d | 1 | abc", "client", 0.0)
    assert receiver.receive(b"d | 2 | more", "client", 0.1) == b"a | 2"
    assert uploads == {"a": b"abc"}


@pytest.mark.parametrize("data", [b"", b"abc"])
def test_an_empty_message_at_the_end_is_acknowledged(receiver, uploads, data):
    """Some clients read and send until they read nothing more."""
    receiver.receive(b"s | 0 | a | %d" % len(data), "client", 0.0)
    if data:
        receiver.receive(b"d | 1 | " + data, "client", 0.0)
    last = 2 if data else 1
    for _ in range(2):
        message = b"d | %d | " % last
        assert receiver.receive(message, "client", 0.0) == b"a | %d" % (last + 1)
    assert uploads == {"a": data}


def test_a_duplicate_alone_begins_no_upload_again(receiver, uploads):
    receiver.receive(b"s | 0 | a | 6", "client", 0.0)
    (upload,) = uploads.open
    for _ in range(3):
        assert receiver.receive(b"d | 1 | abc", "client", 0.0) == b"a | 2"
    assert uploads.open == [upload]


def test_a_late_duplicate_of_the_start_opens_no_second_session(receiver, uploads):
    receiver.receive(b"s | 0 | a | 3", "client", 0.0)
    receiver.receive(b"d | 1 | abc", "client", 0.0)
    assert receiver.receive(b"s | 0 | a | 3", "client", 0.1) == b"a | 1 | 100"
    assert not uploads.open and not receiver.unfinished()


def test_a_second_upload_with_the_same_name_and_size_is_saved_too(receiver, uploads):
    for data in (b"abc", b"xyz"):
        assert receiver.receive(b"s | 5 | a | 3", "client", 0.0) == b"a | 6 | 100"
        assert insist(receiver, b"d | 6 | " + data, 0.0) == b"a | 7"
        assert uploads == {"a": data}


def test_late_duplicates_of_an_upload_do_not_replace_a_newer_file(receiver, uploads):
    for client, data in (("client", b"old"), ("another", b"new")):
        receiver.receive(b"s | 0 | a | 3", client, 0.0)
        receiver.receive(b"d | 1 | " + data, client, 0.0)
    receiver.receive(b"s | 0 | a | 3", "client", 0.9)
    with pytest.raises(core.Refused, match="^a: a late duplicate"):
        receiver.receive(b"d | 1 | old", "client", 0.9)
    assert uploads == {"a": b"new"}


def test_a_second_upload_has_as_much_time_for_its_data_as_the_first(receiver, uploads):
    """The network loses its first data message some times."""
    receiver.receive(b"s | 0 | a | 3", "client", 0.0)
    receiver.receive(b"d | 1 | abc", "client", 0.0)
    receiver.receive(b"s | 0 | a | 3", "client", 0.1)
    receiver.expire(2.0)
    insist(receiver, b"d | 1 | xyz", 2.0)
    assert uploads == {"a": b"xyz"}
    receiver.expire(3.51)
    assert not receiver.sessions


@pytest.mark.parametrize("before", [b"AB", b"abCD", b"abCDEF", b"abCDEFGH"])
def test_an_upload_that_a_client_begins_again_has_none_of_the_old_data(receiver, uploads, before):
    """As after Ctrl-C at a client that has a fixed port; the file has changed meanwhile."""
    receiver.receive(b"s | 0 | a | 8", "client", 0.0)
    for k in range(0, len(before), 2):
        receiver.receive(b"d | %d | " % (k // 2 + 1) + before[k : k + 2], "client", 0.0)
    assert receiver.receive(b"s | 0 | a | 8", "client", 0.1) == b"a | 1 | 100"
    for k, data in enumerate([b"ab", b"cd", b"ef", b"gh"], start=1):
        # Some clients take any other ack for the one that they wait for.
        assert insist(receiver, b"d | %d | " % k + data, 0.1) == b"a | %d" % (k + 1)
    assert uploads == {"a": b"abcdefgh"} and not uploads.open


def test_late_duplicates_of_the_first_messages_disturb_no_upload(receiver, uploads):
    start, *data = b"s | 0 | a | 8", b"d | 1 | ab", b"d | 2 | cd", b"d | 3 | ef", b"d | 4 | gh"
    for k, message in enumerate([start, *data]):
        if k:
            receiver.receive(start, "client", 0.0)
            with contextlib.suppress(core.Refused):
                receiver.receive(data[0], "client", 0.0)
        assert receiver.receive(message, "client", 0.0).startswith(b"a | %d" % (k + 1))
    assert uploads == {"a": b"abcdefgh"} and not uploads.open


def test_an_upload_that_begins_again_may_have_datagrams_as_long_as_the_first_one(uploads):
    sizes = iter([50, 20])
    receiver = core.Receiver(uploads.create, lambda address: next(sizes))
    for ack in (b"a | 1 | 50", b"a | 1 | 50"):
        assert receiver.receive(b"s | 0 | a | 42", "client", 0.0) == ack
        assert insist(receiver, b"d | 1 | " + b"x" * 42, 0.0) == b"a | 2"


def test_a_late_start_of_the_upload_before_ends_no_upload(receiver, uploads):
    """The client sends all its files from one socket."""
    receiver.receive(b"s | 0 | a | 3", "client", 0.0)
    receiver.receive(b"d | 1 | AAA", "client", 0.0)
    receiver.receive(b"s | 0 | b | 3", "client", 0.1)
    with pytest.raises(core.Refused, match="^a: a late copy"):
        receiver.receive(b"s | 0 | a | 3", "client", 1.1)
    assert receiver.receive(b"d | 1 | BBB", "client", 1.1) == b"a | 2"
    assert uploads == {"a": b"AAA", "b": b"BBB"}
    assert receiver.receive(b"s | 0 | a | 3", "client", 1.11) == b"a | 1 | 100"


def test_a_new_session_replaces_the_finished_one_of_the_same_client(receiver):
    receiver.receive(b"s | 0 | a | 3", "client", 0.0)
    receiver.receive(b"d | 1 | abc", "client", 0.0)
    receiver.receive(b"s | 0 | b | 1", "client", 0.1)
    with pytest.raises(core.Refused, match="more bytes"):
        receiver.receive(b"d | 1 | xyz", "client", 0.1)
    with pytest.raises(core.Refused, match="without a session"):
        receiver.receive(b"d | 1 | abc", "client", 0.1)


@pytest.mark.parametrize("when", ["full", "fills_up"])
def test_a_full_disk_ends_the_session_without_an_ack(receiver, uploads, when):
    receiver.receive(b"s | 0 | a | 3", "client", 0.0)
    setattr(uploads, when, True)
    with pytest.raises(core.Refused, match="^a: No space left on device$"):
        receiver.receive(b"d | 1 | abc", "client", 0.0)
    assert uploads == {} and not uploads.open and not receiver.sessions


def test_a_session_beyond_the_limit_must_wait_until_another_is_silent_for_a_second(receiver):
    for k in range(500):
        receiver.receive(b"s | 0 | f | 3", k, 0.001 * k)
    with pytest.raises(core.Refused, match="sessions"):
        receiver.receive(b"s | 0 | f | 3", "honest", 0.9)
    receiver.receive(b"d | 1 | a", 0, 0.9)  # the first is not silent any more
    assert receiver.receive(b"s | 0 | f | 3", "honest", 1.01) == b"a | 1 | 100"
    assert 0 in receiver.sessions and 1 not in receiver.sessions
    assert len(receiver.sessions) == 500


def test_finished_sessions_take_no_place_of_others(receiver):
    for k in range(500):
        receiver.receive(b"s | 0 | f | 0", k, 0.0)
    for k in range(500):
        receiver.receive(b"s | 0 | f | 3", -1 - k, 0.0)
    assert len(receiver.sessions) == 1000


def test_stopping_removes_every_unfinished_file(receiver, uploads):
    for k in range(5):
        receiver.receive(b"s | 0 | f%d | 3" % k, k, 0.0)
    receiver.receive(b"d | 1 | abc", 2, 0.0)
    receiver.abandon_all()
    assert not uploads.open and uploads == {"f2": b"abc"}
    assert not receiver.sessions
