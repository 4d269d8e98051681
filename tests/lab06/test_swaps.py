"""Lab 6's core with entries that compare or delete: their results, the disk, plain followers."""

import random
from contextlib import closing

from tests.lab06.core import Entry, SwapEntry, answer, leader, propose, raft
from tests.lab06.disks import MEMBERS, Disk
from tests.lab06.test_state_machine import state_machine


def test_a_session_keeps_the_results_of_its_last_500_numbers():
    machine = state_machine.StateMachine({}, {})
    for index, sequence in enumerate([1, 3, 1], 1):
        machine.apply(index, SwapEntry(1, "k", "", 7, sequence, compares=True))
    for last, first_result in (500, True), (501, None):
        machine.apply(last, Entry(1, "k", "", 7, last))
        results = [machine.result(7, n) for n in (1, 2, 3, last, last + 1)]
        assert results == [first_result, None, False, None, None]
    machine.apply(502, Entry(1, "k", "", 7, 2**62))
    assert machine.results == {}


def test_the_results_go_with_a_forgotten_session(monkeypatch):
    monkeypatch.setattr(state_machine, "MAX_SESSIONS", 1)
    machine = state_machine.StateMachine({}, {})
    for client in 1, 2:
        machine.apply(client, SwapEntry(1, "k", "", client, 1, deletes=True))
    assert list(machine.results) == [2]


def test_after_each_compaction_the_disk_gives_the_same_values_and_results(tmp_path):
    pick = random.Random(0).choice
    texts = ["", "x"]
    core = raft.Raft(0, [0], lambda: 0.2, 0.0, limits=raft.Limits(snapshot_after=10))
    core.tick(core.deadline)
    core.replica.peer_versions = {1: 0, 2: 3}
    with closing(Disk(tmp_path, 0, MEMBERS)) as disk:
        for n in range(2, 150):
            write = pick(["a", "b", "long" * 60]), pick(texts), pick([7, 8]), pick([n, n, n - 1])
            compare = SwapEntry(0, *write, True, pick([None, *texts]), pick([False, True]))
            commands = [Entry(0, *write), compare, SwapEntry(0, *write, deletes=True)]
            core.leadership.propose(pick(commands))
            if n % 7 == 0:
                core.compact()
                unsaved = core.take_unsaved()
                disk.save(unsaved)
                core.mark_saved(unsaved)
                restarted = raft.Replica(disk.load(), raft.Limits())
                restarted.commit(core.commit_index)
                assert restarted.snapshot() == core.replica.snapshot()
                assert restarted.peer_versions == {1: 0, 2: 3}
    assert restarted.log.snapshot_index > 100


def test_a_plain_follower_is_offered_a_snapshot_in_place_of_a_swap_once_that_is_committed():
    core, (to_full, to_plain) = leader()
    core.replica.peer_versions = {to_full.peer: 1, to_plain.peer: 0}
    core.leadership.propose(SwapEntry(0, "k", "1", 7, 1, compares=True))
    propose(core, "later")
    assert answer(core, to_plain) == []
    answer(core, *answer(core, to_full))
    (call,) = propose(core)
    assert (call.peer, call.request.values) == (to_plain.peer, (("k", "1"), ("later", "1")))


def test_a_follower_gets_no_swap_before_it_has_answered_even_if_it_is_thought_to_know_them():
    core, (to_full, to_silent) = leader()
    core.replica.peer_versions = {to_full.peer: 1, to_silent.peer: 1}
    core.leadership.propose(SwapEntry(key="k", client_id=7, sequence=1, deletes=True))
    calls = propose(core) + answer(core, to_full)
    core.call_lost(to_silent)
    core.leadership.broadcast()
    calls += core.take_outbox()
    assert {call.peer for call in calls} == {to_full.peer, to_silent.peer}
    assert {call.peer for call in calls if call.request.entries} == {to_full.peer}
