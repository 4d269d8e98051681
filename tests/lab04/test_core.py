"""Lab 4's client without a network: its timeouts, and what it prints of a reply."""

import threading
from unittest import mock

import grpc
import pytest

from labtools.catalog import ROOT
from labtools.common.waiting import pass_time
from tests.support.harness import load

client = load(ROOT / "lab04_grpc/client.py")
messages = client.messages


class Failed(grpc.RpcError):
    """A call that ended with this status."""

    def __init__(self, status, details=None):
        self.code, self.details = lambda: grpc.StatusCode[status], lambda: details


class SilentAfterTwoReplies(Failed):
    def __init__(self):
        super().__init__("CANCELLED")
        self.cancelled = threading.Event()
        self.cancel = self.cancelled.set

    def __iter__(self):
        yield from ["first", "second"]
        self.cancelled.wait(20)


@pytest.mark.parametrize(
    "status, details, described",
    [
        ("UNAVAILABLE", "refused", "The server host:1 is unavailable"),
        ("DEADLINE_EXCEEDED", None, "The server host:1 does not answer"),
        ("CANCELLED", "", "The server host:1 does not answer"),
        (
            *("RESOURCE_EXHAUSTED", "Received message larger than max (5 vs. 4)"),
            "Too long: a text and its answer may have 4 MB each",
        ),
        ("RESOURCE_EXHAUSTED", "Too\nmany \x1b[2J", r"RESOURCE_EXHAUSTED: Too many \x1b[2J"),
        ("ABORTED", None, "ABORTED: "),
        (
            "UNIMPLEMENTED",
            None,
            "The server host:1 lacks this call (UNIMPLEMENTED): is its .proto our service.proto?",
        ),
    ],
)
def test_each_failure_of_a_call_is_one_line(status, details, described):
    assert client.describe(Failed(status, details), "host:1") == described


@pytest.fixture
def asking(monkeypatch):
    monkeypatch.setattr(client.rpc, "open_channel", mock.Mock())
    asking = client.Client("host:1")
    asking.show = lambda text: None
    return asking


def test_a_long_text_has_as_much_more_time_as_it_needs_at_100_kb_a_second(asking):
    """In both directions: a text of 1 MB, and a reply as long."""
    timeouts = []

    def reverse(request, timeout):
        timeouts.append(timeout)
        return messages.ReverseReply()

    asking.call(reverse, messages.ReverseRequest())
    asking.call(reverse, messages.ReverseRequest(text="x" * 999_996))  # and 4 bytes around it
    assert timeouts == [5.0, 25.0]


def test_a_stream_has_the_time_of_all_its_answers_and_of_its_end(asking):
    asking.stub = mock.MagicMock()
    asking.stub.isprime.return_value.code.return_value = grpc.StatusCode.OK
    asking.onecmd("isprime 7")
    asking.onecmd("isprime 7 8 9")
    assert [call.kwargs["timeout"] for call in asking.stub.isprime.call_args_list] == [10.0, 20.0]


def test_silence_cancels_a_stream_but_a_slow_reader_does_not(monkeypatch):
    monkeypatch.setattr(client, "CALL_TIMEOUT", 0.2)
    stream = SilentAfterTwoReplies()
    replies = client.replies_until_silence(stream)
    assert next(replies) == "first"
    pass_time(0.3)
    assert next(replies) == "second" and not stream.cancelled.is_set()
    with pytest.raises(grpc.RpcError):
        next(replies)
    assert stream.cancelled.is_set()


@pytest.mark.parametrize(
    "text, shown",
    [
        ("\x85", r"\302\205"),
        ("\u2028", r"\342\200\250"),
        ("\x1b\n", r"\033\n"),
        ("é", "é"),
        ("a\u3000b", "a\u3000b"),
    ],
)
def test_a_reply_has_no_character_that_controls_a_terminal(text, shown):
    assert client.format_reply(messages.ReverseReply(message=text)) == f'message: "{shown}"\n'
