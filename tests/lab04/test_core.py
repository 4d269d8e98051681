"""Lab 4's client without a network: its timeouts in virtual time, and what it prints of a reply."""

from collections import deque
from types import SimpleNamespace
from unittest import mock

import grpc
import pytest

from labtools.catalog import ROOT
from tests.support.harness import VirtualTime, load

client = load(ROOT / "lab04_grpc/client.py")
messages = client.messages


class World(VirtualTime):
    """Virtual time, with the threading.Event and threading.Thread of the client."""

    def __init__(self):
        super().__init__()
        self.ended = False

    def Event(self):  # noqa: N802
        return SimpleNamespace(wait=self.wait, set=self.end)

    def wait(self, timeout):
        self.now += timeout
        return self.ended

    def end(self):
        self.ended = True

    def Thread(self, target, daemon):  # noqa: N802
        self.watch = target
        return SimpleNamespace(start=lambda: None)


@pytest.fixture
def world(monkeypatch):
    world = World()
    monkeypatch.setattr(client, "time", world)
    monkeypatch.setattr(client, "threading", world)
    return world


class Cancelled(Exception):
    pass


class Stream:
    """A stream with one reply, which comes after 4.5 s; then it is silent."""

    def __init__(self, world):
        self.world = world
        self.replies = ["first"]

    def __next__(self):
        if self.replies:
            self.world.now += 4.5
            return self.replies.pop()
        self.world.watch()  # until it cancels

    def cancel(self):
        raise Cancelled


def test_a_stream_is_cancelled_when_it_has_been_silent_for_5_s(world):
    replies = client.unless_silent(Stream(world))
    assert next(replies) == "first"
    world.now += 100  # of our own
    began = world.now
    with pytest.raises(Cancelled):
        next(replies)
    assert 5.0 < world.now - began < 5.2
    assert world.ended  # and so does its thread


class Failed(grpc.RpcError):
    """A call that ended with this status."""

    def __init__(self, status, details=None):
        self.code, self.details = lambda: grpc.StatusCode[status], lambda: details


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


def test_a_call_is_made_three_times_with_a_short_pause(world):
    begun = []

    def call():
        begun.append(world.now)
        raise Failed("UNAVAILABLE")

    with pytest.raises(Failed):
        client.retry(call)
    assert begun == pytest.approx([0.0, 0.1, 0.2])


@pytest.fixture
def asking(monkeypatch):
    monkeypatch.setattr(client.rpc, "open_channel", mock.Mock())
    asking = client.Client("host:1", terminal=False)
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
    timeouts = []
    asking.stub = SimpleNamespace(
        isprime=lambda requests, timeout: timeouts.append(timeout) or iter([])
    )
    for numbers in ([7], [7, 8, 9]):
        asking.stream(deque(numbers))
    assert timeouts == [10.0, 20.0]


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
