"""Ctrl-C, Ctrl-Z and a pager do not disturb `labs simulate`, and a true hang names its run."""

import contextlib
import os
import re
import signal
import subprocess
import sys
import time

import psutil
import pytest

from labtools.catalog import ROOT, plain_folder
from labtools.common.waiting import wait_until
from labtools.simulation.world.watchdog import HANG
from tests.simulation.planted import edited, options_in, simulate
from tests.tools.commands import python

pytestmark = [pytest.mark.slow, pytest.mark.linux]
OPENING_LINE = re.compile(r"^Lab 6: .*\n")
OBSERVE = "        if term > self.current_term:\n"


@contextlib.contextmanager
def job(*arguments):
    """Yield `labs simulate` in a process group of its own, as a shell starts it."""
    command = [sys.executable, "-m", "labtools", "simulate", *map(str, arguments)]
    pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    with subprocess.Popen(command, cwd=ROOT, text=True, start_new_session=True, **pipes) as process:
        try:
            yield process
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)


def children_with(process, word):
    children = []
    for child in psutil.Process(process.pid).children():
        with contextlib.suppress(psutil.Error):
            if word in " ".join(child.cmdline()):
                children.append(child)
    return children


@pytest.mark.parametrize(
    "child",
    ["workers.serve", "server.py"],
    ids=["worker", "real"],
)
def test_ctrl_c_while_a_child_starts_ends_all_without_a_stack_trace(child):
    with job(plain_folder(6), "--seconds", 100) as process:
        children = wait_until(lambda: children_with(process, child), child)
        time.sleep(0.05)  # By then its Python handles signals, and is still importing.
        os.killpg(process.pid, signal.SIGINT)
        _, errors = process.communicate()
    assert (process.returncode, OPENING_LINE.sub("", errors)) == (130, "")
    assert not any(child.is_running() for child in children)


def test_a_search_goes_on_after_ctrl_z():
    with job(plain_folder(6), "--seconds", 6) as process:
        wait_until(lambda: children_with(process, "server.py"), "a real server")
        os.killpg(process.pid, signal.SIGSTOP)
        time.sleep(HANG + 2)
        os.killpg(process.pid, signal.SIGCONT)
        output, errors = process.communicate()
    assert (process.returncode, OPENING_LINE.sub("", errors)) == (0, "")
    assert output.startswith("Nothing found") and "Remark" not in output


def test_a_pager_may_wait(tmp_path):
    folder = edited(tmp_path, 6, ("server.py", OBSERVE, f"        print('x' * 9999)\n{OBSERVE}"))
    with job(folder, "--seed", 1, "--faults", "none", "--verbose") as process:
        process.stdout.readline()
        time.sleep(HANG + 2)
        _, errors = process.communicate()
    assert (process.returncode, errors) == (0, "")


# For three times its limit, a worker computes for a tenth of the time, as on a busy machine.
STARVED = """
import sys, time
from labtools.simulation.world import watchdog
watchdog.HANG = 1.5
watchdog.Watchdog(sys.stderr).feed()
for _ in range(45):
    end = time.process_time() + 0.01
    while time.process_time() < end:
        pass
    time.sleep(0.09)
"""


def test_a_worker_that_gets_little_of_a_processor_does_not_hang():
    assert python("-c", STARVED).returncode == 0


@pytest.mark.parametrize(
    "hang",
    ["sum(iter(int, 1))", "sys.modules['time'].sleep(99)"],
    ids=["a loop in C", "a wait in real time"],
)
def test_a_hang_names_its_run_which_can_be_followed_up_to_there(tmp_path, hang):
    new = f"        if term == 3:\n            print('now')\n            {hang}\n{OBSERVE}"
    folder = edited(tmp_path, 6, ("server.py", OBSERVE, new))
    found = simulate(folder, "--seconds", 5)  # The hang outlasts the search.
    assert found.returncode == 2
    line = (folder / "server.py").read_text().partition(hang)[0].count("\n") + 1
    assert f"server.py:{line} has not returned for 10 s of real time\n" in found.stderr
    again = simulate(folder, *options_in(found.stderr), "--verbose")
    assert again.stdout.endswith("| now\n")
    assert again.stderr == OPENING_LINE.sub("", found.stderr)
