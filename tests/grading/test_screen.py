"""What `labs check` leaves in a terminal: one failure, on one screen, and nothing twice."""

import re
import sys
from dataclasses import replace

import pytest

from labtools.catalog import ROOT
from labtools.common.waiting import wait_until
from labtools.datatypes.failures import Excerpt, Failure
from labtools.grading import reports
from labtools.grading.commands.progress import Lines
from labtools.grading.engine.options import gate_of
from labtools.grading.reports import console
from tests.grading.failing import planted
from tests.grading.samples import lab, result
from tests.grading.scripted import ScriptedMachine
from tests.support.edits import change

WAITING = lab(result("acks", "unjudged"), result("saves", "unjudged"))
LATE = result("saves", "failed", milestone=2, failure=Failure("timeout", stacks=["a stack"]))
WRONG = result("acks", "failed", milestone=1, expected="an ack")


def replayed(text):
    """Return the rows that a terminal holds after this output."""
    rows = [""]
    for part in re.split(r"(\n|\x1b\[F\x1b\[2K)", re.sub(r"\r|\x1b\[\?7[lh]", "", text)):
        if part == "\n":
            rows.append("")
        elif part.startswith("\x1b"):
            rows[-2:] = [""]
        else:
            rows[-1] += part
    return "\n".join(rows)


@pytest.mark.linux
def test_one_bug_leaves_its_step_its_function_the_mark_and_one_command(spawn, tmp_path):
    work = planted(tmp_path, 4, "server.py", "request.text[::-1]", "request.text[:0:-1]")
    change(work / "server.py", ">>> ", "")  # A failed example would take the place of the lines.
    command = sys.executable, "-m", "labtools", "check", 4, work, "--milestone", 1
    env = {"TERM": "xterm", "COLUMNS": "200", "LINES": "40", "XDG_CACHE_HOME": str(tmp_path)}
    check = spawn(*command, interpreter=(), cwd=ROOT, tty=True, env=env)
    assert check.wait(100) == 1
    first_line, _, screen = replayed(check.out).partition("\n")
    assert first_line == "Checking lab 4 ..."
    parts = r"\AFAIL  .*\n  > ?\d+\. .*Expected: .*Seen: .*def reverse.*\[:0:-1\].* pass.* --only "
    assert re.search(parts, screen, re.S) and screen.count("\n") < 30
    assert screen.count("Expected:") == screen.count("--only") == 1 and "to go" not in screen


def test_a_failure_shows_at_once_makes_way_for_a_simpler_one_and_goes_if_a_retry_passes(capsys):
    lines = Lines(ScriptedMachine(), False)
    lines.is_live = True
    printed = []

    def screen():
        printed.append(capsys.readouterr().out)
        return replayed("".join(printed))

    with lines.showing(lambda failure: None):
        lines.changed(WAITING)
        lines.tried(LATE, 0)
        wait_until(lambda: "FAIL? It saves" in screen() and "a stack" in screen())
        lines.tried(WRONG, 0)
        wait_until(lambda: "an ack" in screen() and "a stack" not in screen())
        for failure in WRONG, LATE:
            lines.tried(replace(failure, status="passed"), 0)
        wait_until(lambda: screen() == "0 checks pass, 2 to go ...\n")
    assert screen() == ""


def test_a_hang_in_the_gate_stays_until_a_check_has_failed():
    hang = replace(LATE, test=gate_of(1))
    lines = Lines(ScriptedMachine(), False)
    for attempt in hang, replace(hang, status="passed"):
        lines.tried(attempt, 0)
    lines.changed(WAITING)
    traced = []
    with lines.showing(traced.append):
        wait_until(lambda: traced)
        lines.tried(WRONG, 0)
        wait_until(lambda: traced == [hang, WRONG])


def test_a_violation_is_shown_and_traced_at_once_and_stays_if_another_try_passes():
    violation = replace(LATE, status="unsafe", test=replace(LATE.test, cap=70))
    lines = Lines(ScriptedMachine(), False)
    lines.changed(WAITING)
    for attempt in WRONG, LATE, violation, replace(LATE, status="passed"):
        lines.tried(attempt, 0)
    traced = []
    with lines.showing(traced.append):
        wait_until(lambda: traced)
    assert traced == [violation]


@pytest.mark.parametrize("count, is_first", [(3, True), (40, False)])
def test_other_failures_get_a_row_each_and_leave_the_first_on_the_screen(
    monkeypatch, count, is_first
):
    monkeypatch.setenv("LINES", "40")
    others = [result(f"t{k}", "failed", milestone=2) for k in range(count)]
    rows = reports.terminal(lab(*others, WRONG), 1).splitlines()
    assert sum(row.startswith("FAIL") for row in rows) == count + 1
    assert "Expected: an ack" in "".join(rows[-39:]) and ("It acks" in rows[0]) == is_first


def test_checks_that_end_for_one_reason_share_a_row():
    gaps = [result(name, "failed", seen="NotImplementedError: milestone 1") for name in "abc"]
    late = [result(name, "unjudged", seen="the deadline has passed") for name in "de"]
    text = reports.terminal(lab(*gaps, *late), 1)
    assert "2 more checks, at a TODO" in text and "2 checks not judged: the deadline" in text


def test_the_output_of_two_programs_is_not_mixed():
    seen = "client.py printed:\n    0\n    a\n    b\n    c\n    d\nserver.py printed:\n    nothing"
    text = reports.explain(result("acks", "failed", seen=seen), brief=True)
    assert text.split()[-7:] == ["Seen:", "client.py", "printed:", *"abcd"]


