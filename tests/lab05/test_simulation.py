"""Lab 5 in virtual time: whatever befalls a ring, it answers as one dictionary would."""

import os
import subprocess
import sys

import pytest

from labtools.catalog import ROOT
from tests.lab05.sim import messages, processes, store
from tests.lab05.sim.faults import hang, join, leave, nothing
from tests.lab05.sim.processes import start
from tests.lab05.sim.ring import Ring
from tests.lab05.sim.scenarios import QUIET, play, scenario
from tests.support.seeds import seeds

SEEDS = seeds(8)
DROPPED_WHILE_LEAVING = 706  # With this seed, a node is dropped while it leaves.
UNDER_LOAD = (
    "everything",
    "joins and leaves",
    "a bad network",
    "two crashes at once",
    "hanging nodes",
    "a registry killed and restarted",
    "one-way cuts",
    "links that reject",
    "slow transfers",
    "two rings",
)


@pytest.mark.parametrize("name", UNDER_LOAD)
def test_a_ring_under_load_answers_as_one_dictionary_and_becomes_whole_again(name):
    scenario(name, 0)


@pytest.mark.slow
@pytest.mark.parametrize("name", UNDER_LOAD)
@pytest.mark.parametrize("seed", range(1, 8))
def test_a_ring_under_load_does_so_with_further_seeds(seed, name):
    scenario(name, seed)


@pytest.mark.slow
@pytest.mark.parametrize("seed", [*range(8), DROPPED_WHILE_LEAVING])
def test_writes_in_doubt_are_decided_once_and_for_all(seed):
    scenario("writes in doubt", seed)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(4))
def test_faults_that_overlap_lose_nothing_as_long_as_two_nodes_at_most_are_away(seed):
    scenario("storm", seed)
    scenario("storm on one key", seed)


@pytest.mark.parametrize("seed", SEEDS)
def test_an_operation_that_is_asked_for_again_is_done_once_whatever_came_in_between(seed):
    scenario("many at one key", seed)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(8))
def test_removed_keys_stay_removed_when_their_tombstones_are_swept_away(seed, monkeypatch):
    monkeypatch.setattr(store, "TOMBSTONE_TIMEOUT", 8.0)  # longer than any node hangs
    ring = play(seed, [join, leave, hang], QUIET, peace=40)
    tombstones = [
        record
        for process in ring.nodes()
        for record in process.rules.store.records.values()
        if record.text is None
    ]
    assert tombstones == []


@pytest.mark.parametrize("seed", SEEDS[:4])
def test_a_ring_of_one_of_two_and_of_all_ids_works(seed):
    for nodes, m in ((1, 3), (2, 3), (8, 3)):
        play(seed, [nothing], QUIET, nodes=nodes, m=m, length=5)


def settled_ring(seed, nodes):
    ring = Ring(seed, **QUIET)
    for _ in range(nodes):
        ring.start_node()
        ring.run(ring.sim.now + 1)
    ring.run(ring.sim.now + 5)
    return ring


def longest_find(ring, entries, gone):
    """Ask every entry for a key of each id that is not owned by `gone`; return the longest time."""
    keys = [key for key in ring.key_of.values() if not gone.rules.place.owns(key)]
    times = []

    async def ask(entry):
        for key in keys:
            begun = ring.sim.now
            outcome = await entry.rules.operate(messages.Kind.FIND, key)
            assert outcome is not None, f"{key} through {entry.rules.place.id}"
            times.append(ring.sim.now - begun)

    questions = [start(ask(entry)) for entry in entries]
    while not all(question.done for question in questions):
        ring.run(ring.sim.now + 0.01)
    return max(times)


@pytest.mark.parametrize("seed", seeds(5))
def test_a_hung_node_is_gone_around_after_a_third_of_a_second_and_remembered(seed):
    ring = settled_ring(seed, 8)
    gone, *entries = ring.nodes()
    gone.paused = True
    assert longest_find(ring, entries, gone) < 0.5
    assert longest_find(ring, entries, gone) < 0.1
    assert gone.rules.place.id in ring.registry.rules.view.by_id  # all of this before the verdict
    ring.close()


@pytest.mark.parametrize("seed", seeds(5))
def test_a_node_that_is_heard_again_is_asked_again(seed):
    ring = settled_ring(seed, 8)
    gone, *entries = ring.nodes()
    gone.paused = True
    ring.run(ring.sim.now + 0.1)
    assert longest_find(ring, entries[:1], gone) < 0.5
    gone.resume()
    ring.run(ring.sim.now + 2)
    assert not any(entry.rules.lookup.silent for entry in entries)
    ring.close()


