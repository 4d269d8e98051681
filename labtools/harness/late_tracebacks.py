"""Wait for the traceback of an exception whose effect a check has seen already.

An exception closes the sockets of `with` blocks on its way up, so the peer fails at once. Python
then needs about 50 ms for its first traceback, since it imports the modules that format one.
"""

import sys
import time
from collections.abc import Iterable

from labtools.harness.delays import runnable_threads
from labtools.harness.program import Program
from labtools.harness.waits import wait
from labtools.sandbox.plain import processor_time_of

_MOST_WORK = 0.25  # s of processor time; a program with an endless loop never comes to rest
_LIMIT = 5.0  # s, for a busy machine
_PAUSE = 0.1  # s, on systems that do not tell the states of threads


def await_tracebacks(programs: Iterable[Program]) -> None:
    """Wait until these programs rest and have no traceback half printed, and read their output."""
    in_use = [program for program in programs if not program.stopped]
    if sys.platform != "linux" and any(program.running for program in in_use):
        time.sleep(_PAUSE)
    deadline = time.monotonic() + _LIMIT
    for program in in_use:
        _await_traceback(program, deadline)


def _await_traceback(program: Program, deadline: float) -> None:
    most_work = processor_time_of(program.pid) + _MOST_WORK

    def rests() -> bool:
        return not program.running or not runnable_threads(program.pid)

    def has_had_its_time() -> bool:
        return processor_time_of(program.pid) > most_work

    def is_whole() -> bool:
        program.out_stream.catch_up()  # One that has just ended may have unread output too.
        return not (program.running and program.out_stream.is_amid_traceback)

    wait(lambda: rests() or has_had_its_time(), timeout=deadline - time.monotonic())
    wait(is_whole, timeout=deadline - time.monotonic())
