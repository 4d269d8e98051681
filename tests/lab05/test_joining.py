"""Lab 5, what clients and faults may do to a node before it is in the ring."""

import asyncio
import itertools

import pytest

from tests.lab05.parts import KEY, ScriptedHost, member, messages, serving_node, view_of

COPIED = messages.Digest(True, generation=1)


def test_an_operation_before_the_node_joins_sends_no_heartbeat():
    """The registry would not know it, and the node would join a second time."""
    node = member.Member(ScriptedHost(), "host", 1, "registry")
    node.host.limit = 1000
    assert asyncio.run(node.operate(messages.Kind.FIND, "k")) is None
    asyncio.run(node.heartbeat())
    assert node.host.asked == []


@pytest.mark.parametrize("refusals, copies", [(0, 1), (1, 2), (2, 3), (99, 3)])
def test_a_newcomer_copies_anew_when_the_ring_has_changed_meanwhile(refusals, copies):
    """But after three attempts it is admitted all the same: a ring may change without an end."""
    node, asked = member.Member(ScriptedHost(), "host", 1, "registry"), []
    digests = itertools.chain([messages.Digest(False)] * refusals, itertools.repeat(COPIED))

    def register(address):
        asked.append((node.host.request.wish, node.host.request.prepare))
        return messages.Registered(16, 5, "", view_of([2]))

    node.host.answers = {"register": register, "digest": lambda address: next(digests)}
    assert asyncio.run(node.join()).id == 16
    assert asked == [(None, True), *[(16, True)] * (copies - 1), (16, False)]


def test_a_node_whose_admission_is_not_heard_brings_nothing_old_back():
    """Its next heartbeat finds that it is in the ring."""
    node = serving_node()
    node.store.put(messages.Record(KEY, 1, "removed since"))
    node.replication.uncertain.add(KEY)
    node.host.time += 1000

    def register(address):
        if not node.host.request.prepare:
            raise messages.Unreachable
        return messages.Registered(16, 5, "", view_of([2]))

    node.host.answers = {"register": register, "digest": lambda address: COPIED}
    with pytest.raises(messages.Unreachable):
        asyncio.run(node.join())
    assert not node.store.records and not node.replication.uncertain
