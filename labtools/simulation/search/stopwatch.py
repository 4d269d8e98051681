"""Measure real time, without that in which the job was stopped by Ctrl-Z."""

import time

_LONGEST_GAP = 1.0  # s between two readings


class Stopwatch:
    """It must be read several times a second."""

    def __init__(self) -> None:
        self._seconds = 0.0
        self._last_reading = time.monotonic()

    def read(self) -> float:
        now = time.monotonic()
        self._seconds += min(now - self._last_reading, _LONGEST_GAP)
        self._last_reading = now
        return self._seconds
