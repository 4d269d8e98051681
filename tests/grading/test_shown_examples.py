"""What `labs check` shows of a failed example, beside the results of the checks."""

import os
import re
import subprocess
import sys
from contextlib import nullcontext
from dataclasses import replace

import pytest

from labtools.catalog import REPLICATION
from labtools.common.waiting import wait_until
from labtools.datatypes.examples import FailedExample
from labtools.datatypes.failures import Excerpt, Failure, Kind
from labtools.datatypes.jobs import EXAMPLES, Outcome
from labtools.grading import reports, submissions
from labtools.grading.commands import check_lab
from labtools.grading.commands.progress import Lines
from labtools.grading.commands.suspects import suspects
from labtools.grading.engine.grade import Grader
from labtools.grading.engine.options import Options
from labtools.grading.submissions.rubrics import DEFAULT_RUBRIC, read_rubric
from tests.grading.failing import planted
from tests.grading.samples import lab, put, result
from tests.grading.scripted import ScriptedMachine, lab1

RUBRIC = read_rubric(DEFAULT_RUBRIC)
CODE = [(1, "def half(n):", False), (6, "    return n", True)]
FAILED = FailedExample("server.py", 3, "half", [">>> half(4)"], "2", "4", CODE)


def with_checks(lab_id, checks):
    """Return the results of checks, each given as its milestone, requirement and status."""
    results = []
    for milestone, requirement, status in checks:
        failure = Failure(Kind.GAP if status == "gap" else "wrong")
        row = result("acks", status.replace("gap", "failed"), failure=failure)
        row.test = replace(row.test, lab=lab_id, milestone=milestone, requirement=requirement)
        results.append(row)
    return lab(*results)


@pytest.mark.parametrize("seen, is_kept", [("4", True), ("KeyError: 1", False)])
def test_an_example_replaces_only_the_stack_trace_of_its_own_exception(seen, is_kept):
    crash = Failure(Kind.CRASH, error="KeyError: 1", stacks=["  > server.py:6 in half  return n"])
    checked = lab(result("acks", "failed", failure=crash))
    screen = reports.terminal(checked, 1, examples=[replace(FAILED, seen=seen)])
    assert ("server.py:6 in half" in screen) == is_kept


def test_work_without_examples_starts_no_job_and_grading_runs_none(tmp_path):
    machine = ScriptedMachine()
    grader = Grader(machine, Options([1], RUBRIC))
    grader.run_examples(submissions.find_lab(put(tmp_path / "old", {"server.py": "pass"}), 1))
    grader.grade(lab1(tmp_path / "new"))
    assert machine.jobs and EXAMPLES not in machine.jobs


@pytest.mark.parametrize("will_show_the_run", [True, False])
def test_a_terminal_shows_a_failed_example_before_any_check(capsys, will_show_the_run):
    lines = Lines(ScriptedMachine(), False)
    lines.is_live = True
    lines.show_examples([FAILED], will_show_the_run)
    with lines.showing(lambda failure: None) if will_show_the_run else nullcontext():
        wait_until(lambda: "half() fails" in "".join(capsys.readouterr()))


def test_a_failed_example_is_named_at_once_and_costs_nothing(machine, tmp_path, rubric, capsys):
    machine.outcomes[EXAMPLES] = [Outcome("passed", examples=[FAILED])]
    assert check_lab.main(["1", str(lab1(tmp_path)), "--rubric", str(rubric)]) == 0
    printed = capsys.readouterr()
    assert "half() fails" in printed.err and printed.out.startswith("ok ")
    assert re.search(r"Lab 1: (\d+) of \1 points", printed.out)


@pytest.mark.parametrize("options", [[], ["--only", "start_is_acked"]])
def test_work_that_passes_gets_one_line_on_its_example(machine, tmp_path, rubric, capsys, options):
    machine.outcomes[EXAMPLES] = [Outcome("passed", examples=[FAILED])] * 2
    command = ["1", str(lab1(tmp_path)), "--rubric", str(rubric), *options]
    check_lab.main(command)
    (line,) = [line for line in capsys.readouterr().out.split("\n") if "half" in line]
    assert line == "Note: An example of half() expects something else. To see it, add -v."
    check_lab.main([*command, "-v"])
    assert re.search(r"half\(4\).*Expected: 2.*return n", capsys.readouterr().out, re.S)


@pytest.mark.parametrize(
    "checks, is_suspect",
    [
        ([(2, "R1", "passed"), (3, "R2", "failed")], False),
        ([(2, "R1", "failed"), (3, "R2", "passed")], True),
        ([(2, "R1", "unjudged")], True),
        ([(2, "R1", "passed"), (3, "R5", "failed")], True),
        ([(2, "R1", "passed"), (3, "R5", "gap")], False),
        ([(2, "R1", "gap")], True),
        ([(2, "R1", "teacher")], False),
        ([(3, "R2", "failed")], False),
        ([(3, "R2", "passed")], False),
    ],
)
def test_an_example_is_suspect_unless_the_checks_of_its_part_pass(checks, is_suspect):
    example = replace(FAILED, milestones=[2], requirements=["R5"])
    assert bool(suspects([example], with_checks(1, checks))) == is_suspect


