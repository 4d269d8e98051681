"""Fixtures of the tests for Windows."""

import contextlib
import sys

import psutil
import pytest

from labtools.catalog import ROOT
from labtools.common.processes import spawning

collect_ignore_glob = [] if sys.platform == "win32" else ["test_*.py"]


@pytest.fixture
def spawn():
    """Start scripts as a user would. They and their children end with the test."""
    with spawning() as start:
        yield start
        for script in start.scripts:
            print(script.transcript())  # pytest shows it if the test has failed
            with contextlib.suppress(psutil.Error):
                children = psutil.Process(script.pid).children(True) if script.running else []
                for child in children:
                    child.kill()


@pytest.fixture
def labs(spawn, tmp_path):
    """Start the `labs` command in tmp_path: `labs("demo", 1)`."""
    script = tmp_path / "labs.py"  # what pip installs as the command
    start = "if __name__ == '__main__':\n    raise SystemExit(main())\n"
    script.write_text(f"from labtools.__main__ import main\n{start}")
    return lambda *words: spawn(script, *words, env={"PYTHONPATH": str(ROOT)})
