"""Lab 5, one large value on a slow link: it gets its time, and is not sent for ever."""

import asyncio

import pytest

from tests.lab05.loop import runtime, wire
from tests.lab05.parts import KEY, chord, messages, node_in, view_of
from tests.lab05.test_slow_links import Link
from tests.support.relays import TcpRelay

MBIT = 125_000  # bytes/s
LARGE = "x" * 250_000


def operation(kind, text=""):
    return messages.Operation(kind, KEY, text, messages.RequestId(1, 1, 1))


@pytest.mark.parametrize(
    "rate, text",
    [(MBIT, LARGE), (MBIT / 10, LARGE), (MBIT / 20, "\U0001f600" * 3000)],
    ids=range(3),
)
def test_a_value_whose_copy_has_timed_out_is_written_anew_in_a_few_attempts(rate, text):
    link = Link(rate)
    owner, replica = link.near, link.far
    owner.place.serves = lambda key: True  # no heartbeat renews its lease here
    owner.store.put(messages.Record("", 1, text))  # this key is the owner's
    assert not asyncio.run(owner.replication._write("", text))
    assert any(asyncio.run(owner.replication.resolve_uncertain()) for _ in range(6))
    assert replica.store.records[""].text == text and not owner.replication.uncertain


def test_a_small_copy_keeps_its_short_timeout_however_often_it_fails(node):
    timeouts = []

    async def silent(address, method, request, timeout):
        timeouts.append(timeout)
        node.host.time += timeout
        raise messages.Unreachable

    node.host.call = silent
    for _ in range(5):
        asyncio.run(node.replication.execute(operation(messages.Kind.SAVE, "small")))
    assert len(timeouts) == 10 and max(timeouts) < 1.1 * messages.CALL_TIMEOUT


@pytest.mark.parametrize("serves", [False, True])
def test_a_long_text_goes_only_to_the_node_that_serves_its_key(serves):
    node, asked = node_in(view_of([2, 16, 24, 31]), 24), []  # its way to 16 leads over 2
    done = messages.Outcome(messages.Status.DONE, True, chord.Node(16, "host:16"))

    def route(address):
        asked.append((address, node.host.request.kind, len(node.host.request.text)))
        is_done = serves or address == "host:16"  # 2 may have a newer view
        return done if is_done else done._replace(status=messages.Status.NEXT)

    node.host.answers["route"] = route
    assert asyncio.run(node.operate(messages.Kind.SAVE, KEY, LARGE)).success
    owner = "host:2" if serves else "host:16"
    assert asked == [("host:2", messages.Kind.FIND, 0), (owner, messages.Kind.SAVE, len(LARGE))]


class Replica(wire.services.NodeServiceServicer):
    replicate = install = runtime.handler(lambda self, request: messages.Ack(True))


COPIES = messages.Copies(1, 1, (messages.Record(KEY, 1, LARGE),))


def test_a_large_call_outlasts_its_timeout_while_the_peer_answers(loop):
    with TcpRelay(loop.serve(Replica()), rate=4 * MBIT) as relay:
        assert loop.call(relay.port, "replicate", COPIES, 0.1).accepted


def test_a_large_call_ends_and_gives_up_its_connection_if_the_peer_is_silent(loop, monkeypatch):
    monkeypatch.setattr(runtime, "LEASE_TIMEOUT", 0.1)
    monkeypatch.setattr(runtime, "slow_link_time", lambda size: 3600)
    monkeypatch.setattr(wire, "ANSWER_TIMEOUT", 0)
    with TcpRelay(loop.serve(Replica())) as relay:
        assert loop.call(relay.port, "replicate", COPIES).accepted
        relay.hold()
        with pytest.raises(messages.Unreachable):
            loop.call(relay.port, "replicate", COPIES, 0.1)
        relay.release(old_connections=False)
        assert loop.call(relay.port, "replicate", COPIES).accepted
