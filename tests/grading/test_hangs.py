"""After a timeout or a crash, the report has the stack traces, and does not wait again."""

import re
import sys
from dataclasses import replace

import pytest

from labtools.catalog import plain_folder
from labtools.checks.habits import unless_failed_before
from labtools.datatypes.failures import Failure
from labtools.datatypes.jobs import Job, Outcome
from labtools.grading.commands import check_lab
from labtools.grading.engine.grade import Grader
from labtools.grading.engine.options import Options
from labtools.grading.reports import console
from labtools.harness.verdicts import Failed
from tests.checks.memory_raft import empty_scene
from tests.grading.failing import ASYNCIO, planted
from tests.grading.samples import put
from tests.grading.scripted import ScriptedMachine
from tests.support.edits import copy_to_edit

with_signals = pytest.mark.skipif(sys.platform == "win32", reason="Windows gives no stacks")

TABLE = """
from labtools.author import *

lab = Lab("pool", programs={"server": "server.py"})

@check(points=1)
def ends(scene):
    server = scene.run("server")
    server.expect("ready")

    def take(row):
        scene.note_step(row)
        require(server.ends(1) == (row == "it ends"), row, "it does not", certain=True)

    each_row(scene, ["it ends", "it runs on"], take)
"""
POOL = """import queue, signal, threading, time
def take():
    jobs.get()
def work():
    take()
jobs = queue.Queue()
for _ in range(120):
    threading.Thread(target=work, daemon=True).start()
print("ready")
signal.pause()
"""
STACKS = """
  Stack trace of server:
    120 threads server.py:3 in take  jobs.get()
      from     server.py:5 in work  take()
    1 thread   server.py:10 in <module>  signal.pause()
"""
GATE = """
from labtools.author import *

def gate(scene):
    server = scene.serve_grpc("server")
    require(server.status("Get") == "OK", "a reply", "none", certain=True)

lab = Lab("store", programs={"server": "server.py PORT"}, gate=gate)

@check(points=1)
def nothing(scene):
    pass
"""


@pytest.mark.slow
@with_signals
def test_stacks_are_folded_and_do_not_disturb_the_next_row(folders, tmp_path, unhurried):
    put(tmp_path, {"lab/checks.py": TABLE, "work/server.py": POOL})
    page = tmp_path / "a.html"
    out = unhurried(*folders, "--report", page)
    assert STACKS in out and "1 of 2 test cases pass" in out
    assert "server.py:10 in &lt;module&gt;" in page.read_text()


LEAVE = """
from labtools.author import *

lab = Lab("pair", programs={"server": "server.py"})

@check(points=1)
def leaves(scene):
    for lane in "node 1", "node 2":
        scene.run("server", lane=lane).expect("ready")
    scene.programs[1].press_ctrl_c()
    scene.programs[1].ends(30)
    require(scene.programs[0].ends(1), "node 2 ends its peer", "it does not", certain=True)
"""


@pytest.mark.slow
@with_signals
def test_an_idle_peer_does_not_stand_in_for_a_program_that_has_left(folders, tmp_path, unhurried):
    put(tmp_path, {"lab/checks.py": LEAVE, "work/server.py": POOL})
    out = unhurried(*folders)
    assert "node 2 ends its peer" in out and "Stack trace" not in out


@pytest.mark.slow
@with_signals
def test_a_task_that_hangs_in_the_gate_is_shown_with_its_call(folders, tmp_path, unhurried):
    # `main` must not wake up: a task that runs just then is shown as a part of its thread.
    server = ASYNCIO.replace("(0.1)", "(999)").replace("(0.01)", "(600)")
    put(tmp_path, {"lab/checks.py": GATE, "work/server.py": server})
    out = unhurried(*folders)
    assert re.search(r"1 task +server.py:20 in main +await", out) and "asyncio.sleep(999)" in out
    assert "server, which has not answered Get from grader" in out and "--only nothing" in out


ROWS = """
from labtools.author import *

lab = Lab("rows", programs={"server": "server.py"})

@check(points=POINTS)
def doubles(scene):
    server = scene.run("server")

    def take(n):
        # Not `answer`: it would end at the pause in which Python formats a traceback.
        verdict = server.ask(n, "right|wrong", "a verdict")[0]
        require(verdict == "right", "right", n, certain=n == "1")

    each_row(scene, ORDER, take)

@check(points=1)
def other(scene):
    require(False, "this", "that", certain=True)
"""
RAISES = """import threading
def divide(n):
    return 1 / n
while n := input():
    (thread := threading.Thread(target=lambda: divide(int(n)))).start()
    thread.join()
    print("wrong", flush=True)
"""


def rows_of(tmp_path, order, points="1"):
    checks = ROWS.replace("ORDER", repr(order)).replace("POINTS", points)
    put(tmp_path, {"lab/checks.py": checks, "work/server.py": RAISES})


@pytest.mark.slow
def test_a_crash_shows_the_student_s_frames_without_a_trace(folders, tmp_path, unhurried):
    rows_of(tmp_path, "0")
    out = unhurried(*folders)
    assert "> server.py:3 in divide  return 1 / n\n      ZeroDivisionError" in out
    assert "threading.py" not in out and "What server.py ran" not in out


@pytest.mark.slow
@pytest.mark.parametrize("order", ["10", "01"])
def test_a_row_is_not_blamed_for_the_exception_of_another(folders, tmp_path, unhurried, order):
    rows_of(tmp_path, order)
    out = unhurried(*folders, "-x", "--only", "doubles")
    assert "Seen:     1\n" in out and "What server.py ran" in out
    assert "Stack trace" not in out and ("ZeroDivisionError" in out) == (order == "01")


