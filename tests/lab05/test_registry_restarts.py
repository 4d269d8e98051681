"""Lab 5, a registry that starts again: it learns the ring from the nodes, and from other rings."""

import random

from tests.lab05.example import EXAMPLE
from tests.lab05.parts import (
    FakeHost,
    admit,
    advance,
    ask,
    chord,
    ids,
    membership,
    messages,
    view_of,
)


def test_a_restarted_registry_takes_the_newest_view_that_it_is_offered(registry):
    newest = view_of(EXAMPLE, epoch=9)
    assert registry.restore(view_of(EXAMPLE[:5], epoch=8)).success
    assert registry.restore(newest).success
    assert registry.restore(view_of(EXAMPLE[:4], epoch=7)).success
    for id in EXAMPLE:
        ask(registry, id)
    advance(registry, 1.5)
    assert registry.view.members == newest.members and registry.view.epoch >= membership.LIFE
    assert not registry.restore(chord.View(10**8, 6)).success  # of a ring of another size


def test_a_registry_with_another_m_admits_no_node_while_those_of_the_old_ring_live(registry):
    """They would join the new ring one by one, and lose keys."""
    for _ in range(20):
        reply = registry.restore(chord.View(10, 6))
        assert not reply.success and "m=6" in reply.message
        assert advance(registry, 1) == [] and not registry.open
    tick = registry.tick
    registry.tick = lambda: registry.restore(chord.View(10, 6)) and tick()
    reply = admit(registry, 1, prepare=True)
    assert reply.id == -1 and "earlier ring" in reply.reason
    registry.tick = tick
    advance(registry, 4)
    assert registry.open


def test_a_restarted_registry_changes_nothing_until_all_nodes_have_told_what_they_know(registry):
    registry.restore(view_of(EXAMPLE, epoch=9))
    for id in EXAMPLE[:5]:
        ask(registry, id)
    behind = messages.Heartbeat(25, "host:25", epoch=10)  # it knows a newer view: not yet told
    assert registry.populate_finger_table(behind).epoch == -1  # an epoch of -1 gives no lease
    advance(registry, 1.5)
    assert not registry.deregister(messages.Departure(24)).success
    assert not registry.open
    registry.restore(view_of(EXAMPLE[1:], epoch=10))
    ask(registry, 25)
    registry.tick()
    assert registry.open and ids(registry.view.members) == EXAMPLE[1:]
    assert not registry.all_in_sync()  # no node is admitted until all know the new life's epoch
    for id in EXAMPLE[1:]:
        ask(registry, id)
    assert registry.all_in_sync()


def test_registries_that_follow_the_same_one_use_different_epochs():
    lives = []
    for port in (7, 8):
        host = FakeHost()
        host.draw_identity = lambda life=port: random.Random(life).getrandbits(62)
        registry = host.registry = membership.Membership(host, 5)
        registry.restore(view_of(EXAMPLE, epoch=9, ring=3))
        for id in EXAMPLE:
            ask(registry, id)
        advance(registry, 1.5)
        assert registry.view.ring == 3
        lives.append({registry.view.epoch, admit(registry, port).view.epoch})
    assert len(lives[0] | lives[1]) == 4


def test_a_registry_without_nodes_of_its_own_goes_on_as_the_ring_that_it_learns_of(registry):
    advance(registry, 1.5)
    assert registry.open
    assert registry.restore(view_of([2, 16], epoch=9, ring=3)).success
    assert (registry.view.ring, ids(registry.view.members)) == (3, [2, 16])


def test_a_registry_whose_nodes_have_left_takes_another_ring(registry):
    id = admit(registry, 7).id
    ask(registry, id)
    assert registry.deregister(messages.Departure(id)).success
    assert registry.restore(view_of([2, 16], ring=registry.view.ring + 1)).success
    assert ids(registry.view.members) == [2, 16]


def test_a_node_of_another_ring_is_not_taken_for_the_one_with_its_id_and_address(registry):
    admit(registry, 7)
    view = registry.view
    other = messages.Heartbeat(24, "host:7", view.epoch, view.epoch, view.ring + 1)
    assert not registry.populate_finger_table(other).known


def test_a_registry_with_nodes_takes_no_other_ring_and_says_when_it_will(registry):
    admit(registry, 7)
    before = registry.view
    reply = registry.restore(view_of([2, 16], epoch=9, ring=before.ring + 1))
    assert not reply.success and "stop the nodes that get_info lists" in reply.message
    assert registry.view is before


def test_a_registry_sends_its_view_to_a_node_of_another_ring_in_the_same_epoch(registry):
    admit(registry, 1)
    question = messages.Heartbeat(24, "host:1", registry.view.epoch, 0, registry.view.ring + 1)
    assert registry.populate_finger_table(question).view == registry.view


def test_a_restarted_registry_waits_no_longer_for_a_node_than_for_any_other(registry):
    registry.restore(view_of(EXAMPLE, epoch=9))
    dropped = []
    for _ in range(7):
        for id in EXAMPLE[:5]:
            ask(registry, id)
        dropped += advance(registry, 0.5)
    assert registry.open and dropped == [25]
