"""Lab 6, the core: log compaction and InstallSnapshot (§7)."""

import copy

import pytest

from labtools.catalog import ROOT
from tests.lab06.core import (
    LOG,
    Entry,
    answer,
    append,
    come_back,
    followed_by,
    leader,
    propose,
    protocol,
    raft,
    save,
    server,
    write_without_1,
)
from tests.lab06.sim_core.disk import write
from tests.support.harness import load

snapshots = load(ROOT / "lab06_raft/core/snapshots.py")


def piece(term, index, values, offset=0, done=True):
    """A piece of the snapshot up to (index, term), sent in that term."""
    return raft.InstallSnapshotRequest(term, 1, index, term, offset, tuple(values), (), done)


def committed(it, *keys):
    """Have a leader commit commands, and compact its log."""
    for call in propose(it, *keys)[: it.quorum - 1]:
        answer(it, call)
    assert it.commit_index == it.log.last_index
    it.compact()


def deliver(it, other, calls):
    """Carry calls and replies between a leader and server 1, until there are no more."""
    todo = [call for call in calls if call.peer == 1]
    while todo:
        call = todo.pop(0)
        snapshot = isinstance(call.request, raft.InstallSnapshotRequest)
        name = "install_snapshot" if snapshot else "append_entries"
        reply = getattr(other, name)(call.request, 0.2)
        save(other)
        getattr(it, name + "_reply")(call, reply, 0.2)
        todo += [call for call in it.take_outbox() if call.peer == 1]


def test_a_long_log_is_compacted_and_a_tenth_stays():
    it = followed_by(1, snapshot_after=20)
    starts = []
    for n in range(2, 57):
        committed(it, str(n))
        starts.append(it.log.snapshot_index)
    assert starts == [0] * 18 + [18] * 18 + [36] * 18 + [54]
    assert (it.log.last_index, len(it.values)) == (56, 55)


def test_a_log_of_large_values_is_compacted_by_its_size():
    it = followed_by(1, snapshot_after_size=100)
    starts = []
    for _ in range(191):  # commands of one byte
        answer(it, propose(it, "k", value="")[0])
        it.compact()
        starts.append(it.log.snapshot_index)
    assert starts == [0] * 99 + [91] * 90 + [181] * 2


@pytest.mark.parametrize(("size", "last", "kept"), [(1, 10_000, 1000), (999_999, 5, 0)])
def test_a_log_is_compacted_by_default_at_10000_entries_or_4_mb(size, last, kept):
    it, _ = leader()  # the entry 1 is its no-op
    for _ in range(2, last):
        it.leadership.propose(Entry(key="k", value="v" * size))
    save(it)
    it.replica.commit(last - 1)
    it.compact()
    assert it.log.snapshot_index == 0
    it.leadership.propose(Entry(key="k", value="v" * size))
    save(it)
    it.replica.commit(last)
    it.compact()
    assert (it.log.snapshot_index, len(it.log.entries)) == (last - kept, kept)


def test_a_log_that_has_become_very_long_is_compacted_in_parts():
    """One save of all would take so long that a leader had to resign."""
    it, _ = leader(snapshot_after=10)
    propose(it, *map(str, range(2, 101)))
    it.replica.commit(100)
    indices = []
    for _ in range(20):
        it.compact()
        it.compact()  # the disk has not taken the first part yet
        if compacted := it.take_unsaved().compacted:
            indices.append((compacted.index, len(compacted.values)))
    assert indices == [(9 * n, 9 - (n == 1)) for n in range(1, 12)]


@pytest.mark.parametrize("limit", ["snapshot_after", "snapshot_after_size"])
def test_a_log_stays_short_though_each_save_takes_more_than_its_limit(limit):
    """On a slow disk much comes in during each save."""
    it, _ = leader(**{limit: 10})
    for _ in range(50):
        for _ in range(30):
            it.leadership.propose(Entry(key="k", value=""))
        unsaved = it.take_unsaved()
        it.compact()  # while it is being saved
        it.mark_saved(unsaved)
        it.replica.commit(it.log.last_index)
    assert len(it.log.entries) < 100


def test_a_small_entry_before_a_huge_one_is_compacted_too():
    it, _ = leader(snapshot_after_size=100)
    for size in (1, 150, 1, 150, 1, 150):
        propose(it, "k", value="v" * size)
        it.replica.commit(it.log.last_index)
        it.compact()
    for _ in range(10):
        save(it)
        it.compact()
    assert it.log.snapshot_index == 7


def test_no_log_is_compacted_while_there_is_no_leader():
    """Votes would wait for the disk."""
    it = server(snapshot_after=10)
    entries = [Entry(1, str(n), "") for n in range(100)]
    it.append_entries(append(1, entries=entries, commit=100), 0.0)
    save(it)
    it.tick(it.deadline)
    it.compact()
    assert it.log.snapshot_index == 0
    it.append_entries(append(2, prev=(100, 1), commit=100), 0.4)
    it.compact()
    assert it.log.snapshot_index > 0