@pytest.mark.parametrize("end", ["kill", "leave"])
@pytest.mark.parametrize("seed", seeds(3))
def test_without_a_registry_the_keys_behind_a_dead_node_are_found(seed, end):
    ring = settled_ring(seed, 6)
    gone, *entries = ring.nodes()
    ring.registry.kill()
    ring.run(ring.sim.now + 1)
    if end == "kill":
        gone.kill()
    else:
        ring.stop_node(gone)
    ring.run(ring.sim.now + 2.5)
    assert longest_find(ring, entries, gone) < 0.1
    ring.close()


def time_to_find_all(ring, entry):
    """Ask a node for a key of each id, one after the other; return the time for all of them."""
    begun = ring.sim.now
    for key in ring.key_of.values():
        assert outcome_of(ring, entry.rules.operate(messages.Kind.FIND, key)) is not None, key
    return ring.sim.now - begun


@pytest.mark.parametrize("seed", seeds(3))
def test_all_keys_are_found_soon_after_two_neighbours_have_died(seed):
    ring = settled_ring(seed, 6)
    entry, *_, one, other = sorted(ring.nodes(), key=lambda node: node.rules.place.id)
    one.kill()
    other.kill()
    assert time_to_find_all(ring, entry) < 5
    ring.close()


def test_no_find_waits_for_a_registry_that_has_died():
    ring = settled_ring(0, 3)
    ring.registry.kill()
    ends = ring.sim.now + 4  # s, longer than its lease
    while ring.sim.now < ends:
        assert time_to_find_all(ring, ring.nodes()[0]) < 2
    ring.close()


def assert_all_are(ring, text, entry):
    """Ask a node for a key of each id; each must have this text."""
    for key in ring.key_of.values():
        found = outcome_of(ring, entry.rules.operate(messages.Kind.GET, key))
        assert found and (found.success, found.text) == (True, text), key


@pytest.mark.slow
@pytest.mark.parametrize("newcomers", [1, 5, 9])  # with 9 the new ring has the higher epoch
@pytest.mark.parametrize("seed", seeds(3))
def test_two_rings_of_one_registry_stay_apart_until_one_of_them_has_left(seed, newcomers):
    """It was started again while it was cut off from all nodes, and has admitted others since."""
    ring = settled_ring(seed, 6)
    ring.check_owners = lambda: None  # each ring has its own
    old = ring.nodes()
    ring.registry.kill()
    ring.run(ring.sim.now + 1)
    for node in old:
        ring.net.cut(node.address, ring.registry.address)
        ring.net.cut(ring.registry.address, node.address)
    ring.start_registry()
    new = [ring.start_node() for _ in range(newcomers)]
    ring.run(ring.sim.now + 20)
    for text, entry in ("old", old[0]), ("new", new[0]):
        for key in ring.key_of.values():
            assert outcome_of(ring, entry.rules.operate(messages.Kind.SAVE, key, text)).success
    ring.net.heal()
    ring.run(ring.sim.now + 20)
    assert_all_are(ring, "old", old[0])
    assert_all_are(ring, "new", new[0])
    for node in new:
        ring.stop_node(node)
    ring.run(ring.sim.now + 10)
    assert not any(node.alive for node in new)
    ring.start_node()
    ring.run(ring.sim.now + 20)
    assert ring.is_whole() and len(ring.nodes()) == 7
    assert_all_are(ring, "old", old[0])
    ring.close()


def test_a_single_node_of_an_old_ring_that_wakes_up_takes_no_key_from_the_new_one():
    ring = settled_ring(0, 6)
    ring.check_owners = lambda: None  # there are two rings for a moment
    sleepers = ring.nodes()
    for node in sleepers:
        node.paused = True
    ring.registry.kill()
    ring.run(ring.sim.now + 1)
    ring.start_registry()
    new = [ring.start_node() for _ in range(5)]
    ring.run(ring.sim.now + 20)
    keys = list(ring.key_of.values())
    for key in keys:
        assert outcome_of(ring, new[0].rules.operate(messages.Kind.SAVE, key, "new")).success
    sleepers[0].resume()
    ring.run(ring.sim.now + 20)
    for key in keys:
        assert outcome_of(ring, new[0].rules.operate(messages.Kind.FIND, key)).success, key
    ring.close()


REPLAY = """
from tests.lab05.sim.scenarios import scenario
ring = scenario("a bad network", 4)
print(ring.sim.now, *map(str, ring.history))
"""


