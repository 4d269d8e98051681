"""`labs check --attach` takes the steps of a check with a server that the student starts."""

import shlex
import sys
from dataclasses import replace

import pytest

from labtools.catalog import PLAIN, ROOT
from labtools.grading.commands import check_lab
from tests.grading import test_own_lines
from tests.grading.samples import put
from tests.grading.test_own_lines import FAILED, THREADS, planted

folders = test_own_lines.folders


def attached(spawn, *words):
    command = sys.executable, "-u", "-m", "labtools", "check", *words, "--attach"
    return spawn(*command, interpreter=(), cwd=ROOT)


def as_told(spawn, check):
    """Start the server as the check asks for it, without any environment."""
    told = check.expect(r"  cd (.*)\n  python (.*)", timeout=100)  # A usual run comes first.
    (cwd,) = shlex.split(told[1])
    return spawn(*shlex.split(told[2]), cwd=cwd, interpreter=("env", "-i", sys.executable, "-u"))


def test_attach_waits_at_a_breakpoint_in_the_failing_scenario_and_gives_no_mark(spawn, folders):
    check = attached(spawn, *folders, "--only", "overwrites")
    server = as_told(spawn, check)
    assert "It fails at step 4" in check.out
    check.expect(r"4\. grader calls Get")
    server.expect(r"server\.py\(")  # This is pdb.
    assert check.running
    server.send("continue")
    assert check.wait() == 1 and server.running
    assert "Expected: Get returns new" in check.out and "points" not in check.out


@pytest.mark.slow
def test_attach_warns_if_the_failure_does_not_come_again(spawn, folders, tmp_path):
    check = attached(spawn, *folders, "--only", "overwrites")
    check.expect("timers", timeout=100)
    fixed = THREADS.replace("setdefault", "__setitem__").replace("breakpoint()", "pass")
    put(tmp_path, {"work/server.py": fixed})
    as_told(spawn, check)
    assert check.wait() == 0
    said = " ".join(check.out.split())
    assert "timing hides it here" in said and "All steps were right" in said


@pytest.mark.slow
def test_attach_begins_again_if_rafts_timer_ran_out_at_an_early_breakpoint(spawn, tmp_path):
    head = "-> pb.RequestVoteReply:\n"
    work = planted(tmp_path, 6, "server.py", head, f"{head}        breakpoint()\n")
    check = attached(spawn, 6, work, "--only", "one_vote")
    server = as_told(spawn, check)
    server.expect(r"server\.py\(")
    for _ in range(4):
        server.expect("I am a candidate")
    server.send("continue")
    assert "timer" in check.expect("(?s)has left the state.*Stop your server")[0]
    server.kill()
    code = (PLAIN / "lab6/server.py").read_text("utf-8")
    put(work, {"server.py": code.replace("0.15, 0.3", "600, 601")})
    as_told(spawn, check)
    assert check.wait() == 0 and "All steps were right" in check.out


def test_attach_needs_one_check_of_one_server(folders, machine, capsys):
    machine.outcomes["overwrites"] = [replace(FAILED, servers=3)] * 2
    assert check_lab.main([*folders, "--attach"]) == 2
    assert "one server, but overwrites starts 3" in capsys.readouterr().err
    assert check_lab.main(["4", str(PLAIN / "lab4"), "--attach"]) == 2
    assert "name it with --only" in capsys.readouterr().err
