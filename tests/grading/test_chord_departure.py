"""What the calls show of a Chord node that leaves."""

from types import SimpleNamespace

import pytest

from labtools.author import Call
from labtools.grading.checks.lab05.departure import Departure
from labtools.grading.checks.lab05.steps import Answer, Ask, Key

POLL = SimpleNamespace(name="populate_finger_table")
DEPARTURE = Departure("leaver", "neighbour", began=10.0)
PROBE = Answer(Ask("save", Key(9, 0), 2), "key", False, called=10.5, returned=10.6)


def call(sender, receiver, began, method=POLL, seconds=0.01):
    end = began + seconds
    return Call(
        method, began, done=True, answered=end, returned=end, sender=sender, receiver=receiver
    )


LEAVE = [
    call("leaver", "neighbour", 3.0),
    call("neighbour", "registry", 9.7),
    call("leaver", "successor", 10.05),
    call("leaver", "registry", 10.1, SimpleNamespace(name="deregister")),
    call("client", "neighbour", 10.5),
    call("neighbour", "registry", 10.7),
]


@pytest.mark.parametrize(
    "notice",
    [
        call("leaver", "neighbour", 10.2),
        call("successor", "neighbour", 10.2),
        call("registry", "neighbour", 10.2),
        call("neighbour", "leaver", 10.2),
        call("neighbour", "registry", 9.8, seconds=0.4),
    ],
)
def test_a_neighbour_may_be_told_in_any_way_but_by_its_polls(notice):
    assert not DEPARTURE.has_reached_neighbour(LEAVE)
    assert DEPARTURE.has_reached_neighbour([*LEAVE, notice])


def test_a_node_is_silent_only_after_it_has_deregistered_and_made_its_last_call():
    assert DEPARTURE.is_silent(LEAVE, now=10.5)
    assert not DEPARTURE.is_silent(LEAVE[:3], now=20)
    assert not DEPARTURE.is_silent([*LEAVE, call("leaver", "neighbour", 10.3)], now=10.5)


@pytest.mark.parametrize(
    "further, is_too_early",
    [
        (call("neighbour", "registry", 10.55), False),
        (call("neighbour", "registry", 10.8), True),
        (call("leaver", "neighbour", 11.5), True),
    ],
)
def test_a_probe_does_not_count_if_the_neighbour_acts_on_a_notice_later(further, is_too_early):
    assert DEPARTURE.has_gone_on([*LEAVE, further], PROBE) == is_too_early
