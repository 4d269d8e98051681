"""`labs check --attach` takes the steps of a check with a server that the student starts."""

import shlex
import shutil
import signal
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from labtools.catalog import ROOT, plain_folder
from labtools.grading.commands import check_lab
from tests.grading.failing import THREADS, failed, planted
from tests.grading.samples import put

pytestmark = pytest.mark.usefixtures("folders")  # It keeps the check's directory out of ~/.cache.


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


def test_attach_warns_if_the_failure_does_not_come_again(spawn, folders, tmp_path):
    # The same code draws the same port, which the test above may be using.
    check = attached(spawn, *folders, "--only", "overwrites", "--seed", 2)
    check.expect("timers", timeout=100)
    fixed = THREADS.replace("setdefault", "__setitem__").replace("breakpoint()", "pass")
    put(tmp_path, {"work/server.py": fixed})
    as_told(spawn, check)
    assert check.wait() == 1
    said = " ".join(check.out.split())
    assert "has not come again. If you have changed" in said and "All steps" not in said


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
    code = (plain_folder(6) / "server.py").read_text("utf-8")
    put(work, {"server.py": code.replace("0.15, 0.3", "600, 601")})
    as_told(spawn, check)
    assert check.wait() == 0 and "All steps were right" in check.out


def test_enter_ends_the_wait_for_an_ack_that_never_comes(spawn, tmp_path):
    work = planted(tmp_path, 1, "server.py", "KEEP_FINISHED = 1.0", "KEEP_FINISHED = -1")
    check = attached(spawn, 1, work, "--only", "finished_session_is_kept")
    as_told(spawn, check)
    check.expect("What this step waits for")
    check.send("")
    check.expect("Seen: nothing", timeout=30)
    assert check.wait() == 1


def test_a_worker_may_stay_at_a_breakpoint_beyond_the_usual_time(spawn, tmp_path):
    work = planted(tmp_path, 2, "server.py", 'rest = b""', 'breakpoint(); rest = b""')
    check = attached(spawn, 2, work, "--only", "other_numbers")
    server = as_told(spawn, check)
    check.expect("What this step waits for", timeout=30)
    server.send("continue")
    assert check.wait() == 0


@pytest.mark.skipif(sys.platform == "win32", reason="It sends SIGINT.")
@pytest.mark.parametrize("hangs", [False, True])
def test_after_ctrl_c_the_process_must_end_and_not_only_its_port(spawn, tmp_path, hangs):
    work = planted(tmp_path, 2, "server.py", "get(timeout=TIMEOUT)", "get(timeout=0.2)")
    check = attached(spawn, 2, work, "--only", "ctrl_c_stops_the_server")
    first = as_told(spawn, check)
    check.expect("Stop your server")
    if hangs:  # The usual run would take long with this bug.
        put(work, {"server.py": (work / "server.py").read_text().replace("timeout=0.2", "")})
    first.kill()
    server = as_told(spawn, check)
    server.expect("Listening")
    check.expect("Press Ctrl-C")
    server.process.send_signal(signal.SIGINT)
    if hangs:
        check.expect("What this step waits for", timeout=30)
        check.send("")
        check.expect("Expected: the server ends", timeout=30)
    assert check.wait() == hangs and server.running == hangs


def test_a_kill_comes_before_an_election_can_save_the_state(spawn, tmp_path):
    work = planted(tmp_path, "6c", "server.py", "self.save()\n            return rec", "return rec")
    check = attached(spawn, "6c", work, "--only", "follower_saves")
    assert as_told(spawn, check).wait() != 0
    as_told(spawn, check)
    assert check.wait() == 1 and "Seen: it refuses a heartbeat" in check.out


def test_a_process_outside_the_checks_directory_is_never_killed(spawn, tmp_path):
    work = planted(tmp_path, "6c", "server.py", "import os", "import os")
    check = attached(spawn, "6c", work, "--only", "follower_saves")
    told = check.expect(r"  cd (.*)\n  python (.*)", timeout=100)
    shutil.copy(Path(*shlex.split(told[1]), "config.conf"), work)
    server = spawn(*shlex.split(told[2]), cwd=work)
    assert check.wait() == 2 and server.running and "does not seem to run" in check.out


def test_a_server_with_a_fixed_port_runs_from_the_checks_copy(spawn, tmp_path):
    work = planted(tmp_path, 1, "server.py", "int(sys.argv[1])", "12300")
    check = attached(spawn, 1, work, "--only", "start_is_acked")
    as_told(spawn, check)
    assert check.wait() == 0


def test_attach_needs_one_check_of_one_server(folders, machine, capsys):
    machine.outcomes["overwrites"] = [replace(failed(), servers=3)] * 2
    assert check_lab.main([*folders, "--attach"]) == 2
    assert "one server, but overwrites starts 3" in capsys.readouterr().err
    assert check_lab.main(["4", str(plain_folder(4)), "--attach"]) == 2
    assert "name it with --only" in capsys.readouterr().err
