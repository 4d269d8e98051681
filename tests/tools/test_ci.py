"""A run that fails or hangs ends with its stage, its tests and the commands that repeat them."""

import os
import subprocess

import pytest

from labtools.catalog import ROOT
from labtools.common.waiting import wait_until
from tests.grading.scripted import running
from tests.support.machine import needs_programs
from tests.tools.commands import python

HANGS = """
import concurrent.futures, subprocess, sys, threading, pytest

pytestmark = pytest.mark.timeout(2)
hang = threading.Event().wait

@pytest.fixture
def stuck():
    yield
    hang()

def test_waits():
    hang()

def test_fails_and_hangs_in_its_teardown(stuck):
    assert False

@pytest.mark.timeout(2, func_only=True)
def test_joins_a_thread_that_waits(child):
    with concurrent.futures.ThreadPoolExecutor() as pool:
        pool.submit(hang).result()

@pytest.fixture
def child():
    return subprocess.Popen([sys.executable, "-c", "import time; time.sleep(99)", __file__])

@pytest.mark.timeout(0)
def test_passes():
    pass
"""
FAILS = """
import pytest

@pytest.mark.parametrize("text", ["it's $HOME [я]", ""])
def test_is_empty(text):
    assert not text, "a long message\\n" * 99
"""


@pytest.fixture
def last_screen(tmp_path, monkeypatch):
    """Run these tests as CI does; return the last 24 lines."""
    monkeypatch.setenv("CI", "true")
    monkeypatch.setenv("PYTHONPATH", str(ROOT))

    def run(source, *options):
        (tmp_path / "test_it.py").write_text(source, "utf-8")
        done = python("-m", "pytest", "-p", "tests.support.failures", *options, cwd=tmp_path)
        assert done.returncode == 1, done.stdout + done.stderr
        return "\n".join(done.stdout.splitlines()[-24:])

    return run


@pytest.mark.slow
@pytest.mark.ci
def test_tests_that_hang_are_ended_and_named_and_leave_no_process(last_screen, tmp_path):
    end = last_screen(HANGS, "-n", 1).partition("to repeat the failed tests")[2]
    assert all(f"::test_{name}" in end for name in ("waits", "fails", "joins"))
    assert "1 passed" in end
    wait_until(lambda: not running(str(tmp_path / "test_it.py")), "the child's end")


@pytest.mark.parametrize("root", [".", pytest.param("..", marks=pytest.mark.slow)])
def test_the_printed_command_repeats_just_the_failed_test(last_screen, tmp_path, root):
    screen = last_screen(FAILS, f"--rootdir={root}")
    lines = screen.partition("to repeat the failed tests")[2].splitlines()
    command = "\n".join(lines[1:-1])
    again = subprocess.run(command, shell=True, cwd=tmp_path, capture_output=True, text=True)
    assert "= 1 failed in " in again.stdout


@needs_programs("bash")
def test_a_failed_stage_ends_the_run_with_its_command(tmp_path, monkeypatch):
    (tmp_path / "make").write_text('#!/bin/sh\ntest "$2" != test-ci\n')
    (tmp_path / "make").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    done = subprocess.run(["bash", ROOT / ".ci/run"], capture_output=True, text=True)
    last = done.stdout.splitlines()[-1]
    assert done.returncode == 1 and "--- make test\n" in done.stdout
    assert last.startswith("FAILED: stage test-ci") and last.endswith("repeat it: make test-ci")
