"""Runs a program of lab 6 with election timeouts of 1 to 2 s, which a busy machine does not exceed.

python long_timeouts.py lab06_raft/server.py 0
"""

import runpy
import sys
from pathlib import Path

LAB = Path(__file__).parents[2] / "lab06_raft"

if __name__ == "__main__":
    del sys.argv[0]
    script = Path(sys.argv[0])
    lab = LAB if script.name == "troubled.py" else script.parent  # perhaps a copy, or a release
    sys.path[0] = str(lab)

    from core import timer

    timer.ELECTION_TIMEOUT_RANGE = (1.0, 2.0)  # before the other modules import it
    runpy.run_path(str(script), run_name="__main__")
