"""The small programs in programs/ print the same when they are real and when they are simulated."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.simulation.simulated import simulate

PROGRAMS = sorted(Path(__file__).with_name("programs").glob("*.py"))


@pytest.mark.slow
@pytest.mark.parametrize("program", PROGRAMS, ids=lambda path: path.stem)
def test_a_program_prints_the_same_when_it_is_simulated(program, tmp_path):
    command = [sys.executable, program]
    real = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True)
    assert real.returncode == 0, real.stderr
    expected = real.stdout.splitlines()
    assert len(expected) > 30
    assert simulate(program, tmp_path) == expected
