"""Wait for the traceback of an exception whose effect a check has seen already.

An exception closes the sockets of `with` blocks on its way up, so the peer fails at once. Python
then needs about 50 ms for its first traceback, since it imports the modules that format one.
"""

import sys
import time
from collections.abc import Iterable

from labtools.grading.harness.delays import runnable_threads
from labtools.grading.harness.program import Program
from labtools.grading.harness.waits import wait

_LIMIT = 0.25  # s; a program with an endless loop never comes to rest
_PAUSE = 0.1  # s, on systems that do not tell the states of threads


def await_tracebacks(programs: Iterable[Program]) -> None:
    """Wait until no thread of these programs runs, and read what they have printed."""
    in_use = [program for program in programs if not program.stopped]
    pids = [program.pid for program in in_use if program.running]
    if pids and sys.platform != "linux":
        time.sleep(_PAUSE)
    wait(lambda: not any(map(runnable_threads, pids)), timeout=_LIMIT)
    for program in in_use:  # One that has just ended may have unread output too.
        program.out_stream.catch_up()
