"""Run a single script, measure a process, and find the processes that a run has left behind.

The labs' tests must also load without psutil, so a function imports it only when it is called.
"""

import contextlib
import os
import time
from collections.abc import Iterator
from pathlib import Path

from labtools.common.processes import MARK, Script, spawning


@contextlib.contextmanager
def running(script: str | Path, *args, **options) -> Iterator[Script]:
    """Run a script, such as "lab01_udp/server.py", for the time of a with statement."""
    with spawning() as spawn:
        yield spawn(script, *args, **options)


def leftovers() -> list[str]:
    """Return the commands of processes that this run has started and that still run."""
    import psutil

    name, _, value = MARK.partition("=")
    commands = []
    for process in psutil.process_iter():
        with contextlib.suppress(psutil.Error, OSError):  # It has ended, or is another user's.
            if process.pid != os.getpid() and process.environ().get(name) == value:
                commands.append(" ".join(process.cmdline()))
    return commands


def resident(pid: int) -> int:
    """Return the memory of a process, in bytes."""
    import psutil

    return psutil.Process(pid).memory_info().rss


def processor_time(pid: int) -> float:
    """Return the processor time that a process has used, in seconds (Linux).

    psutil counts it in steps of 10 ms, which is too coarse for an idle server.
    """
    return time.clock_gettime(~pid << 3 | 2)  # the process's clock, as Linux numbers clocks
