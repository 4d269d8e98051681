"""Wait for the traceback of an exception whose effect a check has seen already.

An exception closes the sockets of `with` blocks on its way up, so the peer fails at once. Python
then needs about 50 ms for its first traceback, since it imports the modules that format one.
"""

import sys
import time
from collections.abc import Iterable

import psutil

from labtools.grading.harness.delays import runnable_threads
from labtools.grading.harness.program import Program
from labtools.grading.harness.waits import wait

_MOST_WORK = 0.25  # s of processor time; a program with an endless loop never comes to rest
_LIMIT = 5.0  # s, for a busy machine
_PAUSE = 0.1  # s, on systems that do not tell the states of threads


def await_tracebacks(programs: Iterable[Program]) -> None:
    """Wait until these programs rest and have no traceback half printed, and read their output."""
    in_use = [program for program in programs if not program.stopped]
    work_before = {program: _work(program) for program in in_use if program.running}

    def is_done(program: Program) -> bool:
        has_had_its_time = _work(program) - work_before[program] > _MOST_WORK
        if runnable_threads(program.pid) and not has_had_its_time:
            return False
        return not (program.running and program.out_stream.is_amid_traceback)

    if work_before and sys.platform != "linux":
        time.sleep(_PAUSE)
    wait(lambda: all(map(is_done, work_before)), timeout=_LIMIT)
    for program in in_use:  # One that has just ended may have unread output too.
        program.out_stream.catch_up()


def _work(program: Program) -> float:
    """Return the seconds that a program's own process has computed."""
    try:
        times = psutil.Process(program.pid).cpu_times()
    except psutil.Error:
        return 0.0
    return times.user + times.system
