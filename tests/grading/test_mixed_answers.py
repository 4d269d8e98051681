"""Labs 2 and 4: an answer counts as another client's only where the record leaves no doubt."""

import pytest
from google.protobuf.wrappers_pb2 import Int64Value, StringValue

from labtools.author import Call, History, NothingToJudge
from labtools.grading.checks.lab02.invariants import Answer, Question, answers_are_the_clients_own
from labtools.grading.checks.lab04.invariants import replies_are_the_clients_own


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
    return Call(Method, requests=[kind(value=request)], replies=said, sender=client)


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
