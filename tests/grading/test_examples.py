"""`labs check` runs a student's examples first, and names the function that is wrong."""

import os
import re
import subprocess
import sys
from contextlib import nullcontext
from dataclasses import replace

import pytest

from labtools.catalog import OPTIONAL, REPLICATION, REQUIRED, label
from labtools.common.waiting import wait_until
from labtools.course.files import write_missing
from labtools.course.starter import starter
from labtools.grading import reports, submissions
from labtools.grading.commands import check_lab
from labtools.grading.commands.progress import Lines
from labtools.grading.common.examples import FailedExample
from labtools.grading.common.failures import Excerpt, Failure
from labtools.grading.common.jobs import EXAMPLES, Outcome
from labtools.grading.engine.grade import Grader
from labtools.grading.engine.options import Options
from labtools.grading.runner.machine import Machine
from labtools.grading.submissions.rubrics import DEFAULT_RUBRIC, read_rubric
from tests.grading.failing import planted
from tests.grading.samples import lab, put, result
from tests.grading.scripted import ScriptedMachine, lab1
from tests.support.edits import change_once
from tests.support.marks import next_stage

RUBRIC = read_rubric(DEFAULT_RUBRIC)
HALF = 'def half(n):\n    """\n    >>> half(4)\n    2\n    """\n    {}\n'
CODE = [(1, "def half(n):", False), (6, "    return n", True)]
FAILED = FailedExample("server.py", 3, "half", [">>> half(4)"], "2", "4", CODE)


@pytest.fixture(scope="module")
def real_machine():
    with Machine() as machine:
        yield machine


@pytest.fixture
def examples_in(real_machine):
    def run(folder, lab=1):
        grader = Grader(real_machine, Options([lab], RUBRIC))
        return grader.run_examples(submissions.find_lab(folder, lab))

    return run


@pytest.mark.parametrize("lab", [*REQUIRED, *OPTIONAL], ids=label)
def test_no_example_fails_at_any_milestone_of_right_work(examples_in, tmp_path, lab):
    last = max(test.milestone for test in RUBRIC if test.lab == lab)
    for milestone in range(last + 1):
        folder = tmp_path / str(milestone)
        write_missing(starter(lab, milestone), folder)
        outcome = examples_in(folder, lab)
        assert (outcome.status, outcome.examples, outcome.notes) == ("passed", [], []), milestone


def test_a_function_is_judged_while_it_has_a_gap_of_a_later_milestone(examples_in, tmp_path):
    write_missing(starter(5, 4), tmp_path)
    change_once(tmp_path / "Node.py", "self.texts.pop(key) for", "self.texts[key] for")
    assert [example.name for example in examples_in(tmp_path, 5).examples] == ["hand_over"]


def test_a_wrong_function_comes_before_its_callers(examples_in, tmp_path):
    work = planted(tmp_path, 5, "Registry.py", "(node.id - k) %", "(node.id - k - 1) %")
    first, *others = examples_in(work, 5).examples
    assert first.name == "successor" and "populate_finger_table" in [e.name for e in others]
    source = (work / "Registry.py").read_text().split("\n")
    assert source[first.line - 1].strip() == first.text[-1]
    assert all(source[number - 1] == line for number, line, _ in first.code)
    assert not any(">>>" in line for _, line, _ in first.code)


@pytest.mark.parametrize(
    "body, seen",
    [
        ("return n", "4"),
        ("return None", ""),
        ("return n // 0", "ZeroDivisionError: .*\nat server.py:6  return n // 0"),
        ("exit(3)", "SystemExit: 3\nat server.py:6  exit.3."),
        ("input()", "EOFError: .*\nat server.py:6  input.."),
        ("while True: pass", "no result within 1 s\nat server.py:6  while True: pass"),
        ("__import__('time').sleep(99)", "no result within 1 s\nat server.py:6 .*"),
    ],
)
def test_a_failure_says_what_the_example_gave(examples_in, tmp_path, body, seen):
    (example,) = examples_in(put(tmp_path, {"server.py": HALF.format(body)})).examples
    assert (example.name, example.line, example.expected) == ("half", 3, "2")
    assert re.fullmatch(seen, example.seen)


@pytest.mark.parametrize(
    "body",
    [
        "print('halving', n); return 2",
        "__import__('os').write(1, b'noise'); return 2",
        'raise NotImplementedError("milestone 1")',
        "# TODO milestone 1: halve it.\n    pass",
    ],
)
def test_neither_output_nor_an_open_gap_is_a_failure(examples_in, tmp_path, body):
    outcome = examples_in(put(tmp_path, {"server.py": HALF.format(body)}))
    assert (outcome.examples, outcome.notes) == ([], [])


def test_only_files_of_the_programs_that_have_examples_are_imported(examples_in, tmp_path):
    wrong = HALF.format("return n")
    files = {"server.py": "import halves", "client.py": 'input(">>> ")'}
    outcome = examples_in(put(tmp_path, files | {"halves.py": wrong, "server_old.py": wrong}))
    assert ([example.file for example in outcome.examples], outcome.notes) == (["halves.py"], [])


@pytest.mark.parametrize(
    "source, why",
    [
        (HALF.format("pass") + "import sys; sys.exit('usage')", "SystemExit: usage"),
        (HALF.format("pass").replace("    2", "  2"), "inconsistent leading whitespace"),
        pytest.param(HALF.format("pass") + "while 1: 0", "more than 5 s", marks=pytest.mark.slow),
    ],
)
def test_examples_that_cannot_run_get_a_note(examples_in, tmp_path, source, why):
    outcome = examples_in(put(tmp_path, {"server.py": source}))
    (note,) = outcome.notes
    assert "server.py were not run" in note and why in note and not outcome.examples


def test_a_decorated_function_in_a_package_is_found(examples_in, tmp_path):
    module = "from functools import cache\nfrom . import other\n@cache\n" + HALF.format("return n")
    files = {"server.py": "import maths.halves", "maths/__init__.py": "", "maths/other.py": ""}
    (example,) = examples_in(put(tmp_path, files | {"maths/halves.py": module})).examples
    assert (example.file, example.line, example.name) == ("maths/halves.py", 6, "half")


def test_a_leader_may_wait_for_its_own_entry_until_its_timeout(examples_in, tmp_path):
    condition = "lambda: self.commit_index >= index"
    longer = f"{condition} and self.log[index].term == term"
    work = planted(tmp_path, REPLICATION, "server.py", condition, longer)
    assert examples_in(work, REPLICATION).examples == []


def test_examples_run_on_a_copy(examples_in, tmp_path):
    put(tmp_path, {"server.py": HALF.format("open('server.py', 'w')")})
    assert examples_in(tmp_path).examples and "half" in (tmp_path / "server.py").read_text()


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
    assert "half() fails" in printed.out and re.search(r"Lab 1: (\d+) of \1 points", printed.out)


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


@next_stage
def test_a_real_run_leads_with_the_function(tmp_path):
    work = planted(tmp_path, 3, "prime.py", "math.isqrt(n) + 1", "math.isqrt(n)")
    command = [sys.executable, "-m", "labtools", "check", "3", work, "--milestone", "1"]
    environment = os.environ | {"COLUMNS": "100", "LINES": "30"}
    done = subprocess.run(command, env=environment, capture_output=True, text=True)
    screen = "\n".join(done.stdout.splitlines()[-29:])
    parts = r"is_prime\(\) fails.*Seen: +\[2, 3, 4.*math\.isqrt\(n\)\)\).*FAIL .*Expected: "
    assert done.returncode == 1 and re.search(parts, screen, re.S), done.stdout
