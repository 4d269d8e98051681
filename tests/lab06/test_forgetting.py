"""Lab 6, the core without --data-dir: a server among others that were restarted with nothing."""

import pytest

from labtools.catalog import ROOT
from tests.lab06.core import LOG, Entry, SwapEntry, append, protocol, raft, server, vote
from tests.support.harness import load

rules = load(ROOT / "lab06_raft/core/memory_guard.py")
reports = load(ROOT / "lab06_raft/core/memory_reports.py")
NOW = 500  # the time of day


class Guarded:
    """Server 0 of three, which has committed LOG if it is told its history."""

    def __init__(self, history=None, **limits):
        self.core = server(**limits)
        self.warnings = []
        self.guard = rules.MemoryGuard(self.core, lambda: NOW, self.warnings.append)
        if history is not None:
            self.receive(vote(2, last_index=3, last_term=2), report(history))
            self.receive(append(2, (0, 0), LOG, commit=3), report(history))
            self.core.mark_saved(self.core.take_unsaved())
            self.core.compact()
            assert self.core.commit_index == 3

    def receive(self, request, headers):
        """Return the core's reply, or None if the guard does not admit the request."""
        self.guard.reconcile_request(request, headers, 0.0)
        if not self.guard.admits_request(request, headers):
            self.guard.turn_away(request, headers, 0.0)
            return None
        receivers = {
            protocol.RequestVoteRequest: self.core.request_vote,
            protocol.AppendEntriesRequest: self.core.append_entries,
            protocol.InstallSnapshotRequest: self.core.install_snapshot,
        }
        reply = receivers[type(request)](request, 0.0)
        self.guard.note_answered(request, headers, 0.0)
        return reply

    def has_started_over(self):
        is_empty = (self.core.commit_index, self.core.values, self.core.log.last_index) == (
            0,
            {},
            0,
        )
        assert len(self.warnings) == is_empty
        return is_empty


def report(history, has_write=True, log_end=(2, 3)):
    """Return the headers of a server that remembers this history."""
    sender = reports.Report(True, True, reports.History(has_write, history), log_end)
    return protocol.Headers(memory=sender)


PLAIN = protocol.Headers()


@pytest.mark.parametrize("request_", [vote(1), append(1), append(9)])
@pytest.mark.parametrize(
    "headers, starts_over",
    [
        (report(200), True),
        (report(100), False),
        (report(50), False),
        (report(200, has_write=False), False),
    ],
)
def test_only_a_later_history_with_a_write_replaces_one_whatever_the_terms(
    request_, headers, starts_over
):
    old = Guarded(100)
    old.receive(request_, headers)
    assert old.has_started_over() == starts_over


def test_the_leader_of_an_earlier_history_is_not_followed():
    new = Guarded(100)
    assert new.receive(append(9, (3, 2), [Entry(9)]), report(50)) is None
    assert (new.core.leader_id, new.core.log.last_index) == (None, 3)


@pytest.mark.parametrize("commit", [0, 1])
@pytest.mark.parametrize(
    "entry, is_write",
    [
        (Entry(2), False),
        (Entry(2, "a", "1"), True),
        (SwapEntry(2, "a", "1", 7, 1, compares=True), True),
        (SwapEntry(2, "a", "1", 7, 1, compares=True, expected="0"), False),
        (SwapEntry(2, "a", "", 7, 1, compares=True, deletes=True), False),
        (SwapEntry(2, "a", deletes=True), False),
    ],
)
def test_only_a_command_that_changes_a_value_counts_as_a_write(entry, is_write, commit):
    new = Guarded()
    leader = report(100, has_write=False)
    new.receive(vote(2), leader)
    new.receive(append(2, (0, 0), [entry], commit), leader)
    assert new.guard.headers(None).memory.history == (is_write, 100)


@pytest.mark.parametrize("log_end, is_followed", [((2, 3), True), ((2, 2), False), ((1, 9), False)])
def test_a_caretaker_is_followed_unless_its_log_is_worse_and_changes_no_log(log_end, is_followed):
    old = Guarded(100)
    heartbeat = append(5)._replace(is_caretaker=True)
    reply = old.receive(heartbeat, report(100, log_end=log_end))
    assert bool(reply) == bool(old.guard.reason_to_wait) == is_followed
    assert (old.core.current_term, old.core.log.last_index, old.warnings) == (5, 3, [])


def test_a_question_for_the_term_gets_no_vote():
    new = Guarded()
    assert new.receive(vote(0), report(100)) == (0, False)
    assert new.core.voted_for is None


@pytest.mark.parametrize(
    "request_",
    [
        append(5, (3, 4), [Entry(5)]),  # the log ends with (3, 2)
        append(5, (1, 1), [Entry(1), Entry(4), Entry(5)]),
        append(5, (3, 4)),
        append(5, (0, 0), [Entry(3)]),
        append(5, (1, 3)),
        raft.InstallSnapshotRequest(5, 1, 3, 4, 0, (("a", "9"),), (), True),
        raft.InstallSnapshotRequest(5, 1, 2, 3, 0, (("a", "9"),), (), True),
    ],
)
@pytest.mark.parametrize("snapshot_after", [3, 100])
def test_a_server_starts_over_when_its_leader_lacks_committed_entries(request_, snapshot_after):
    """A plain leader names no history, so only its entries can show that."""
    old = Guarded(100, snapshot_after=snapshot_after)
    old.guard.reconcile_request(request_, PLAIN, 0.0)
    assert old.has_started_over()
    assert old.receive(append(5, (0, 0), [LOG[0], Entry(5)], commit=2), PLAIN).success
    assert (old.core.commit_index, old.core.values) == (2, {"a": "1"})


def test_a_snapshot_that_the_log_continues_changes_nothing():
    old = Guarded(100, snapshot_after=3)
    piece = raft.InstallSnapshotRequest(5, 1, 2, 2, 0, (("a", "9"),), (), True)
    assert old.core.log.snapshot_index == 3
    assert old.receive(piece, report(100, log_end=(5, 4))).installed
    assert not old.has_started_over()
