"""Kill our child processes when this process ends, even by Ctrl-\\ or kill -9.

A killed process cannot clean up, but the system closes its pipes. So a second process reads the
ids of the children from a pipe, and kills those that still run when the pipe ends.
"""

import atexit
import contextlib
import functools
import subprocess
import sys

import psutil

from labtools.catalog import PACKAGE
from labtools.common import system


def watch(pid: int) -> None:
    """Have a process and its descendants killed at the end of this one."""
    with contextlib.suppress(OSError):  # The user may have killed the watchdog.
        if pipe := _watchdog().stdin:
            pipe.write(b"%d\n" % pid)


@functools.cache
def _watchdog() -> subprocess.Popen[bytes]:
    process = subprocess.Popen(
        [sys.executable, "-m", __name__],
        cwd=PACKAGE.parent,
        bufsize=0,
        stdin=subprocess.PIPE,
        **system.OWN_GROUP,  # The terminal's signals must not reach it.
    )
    atexit.register(process.communicate)
    return process


def main() -> None:
    # Unlike a bare id, a psutil.Process never stands for a later process that has the same id.
    watched = []
    for line in sys.stdin:
        with contextlib.suppress(psutil.Error):
            watched.append(psutil.Process(int(line)))
    for process in filter(psutil.Process.is_running, watched):
        with contextlib.suppress(psutil.Error):
            family = [process, *process.children(recursive=True)]
            for member in family:
                with contextlib.suppress(psutil.Error):
                    member.kill()


if __name__ == "__main__":
    main()
