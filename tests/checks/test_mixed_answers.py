"""Labs 2 and 4: an answer counts as another client's only where the record leaves no doubt."""

import itertools
from types import SimpleNamespace

import pytest
from google.protobuf.wrappers_pb2 import Int64Value, StringValue

from labtools.author import Call, Failed, History, NothingToJudge
from labtools.checks.lab02.invariants import Answer, Question, answers_are_the_clients_own
from labtools.checks.lab04 import peers, several_clients
from labtools.checks.lab04.invariants import replies_are_the_clients_own
from labtools.checks.lab04.messages import Habits
from labtools.checks.primes import sentence


def turn(client, number, reply, verdict):
    answer = Answer(number, reply, verdict, sender="server", receiver=client)
    return [Question(number, sender=client), answer]


@pytest.mark.parametrize(
    "turns, is_mixed",
    [
        ([("b", 1002, b"1002 is not prime\n", False)], False),
        ([("b", 1002, b"1009 is prime\n", None)], True),
        ([("b", 1002, b"1002 is not prime\n1009 is prime\n", None)], True),
        ([("b", 1002, b"1013 is prime\n", None)], False),
        ([("b", 2018, b"2018 is not prime: 2 * 1009\n", None)], False),
        ([("b", 1009, b"N", False)], True),
        ([("a", 1009, b"N", False)], False),
        ([("b", 1002, b"?", None), ("b", 1009, b"N", False)], False),
    ],
)
def test_lab_2_knows_a_foreign_answer_by_its_number_or_its_verdict(turns, is_mixed):
    records = turn("a", 1009, b"Y", True)
    for client, number, reply, verdict in turns:
        records += turn(client, number, reply, verdict)
    assert bool(answers_are_the_clients_own(History(records))) == is_mixed


class Method:
    name = "any"


def call(client, request, *replies):
    kind = Int64Value if isinstance(request, int) else StringValue
    said = [StringValue(value=reply) for reply in replies]
    return Call(Method, requests=[kind(value=request)], replies=said, done=True, sender=client)


@pytest.mark.parametrize(
    "second, is_mixed",
    [
        (call("b", "w2efghz", "zhgfe2w"), False),
        (call("b", "w2efghz", "zdcba1w"), True),
        (call("b", "w1abcdz", "zdcba1w"), False),
        (call("a", "w2efghz", "w1abcdz"), False),
        (call("b", 1002, "1009 is prime"), True),
        (call("b", 2018, "2018 is not prime: 2 * 1009"), False),
        (call("b", 1002), False),
    ],
)
def test_lab_4_knows_a_foreign_reply_by_its_word_or_its_number(second, is_mixed):
    history = History([call("a", "w1abcdz"), call("a", 1009), second])
    assert bool(replies_are_the_clients_own(history)) == is_mixed


def test_answers_to_one_client_or_of_an_unknown_form_leave_nothing_to_judge():
    first = turn("a", 1009, b"Y", True)
    unread = turn("b", 1002, b"?", None)
    assert isinstance(answers_are_the_clients_own(History(first + unread)), NothingToJudge)
    assert answers_are_the_clients_own(History(first + turn("b", 1002, b"N", False))) is None
    calls = [call("a", 1009, "1009 is prime"), call("b", 1002, "no")]
    assert isinstance(replies_are_the_clients_own(History(calls)), NothingToJudge)
    assert replies_are_the_clients_own(History([*calls, call("b", "w1abcdz", "zdcba1w")])) is None


@pytest.mark.parametrize(
    "further, is_mixed",
    [
        (call("b", 1008, "1009 is prime"), False),
        (call("b", 1008, "1008 is not prime"), True),
        (call("b", "w2efghz", "zdcba1w"), True),
    ],
)
def test_a_misread_number_is_not_foreign_if_the_same_request_always_gets_it(further, is_mixed):
    misread = [call("a", 1009, "1010 is not prime"), call("b", 1008, "1009 is prime")]
    history = History([call("a", "w1abcdz"), *misread, further])
    assert bool(replies_are_the_clients_own(history)) == is_mixed


@pytest.fixture
def check_with(scene, monkeypatch):
    """Run lab 4's check on a server that takes typed lines, and is a function of their numbers."""

    def run(answer):
        class FakeCall:
            def __init__(self, server, function, lane):
                self.method = scene.services.methods[0]
                self.lane = lane
                self.replies = []

            def send(self, line):
                numbers = [int(word) for word in str(line).split()]
                self.replies += [StringValue(value=text) for text in answer(self.lane, numbers)]

            def has_replies(self, count, idle):
                return True

            def finish(self):
                return self.replies

        monkeypatch.setattr(peers, "Call", FakeCall)
        monkeypatch.setattr(several_clients, "Call", FakeCall)
        several_clients.each_client_gets_its_own_answers(scene)

    method = SimpleNamespace(client_streaming=True, input_type=StringValue.DESCRIPTOR)
    scene.services = SimpleNamespace(methods=[method])
    scene.known(Habits).takes_lines = True
    scene.known(Habits).served = ["isprime"]
    monkeypatch.setattr(peers, "SERVER", SimpleNamespace(listen=lambda scene, port: None))
    # The fake server needs no port, and looking for a free one opens a socket.
    monkeypatch.setattr("labtools.harness.scene.free_port", lambda kind: 0)
    return run


def test_a_server_that_is_wrong_only_about_lists_mixes_no_answers(check_with):
    check_with(lambda lane, numbers: [sentence(numbers[-1])])


def test_a_server_that_mixes_only_open_streams_has_no_excuse(check_with):
    lanes = []

    def answer(lane, numbers):
        takes_turns = len(numbers) == 1 and lanes[-2] == lane != lanes[-1]
        lanes.append(lane)
        return [] if takes_turns else map(sentence, numbers)

    with pytest.raises(Failed) as failed:
        check_with(answer)
    assert failed.value.notes.set_up_by is None


@pytest.mark.parametrize(
    "words, excuses",
    [(slice(None), ["each_number_has_an_answer_in_order"]), (slice(1, None), None)],
)
def test_another_order_has_an_excuse_only_if_answers_name_their_numbers(check_with, words, excuses):
    calls = itertools.count()

    def answer(lane, numbers):
        ordered = sorted(numbers, reverse=next(calls) > 4)
        return [" ".join(sentence(number).split()[words]) for number in ordered]

    with pytest.raises(Failed) as failed:
        check_with(answer)
    assert failed.value.notes.set_up_by == excuses
