"""A report blames a busy machine only for a failure that a delay can have caused."""

import functools
import os
import subprocess
import sys
from dataclasses import replace

import pytest

from labtools.common.waiting import wait_until
from labtools.datatypes import results
from labtools.datatypes.failures import Failure
from labtools.datatypes.jobs import Findings, Job, Outcome
from labtools.grading import reports
from labtools.grading.engine import grade
from labtools.grading.engine.listener import Listener
from labtools.grading.runner import budget
from labtools.grading.runner.machine import Machine
from labtools.harness import delays
from tests.grading.samples import put, write_reports
from tests.grading.scripted import HANGS, ScriptedMachine, lab1
from tests.grading.test_tries import graded, row
from tests.tools.commands import labs


def failed(kind, seen="none", error="", **fields):
    """Return a try that was delayed on a busy machine."""
    outcome = Outcome("failed", "an ack", seen, failure=Failure(kind, error=error))
    return replace(outcome, **{"delayed": True, "starved": True, "under_load": True} | fields)


LATE = failed("timeout")
WRONG_SUM = failed("wrong", "5")


@pytest.mark.parametrize(
    "tries, is_blamed",
    [
        pytest.param([LATE] * 3, True, id="timeouts"),
        pytest.param([replace(LATE, certain=True)] * 3, True, id="long timeouts"),
        pytest.param([replace(LATE, has_own_load=True)] * 3, False, id="its own load"),
        pytest.param([replace(LATE, under_load=False)] * 3, True, id="also alone"),
        pytest.param([failed("crash", error="TimeoutError")] * 3, True, id="its own timeout"),
        pytest.param([failed("wrong", f"after {n} s") for n in (2, 1, 3)], True, id="late timers"),
        pytest.param([LATE, replace(LATE, delayed=False), LATE], False, id="once without a delay"),
        pytest.param([replace(LATE, starved=False)] * 3, False, id="an idle program"),
        pytest.param([replace(LATE, certain=True, under_load=False)], False, id="other checks"),
        pytest.param([WRONG_SUM] * 3, False, id="a wrong sum"),
        pytest.param([LATE, WRONG_SUM, WRONG_SUM], False, id="a timeout before it"),
        pytest.param([replace(WRONG_SUM, certain=True)], False, id="a certain one"),
        pytest.param([replace(LATE, status="unsafe", certain=True)], False, id="a violation"),
        pytest.param([failed("crash", error="SyntaxError: x")] * 3, False, id="a syntax error"),
        pytest.param([failed("proto", str(n)) for n in range(3)], False, id="a broken .proto"),
    ],
)
def test_the_student_and_the_teacher_hear_of_load_only_if_it_can_be_the_cause(
    tmp_path, tries, is_blamed
):
    lab = graded(ScriptedMachine(a=list(tries)), row("a"))
    assert lab.score == 0
    assert (results.BUSY in reports.terminal(lab, most=1)) == is_blamed
    pages = write_reports(tmp_path, {"ann": [lab]})
    assert (results.BUSY in pages["ann/report.html"]) == is_blamed
    assert ("on a busy machine" in pages["index.html"]) == is_blamed


ADDER = """
from labtools.author import *

def gate(scene):
    scene.run("server").expect("ready")

lab = Lab("adder", programs={"server": "server.py"}, gate=gate)

@check(points=1)
def adds(scene):
    server = scene.run("server")
    server.expect("ready")
    total = server.ask("2 2", r"\\d+", "a sum", timeout=1.5)[0]
    require(total == "4", "4", total)
"""


@pytest.mark.slow
@pytest.mark.linux
@pytest.mark.parametrize(
    "source, is_blamed",
    [
        ("def", False),
        ("print('ready'); input(); print(5); input()", False),
        ("print('ready'); input(); print(1 / 0)", False),
        ("print('ready'); input(); input()", True),
    ],
    ids=["a syntax error", "a wrong sum", "an exception", "no answer"],
)
def test_real_programs_on_a_busy_machine(
    folders, tmp_path, unhurried, monkeypatch, source, is_blamed
):
    monkeypatch.setattr(budget.OtherLoad, "is_high_since", lambda self, begun: True)
    # The checks are imported in the process that measures the delays.
    always_late = "from labtools.harness import delays\ndelays.MAX_LATE = delays.STALL = -1\n"
    monkeypatch.setattr(delays, "MAX_LATE", delays.MAX_LATE)
    monkeypatch.setattr(delays, "STALL", delays.STALL)
    put(tmp_path, {"lab/checks.py": always_late + ADDER, "work/server.py": source})
    assert (results.BUSY in unhurried(*folders)) == is_blamed


