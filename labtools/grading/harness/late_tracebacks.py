"""Wait for the traceback of an exception whose effect a check has seen already.

An exception closes the sockets of `with` blocks on its way up, so the peer fails at once. Python
then needs about 50 ms for its first traceback, since it imports the modules that format one.
"""

import sys
import time
from collections.abc import Iterable

from labtools.grading.harness.delays import runnable_threads
from labtools.grading.harness.program import Program

_LIMIT = 0.25  # s; a program with an endless loop never comes to rest
_POLL_TIME = 0.005  # s
_PAUSE = 0.1  # s, on systems that do not tell the states of threads


def await_tracebacks(programs: Iterable[Program]) -> None:
    """Wait until no thread of these programs runs, and read what they have printed."""
    in_use = [program for program in programs if not program.stopped]
    running = [program for program in in_use if program.running]
    if running and sys.platform != "linux":
        time.sleep(_PAUSE)
    deadline = time.monotonic() + _LIMIT
    while any(runnable_threads(program.pid) for program in running):
        if time.monotonic() > deadline:
            break
        time.sleep(_POLL_TIME)
    for program in in_use:  # One that has just ended may have unread output too.
        program.out_stream.catch_up()
