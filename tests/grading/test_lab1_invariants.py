"""Lab 1 of version 1.2.0: its invariants fail only with proof, and its losses can be survived."""

import random
from types import SimpleNamespace

import pytest

from labtools.author import Datagram, History
from labtools.compat.udp import invariants
from labtools.compat.udp.invariants import Ended, GaveUp, Saved
from labtools.compat.udp.trials import Schedule
from labtools.grading.harness.network import Network

START = b"s | 0 | a | 4"
FIRST = b"d | 1 | ab"
SECOND = b"d | 2 | cd"


def up(data, lane="client", **more):
    return Datagram(data, **{"began": 1.0, **more}, sender=lane, receiver="server")


def down(data, lane="client", **more):
    return Datagram(data, **{"began": 1.0, **more}, sender="server", receiver=lane)


def judged(**file):
    saved = Saved(sender="server", name="a", pieces=[b"ab", b"cd"], **file)
    return invariants.acknowledged_files_are_whole(History([saved]))


WRONG_FILES = [
    (b"abab", None, False, True),
    (b"ab", None, True, True),
    (b"ab", None, False, False),
    (b"ab\0\0", None, False, False),
    (b"wxyz", b"wxyz", True, False),
    (b"abyz", b"wxyz", False, False),
    (b"wxyzabcd", b"wxyz", True, True),
]


@pytest.mark.parametrize(
    "found, older, is_final, is_corrupt", [(b"abcd", None, True, False), *WRONG_FILES]
)
def test_a_file_that_may_still_be_written_is_not_corrupt(found, older, is_final, is_corrupt):
    assert bool(judged(found=found, older=older, is_final=is_final)) == is_corrupt


def test_the_picture_marks_the_pieces_that_are_out_of_place():
    boxes = judged(found=b"ababx").picture.rows["saved"]
    assert [(box.text, box.marked) for box in boxes] == [("1", False), ("1", True), ("?", True)]


def test_the_evidence_is_the_messages_of_the_due_piece_and_of_the_one_in_its_place():
    sent = [up(START), up(START), up(FIRST), up(FIRST), up(SECOND)]
    saved = Saved(receiver="client", name="a", pieces=[b"ab", b"cd"], found=b"abab")
    unsafe = invariants.acknowledged_files_are_whole(History([*sent, saved]))
    assert unsafe.evidence == [*sent[2:], saved]


@pytest.mark.parametrize(
    "rest, is_skipped",
    [
        ([up(SECOND), Ended(sender="client", seen=2)], True),
        ([up(SECOND)], False),
        ([Ended(sender="client", seen=2)], False),
        ([up(SECOND), up(FIRST), Ended(sender="client", seen=2)], False),
    ],
)
def test_a_piece_is_skipped_if_the_client_goes_on_and_ends_without_it(rest, is_skipped):
    history = History([up(FIRST, lost=True), *rest])
    assert bool(invariants.no_piece_is_skipped(history)) == is_skipped


def retried(*later, before=(), is_last=False):
    gave_up = GaveUp(
        sender="client", receiver="server", message=FIRST, awaited=2, since=0, is_last=is_last
    )
    opening = [*before, up(START), down(b"a | 1 | 9"), up(FIRST), down(b"a | 2", lost=True)]
    return History([*opening, *(up(FIRST) for _ in range(5)), *later, gave_up])


@pytest.mark.parametrize(
    "history, is_stalled",
    [
        (retried(down(b"a | 1 | 9", "other")), True),
        (retried(up(SECOND), down(b"a | 3")), True),
        (retried(Ended(sender="server", seen=1.0)), True),
        (retried(), False),
        (retried(down(b"a | 1 | 9", "other", began=3.1)), False),
        (retried(down(b"a | 1 | 9", "other"), down(b"a | 2")), False),
        (retried(down(b"a | 1 | 9", "other"), is_last=True), False),
        (retried(down(b"a | 1 | 9", "other"), before=[up(START, "other")]), False),
    ],
)
def test_only_a_later_answer_within_the_session_proves_a_stall(history, is_stalled):
    assert bool(invariants.lost_data_ack_is_survived(history)) == is_stalled
    assert not invariants.lost_start_ack_is_survived(history)
    assert not invariants.duplicates_are_survived(history)


@pytest.mark.parametrize("seed", range(10))
def test_the_schedule_needs_at_most_four_sends_and_loses_the_last_ack_once(seed):
    network = Network("", lambda text: None)
    Schedule(SimpleNamespace(random=random.Random(seed), network=network), "client", 9)

    def passes(datagram):
        fate = network.fate(datagram)
        return not fate.lost and not fate.is_late

    def sends(message):
        return next(k for k in range(1, 9) if passes(up(message)) and passes(down(b"a")))

    pieces = [b"d | %d | x" % k for k in range(1, 10)]
    counts = [sends(message) for message in [START, *pieces]]
    assert (counts[0], sorted(counts[1:-1]), counts[-1]) == (3, [1] * 5 + [2, 3, 4], 2)
