"""Lab 3 with lines of any content: what workers, client and server make of them."""

import math
import re

import pytest

from labtools.catalog import ROOT
from tests.support.fuzzing import given, st
from tests.support.harness import load

prime, gcd, client, server = (
    load(ROOT / f"lab03_zmq/{name}.py") for name in ("prime", "gcd", "client", "server")
)
worker = gcd.worker
# White space, quotes, control characters, a digit that is not ASCII, and an emoji.
ALPHABET = " \t\r\x0b\0\x1b\x7f\x85\u2003\u200b\"'\\%{}[]:+-_.#!?azAZ019é日٣\ufffd\U0001f600"
numbers = st.integers(-(10**30), 10**30)
words = st.one_of(
    numbers.map(str), st.text(ALPHABET, max_size=8), st.sampled_from(["+7", "1_0", "٣", "-", "\0"])
)
lines = st.lists(st.one_of(words, st.sampled_from(["isprime", "gcd"])), max_size=4).map(" ".join)
isprime_task = worker.Task("isprime", prime.answer, "isprime N")
gcd_task = worker.Task("gcd", gcd.answer, "gcd A B")


@given(lines.map(str.strip))
def test_each_worker_answers_its_own_lines_only_and_always_in_one_line(line):
    for task in (isprime_task, gcd_task):
        assert task.takes(line) == (line.split()[:1] == [task.keyword])
        if task.takes(line):
            assert client.is_answer(task.reply_to(line), line)


@given(numbers, numbers)
def test_gcd_divides_both_and_is_the_largest(a, b):
    *_, divisor = gcd_task.reply_to(f"gcd {a} {b}").split()
    assert int(divisor) == math.gcd(a, b) >= 0


@given(numbers, st.sampled_from(["\t", "  ", "\r", "\x0b", "\u2003"]))
def test_isprime_answers_an_integer_whatever_white_space_is_around_it(number, space):
    reply = isprime_task.reply_to(f"isprime{space}{number}{space}")
    assert reply in (f"{number} is prime", f"{number} is not prime")


@given(lines.filter(str.strip), lines)
def test_the_client_tells_without_an_exception_whether_an_answer_is_its_own(line, answer):
    assert client.is_answer(answer, line) in (True, False)


@given(st.binary(max_size=40))
def test_a_worker_repeats_a_line_byte_for_byte(data):
    one = object.__new__(worker.Worker)  # without a network
    one.task, one.backlog, one.outputs = gcd_task, worker.deque(), Sent()
    one.wait_for_server = lambda: None
    one.receive(b"gcd " + data)
    one.send(one.backlog.pop())
    assert one.outputs == [b"gcd " + data.rstrip(b"\r\n")]


class Sent(list):
    """A socket that keeps what is sent."""

    envelope = ()

    def send(self, message, flags=0):
        if flags == server.zmq.SNDMORE:
            self.envelope += (message,)
        else:
            self.append([*self.envelope, message] if self.envelope else message)
            self.envelope = ()


def new_broker(start_deadline):
    """Return a broker without a network."""
    broker = object.__new__(server.Broker)
    broker.topics, broker.waiting = set(), server.deque()
    broker.worker_inputs, broker.client_inputs = Sent(), Sent()
    broker.start_deadline = start_deadline
    return broker


def test_a_keyword_is_found_without_a_search_through_all_topics(monkeypatch):
    broker = new_broker(0.0)
    broker.topics = {b"isprime", *(b"stranger%d" % number for number in range(100))}
    monkeypatch.setattr(server, "begins_with", lambda line, topic: pytest.fail("it searches"))
    assert broker.has_worker(b"isprime 7")


def test_at_most_a_thousand_lines_wait_for_a_worker_at_the_start():
    broker = new_broker(math.inf)
    for _ in range(1500):
        broker.receive([b"client", b"", b"foo"])
    assert len(broker.waiting) == 1000
    assert [sent[-1][:9] for sent in broker.client_inputs] == [b"no worker"] * 500
    broker.note_subscription(b"\x01foo")
    assert [sent[-1] for sent in broker.client_inputs[500:]] == [b"accepted"] * 1000


def test_a_refusal_is_short_however_long_the_keywords_are():
    broker = new_broker(0)
    broker.topics = {b"x" * 4000, b"gcd"}
    assert broker.refusal() == b"no worker takes such a line; now taken: gcd, " + b"x" * 50


@given(st.lists(st.binary(max_size=10), max_size=5), st.lists(st.binary(max_size=10), max_size=5))
def test_the_server_confirms_every_message_that_has_an_envelope(frames, notices):
    broker = new_broker(0)
    for notice in notices:
        broker.note_subscription(notice)
    broker.receive([b"client", *frames])
    if b"" not in frames:
        assert not (broker.waiting or broker.worker_inputs or broker.client_inputs)
        return
    body = frames.index(b"") + 1
    envelope, line = [b"client", *frames[:body]], b" ".join(frames[body:])
    taken = any(re.match(re.escape(topic) + rb"(?<![0-9A-Za-z])|" + re.escape(topic)
                         + rb"(?![0-9A-Za-z])", line) for topic in broker.topics)  # fmt: skip
    assert len(broker.waiting) == (not taken)
    for _, *waiting in broker.waiting:
        broker.route(0, *waiting)  # its time is over
    assert broker.worker_inputs == [line]  # any line goes to the workers
    [confirmation] = broker.client_inputs
    assert confirmation[:-1] == envelope and (confirmation[-1] == b"accepted") == taken