def test_any_failure_counts_for_an_example_without_a_milestone():
    assert suspects([FAILED], with_checks(1, [(2, "R1", "passed"), (3, "R2", "failed")]))


def test_the_example_of_the_first_failure_comes_first():
    late, early = (replace(FAILED, milestones=[milestone]) for milestone in (3, 2))
    checked = with_checks(1, [(2, "R1", "failed"), (3, "R2", "failed")])
    assert suspects([late, early], checked) == [early, late]


def test_the_examples_of_an_earlier_lab_belong_to_milestone_1():
    example = replace(FAILED, file="election.py", milestones=[3])
    assert suspects([example], with_checks(REPLICATION, [(1, "R1", "failed"), (3, "R8", "passed")]))
    checked = with_checks(REPLICATION, [(1, "R1", "passed"), (3, "R8", "failed")])
    assert not suspects([example], checked)


@pytest.mark.parametrize("is_stuck", [True, False])
def test_an_endless_loop_is_not_blamed_on_the_machine(machine, tmp_path, rubric, capsys, is_stuck):
    machine.outcomes[EXAMPLES] = [Outcome("passed", examples=[replace(FAILED, is_stuck=is_stuck)])]
    late = Outcome("failed", failure=Failure(Kind.TIMEOUT, was_busy=True))
    machine.outcomes["file_is_saved"] = [late] * 3
    check_lab.main(["1", str(lab1(tmp_path)), "--rubric", str(rubric)])
    assert ("machine was busy" in capsys.readouterr().out) != is_stuck


@pytest.mark.parametrize("most", [1, None], ids=["brief", "in full"])
@pytest.mark.parametrize("length", [3, 15, 60])
def test_the_last_screen_has_the_example_and_then_the_verdict(monkeypatch, most, length):
    monkeypatch.setenv("LINES", "30")
    code = [(10 + number, f"line {number}", True) for number in range(length)]
    traced = Excerpt("server.py", 1, ["traced"] * 20, lines=[*range(1, 21)], few=[1])
    failure = Failure("wrong", steps=["one", "two", "three"], code=[traced])
    failures = [result(f"t{k}", "failed", expected="an ack", failure=failure) for k in range(20)]
    text = reports.terminal(lab(*failures), most, examples=[replace(FAILED, code=code)])
    screen = "\n".join(text.splitlines()[-29:])
    parts = r"half\(\) fails.*half\(4\).*Seen: +4.*line 0.*FAIL .*Rule:.*Expected: an ack.*Lab 1:"
    assert re.search(parts, screen, re.S)
    assert f"line {length - 1}" in screen
    assert "traced" not in screen.partition("half() fails")[2]


def test_a_failure_in_another_function_keeps_its_lines(monkeypatch):
    monkeypatch.setenv("LINES", "30")
    traced = Excerpt("server.py", 20, ["traced"], lines=[20], few=[20])
    failure = Failure("wrong", stacks=["  server.py:9 in double  raise"], code=[traced])
    text = reports.terminal(lab(result("acks", "failed", failure=failure)), 1, examples=[FAILED])
    assert "half() fails" in text and "in double" in text and "traced" in text


def test_lines_that_have_not_run_are_left_out_before_the_steps(monkeypatch):
    monkeypatch.setenv("LINES", "30")
    code = [(10 + number, f"line {number}", number < 5) for number in range(20)]
    failed = result("acks", "failed", failure=Failure("wrong", steps=["one", "two", "three"]))
    text = reports.terminal(lab(failed), 1, examples=[replace(FAILED, code=code)])
    assert "line 4" in text and "line 5" not in text and "3. three" in text


def test_a_small_screen_keeps_the_example_and_the_heading_of_the_check(monkeypatch):
    monkeypatch.setenv("LINES", "15")
    text = reports.terminal(lab(result("acks", "failed")), 1, examples=[FAILED])
    assert len(text.splitlines()) < 15 and "return n" in text and "FAIL  It acks" in text


@pytest.mark.slow
def test_a_real_run_leads_with_the_function(tmp_path):
    work = planted(tmp_path, 3, "prime.py", "math.isqrt(n) + 1", "math.isqrt(n)")
    command = [sys.executable, "-m", "labtools", "check", "3", work, "--milestone", "1"]
    environment = os.environ | {"COLUMNS": "100", "LINES": "30"}
    done = subprocess.run(command, env=environment, capture_output=True, text=True)
    screen = "\n".join(done.stdout.splitlines()[-29:])
    parts = r"is_prime\(\) fails.*Seen: +\[2, 3, 4.*math\.isqrt\(n\)\)\).*FAIL .*Expected: "
    assert done.returncode == 1 and re.search(parts, screen, re.S), done.stdout


def test_a_very_long_line_of_the_function_is_cut():
    text = reports.terminal(lab(), 1, examples=[replace(FAILED, code=[(6, "1 + " * 999, True)])])
    assert len(text) < 1000 and "...\n" in text
