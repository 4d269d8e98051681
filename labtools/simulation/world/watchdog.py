"""End a worker that hangs, and leave the stack trace of where it was.

No time of day is used, since it also passes while the job is stopped by Ctrl-Z. A loop is caught by
the processor time that it takes, even in C. A wait is caught by a thread that counts its own naps.
"""

import contextlib
import faulthandler
import os
import signal
import sys
import threading
import time
from collections.abc import Iterator
from typing import TextIO

HANG = 10.0  # real seconds after which a worker ends itself, unless its virtual clock has moved
_NAP = 0.5  # s
_IDLE = 0.002  # s of processor time during a nap, up to which the worker has only waited
_BUSY_NAP = 0.05  # what any other nap counts for, since load may have slowed the worker down


class Watchdog:
    """It rests until it is first fed."""

    def __init__(self, report: TextIO) -> None:
        self._report = report
        self._is_resting = True
        self._naps = 0.0  # since it was fed
        if sys.platform != "win32":
            faulthandler.register(signal.SIGPROF, report, chain=True)  # That ends the process.
        threading.Thread(target=self._count_naps, daemon=True).start()

    def feed(self) -> None:
        if self._is_resting or self._naps:  # On Windows, each timer is a new thread.
            self._naps = 0
            self._is_resting = False
            self._set_timer(HANG)

    def rest(self) -> None:
        self._is_resting = True
        self._set_timer(0)

    @contextlib.contextmanager
    def waiting_for_user(self) -> Iterator[None]:
        """A context whose time does not count, such as a debugger's prompt or a full pager."""
        self._is_resting = True
        left = self._set_timer(0)
        try:
            yield
        finally:
            self._set_timer(left)
            self._is_resting = False

    def _set_timer(self, seconds: float) -> float:
        """Stop the timer if that is 0; return the time that it had left."""
        if sys.platform != "win32":
            left, _ = signal.setitimer(signal.ITIMER_PROF, seconds)
            return left
        faulthandler.cancel_dump_traceback_later()  # Windows has no such timer, and no Ctrl-Z.
        if seconds:
            faulthandler.dump_traceback_later(seconds, file=self._report, exit=True)
        return HANG

    def _count_naps(self) -> None:
        while self._naps * _NAP < HANG:
            computed_before = time.process_time()
            time.sleep(_NAP)
            is_idle = time.process_time() - computed_before < _IDLE
            if not self._is_resting:
                self._naps += 1 if is_idle else _BUSY_NAP
        faulthandler.dump_traceback(self._report)
        os._exit(1)
