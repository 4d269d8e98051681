"""What `pytest --labs=DIR` runs in place of the suite: the grader, on the lab folders in DIR."""

import subprocess
import sys

import pytest

from labtools.catalog import LABS, ROOT


@pytest.mark.timeout(3600)  # Work with many bugs takes long, and must still get its report.
@pytest.mark.parametrize("lab", LABS)
def test_the_lab_gets_all_points(pytestconfig, lab):
    folder = pytestconfig.invocation_params.dir / pytestconfig.getoption("--labs") / lab
    if not folder.is_dir():
        pytest.skip(f"there is no {folder}")
    number = str(LABS.index(lab) + 1)
    # Few jobs, since pytest checks the labs side by side.
    command = [sys.executable, "-m", "labtools", "check", number, folder, "--jobs", "3"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    if done.returncode:
        pytest.fail(done.stdout + done.stderr, pytrace=False)
