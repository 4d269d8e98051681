"""`make demo`: its output, its end, and what it says when something fails."""

import os
import re
import shlex
import signal
import subprocess
import sys
import time

import pytest

from labtools.catalog import ROOT
from labtools.common.processes import MARK, spawning
from labtools.common.system import STOP_SIGNALS
from labtools.common.waiting import wait_until
from tests.support.processes import leftovers

pytestmark = pytest.mark.slow
DEMO = sys.executable, "-m", "labtools", "demo"


def start_demo(spawn, *labs, **options):
    return spawn(*DEMO, *labs, interpreter=(), cwd=ROOT, **options)


def test_the_demo_ends_with_a_line_for_each_lab_as_the_docs_show(spawn):
    demo = start_demo(spawn)
    assert demo.wait(120) == 0, demo.transcript()
    page = (ROOT / "docs/labs/running.md").read_text("utf-8")
    shown = re.findall("^    (lab .: ok: .*)", page, re.MULTILINE)
    assert [line[:9] for line in demo.lines[-6:]] == [f"lab {lab}: ok" for lab in range(1, 7)]
    printed = [re.sub("[0-9.]+", "#", line) for line in demo.lines[-6:]]
    documented = [re.sub("[0-9.]+", "#", line) for line in shown]
    assert documented and set(documented) <= set(printed)


def test_the_demo_can_run_some_labs_only(spawn):
    demo = start_demo(spawn, 4, 2)
    assert demo.wait(60) == 0
    assert [line[:9] for line in demo.lines[-2:]] == ["lab 4: ok", "lab 2: ok"]
    assert "lab01_udp$" not in demo.out


def test_an_unknown_lab_is_one_line_and_exit_2(spawn):
    demo = start_demo(spawn, 9)
    assert demo.wait() == 2
    assert demo.err.count("\n") == 1


@pytest.mark.parametrize("signum", sorted(STOP_SIGNALS))
def test_a_signal_ends_the_demo_and_all_its_processes(spawn, signum):
    before = set(leftovers())
    demo = start_demo(spawn, 1)
    demo.expect("Listening")
    demo.signal(signum)  # while it starts the client
    assert demo.wait(10) == 130
    assert "Traceback" not in demo.err
    wait_until(lambda: set(leftovers()) <= before, "its children to end")


def test_a_signal_that_comes_while_a_process_starts_leaves_none_behind(monkeypatch):
    def start(*args, popen=subprocess.Popen, **options):
        process = popen(*args, **options)
        signal.raise_signal(signal.SIGINT)
        return process

    before = set(leftovers())
    monkeypatch.setattr(subprocess, "Popen", start)
    handler = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        with pytest.raises(KeyboardInterrupt), spawning() as spawn:
            spawn("lab02_tcp_threads/server.py", 0)
    finally:
        signal.signal(signal.SIGINT, handler)
    assert set(leftovers()) <= before


def test_the_demo_ends_when_the_reader_of_its_output_has_gone():
    demo = shlex.join(DEMO)
    command = f"{demo} 2 1 | head -n 1"
    name, value = MARK.split("=")
    environment = {**os.environ, name: value}
    done = subprocess.run(
        command, shell=True, capture_output=True, text=True, timeout=60, env=environment, cwd=ROOT
    )
    assert done.stdout.count("\n") == 1 and done.stderr == ""
    assert not leftovers()


def test_a_script_that_cannot_start_fails_its_lab_at_once(spawn, patched):
    environment = patched("import sys; sys.modules['grpc'] = None")
    begun = time.monotonic()
    demo = start_demo(spawn, 4, 6, env=environment)
    assert demo.wait(60) == 1
    assert time.monotonic() - begun < 15  # less than the 20 s for an output that does not come
    assert "package grpcio is missing" in demo.out
    for number, line in zip((4, 6), demo.lines[-2:], strict=True):
        assert line.startswith(f"lab {number}: FAILED: ") and "ended with exit status 1" in line
    assert "<function" not in demo.out
