"""A failure has its exception, also if the check has seen the effect before the traceback."""

import pytest

from labtools.author import each_row, require
from labtools.grading.runner import judge
from labtools.harness import late_tracebacks
from labtools.harness.delays import Delays
from tests.grading.failing import planted

pytestmark = pytest.mark.slow
NEVER = 3600  # s; a wait that takes its whole limit hangs the test
SERVER = """import threading
def serve():
    input()
    try:
        1 / 0
    finally:
        print("closed")
"""
IN_A_THREAD = "(thread := threading.Thread(target=serve)).start()\nthread.join()\ninput()"


def seen_by_a_check(scene, job, source, is_table=False):
    scene.scripts["server"] = "server.py"
    (scene.folder / "server.py").write_text(source, "utf-8")
    server = scene.start("server")

    def take(line):
        server.ask(line, "closed", "the end of the connection", timeout=NEVER)
        require(False, "a reply", "none")

    def check(scene):
        if is_table:
            each_row(scene, ["7"], take)
        else:
            take("7")

    delays = Delays()
    try:
        return judge._observed(scene, job, check, delays).seen
    finally:
        delays.stop()


@pytest.mark.linux
@pytest.mark.parametrize("is_table", [False, True], ids=["a check", "a row"])
@pytest.mark.parametrize("call", ["serve()", IN_A_THREAD], ids=["main", "worker"])
def test_a_traceback_is_awaited(scene, job, monkeypatch, call, is_table):
    monkeypatch.setattr(late_tracebacks, "_LIMIT", NEVER)
    assert "ZeroDivisionError" in seen_by_a_check(scene, job, SERVER + call, is_table)


# It sleeps in the middle of the traceback, as a thread does that waits for the disk or for the GIL.
SLOW_TRACEBACK = """import sys, time
input()
print("Exception in thread Thread-1 (serve):", file=sys.stderr)
print("closed")
time.sleep(0.5)
print("Traceback (most recent call last):", file=sys.stderr)
time.sleep(0.5)
print("ZeroDivisionError: division by zero", file=sys.stderr)
input()
"""


@pytest.mark.linux
def test_a_traceback_that_has_begun_is_awaited(scene, job, monkeypatch):
    monkeypatch.setattr(late_tracebacks, "_LIMIT", NEVER)
    assert "ZeroDivisionError" in seen_by_a_check(scene, job, SLOW_TRACEBACK)


def test_an_exception_group_does_not_hold_up_a_failure(scene, job, monkeypatch):
    monkeypatch.setattr(late_tracebacks, "_LIMIT", NEVER)
    source = SERVER.replace("1 / 0", "raise ExceptionGroup('both', [KeyError(), OSError()])")
    assert seen_by_a_check(scene, job, source + IN_A_THREAD).startswith("none")


def test_an_endless_loop_does_not_hold_up_a_failure(scene, job):
    assert seen_by_a_check(scene, job, "input()\nprint('closed')\nwhile True: pass") == "none"


def test_a_worker_that_dies_and_closes_its_connection_is_shown(tmp_path, unhurried):
    work = planted(tmp_path, 2, "server.py", "(rest + data)", "(rest + date)")
    out = unhurried(2, work, "--only", "client_prints_all_results")
    assert "in serve  *lines, rest = (rest + date)" in out and "NameError" in out
