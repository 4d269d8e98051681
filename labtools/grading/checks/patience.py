"""Wait for a fact as long as the programs work on it, and only briefly once they are idle.

A slow program or a busy machine then costs no points, and a program that hangs costs little time.
"""

import contextlib
import sys
import time
from collections.abc import Callable, Iterable
from typing import TypeVar

import psutil

from labtools.grading.scene import Failed, Program

IDLE_TIME = 2.0  # s in which the programs do nothing, after which a fact will not come
BUSY_TIME = 10.0  # s for programs that keep computing or polling
WINDOW = 0.5  # s between two looks at their processor time
WORK = 0.015  # s of processor time in a window that is not idle
LAST_TIME = 0.2  # s for the last messages and lines of a program that has ended
SEES_WORK = sys.platform != "win32"  # Wine does not tell the processor time of another process
T = TypeVar("T")


def processor_time(programs: Iterable[Program]) -> float:
    """Return the seconds that programs and their children have computed."""
    seconds = 0.0
    for program in programs:
        with contextlib.suppress(psutil.Error):
            seconds += sum(sum(process.cpu_times()[:2]) for process in program.processes())
    return seconds


def wait(
    fact: Callable[[], T | None],
    *programs: Program,
    idle: float = IDLE_TIME,
    busy: float = 0.0,
) -> T | None:
    """Return the first truthy value of `fact()`; None if one program ends, or all stay idle."""
    begun = looked = time.monotonic()
    deadline, used = begun + (busy or min(BUSY_TIME, 5 * idle)), None
    while not (value := fact()):
        now = time.monotonic()
        if now > deadline or idle <= 0:
            return None
        if not all(program.running for program in programs):
            deadline = min(deadline, now + LAST_TIME)
        if SEES_WORK and now > looked + WINDOW:
            before, used, looked = used, processor_time(programs), now
            if before is None or used - before < WORK:
                idle -= WINDOW
        time.sleep(min(0.0005 + (now - begun) / 10, 0.02))
    return value


def expect(
    fact: Callable[[], T | None], expected: str, *programs: Program, idle: float = IDLE_TIME
) -> T:
    """Return the first truthy value of `fact()`; raise Failed where `wait` gives up."""
    if value := wait(fact, *programs, idle=idle):
        return value
    raise failure(expected, "", *programs)


def failure(expected: str, seen: str, *programs: Program) -> Failed:
    """Return a failure of the first program, with the last lines of all of them."""
    lines = [seen, *(program.tail() for program in programs)]
    certain = any(map(is_unfinished, programs)) or any(map(ends_as_in_the_gate, programs))
    return Failed(expected, "\n".join(filter(None, lines)), programs[0].lane, certain)


def ends_as_in_the_gate(program: Program) -> bool:
    """Tell whether it has ended by itself, and has worked with no command line in the gate."""
    has_ended = not program.running and not program.stopped
    return has_ended and program.role in program.scene.learned.get("broken", [])


def is_unfinished(program: Program) -> bool:
    """Tell whether it has raised an error that no other try or command line avoids."""
    errors = "NotImplementedError", "ModuleNotFoundError", "SyntaxError", "IndentationError"
    return any(error in program.err for error in errors)
