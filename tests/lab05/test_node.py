"""Lab 5, a node among others: leaving, lookup, and what it asks others for."""

import asyncio

import pytest

from tests.lab05.example import EXAMPLE
from tests.lab05.parts import (
    DEPARTED,
    FOUR,
    KEY,
    NOW,
    Contact,
    Exit,
    ScriptedHost,
    alive,
    chord,
    let_leave,
    member,
    messages,
    node_in,
    refused,
    unreachable,
    view_of,
)


def test_a_node_does_not_leave_before_all_that_live_have_its_records(node):
    node.store.put(messages.Record(KEY, 1, "x"))
    digest = {"digest": lambda address: messages.Digest(True)}
    node.host.answers = digest | {"replicate": unreachable}
    assert asyncio.run(node.handoff.hand_over(node.place.view)) is None
    node.host.answers = digest | {"replicate": lambda address: messages.Ack(True)}
    assert asyncio.run(node.handoff.hand_over(view_of(FOUR))) is None  # not the present view
    assert asyncio.run(node.handoff.hand_over(node.place.view)) == 3


def test_a_leaving_node_gives_its_records_away_while_it_still_serves(node):
    node.store.put(messages.Record(KEY, 1, "x"))
    serving = []

    def replicate(address):
        serving.append(node.place.serves(KEY))
        return messages.Ack(True)

    let_leave(node, replicate=replicate)
    assert asyncio.run(node.leave())
    assert serving[:3] == [True] * 3


def test_a_leaving_node_serves_on_after_a_handoff_that_failed(node):
    serving = []

    def digest(address):
        serving.append(node.place.serves(KEY))
        return messages.Digest(accepted=len(serving) > 3)

    node.host.sleep = lambda seconds: asyncio.sleep(0)
    let_leave(node, digest=digest)
    assert asyncio.run(node.leave())
    assert serving == [True] * 6 + [False] * 3


def test_a_request_id_names_the_process_since_two_nodes_may_have_one_id(node):
    done = messages.Outcome(messages.Status.DONE, True, chord.Node(24, "host:24"))
    node.host.answers = {"route": lambda address: done}
    asyncio.run(node.operate(messages.Kind.SAVE, "Kazan", "x"))
    assert node.host.request.request_id.process == node.process != node.place.id


def test_a_node_that_is_just_admitted_when_it_is_told_to_leave_leaves_the_ring():
    node, left = member.Member(ScriptedHost(), "host", 16, "registry"), []

    async def sleep(seconds):
        if node.place.joining:
            node.place.enter(16, view_of(FOUR), 0.0)

    def deregister(address):
        left.append(node.host.request.id)
        return DEPARTED

    node.host.sleep = sleep
    let_leave(node, deregister=deregister)
    node.place.start_joining()
    assert asyncio.run(node.leave())
    assert left == [16]


CHANGED = messages.Departed(False, "the ring has changed", view_of([2, 16, 24], epoch=2))


@pytest.mark.parametrize(
    "answer, has_left",
    [(unreachable, False), (refused, True), (lambda address: CHANGED, False)],
)
def test_a_node_waits_for_a_registry_that_hangs_and_leaves_without_a_dead_one(
    node, answer, has_left
):
    node.host.answers["deregister"] = answer
    assert asyncio.run(node.deregister(node.place.view)) is False
    assert asyncio.run(node.deregister(node.place.view)) is has_left


def test_a_node_that_is_told_to_leave_serves_until_its_registry_answers(node):
    """It may hang for long, and no other node may take over meanwhile."""
    node.host.limit, heartbeats, serving = NOW + 60, [], []

    def heartbeat(address):
        heartbeats.append(node.place.leaving)
        return alive(address) if len(heartbeats) > 5 else unreachable(address)

    def deregister(address):
        serving.append(node.place.serves(KEY))
        return DEPARTED

    let_leave(
        node,
        populate_finger_table=heartbeat,
        grant_lease=lambda address: messages.Ack(True),
        deregister=deregister,
    )
    assert asyncio.run(node.leave())
    assert heartbeats == [False] * 6 and serving == [False]


@pytest.mark.parametrize("restored", [True, False])
def test_a_registry_that_takes_no_view_of_this_ring_is_none_of_its_registries(node, restored):
    """It was started with another m: a node may leave without it, and serve alone."""
    node.host.answers = {
        "populate_finger_table": lambda address: messages.HeartbeatReply(epoch=-1),
        "restore": lambda address: messages.Departed(restored),
        "grant_lease": unreachable,
    }
    asyncio.run(node.heartbeat())
    assert node.place.registry_lost and node.place.registry_hangs == restored


