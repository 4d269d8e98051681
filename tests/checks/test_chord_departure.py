"""What the calls show of a Chord node that leaves."""

from types import SimpleNamespace

import pytest
from google.protobuf.type_pb2 import Field

from labtools.author import Call
from labtools.checks.lab05.departure import Departure
from labtools.checks.lab05.steps import Answer, Ask, Key

POLL = SimpleNamespace(name="populate_finger_table")
DEPARTURE = Departure("leaver", "neighbour", began=10.0, keys=["key", "stored"])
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
    assert not DEPARTURE.has_reached_neighbour(LEAVE, [PROBE])
    assert DEPARTURE.has_reached_neighbour([*LEAVE, notice], [PROBE])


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


def save(sender, receiver, began, key, **further_fields):
    record = call(sender, receiver, began, SimpleNamespace(name="save"))
    record.requests = [Field(name=key, **further_fields)]
    return record


@pytest.mark.parametrize(
    "other",
    [
        save("neighbour", "leaver", 10.55, "key"),
        call("neighbour", "leaver", 10.55, SimpleNamespace(name="next_hop")),
        save("successor", "neighbour", 10.55, "key", number=2),
        save("leaver", "neighbour", 11.1, "stored"),
    ],
)
def test_neither_a_hop_of_the_probe_nor_a_handoff_by_save_is_a_notice(other):
    calls = [*LEAVE, save("client", "neighbour", 10.5, "key"), other]
    assert not DEPARTURE.has_reached_neighbour(calls, [PROBE])
    assert not DEPARTURE.has_gone_on(calls, PROBE)


def test_a_save_with_a_further_field_may_be_a_notice():
    notice = save("leaver", "neighbour", 10.2, "stored", number=2)
    calls = [*LEAVE, save("client", "neighbour", 10.5, "key"), notice]
    assert DEPARTURE.has_reached_neighbour(calls, [PROBE])


def with_polls(*times):
    polls = [call("neighbour", "registry", began, seconds=0.1) for began in times]
    return [record for record in LEAVE if record.sender != "neighbour"] + polls


def test_a_poll_that_spans_the_deregistration_by_chance_is_no_notice():
    assert not DEPARTURE.has_reached_neighbour(with_polls(9.05, 10.05), [PROBE])


@pytest.mark.parametrize(
    "polls, proves_nothing", [((9.3, 10.3), True), ((9.7, 10.7), False), ((9.7, 10.2), False)]
)
def test_a_probe_proves_nothing_after_a_poll_of_the_neighbours_timer(polls, proves_nothing):
    assert DEPARTURE.has_polled_first(with_polls(*polls), [PROBE]) == proves_nothing


@pytest.mark.parametrize("began, is_stale", [(9.7, False), (10.07, True), (10.2, False)])
def test_a_poll_between_the_handoff_and_the_deregistration_brings_the_old_ring(began, is_stale):
    calls = [*LEAVE, call("successor", "registry", began)]
    assert DEPARTURE.has_stale_poll(calls, "successor") == is_stale


def test_a_probe_that_waits_at_the_leaver_has_come_before_the_poll():
    calls = [*with_polls(9.55, 10.55), save("neighbour", "leaver", 10.51, "key")]
    assert not DEPARTURE.has_polled_first(calls, [PROBE])