@pytest.mark.slow
@pytest.mark.parametrize(
    "source, parts",
    [
        ("x = 1\ndef f()\n    pass", ["> server.py:2  def f()\n      SyntaxError: expected ':'"]),
        ("import broken", ["> broken.py:1  x = (", "SyntaxError"]),
        ("import sys; sys.exit('no port given')", ["ended with status 1", "no port given"]),
    ],
)
def test_a_server_that_does_not_start_says_why(folders, tmp_path, unhurried, source, parts):
    work = copy_to_edit(plain_folder(2), tmp_path / "lab2")
    put(work, {"server.py": source, "broken.py": "x = ("})
    out = unhurried(2, work, "--milestone", 2)
    assert all(part in out for part in parts), out


@pytest.mark.slow
def test_a_remark_has_no_traceback(folders, tmp_path, unhurried):
    rows_of(tmp_path, "0", points="0")
    out = unhurried(*folders, "-v")
    assert "Expected: right. Seen: 0\n" in out and "File" not in out


@pytest.mark.slow
def test_a_task_that_its_deadline_has_cancelled_is_traced(folders, tmp_path, unhurried):
    put(tmp_path, {"work/server.py": ASYNCIO.replace("(0.1)", "(999)")})
    assert "await asyncio.sleep(999)" in unhurried(*folders, "-x")


@pytest.mark.slow
@with_signals
def test_a_program_that_ignores_the_request_fails_without_stacks(folders, tmp_path, unhurried):
    ignoring = POOL.replace("jobs = ", "signal.signal(signal.SIGURG, signal.SIG_IGN)\njobs = ")
    put(tmp_path, {"lab/checks.py": TABLE, "work/server.py": ignoring})
    out = unhurried(*folders)
    assert "Stack trace" not in out and "0 of 1 points" in out


def test_a_narrow_terminal_keeps_a_wrapped_frame_clear_of_its_label():
    lines = console.wrap("  1 thread   a.py:5 in f  item = connections.get(timeout=1)", 44)
    assert lines.split("\n")[1] == " " * 13 + "connections.get(timeout=1)"


DEAD = Outcome("failed", "port 5001 answers", "no", ["start on 5001"])
HUNG = Failure(hung="Get")


@pytest.mark.parametrize(
    "first, second, tries",
    [
        ([DEAD] * 3, replace(DEAD, tried=["start on 5002"]), 1),
        ([DEAD] * 3, replace(DEAD, tried=["start on 5001", "ask"]), 3),
        ([replace(DEAD, failure=HUNG)] * 3, replace(DEAD, tried=["ask"], failure=HUNG), 1),
        ([DEAD] * 2, DEAD, 3),
        ([replace(DEAD, delayed=True)] * 3, DEAD, 3),
    ],
    ids=["the same steps", "other steps", "the same call", "it has passed once", "a busy machine"],
)
def test_only_a_failure_that_has_had_all_its_tries_is_not_repeated(first, second, tries):
    class Machine(ScriptedMachine):
        def run(self, *job, is_needed, tell):
            return super().run(*job) if is_needed() else Outcome("unjudged")

    machine = Machine(a=list(first), b=[second] * 3)
    grader = Grader(machine, Options([1], []))
    grader.attempt(Job(1, "a", ""), "a", 0)
    outcome = grader.attempt(Job(1, "b", ""), "b", 0)
    assert (outcome.status, outcome.tries, len(machine.jobs["b"])) == ("failed", tries, tries)


def test_a_batch_takes_a_dead_set_up_once():
    scene = empty_scene()
    taken = []
    known = {}
    scene.known = lambda kind: known
    for size in 6, 6, 1:
        scene.tried.clear()
        with pytest.raises(Failed), unless_failed_before(scene, size):
            taken.append(size)
            scene.tried.append(f"start {size}")
            raise Failed("a ring", "none")
        assert scene.tried == [f"start {size}"]
    assert taken == [6, 1]


@pytest.mark.slow
def test_a_connection_stays_open_until_the_stacks_are_taken(folders, tmp_path, unhurried):
    work = planted(tmp_path, 2, "server.py", "connection.settimeout(TIMEOUT)", "pass")
    out = unhurried(2, work, "--only", "ctrl_c_stops_the_workers")
    assert "in serve  data = connection.recv" in out


@pytest.mark.slow
def test_a_registry_that_hangs_is_blamed_and_not_its_node(folders, tmp_path, unhurried):
    work = planted(tmp_path, 5, "Registry.py", "if not self.nodes:", "if self.lock.acquire():")
    out = unhurried(5, work, "--only", "finger_tables_are_right", "--only", "registry_lists_all")
    assert "Expected: the registry answers" in out and "6 of 13 points" in out
    assert re.search(r"registry, which has not answered populate.*\n.*\s+if self.lock.acquire", out)


@pytest.mark.slow
@pytest.mark.parametrize("read, warns", [("read()", True), ("readline()", False)])
def test_reading_to_the_end_is_remarked_at_its_milestone(folders, tmp_path, capsys, read, warns):
    work = planted(tmp_path, 2, "client.py", "readline()", read)
    server = (work / "server.py").read_text("utf-8").replace('rest = b""', "return")
    put(work, {"server.py": server})
    assert check_lab.main(["2", str(work), "--milestone", "1"]) == 0
    assert ("as read() does" in " ".join(capsys.readouterr().out.split())) == warns
