"""Processes that keep the machine busy."""

import contextlib
import os
import subprocess
import sys
from collections.abc import Iterator

# It also ends if its parent is killed, since no Ctrl-C reaches another session.
_SPIN = "import os\nwhile os.getppid() == {parent}: sum(range(100_000))"


@contextlib.contextmanager
def spinning(count: int) -> Iterator[list[subprocess.Popen]]:
    """Run so many processes during a `with` block."""
    command = [sys.executable, "-c", _SPIN.format(parent=os.getpid())]
    spinners = []
    try:
        for _ in range(count):
            # With Linux's autogroups, all processes of one session share one portion of the time.
            spinners.append(subprocess.Popen(command, start_new_session=True))
        yield spinners
    finally:
        for spinner in spinners:
            spinner.kill()
        for spinner in spinners:
            spinner.wait()