@pytest.mark.slow
def test_a_seed_replays_in_every_process():
    """Python draws the hashes of strings anew for each, and with them the order of sets."""
    histories = set()
    for seed in "1", "2":
        environment = {**os.environ, "PYTHONHASHSEED": seed}
        command = [sys.executable, "-c", REPLAY]
        histories.add(subprocess.check_output(command, cwd=ROOT, env=environment, text=True))
    assert len(histories) == 1


def leave_all(seed, nodes):
    """End a ring and its registry at the same moment; return what the nodes say of their heirs."""
    ring, have_heirs = settled_ring(seed, nodes), []

    async def leave(process):
        await process.sleep(ring.random.uniform(0, 0.02))
        have_heirs.append(await process.rules.leave())
        process.kill()

    for process in ring.nodes():
        start(leave(process))
    ring.sim.after(ring.random.uniform(0, 0.02), ring.registry.kill)
    ring.run(ring.sim.now + 20)
    ring.close()
    return have_heirs


@pytest.mark.parametrize("nodes, first", [(2, 0), (2, 100), (4, 250)])
def test_the_last_of_all_that_leave_without_a_registry_knows_that_it_is_the_last(nodes, first):
    """As when Ctrl-C ends a whole ring in one terminal."""
    for seed in range(first, first + (100 if nodes == 2 else 20)):
        assert leave_all(seed, nodes).count(False) == 1, f"seed {seed}"


def outcome_of(ring, operation):
    future = start(operation)
    while not future.done:
        ring.run(ring.sim.now + 0.01)
    return future.value


def test_writes_at_nodes_that_have_yet_to_join_are_told_apart():
    ring = settled_ring(0, 1)
    (member,) = ring.nodes()
    ring.registry.kill()
    newcomers = [ring.start_node() for _ in range(2)]
    saves = [start(n.rules.operate(messages.Kind.SAVE, "key", n.address)) for n in newcomers]
    ring.run(ring.sim.now + 1)
    assert ring.nodes() == [member] and not any(save.done for save in saves)
    ring.start_registry()
    ring.run(ring.sim.now + 10)
    saved = [save.value.success for save in saves]
    assert sorted(saved) == [False, True]
    get = member.rules.operate(messages.Kind.GET, "key")
    assert outcome_of(ring, get).text == newcomers[saved.index(True)].address
    ring.close()


def test_a_node_that_joins_as_the_last_one_leaves_has_all_its_keys_or_none():
    """It has copied them before one was removed."""
    seen = set()
    for seed in range(60):
        ring = settled_ring(seed, 1)
        (last,) = ring.nodes()
        for key in "removed", "kept":
            assert outcome_of(ring, last.rules.operate(messages.Kind.SAVE, key, "text")).success
        newcomer = ring.start_node()
        ring.run(ring.sim.now + ring.random.uniform(0, 0.1))
        assert outcome_of(ring, last.rules.operate(messages.Kind.REMOVE, "removed")).success
        has_heirs = outcome_of(ring, last.rules.leave())
        last.kill()
        ring.run(ring.sim.now + 10)
        find = [newcomer.rules.operate(messages.Kind.FIND, key) for key in ("removed", "kept")]
        seen.add((has_heirs, *(outcome_of(ring, each).success for each in find)))
        ring.close()
    assert seen == {(True, False, True), (False, False, False)}


@pytest.mark.parametrize("also", ["leaves", "hangs", "joins"])
def test_a_leaving_node_serves_until_others_have_its_keys_whatever_happens_meanwhile(
    also, monkeypatch
):
    monkeypatch.setattr(processes, "SIZED", ("records",))
    ring = settled_ring(0, 8)
    for k, key in ring.key_of.items():
        for node in ring.registry.rules.view.replica_set(k):
            ring.processes[node.address].rules.store.put(messages.Record(key, 1, "text"))
    leaver, _, _, _, other, entry, *_ = sorted(ring.nodes(), key=lambda p: p.rules.place.id)
    keys = [key for key in ring.key_of.values() if leaver.rules.place.owns(key)]
    ring.delay_of_each = 0.2  # s, so a handoff takes long
    times = []

    async def ask():
        while leaver.alive:
            for key in keys:
                begun = ring.sim.now
                outcome = await entry.rules.operate(messages.Kind.FIND, key)
                assert outcome.success
                times.append(ring.sim.now - begun)

    asking = start(ask())
    ring.stop_node(leaver)
    ring.run(ring.sim.now + 0.2)
    if also == "leaves":
        ring.stop_node(other)
    elif also == "joins":
        ring.start_node()
    else:
        other.paused = True
    while not asking.done:
        ring.run(ring.sim.now + 0.1)
    assert max(times) < 1.0
    ring.close()