def test_what_is_not_committed_or_not_on_disk_is_not_compacted():
    it = followed_by(1, 2, snapshot_after=1)
    it.compact()
    assert it.log.snapshot_index == 1
    propose(it, "a")
    it.compact()
    assert it.log.snapshot_index == 1
    it = followed_by(1, 2, snapshot_after=1)
    it.leadership.propose(Entry(key="a", value="1"))
    it.leadership.replicate()
    for call in it.take_outbox():
        answer(it, call)
    assert (it.commit_index, it.log.saved_index) == (2, 1)
    it.compact()
    assert it.log.snapshot_index == 1


def test_the_disk_is_told_what_the_compacted_entries_have_changed():
    it = followed_by(1, snapshot_after=4)
    save(it)
    committed(it, "a", "b", "a")
    assert it.take_unsaved().compacted == protocol.Snapshot(4, 1, {"a": "1", "b": "1"}, {})
    assert not it.is_unsaved
    for key, sequence in (("c", 1), ("d", 1), ("e", 2), ("f", 3)):  # the second changes nothing
        it.leadership.propose(Entry(key=key, value="1", client_id=7, sequence=sequence))
    committed(it)
    changes = protocol.Snapshot(8, 1, {"c": "1", "e": "1", "f": "1"}, {7: 3})
    assert it.take_unsaved().compacted == changes
    assert it.replica.outcome(raft.Place(8, 1)) is False  # it is not known any more


def test_a_follower_behind_the_log_gets_the_snapshot_in_pieces_and_then_the_entries():
    it = followed_by(2, snapshot_after=10, batch_size=3)
    write_without_1(it, *(f"{n:02}" for n in range(12)))
    assert it.log.snapshot_index > 0
    propose(it, "last")
    other = server()
    it.call_lost(it.leadership.followers[1].under_way)
    it.tick(it.deadline)
    deliver(it, other, it.take_outbox())
    assert it.commit_index == it.log.last_index
    it.tick(it.deadline)
    deliver(it, other, it.take_outbox())
    assert (other.values, other.commit_index) == (it.values, it.commit_index)
    assert other.log.snapshot_index > 0


def test_a_log_is_compacted_for_as_long_as_a_follower_is_gone():
    it = followed_by(2, snapshot_after=10)
    lengths = []
    for n in range(200):
        if n == 50:  # server 1 is back, and goes before it has a piece of the snapshot
            piece = come_back(it)
            assert isinstance(piece.request, raft.InstallSnapshotRequest)
            it.call_lost(piece)
        write_without_1(it, n)
        lengths.append(len(it.log.entries))
    assert max(lengths) == 9


def test_a_follower_that_has_got_a_snapshot_gets_what_follows_it_from_the_log():
    """The other one answers at once, so the log is long again before the next call."""
    it = followed_by(2, snapshot_after=10, batch_entries=5)
    pieces = 0
    for n in range(60):
        if n == 20:
            slow = come_back(it)
        if n > 20 and n % 3 == 0:  # each call to server 1 takes as long as three writes
            if isinstance(slow.request, raft.InstallSnapshotRequest):
                pieces += 1
                held, done = slow.request.offset + 5, slow.request.done
                it.install_snapshot_reply(slow, raft.InstallSnapshotReply(1, held, done), 0.3)
            else:
                answer(it, slow)
            slow = it.leadership.followers[1].under_way
        if n == 36:  # it has the snapshot, and is busy with it for a moment
            it.call_lost(slow)
        write_without_1(it, f"{n:02}")
        if n == 38:
            it.tick(it.deadline)
            answer(it, next(call for call in it.take_outbox() if call.peer == 1))
            slow = it.leadership.followers[1].under_way
    assert pieces == 4  # of 20 values


@pytest.mark.parametrize("limits, lengths", [({}, [1000, 500]), ({"batch_size": 4}, [4, 4])])
def test_a_piece_of_a_snapshot_is_bounded_by_its_number_of_values_and_by_its_size(limits, lengths):
    values = {f"{n:04}": "" for n in range(1500)} if not limits else dict.fromkeys("abcdefgh", "")
    outgoing = snapshots.Outgoing(protocol.Snapshot(9, 1, values), raft.Limits(**limits))
    first = outgoing.piece(1, 0)
    outgoing.go_on(len(first.values))
    second = outgoing.piece(1, 0)
    assert [len(first.values), len(second.values)] == lengths
    assert (first.done, second.done) == (False, True)


def test_a_follower_that_forgets_its_snapshot_before_the_leader_hears_of_it_gets_another():
    """It has no disk, and is killed right after the last piece."""
    it = followed_by(2, snapshot_after=10)
    write_without_1(it, *(f"{n:02}" for n in range(12)))
    last = come_back(it)
    other = server()
    assert last.request.done and other.install_snapshot(last.request, 0.2).installed
    save(other)
    it.tick(it.deadline)  # a heartbeat overtakes the reply
    deliver(it, other, it.take_outbox())
    it.call_lost(last)
    other = server()
    for _ in range(3):
        it.tick(it.deadline)
        deliver(it, other, it.take_outbox())
    assert other.values == it.values