@pytest.mark.parametrize("count", [3, 100])
def test_a_report_in_full_ends_with_the_first_failure_and_repeats_it_only_if_it_must(
    monkeypatch, count
):
    monkeypatch.setenv("LINES", "40")
    source = [f"line {number}" for number in range(1, count + 1)]
    code = Excerpt("a.py", 1, source, step=count, lines=list(range(1, count + 1)), few=[2])
    steps = [f"step {number}" for number in range(1, count + 1)]
    first = replace(WRONG, seen="none", failure=Failure("wrong", steps=steps, code=[code]))
    text = reports.terminal(lab(LATE, first))
    screen = "\n".join(text.splitlines()[-39:])
    parts = "FAIL  It acks", f"{count}. step {count}\n", "Seen:     none", "2  line 2\n", "Lab 1: 0"
    assert all(part in screen for part in parts)
    assert "1. step 1\n" in text and f"line {count}\n" in text
    assert text.count("Expected: an ack") == (1 if count == 3 else 2)


def test_each_failed_check_says_how_many_of_its_test_cases_pass():
    first = replace(WRONG, scenarios={"all": 9, "passed": 4, "failed": 2})
    second = replace(LATE, scenarios={"all": 3, "passed": 2, "failed": 1})
    third = result("ends", "failed", milestone=3, scenarios={"all": 1, "failed": 1})
    rows = reports.terminal(lab(first, second, third), 1).splitlines()
    assert [row for row in rows if row.startswith("FAIL")] == [
        "FAIL  It acks (R1, 10 points; 4 of 9 test cases pass, 3 not reached)",
        "FAIL  It saves (R1, 10 points; 2 of 3 test cases pass)",
        "FAIL  It ends (R1, 10 points)",
    ]
    assert console.so_far(WAITING, first, is_final=False)[0] == "FAIL? It acks (R1, 10 points)"


@pytest.mark.parametrize(
    "functions, shown",
    [
        (1, ["1 a", "2 b", "3 c", "...", "5 e", "...", "8 h"]),
        (5, ["1 a", "... 3 c", "... 5 e", "... 8 h"]),
    ],
)
def test_each_gap_is_marked_and_a_full_screen_spends_no_rows_on_that(monkeypatch, functions, shown):
    monkeypatch.setenv("LINES", "40")
    excerpt = Excerpt("a.py", 1, list("abcdefgh"), lines=[1, 2, 3, 5, 6, 7, 8], few=[1, 3, 5, 8])
    failure = Failure("wrong", code=[excerpt] * functions)
    text = reports.terminal(lab(replace(WRONG, failure=failure)), 1)
    rows = [" ".join(row.split()) for row in text.splitlines()]
    assert "\n".join(rows).count("\n".join(shown)) == functions and len(rows) < 40


@pytest.mark.parametrize("count, tally", [(1, "1 is excused"), (3, "3 are excused")])
def test_the_closing_line_does_not_count_excused_checks_as_failures(count, tally):
    excused = [result(f"later{number}", "excused", excused_by="acks") for number in range(count)]
    assert console._tally(lab(WRONG, *excused)) == f"0 checks pass, 1 fails, {tally}"


@pytest.mark.parametrize("most", [1, None], ids=["brief", "in full"])
@pytest.mark.parametrize("rows, functions", [(50, 5), (30, 2), (24, 1), (12, 0)])
def test_the_last_excerpts_give_way_to_the_verdict(monkeypatch, most, rows, functions):
    monkeypatch.setenv("LINES", str(rows))
    numbers = [1, 2, 3, 4]
    code = [Excerpt("a.py", 1, list("abcd"), f"f{k}()", 0, numbers, numbers) for k in range(5)]
    failure = Failure("wrong", steps=["one", "two", "three"], code=code)
    text = reports.terminal(lab(LATE, replace(WRONG, failure=failure)), most, rows_below=1)
    screen = "\n".join(text.splitlines()[2 - rows :])
    assert re.search(r"FAIL  It acks.*Rule:.*Expected: an ack.*Lab 1: ", screen, re.S)
    assert re.findall(r"f\d\(\)", screen)[:functions] == [f"f{k}()" for k in range(functions)]


def test_an_only_excerpt_that_is_too_long_keeps_its_last_lines(monkeypatch):
    monkeypatch.setenv("LINES", "20")
    numbers = list(range(1, 18))
    code = Excerpt("a.py", 1, [f"line {k}" for k in numbers], lines=numbers, few=numbers)
    text = reports.terminal(lab(replace(WRONG, failure=Failure("wrong", code=[code]))), 1)
    assert len(text.splitlines()) == 19 and "line 17" in text and "line 1\n" not in text


def test_a_small_screen_keeps_the_best_lines_whichever_function_has_them(monkeypatch):
    monkeypatch.setenv("LINES", "18")
    numbers = list(range(1, 13))
    ranks = dict(zip(numbers, [0, *range(2, 13)], strict=True))
    near = Excerpt("a.py", 1, ["near"] * 12, lines=numbers, few=numbers, ranks=ranks)
    far = Excerpt("a.py", 20, ["far"], "It also ran g()", lines=[20], few=[20], ranks={20: 1})
    failed = replace(WRONG, failure=replace(WRONG.failure, code=[near, far]))
    screen = reports.terminal(lab(failed), 1)
    assert " 1  near" in screen and "20  far" in screen and "12  near" not in screen