SPINS = """
import os
for _ in range(8 * os.cpu_count()):
    if not os.fork():
        break
else:
    print("ready")
while True:
    pass
"""


@pytest.mark.slow
@pytest.mark.linux
def test_a_program_that_causes_the_load_itself_gets_its_mark(tmp_path):
    files = {"adder/checks.py": ADDER, "adder/TASK.md": "", "adder/solution/server.py": ""}
    put(tmp_path, files | {"subs/ann/server.py": SPINS})
    done = labs("grade", "subs", "out", "--labs", "adder", cwd=tmp_path)
    assert done.returncode == 0 and "ann has 0 points" in done.stderr
    assert "busy" not in (tmp_path / "out/index.html").read_text("utf-8")


def test_a_long_timeout_under_load_is_retried_and_may_pass():
    machine = ScriptedMachine(a=[replace(LATE, certain=True)] * 2)
    lab = graded(machine, row("a"))
    assert lab.score == lab.most and machine.alone["a"] == [False, False, True]


@pytest.mark.slow
@pytest.mark.linux
def test_only_a_process_that_still_wants_a_processor_is_starved(monkeypatch):
    monkeypatch.setattr(delays, "MAX_LATE", -1)
    monkeypatch.setattr(delays, "STALL", 600)
    measured = delays.Delays()
    measured.stop()
    command = [sys.executable, "-c", "input()\nwhile True: pass"]
    with subprocess.Popen(command, stdin=subprocess.PIPE) as child:
        try:
            wait_until(lambda: not measured.may_explain_a_timeout([child.pid]))
            child.stdin.write(b"\n")
            child.stdin.flush()
            wait_until(lambda: measured.may_explain_a_timeout([child.pid]))
        finally:
            child.kill()


@pytest.mark.slow
def test_the_grader_s_own_processes_are_no_load_of_others():
    with subprocess.Popen([sys.executable, "-c", "input()"], stdin=subprocess.PIPE) as child:
        others = budget.times_of_others()
        child.communicate(b"\n")
    assert not {child.pid, os.getpid()} & others.keys() and len(others) > 1


@pytest.mark.slow
def test_a_try_that_runs_out_of_time_counts_as_delayed(monkeypatch, tmp_path):
    with Machine() as machine:
        monkeypatch.setattr(grade, "Job", functools.partial(Job, findings=Findings(time_limit=0.5)))
        lab = graded(machine, row("a"), folder=lab1(tmp_path / "lab1", HANGS).parent)
    assert "Expected: the check ends" in lab.fault and results.BUSY in lab.fault


@pytest.mark.parametrize("late, waited, matter", [(0, 0.1, False), (0.1, 0, True), (0, 2, True)])
def test_stalls_and_long_waits_for_a_processor_count_as_load(late, waited, matter):
    assert delays.too_much(late, waited, seconds=5) == matter


@pytest.mark.parametrize(
    "first_try, is_shown",
    [
        (WRONG_SUM, False),
        (replace(WRONG_SUM, starved=False), True),
        (replace(WRONG_SUM, has_own_load=True), True),
        (LATE, True),
    ],
)
def test_a_try_that_fails_in_a_stall_is_not_shown_before_its_retry(first_try, is_shown):
    statuses = []
    listener = Listener()
    listener.tried = lambda result, scenario: statuses.append(result.status)
    machine = ScriptedMachine(gate=[first_try])
    grader = grade.Grader(machine, grade.Options([1], []), listener)
    assert grader.attempt(Job(1, "gate", ""), "It starts", 0).status == "passed"
    assert ("failed" in statuses) == is_shown
