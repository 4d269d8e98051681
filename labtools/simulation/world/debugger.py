"""`breakpoint()` in a simulated thread. While it waits for a command, no virtual time passes."""

import contextlib
import os
import pdb
import signal
import sys
from collections.abc import Iterator
from functools import partial
from types import FrameType
from typing import Any

from labtools.simulation.world.replacing import replaced
from labtools.simulation.world.scheduler import running
from labtools.simulation.world.watchdog import Watchdog

QUIT = "the run was ended in the debugger"


class _Debugger(pdb.Pdb):
    watchdog: Watchdog

    def interaction(self, *arguments: Any) -> None:
        before = signal.signal(signal.SIGINT, signal.default_int_handler)
        try:
            with self.watchdog.waiting_for_user(), _at_the_terminal():
                super().interaction(*arguments)
        finally:
            signal.signal(signal.SIGINT, before)

    def stop_here(self, frame: FrameType) -> bool:
        """Step only through the program's own lines."""
        return running().process.program.owns(frame) and super().stop_here(frame)

    def set_quit(self) -> None:
        """End the run here. The usual exception would end one thread, or be caught."""
        self.set_continue()
        running().process.around.refusal = QUIT
        running().scheduler.stop()


@contextlib.contextmanager
def allowed(watchdog: Watchdog) -> Iterator[None]:
    """A context in which breakpoints stop, for a worker."""
    with (
        open(0, closefd=False) as keyboard,  # A worker has replaced sys.stdin.
        replaced(sys, "stdin", keyboard),
        replaced(sys, "breakpointhook", partial(_stop, watchdog)),
    ):
        yield


def _stop(watchdog: Watchdog, /, *arguments: object, **options: object) -> None:
    if os.getenv("PYTHONBREAKPOINT") == "0":
        return
    task = running()
    with watchdog.waiting_for_user(), _at_the_terminal():
        print(
            f"Breakpoint in {task.process.name} at {task.scheduler.now:.3f} s. Time stands still."
        )
        debugger = _Debugger(nosigint=True)
    debugger.watchdog = watchdog
    debugger.set_trace(sys._getframe(1))


@contextlib.contextmanager
def _at_the_terminal() -> Iterator[None]:
    """A context in which output is real, and code that the user calls is never paused."""
    task = running()
    task.printing += 1
    try:
        with task.process.around.unguarded(), contextlib.redirect_stdout(sys.__stdout__):
            yield
    finally:
        task.printing -= 1
