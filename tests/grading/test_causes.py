"""A report shows the cause: its evidence, its picture, and what to do first."""

import re
import shlex
import sys
from dataclasses import replace
from itertools import combinations
from xml.etree import ElementTree

import pytest

from labtools.datatypes.failures import Failure
from labtools.datatypes.results import as_json, from_json
from labtools.diagrams.pictures import layout
from labtools.grading import reports
from labtools.grading.reports import console, words
from labtools.records.trace import Event
from tests.grading.failures import logs, ring, routing_loop, worth
from tests.grading.samples import lab, result, write_reports


def every_form(graded):
    return reports.terminal(graded), reports.markdown("a", [graded]), reports.html("a", [graded])


def test_a_text_has_the_route_and_only_the_marked_events():
    assert "Seen:     it came back to node 24\n" in reports.explain(routing_loop(), brief=True)
    for text in every_form(lab(routing_loop()))[:2]:
        assert "key 25, route 24 -> 16 -> 2 -> 24" in text
        assert "3.50 s  node 16 -> node 2: find key='Kazan'" in text
        assert "populate_finger_table" not in text


def test_a_page_has_the_picture_then_the_evidence_then_the_folded_run():
    page = reports.html("a", [lab(routing_loop())]).partition("<body>")[2]
    first, _, rest = page.partition("The whole run")
    assert first.index("<svg") < first.index("Kazan")
    assert "populate_finger_table" in rest and "registry" not in first


def test_of_much_evidence_a_text_has_the_end():
    trace = [Event(0, "fact", "server", f"step {n}.", marked=True) for n in range(100)]
    text = reports.explain(result("acks", "failed", trace=trace))
    assert text.count("step ") == 12 and text.endswith("step 99.")


def test_many_steps_do_not_hide_the_cause():
    steps = [f"call {n}." for n in range(80)]
    shown = replace(routing_loop(), tried=steps)
    bare = result("acks", "failed", tried=steps)
    assert reports.explain(shown, brief=True).count("call") == 1
    assert re.search(r"(?s)call 40\..*RpcError.*24 -> 16", reports.terminal(lab(shown)))
    assert re.findall(r"(.)\d+\. call (\d+)", reports.terminal(lab(bare), 1)) == [
        (" ", "77"),
        (" ", "78"),
        (">", "79"),
    ]


def test_a_stored_result_without_marks_shows_the_end_of_its_run():
    stored = as_json([lab(routing_loop())])
    [row] = stored["labs"][0]["results"]
    del row["picture"], row["witness"], row["excused_by"]
    for event in row["trace"]:
        del event["marked"]
    page = reports.html("a", from_json(stored)).partition("<body>")[2]
    assert "The end of the run" in page and "Kazan" in page


def test_the_rounds_of_a_loop_share_their_arrows():
    arrows = layout(ring([31, *[24, 16, 2] * 3])).arrows()
    assert [(arrow.label, arrow.returns) for arrow in arrows] == [
        ("1", False),
        ("2, 5, …", False),
        ("3, 6, …", False),
        ("4, 7", True),
    ]


@pytest.mark.parametrize("hops", [[24, 25, 24], [0, 16, 0], [2, 2, 16, 2], [0, 16, 8, 24]])
def test_no_number_of_a_hop_covers_another(hops):
    places = [arrow.place for arrow in layout(ring(hops)).arrows()]
    assert all(abs(a - b) > 17 for a, b in combinations(places, 2))


@pytest.mark.parametrize("size", [32, 64, 2**160])
def test_no_node_covers_another_and_all_are_in_clockwise_order(size):
    drawn = layout(ring([], nodes=[0, 1, 2, size - 1], key=3, size=size))
    places = [drawn.at(id) for id in (size - 1, 0, 1, 2, 3)]
    assert all(abs(a - b) >= 2 * drawn.node_radius for a, b in combinations(places, 2))
    assert places[0].real < 0 < places[2].real < places[3].real


def test_logs_stand_below_each_other():
    assert layout(logs(a="1 2! 2?", bb="1 3?!", c="")).lines()[:-1] == [
        "    1        2         3",
        "a  [t1 x=1] [t2 x=2]! (t2 x=3)",
        "bb [t1 x=1] (t3 x=2)!",
        "c",
    ]


def test_of_long_logs_the_mark_and_the_ends_are_shown_in_short_lines():
    table = layout(logs(a="1 " * 40 + "2! " + "2 " * 59, b="1 " * 70))
    assert {41, 70, 100} < set(table.columns) and table.columns.count(0) == 3
    assert max(map(len, table.lines())) <= 72 and "[t2 x=41]!" in "".join(table.lines())


@pytest.mark.parametrize("picture", [ring([], nodes=[]), ring([7]), logs(), {"kind": "newer"}])
def test_an_empty_or_unknown_picture_breaks_no_report(picture):
    for text in every_form(lab(result("acks", "failed", seen="no ack", picture=picture))):
        assert "no ack" in text