def test_a_snapshot_is_installed_when_its_last_piece_is_there():
    it = server()
    first, last = piece(2, 9, [("a", "1")], done=False), piece(2, 9, [("b", "2")], 1)
    assert it.install_snapshot(first, 0.1) == (2, 1, False)
    assert it.values == {}
    assert it.deadline == pytest.approx(0.3)
    assert it.install_snapshot(last, 0.1) == (2, 2, True)
    assert (it.values, it.commit_index, it.log.last_index) == ({"a": "1", "b": "2"}, 9, 9)
    assert (it.log.last_term, it.known_leader()) == (2, 1)
    assert it.take_unsaved().installed == protocol.Snapshot(9, 2, {"a": "1", "b": "2"}, {})


def test_a_piece_that_is_late_or_doubled_is_answered_with_what_is_there():
    it = server()
    first, last = piece(2, 9, [("a", "1")], done=False), piece(2, 9, [("b", "2")], 1)
    assert it.install_snapshot(last, 0.1) == (2, 0, False)
    assert it.install_snapshot(first, 0.1) == (2, 1, False)
    assert it.install_snapshot(first, 0.1) == (2, 1, False)
    assert it.install_snapshot(last, 0.1) == (2, 2, True)
    assert it.install_snapshot(last, 0.1) == (2, 0, True)
    assert it.values == {"a": "1", "b": "2"}


@pytest.mark.parametrize("other", [piece(2, 8, [("b", "2")], 1), piece(3, 9, [("b", "2")], 1)])
def test_pieces_of_two_snapshots_or_leaders_are_never_mixed(other):
    it = server()
    it.install_snapshot(piece(2, 9, [("a", "1")], done=False), 0.1)
    assert it.install_snapshot(other, 0.1)[1:] == (0, False)
    assert it.values == {}


def test_a_snapshot_that_is_older_than_what_is_committed_changes_nothing():
    it = server(log=LOG, term=2)
    it.append_entries(append(2, (3, 2), commit=3), 0.0)
    assert it.install_snapshot(piece(2, 3, [("z", "9")]), 0.0) == (2, 0, True)
    assert it.values == {"a": "1", "b": "2", "c": "3"}


def test_a_snapshot_of_an_older_leader_is_refused():
    it = server(term=5)
    assert it.install_snapshot(piece(4, 9, [("a", "1")]), 0.1) == (5, 0, False)
    assert (it.deadline, it.values) == (0.2, {})


def test_entries_after_an_installed_snapshot_stay_if_they_match_it():
    it = server(log=LOG, term=3)
    it.install_snapshot(raft.InstallSnapshotRequest(3, 1, 2, 1, 0, (("a", "9"),), (), True), 0.0)
    assert (it.log.snapshot_index, it.log.entries) == (2, LOG[2:])
    assert it.take_unsaved()[2:6] == (protocol.Snapshot(2, 1, {"a": "9"}, {}), 3, LOG[2:], None)
    it = server(log=LOG, term=3)
    it.install_snapshot(raft.InstallSnapshotRequest(3, 1, 2, 2, 0, (("a", "9"),), (), True), 0.0)
    assert (it.log.snapshot_index, it.log.entries) == (2, [])


def test_entries_that_are_in_the_snapshot_already_are_skipped():
    it = server()
    it.install_snapshot(raft.InstallSnapshotRequest(2, 1, 2, 1, 0, (("a", "1"),), (), True), 0.0)
    late = append(2, (0, 0), [*LOG[:2], Entry(2, "c", "3")], commit=3)
    assert it.append_entries(late, 0.0).success
    assert (it.log.entries, it.commit_index) == ([Entry(2, "c", "3")], 3)
    assert it.append_entries(append(2, (0, 0), LOG[:1]), 0.0).success
    assert it.log.last_index == 3


def test_a_read_is_confirmed_although_the_entry_that_began_the_term_is_compacted():
    it = followed_by(1, snapshot_after=1)
    it.compact()
    assert it.log.entries == []
    read = it.start_read(0.3)
    answer(it, it.take_outbox()[0])
    assert it.is_confirmed(read)


def test_a_restart_from_the_disk_finds_snapshot_and_log():
    it, calls = leader(snapshot_after=4)
    disk, take_unsaved = raft.Saved(1, 0, log=it.log.entries[:]), it.take_unsaved

    def write_unsaved():
        unsaved = take_unsaved()
        write(disk, unsaved)
        return unsaved

    it.take_unsaved = write_unsaved
    answer(it, calls[0])
    for key in "abcdef":
        committed(it, key)
    save(it)
    again = raft.Raft(0, range(3), lambda: 0.2, 0.0, copy.deepcopy(disk))
    assert again.log.snapshot_index == it.log.snapshot_index > 0
    assert (again.log.entries, again.log.last_index) == (it.log.entries, it.log.last_index)
    assert (again.log.saved_index, again.commit_index) == (it.log.last_index, it.log.snapshot_index)
    again.append_entries(append(1, (7, 1), commit=7, leader=1), 0.0)
    assert again.values == it.values
