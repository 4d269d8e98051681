"""What `labs simulate` shows while it works."""

import sys

import pytest

from labtools.catalog import ROOT


@pytest.mark.linux
def test_a_terminal_that_does_not_tell_its_size_sees_each_stage(spawn):
    command = sys.executable, "-m", "labtools", "simulate", "--lab", 6, "--runs", 2
    search = spawn(*command, interpreter=(), cwd=ROOT, tty=True, env={"COLUMNS": "", "LINES": ""})
    assert search.wait(100) == 0
    for stage in "Reading your program", "Running it without faults", "of 2 runs":
        assert stage in search.out
