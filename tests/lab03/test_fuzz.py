"""Lab 3 with lines of any content: what workers, client and server make of them."""

import math

import pytest

from labtools.catalog import ROOT
from tests.lab03.virtual import World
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
few = st.integers(0, 4)  # so that the numbers of two commands often meet
commands = st.one_of(few.map("isprime {}".format), st.builds("gcd {} {}".format, few, few))


@given(lines.map(str.strip))
def test_each_worker_answers_its_own_lines_only_and_always_in_one_line(line):
    for task in (prime.TASK, gcd.TASK):
        answer = task.reply_to(line)
        assert (answer is not None) == (line.split()[:1] == [task.keyword])
        if answer:
            assert client.is_refusal(answer, line) or client.is_answer(answer, line)


@given(commands, commands)
def test_the_answer_to_a_command_is_never_taken_for_the_one_to_another(line, other):
    answer = prime.TASK.reply_to(other) or gcd.TASK.reply_to(other)
    assert client.is_answer(answer, line) == (line == other)


@given(numbers, numbers)
def test_gcd_divides_both_and_is_the_largest(a, b):
    *_, divisor = gcd.TASK.reply_to(f"gcd {a} {b}").split()
    assert int(divisor) == math.gcd(a, b) >= 0


@given(numbers, st.sampled_from(["\t", "  ", "\r", "\x0b", "\u2003"]))
def test_isprime_answers_an_integer_whatever_white_space_is_around_it(number, space):
    reply = prime.TASK.reply_to(f"isprime{space}{number}{space}")
    assert reply in (f"{number} is prime", f"{number} is not prime")


@given(lines.filter(str.strip), lines)
def test_the_client_tells_without_an_exception_whether_an_answer_is_its_own(line, answer):
    assert client.is_answer(answer, line) in (True, False)


@given(st.binary(max_size=40))
def test_a_worker_repeats_a_malformed_line_byte_for_byte(data):
    line = b"gcd x " + data
    one = worker.Worker(gcd.TASK, World())
    one.inputs.inbox.append((0.0, line))
    one.outputs.inbox.append((0.0, b"\x01"))
    with pytest.raises(EOFError):
        one.run()
    [(_, answer)] = one.outputs.sent
    assert answer.startswith(line.rstrip(b"\r\n") + b" : expected")


@given(st.lists(st.binary(max_size=10), max_size=5), st.lists(st.binary(max_size=10), max_size=5))
def test_the_server_confirms_every_message_that_has_an_envelope(frames, notices):
    broker = server.Broker(World())
    for notice in notices:
        broker.note_subscription(notice)
    broker.receive([b"client", *frames])
    for request in list(broker.waiting):
        broker.route(request._replace(deadline=0))
    if b"" not in frames:
        assert not (broker.worker_inputs.sent or broker.client_inputs.sent)
        return
    body = frames.index(b"") + 1
    assert broker.worker_inputs.sent == [(0.0, b" ".join(frames[body:]))]
    [(_, confirmation)] = broker.client_inputs.sent
    assert confirmation[:-1] == [b"client", *frames[:body]]


@pytest.mark.parametrize("answer", ["lcm for 4 6 is 12", "lcm(4, 6) = 12", "4 and 6 give 12"])
def test_a_worker_of_ones_own_may_repeat_the_arguments_in_any_form(answer):
    assert client.is_answer(answer, "lcm 4 6") and not client.is_answer(answer, "lcm 4 7")


@given(commands, st.lists(few, max_size=2))
def test_no_answer_of_the_tasks_workers_counts_for_another_worker(command, arguments):
    answer = prime.TASK.reply_to(command) or gcd.TASK.reply_to(command)
    assert not client.is_answer(answer, " ".join(["lcm", *map(str, arguments)]))
