"""Wait for a condition, the `fact`, but only as long as the programs can still make it true.

A slow program or a busy machine then costs no points, and a program that hangs costs little time.
"""

import contextlib
import math
import time
from collections.abc import Callable, Iterable
from typing import Any, overload

import psutil

from labtools.harness import tested
from labtools.harness.program import GRACE_TIME, SEES_WORK, WINDOW, WORK, Program
from labtools.harness.verdicts import Failed
from labtools.sandbox.plain import family

IDLE_TIME = 2.0  # s in which the programs do nothing, after which a fact will not come
BUSY_TIME = 10.0  # s for programs that keep computing or polling
LAST_TIME = 0.2  # s for the last messages and lines of a program that has ended


def processor_time(programs: Iterable[Program]) -> float:
    """Return the seconds that programs and their children have computed."""
    seconds = 0.0
    for program in programs:
        # This counts the fork server of multiprocessing too, since a program waits for it.
        processes = family(program.pid) if program.running else []
        with contextlib.suppress(psutil.Error):
            seconds += sum(sum(process.cpu_times()[:2]) for process in processes)
    return seconds


@overload
def wait[T](
    fact: Callable[[], T | None], *programs: Program, expected: str, **limits: Any
) -> T: ...
@overload
def wait[T](fact: Callable[[], T | None], *programs: Program, **limits: Any) -> T | None: ...
def wait[T](  # type: ignore[misc]  # The overloads pass the limits on by name.
    fact: Callable[[], T | None],
    *programs: Program,
    idle: float = IDLE_TIME,
    busy: float = 0.0,
    timeout: float | None = None,
    every: float = 0.0,
    expected: str = "",
) -> T | None:
    """Poll `fact()` until it returns a true value, and return that value.

    Without a `timeout`, it gives up once the programs have been idle or busy for too long, or one
    has ended. It gives up sooner after a program's exception if the lab has `exceptions_are_final`.

    With --attach, a wait that names a program has no deadline if it has `expected`, or if it has no
    `timeout` and an `idle` of 2 s or more. Give any other wait `timeout=scene.allow(seconds)`.

    Args:
        expected: the fact in words. With it, giving up fails the check and shows the programs'
            output. Without it, giving up returns None.
        idle, busy: the seconds that the programs may do nothing, and the seconds that the whole
            wait may take (default: five times `idle`, and at most 10).
        timeout: for a fact that depends on a timer. It replaces `idle` and `busy`: give up after so
            many seconds, or once all programs have ended.
        every: the seconds between two polls (default: 0.5 ms at first, later 20 ms).
    """
    tested.add()
    begun = time.monotonic()
    if timeout is not None:
        idle = math.inf
        busy = max(timeout, 1e-9)
    busy = busy or min(BUSY_TIME, 5 * idle)
    # Other waits may be meant to run out, so a debugger does not prolong them.
    must_succeed = programs and (expected or IDLE_TIME <= idle < math.inf)
    attached_scene = programs[0].scene if must_succeed and programs[0].scene.is_attached else None
    if programs and timeout is None:
        idle = programs[0].scene._hurried(idle)
    deadline = math.inf
    measured_at = begun
    used = None  # the programs' processor time at that moment
    while not (value := fact()):
        now = time.monotonic()
        is_late = now > begun + busy or idle <= 0
        if now > deadline or (is_late and not (attached_scene and attached_scene._keeps_waiting())):
            if expected:
                raise failure(expected, "", *programs)
            return None
        deadline = min(deadline, now + _time_left(programs, needs_all=timeout is None))
        if programs and all(program.has_broken(begun) for program in programs):
            idle = min(idle, 2 * WINDOW)  # After an exception, give up soon unless they compute.
        if SEES_WORK and idle < math.inf and now > measured_at + WINDOW:
            used_before = used
            used = processor_time(programs)
            measured_at = now
            if used_before is None or used - used_before < WORK:
                idle -= WINDOW
        time.sleep(every or min(0.0005 + (now - begun) / 10, 0.02))
    return value


def _time_left(programs: tuple[Program, ...], needs_all: bool) -> float:
    """Return the seconds that a wait may still take, given which programs have ended."""
    if needs_all:
        are_all_running = all(program.running for program in programs)
        return math.inf if are_all_running else LAST_TIME
    is_over = programs and not any(program.running or program.stopped for program in programs)
    return GRACE_TIME if is_over else math.inf


def failure(expected: str, seen: str, *programs: Program) -> Failed:
    """Return a Failed for you to raise, which also shows the last lines of these programs."""
    lines = [seen, *(program.tail() for program in programs)]
    certain = any(map(is_unfinished, programs)) or any(map(ends_as_in_the_gate, programs))
    lane = programs[0].lane if programs else ""
    text = "\n".join(filter(None, lines))
    return Failed(expected, text or "it did not", lane, certain)


def ends_as_in_the_gate(program: Program) -> bool:
    """Tell whether it has ended by itself, and no command line could start it in the gate."""
    has_ended = not program.running and not program.stopped
    return has_ended and program.role in program.scene.broken


def is_unfinished(program: Program) -> bool:
    """Tell whether it has raised an error that no other try or command line avoids."""
    errors = "NotImplementedError", "ModuleNotFoundError", "SyntaxError", "IndentationError"
    return any(error in program.err for error in errors)
