"""Lab 6, the core: what a leader does while it sends a snapshot to a follower (§7)."""

from tests.lab06.core import answer, come_back, followed_by, propose, raft, write_without_1


def test_heartbeats_go_on_while_a_snapshot_is_under_way():
    it = followed_by(2, snapshot_after=1)
    it.compact()
    assert isinstance(come_back(it).request, raft.InstallSnapshotRequest)
    for _ in range(3):
        it.tick(it.deadline)
        assert [type(call.request) for call in it.take_outbox()] == [raft.AppendEntriesRequest] * 2


def test_the_log_keeps_what_follows_a_snapshot_under_way_up_to_a_limit():
    it = followed_by(2, snapshot_after=5)
    write_without_1(it, *range(4))
    sent = come_back(it).request
    kept = []
    for n in range(4, 80):
        write_without_1(it, n)
        kept.append(it.log.snapshot_index)
    assert sent.last_included_index == 5
    assert kept[:50] == [5] * 49 + [10]  # the limit is ten times snapshot_after
    assert kept[-1] > 40


def test_a_snapshot_under_way_goes_on_though_the_log_begins_behind_it():
    it = followed_by(2, snapshot_after=1, batch_size=3)
    write_without_1(it, *range(4))
    sent = come_back(it)
    write_without_1(it, *range(4, 12))
    assert it.log.snapshot_index == sent.request.last_included_index == 5
    it.install_snapshot_reply(sent, raft.InstallSnapshotReply(1, 2), 0.3)
    (following,) = it.take_outbox()
    assert (following.request.last_included_index, following.request.offset) == (5, 2)


def test_large_values_do_not_pile_up_in_the_log_while_a_snapshot_is_under_way():
    it = followed_by(2, snapshot_after_size=100)
    for n in range(200):
        answer(it, propose(it, f"{n:03}", value="x" * 50)[-1])
        if n == 5:
            assert come_back(it).request.last_included_index
        it.compact()
        assert it.log.size(it.log.snapshot_index + 1, it.log.last_index) <= 40 * 100 + 53
    assert it.leadership.followers[1].outgoing


def test_a_snapshot_that_arrived_is_released_although_its_last_reply_is_lost():
    it = followed_by(2, snapshot_after=5)
    write_without_1(it, *range(4))
    piece = come_back(it)
    it.tick(it.deadline)
    heartbeat = next(call for call in it.take_outbox() if call.peer == 1)
    it.call_lost(piece)  # it was installed, but the answer took too long
    answer(it, heartbeat)
    assert it.leadership.followers[1].outgoing is None
    write_without_1(it, *range(4, 80))  # then it is silent, and the log does not grow without end
    assert it.log.snapshot_index > 40
