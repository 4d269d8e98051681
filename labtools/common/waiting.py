"""Wait for a condition, or let time pass."""

import time
from collections.abc import Callable

PATIENCE = 20.0  # s: the default timeout of a wait; a busy machine takes long


class Failure(AssertionError):
    """A condition has not come true in time; the message says what was seen instead."""


def wait_until[T](fact: Callable[[], T | None], what: str = "", timeout: float = PATIENCE) -> T:
    """Return the first truthy value of `fact()`; raise Failure after `timeout` seconds."""
    begun = time.monotonic()
    while not (value := fact()):
        waited = time.monotonic() - begun
        if waited > timeout:
            raise Failure(f"not within {timeout:g} s: {what or fact}")
        time.sleep(min(0.01 + waited / 20, 0.1))  # Back off: a poll may take much processor time.
    return value


def pass_time(seconds: float) -> None:
    """Sleep where the duration itself is under test; never use it to wait for a condition."""
    time.sleep(seconds)
