"""Run the labs and the tools on Windows, or on Linux under Wine: python -m tests.windows [-k NAME]

On Windows this is the same as plain `pytest`. All arguments go to pytest.

    test_*.py   run only in Python for Windows
    mixed.py    runs on Linux and starts one side of each lab under Wine
"""

import signal
import subprocess
import sys

from pytest import ExitCode

from labtools.catalog import ROOT
from tests.windows import wine


def main(arguments: list[str]) -> int:
    pytest = ["-m", "pytest", "-v", *arguments]
    if sys.platform == "win32":
        return subprocess.call([sys.executable, *pytest], cwd=ROOT)
    try:
        wine.set_up()
    except wine.SetupFailed as failure:
        sys.exit(f"tests.windows: {failure}")
    with wine.running():
        signal.signal(signal.SIGINT, lambda *_: None)  # pytest gets Ctrl-C too, and cleans up
        statuses = {wine.call(pytest, ROOT)}
        if ExitCode.INTERRUPTED not in statuses:
            mixed = [sys.executable, *pytest, "tests/windows/mixed.py"]
            statuses.add(subprocess.call(mixed, cwd=ROOT))
    none = ExitCode.NO_TESTS_COLLECTED  # -k may leave one of the two runs empty
    return max(statuses - {none}, key=abs, default=none)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