def test_text_of_programs_stays_text_in_the_evidence():
    text = "<img src=x>\x1b[a](b)\n\n<img>"
    picture = {"kind": "rows", "caption": text, "rows": {text: [{"text": text}]}}
    trace = [Event(0, "fact", text, text, marked=True)]
    failed = result("acks", "failed", seen=text, trace=trace, picture=picture)
    terminal, markdown, page = every_form(lab(failed))
    assert "<img" not in page and "\x1b" not in terminal + markdown + page
    assert all(line.startswith("    ") for line in markdown.splitlines() if "<" in line)


SMALL = worth(result("small", "failed", milestone=1), 2)
LARGE = result("large", "failed", milestone=2)
ROOT = worth(result("root", "failed", milestone=3), 3)
EXCUSED = result("other", "excused", milestone=3, excused_by="root")
CAP = worth(result("cap", "unsafe", milestone=3), 1, cap=70)
GAP = result("gap", "failed", milestone=3, seen="NotImplementedError: milestone 3")


def failed(name, kind="wrong", requirement="R1", steps=1, **fields):
    failure = Failure(kind, steps=["step"] * steps, **fields)
    return worth(result(name, "failed", milestone=2, failure=failure), 9, requirement=requirement)


@pytest.mark.parametrize(
    "rows, first",
    [
        ([LARGE, ROOT, EXCUSED, CAP, GAP, SMALL], "small"),
        ([failed("early", set_up_by=[]), failed("own", requirement="R8")], "own"),
        ([failed("late", "timeout"), failed("wrong"), failed("crash", "crash")], "crash"),
        ([failed("ten", "timeout", "R10"), failed("nine", "timeout", "R9", 5)], "nine"),
        ([failed("long", steps=5), failed("short", requirement="R7")], "short"),
    ],
)
def test_the_earliest_milestone_and_the_simplest_failure_come_first(rows, first):
    for text in every_form(lab(*rows)):
        assert re.search(rf"First thing to do:\S* make \S+It {first}", text)
        assert re.findall(r"--only(?: |</span> <span>)(\w+)", text)[0] == first


def test_a_violation_is_repeated_with_the_check_that_saw_it():
    graded = lab(result("votes", "unsafe", witness="storm"), seed=7)
    for text in every_form(graded):
        assert "labs check 1 --only votes --only storm --seed 7" in re.sub("</?span>", "", text)


def test_a_test_that_fails_with_its_part_is_repeated_with_the_cause():
    cause = result("votes", "unsafe", trace=[Event(0, "fact", "a", "b")], witness="votes")
    graded = lab(*(worth(row, 5, part="safety") for row in (result("elects", "unsafe"), cause)))
    assert words.to_repeat(graded, graded.results[0]) == "labs check 1 --only elects --only votes"


def test_an_excused_test_says_so_in_every_format(tmp_path):
    files = write_reports(tmp_path, {"ann": [lab(ROOT, EXCUSED)]})
    for name in "ann/report.html", "ann/report.md", "ann/results.json", "index.html":
        assert "excused by root" in files[name]
    assert reports.line(EXCUSED) == "--    10/10  It other (excused by root)"
    skipped = ElementTree.parse(tmp_path / "junit.xml").find(".//skipped")
    assert skipped.get("message") == "excused by root"


def test_a_hidden_test_that_caps_and_excuses_is_not_named(tmp_path):
    hidden = worth(result("root", "unsafe", "hidden"), 90, cap=70, outcome="a corrupt file")
    files = write_reports(tmp_path, {"ann": [lab(hidden, EXCUSED)]})
    for text in files["ann/report.md"], files["ann/report.html"]:
        assert "At most 70 points" in text and "excused by a hidden check" in text
        assert not re.search(r"(?<!:)root", text)


@pytest.mark.parametrize("width", [50, 80])
def test_lines_are_broken_only_at_blanks(width):
    seen = "a well-known follower_commits_only_confirmed_entries " * 4
    text = reports.terminal(lab(routing_loop(), result("acks", "failed", seen=seen)))
    wrapped = console.wrap(text, width)
    assert max(map(len, wrapped.splitlines())) <= width and wrapped.split() == text.split()


def test_a_long_command_can_be_pasted(monkeypatch):
    command = f"  labs check 1 'my {'long ' * 5}name' --only {'a' * 30} --only {'b' * 30} --seed 7"
    monkeypatch.setattr(sys, "platform", "linux")
    wrapped = console.wrap(command, 44)
    assert shlex.split(wrapped.replace("\\\n", "")) == shlex.split(command)
    assert max(map(len, wrapped.splitlines())) <= 44
    monkeypatch.setattr(sys, "platform", "win32")
    padded = console.wrap(command, 44)
    assert "\n" not in padded and shlex.split(padded) == shlex.split(command)
    assert set(padded[43::44]) == {" "}
