"""Which events the page of `--watch` shows, and how much of a long run it keeps."""

import itertools
import string
from types import SimpleNamespace

import pytest

from labtools.author import Call
from labtools.launcher.live.timeline import MAX_ROWS, PAGE_ROWS, Timeline
from labtools.records.trace import Event
from tests.tools.watched import plain

LANES = ["client", "server 0", "server 1"]


def timeline_of(events):
    timeline = Timeline(LANES, lambda text: text)
    timeline.add([(event, None) for event in events])
    return timeline


def rows(events):
    return timeline_of(events).since(0)[1]


def beat(time, text="beat term=1", lost=False):
    return Event(time, "message", "server 0", text, "server 1", lost)


def test_repeats_are_counted_in_one_fold_though_a_time_in_them_varies():
    first, fold = rows(beat(n / 20, f"beat delay={n / 7e5 + 1e-5}") for n in range(1001))
    assert first.kind == "message" and fold.text.startswith("1000 more events")


def test_a_change_and_the_first_call_after_a_fault_are_shown():
    fault = Event(4, "fault", "grader", "healed")
    events = [beat(0), beat(1), beat(2, lost=True), beat(3, "beat term=2"), fault, beat(5)]
    assert [row.kind for row in rows(events)] == [
        "message",
        "fold",
        "message",
        "message",
        "fault",
        "message",
    ]


@pytest.mark.parametrize(
    ("outcome", "loss"),
    [({}, "lost"), ({"error": "DEADLINE_EXCEEDED"}, "failed"), ({"returned": 1.0}, "too late")],
)
def test_only_what_a_link_has_dropped_is_called_lost(outcome, loss):
    method = SimpleNamespace(name="beat", server_streaming=False, client_streaming=False)
    timeline = timeline_of([])
    timeline.add([(beat(time, lost=True), Call(method, **outcome)) for time in range(3)])
    first, fold = timeline.since(0)[1]
    assert first.loss == loss and fold.text.endswith(f"2 {loss}")


def test_endless_elections_are_folded_after_the_first_ones():
    shown = rows(beat(term, f"vote term={term}") for term in range(100))
    assert [row.kind for row in shown] == ["message"] * 3 + ["fold"]


@pytest.mark.parametrize("form", ["index {}", "timeout 0.{}"])
def test_printed_lines_that_differ_in_a_number_are_all_shown(form):
    events = [Event(n / 5, "printed", "server 0", form.format(n)) for n in range(20)]
    assert [row.text for row in rows(events)] == [event.text for event in events]


def test_a_traceback_is_one_row_though_another_program_prints_meanwhile():
    lines = "Traceback (most recent call last):", "  f()", "KeyError: 3"
    events = [Event(0, "printed", lane, line) for line in lines for lane in LANES[1:]]
    assert [(row.kind, row.text) for row in rows(events)] == [("exception", "\n".join(lines))] * 2


def test_of_many_lines_at_once_the_first_and_the_last_are_shown():
    [row] = rows(Event(0, "printed", "server 0", str(n)) for n in range(1000))
    assert row.text.split() == [*map(str, range(15)), "...", *map(str, range(986, 1000))]


def test_a_long_run_keeps_its_last_rows_and_a_page_gets_only_the_changed_ones():
    words = map("".join, itertools.product(string.ascii_lowercase, repeat=3))
    timeline = timeline_of(beat(time, next(words)) for time in range(MAX_ROWS + 100))
    assert timeline.dropped == 100 and len(timeline.since(0)[1]) == MAX_ROWS
    assert len(timeline.since(0, timeline.first_on_page)[1]) == PAGE_ROWS
    version = timeline.version
    timeline.add([(beat(10_000, "news"), None)])
    first, changed = timeline.since(version)
    assert (first, [row.text for row in changed]) == (MAX_ROWS + 100, ["news"])


def test_a_row_of_the_full_solution_has_the_task_s_fields_and_a_click_has_all(watch):
    run = watch("cluster", None)
    run.shows("rows", r"leader_commit=\d+ AppendEntries: server \d calls.*? directories: '")
    run.shows("rows", r"AppendEntries reply term=\d+ success=True AppendEntries: .*? delay: \d")


def test_a_row_keeps_a_field_that_a_student_has_added_to_the_starter(watch, tmp_path):
    reply = "message AppendEntriesReply {"
    added = "raft.proto", reply, reply + " uint64 conflict_index = 3;"  # as in the full solution
    run = watch("cluster", plain(tmp_path, "lab6c", added))
    run.shows("rows", r"AppendEntries reply term=\d+ success=True conflict_index=0")
