"""Which events of a run a sequence diagram shows, and which it folds."""

from labtools.diagrams.sequence import Diagram
from labtools.records.trace import Event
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
    texts = [row.text for row in rows if row.kind != "silence"]
    assert texts == [event.text for event in lost_ack()]


def elections():
    """Return a hundred terms of votes and heartbeats, with the votes of term 50 marked."""
    trace = []
    for term in range(100):
        for leader in ("server 2", "server 1"):
            trace.append(Event(term, "message", "server 0", f"vote {term}", leader))
            trace[-1].marked = term == 50
            trace += [Event(term, "message", leader, f"heartbeat {term}", "server 3")] * 9
        trace.append(Event(term, "fault", "grader", f"cuts link {term}"))
    return trace


def test_marked_events_are_never_folded():
    votes = [row for row in Diagram(elections()).rows if row.blamed]
    assert [(row.text, row.start, row.end) for row in votes] == [
        ("vote 50", 0, 2),
        ("vote 50", 0, 1),
    ]


def test_the_evidence_alone_has_only_its_lanes_and_claims_no_silence():
    trace = [*elections(), Event(200, "fact", "server 1", "leads", marked=True)]
    diagram = Diagram(trace, only_marked=True)
    assert diagram.lanes == ["server 0", "server 1", "server 2"]
    assert shown(diagram) == ["vote 50", "vote 50", "leads"]


def test_a_traceback_is_one_box_and_is_never_folded():
    frames = ['  File "server.py", line 3, in f', "    f()"] * 5
    lines = ["Traceback (most recent call last):", *frames, "KeyError: 3"]
    diagram = Diagram([Event(0, "printed", "server", line) for line in lines])
    assert shown(diagram) == ["\n".join(lines)]
