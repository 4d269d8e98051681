"""Which events of a run a sequence diagram shows, and which it folds."""

from labtools.grading.harness.trace import Event
from labtools.grading.reports.diagram import Diagram
from tests.grading.samples import lost_ack


def shown(diagram):
    return [row.text for row in diagram.rows if row.kind != "fold"]


def test_among_hundreds_of_datagrams_the_lost_ack_and_the_silence_stand_out():
    diagram = Diagram(lost_ack())
    assert diagram.lanes == ["client", "grader"]
    assert len(diagram.rows) < 12
    assert shown(diagram)[-4:] == [
        "d | 200 | <100 bytes>",
        "a | 201",
        "nothing observed for 3.0 s",
        "the datagram again",
    ]
    assert [(row.start, row.end) for row in diagram.rows if row.lost] == [(1, 0)]


def test_folds_keep_every_event_in_order_and_add_none():
    rows = [inner for row in Diagram(lost_ack()).rows for inner in row.folded or [row]]
    assert [row.text for row in rows if row.kind != "silence"] == [e.text for e in lost_ack()]


def test_among_many_elections_the_votes_of_the_blamed_term_are_shown():
    trace = []
    for term in range(100):
        for leader in ("server 2", "server 1"):
            trace.append(Event(0, "message", "server 0", f"vote reply my_term={term}", leader))
            trace += [Event(0, "message", leader, f"AppendEntries term={term}", "server 0")] * 9
    diagram = Diagram(trace, "servers 1 and 2 both lead term 50")
    votes = [row for row in diagram.rows if row.text == "vote reply my_term=50"]
    assert [(row.start, row.end, row.blamed) for row in votes] == [(0, 2, True), (0, 1, True)]
    assert len(shown(diagram)) < 70


def test_a_traceback_is_one_box_and_is_never_folded():
    frames = ['  File "server.py", line 3, in f', "    f()"] * 5
    lines = ["Traceback (most recent call last):", *frames, "KeyError: 3"]
    diagram = Diagram([Event(0, "printed", "server", line) for line in lines])
    assert shown(diagram) == ["\n".join(lines)]
