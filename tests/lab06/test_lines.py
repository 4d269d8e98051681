"""Lab 6: the assignment's lines that a server prints when its role, term or vote changes."""

import threading

import pytest

from labtools.catalog import ROOT
from tests.lab06.driven import core
from tests.support.harness import load

printing = load(ROOT / "lab06_raft/serving/announcements.py")
FOLLOWER, CANDIDATE, LEADER, CARETAKER = core.Role
ELECTION = ["The leader is dead", "I am a candidate. Term: 2", "Voted for node 0"]
VICTORY = ["Votes received", "I am a leader. Term: 2"]


@pytest.mark.parametrize(
    ("before", "after", "lines"),
    [
        ((None, 0, None), (FOLLOWER, 0, None), ["I am a follower. Term: 0"]),  # the start
        ((None, 3, 1), (FOLLOWER, 3, 1), ["I am a follower. Term: 3"]),  # a start with data
        ((FOLLOWER, 1, None), (FOLLOWER, 2, None), ["I am a follower. Term: 2"]),
        ((FOLLOWER, 1, None), (FOLLOWER, 1, 0), ["Voted for node 0"]),
        ((FOLLOWER, 1, 2), (FOLLOWER, 2, 2), ["I am a follower. Term: 2", "Voted for node 2"]),
        ((FOLLOWER, 1, 0), (CANDIDATE, 2, 0), ELECTION),
        ((CANDIDATE, 2, 0), (FOLLOWER, 2, 0), ["I am a follower. Term: 2"]),
        ((CANDIDATE, 2, 0), (LEADER, 2, 0), VICTORY),
        ((CANDIDATE, 2, 0), (CARETAKER, 2, 0), VICTORY),
        ((CARETAKER, 2, 0), (LEADER, 2, 0), []),
        ((CARETAKER, 2, 0), (FOLLOWER, 2, 0), ["I am a follower. Term: 2"]),
        ((LEADER, 2, 0), (FOLLOWER, 3, None), ["I am a follower. Term: 3"]),
        ((FOLLOWER, 1, None), (LEADER, 2, 0), ELECTION + VICTORY),  # the only server
    ],
)
def test_a_change_is_announced_in_the_prescribed_words(before, after, lines):
    found = printing.announcements(core.Announced(*before), core.Announced(*after))
    assert list(found) == lines


def test_lines_without_a_reader_do_not_fill_the_memory(monkeypatch):
    monkeypatch.setattr(printing.Printer, "_run", lambda printer: None)
    printer = printing.Printer()
    for _ in range(20_000):
        printer.print("a line")
    assert printer._lines.qsize() == 10_000


def test_a_server_writes_its_last_lines_before_it_ends(capfd):
    printer = printing.Printer()
    join = printer._thread.join
    # A slow machine must not look like a reader that hangs, so the wait is stretched.
    printer._thread.join = lambda timeout: join(100 * timeout)
    printer.print(*["line"] * 500)
    printer.close()
    assert capfd.readouterr().out == "line\n" * 500


def test_a_reader_that_hangs_does_not_keep_a_server_from_its_end(monkeypatch):
    is_read = threading.Event()
    monkeypatch.setattr(printing.cli, "say", lambda line: is_read.wait(20))
    printer = printing.Printer()
    printer.print("a line")
    printer.close()
    assert printer._thread.is_alive()
    is_read.set()