def test_of_two_that_leave_without_a_registry_the_one_with_the_higher_id_is_the_last():
    """So the last one sees that no other is left, and says what goes with it."""
    for id, other in ((16, 24), (24, 16)):
        node = node_in(view_of(FOUR), id)
        handoff = messages.DigestRequest(id, view_of(FOUR), other, other, leaving=True)
        assert node.digest(handoff).accepted
        node.place.exit = Exit.LEAVING
        assert node.digest(handoff).accepted  # the registry orders them
        node.place.contact = Contact.GONE
        assert node.digest(handoff).accepted == (id > other)
        node.place.exit = Exit.GOING
        assert not node.digest(handoff).accepted
        assert node.digest(handoff._replace(leaving=False)).accepted


def test_an_owner_that_has_answered_is_asked_first_in_the_same_view():
    node = node_in(view_of(EXAMPLE), 16)

    def route(address):
        owner = chord.Node(25, "host:25")
        status = messages.Status.DONE if address == owner.address else messages.Status.NEXT
        return messages.Outcome(status, True, owner)

    node.host.answers = {"route": route}
    for _ in range(2):
        asyncio.run(node.operate(messages.Kind.FIND, "Moscow"))
    node.install(view_of(EXAMPLE, epoch=2))
    asyncio.run(node.operate(messages.Kind.FIND, "Moscow"))
    assert node.host.asked == ["host:24", "host:25", "host:25", "host:24", "host:25"]


def test_a_node_that_did_not_answer_is_not_asked_again_until_it_is_heard():
    node, keys = node_in(view_of(EXAMPLE), 16), {25: "Moscow", 26: "9", 31: "149"}
    assert all(chord.key_id(key, 5) == id for id, key in keys.items())

    def route(address):
        if address == "host:24":
            raise messages.Unreachable
        owner = chord.Node(int(address.split(":")[1]), address)
        return messages.Outcome(messages.Status.DONE, True, owner)

    node.host.answers = {"route": route, "install": lambda address: messages.Ack(True)}
    for id in (25, 26):
        assert asyncio.run(node.operate(messages.Kind.FIND, keys[id])).node.id == id
    assert node.host.asked == ["host:24", "host:25", "host:26"]
    asyncio.run(node.lookup._listen(node.lookup.silent[24]))
    asyncio.run(node.operate(messages.Kind.FIND, keys[31]))
    assert node.host.asked[3:] == ["host:24", "host:24", "host:31"]


def test_a_get_gives_a_long_text_more_time_after_the_first_attempt():
    node, timeouts = node_in(view_of(EXAMPLE), 16), []
    call = node.host.call

    async def note_timeout(address, method, request, timeout):
        timeouts.append(round(timeout, 3))
        return await call(address, method, request, timeout)

    def sleep(address):
        node.host.time += timeouts[-1]
        raise messages.Unreachable

    async def pause(seconds):
        node.lookup.silent.clear()
        node.host.time += seconds

    node.host.call, node.host.sleep, node.host.answers = note_timeout, pause, {"route": sleep}
    node.lookup.owners.add(25)
    for kind, expected in ((messages.Kind.GET, [2, 8]), (messages.Kind.FIND, [2, 2, 2])):
        timeouts.clear()
        asyncio.run(node.operate(kind, "Moscow"))
        assert [t for t in timeouts if t > 1][: len(expected)] == expected


def test_a_get_that_is_only_told_to_try_again_gives_no_attempt_more_time():
    node, timeouts = node_in(view_of(EXAMPLE), 16), []

    async def answer(address, method, request, timeout):
        timeouts.append(timeout)
        return messages.Outcome(messages.Status.RETRY)

    node.host.call = answer
    node.lookup.owners.add(25)
    assert asyncio.run(node.operate(messages.Kind.GET, "Moscow")) is None
    assert set(timeouts) == {2.0}


def test_what_is_known_of_another_node_is_not_asked_for_again(node):
    """But what is known of one arc does not do for a larger one."""
    known, asked = {}, []
    other = chord.Node(2, "host:2")

    def digest(address):
        request = node.host.request
        asked.append((request.after, request.since))
        return messages.Digest(True, None, (), (), 7, 5)

    node.host.answers["digest"] = digest
    for after in 16, 16, 20, 8, 8:
        asyncio.run(node.transfer.versions(node.place.view, other, after, 24, known))
    assert asked == [(16, 0), (16, 5), (16, 5), (8, 0), (8, 5)]


def test_long_keys_are_asked_for_in_small_messages(node):
    """Else all of them would be sent again for each part of the records."""
    keys, asked = [f"{n:020000}" for n in range(200)], []

    def fetch(address):
        asked.append(len(node.host.request.keys))
        return messages.Copies(
            2, 1, tuple(messages.Record(k, 1, "") for k in node.host.request.keys)
        )

    node.host.answers["fetch"] = fetch
    versions = dict.fromkeys(keys, 1)
    records = asyncio.run(node.transfer.fetch(chord.Node(2, "host:2"), 1, versions, {}))
    assert len(records) == 200 and max(asked) == 24
