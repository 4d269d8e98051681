"""Tell whether a busy machine may be the cause of a failed check."""

import contextlib
import threading
import time
from pathlib import Path

import psutil

from labtools.common.processor_waits import waits_by_thread

TICK = 0.025  # s
MAX_LATE = 0.04  # s; the shortest time that the assignment names is a heartbeat of 50 ms
STALL = 0.15  # s in which a program's timer can run out
MAX_SHARE = 0.25  # of a check's time that a thread may wait for a processor


class Delays:
    """Measures from its creation on how late a sleeping thread wakes."""

    def __init__(self) -> None:
        self._begun = time.monotonic()
        self._woke = self._begun
        self._latest = 0.0
        self._stopped = False
        threading.Thread(target=self._tick, daemon=True).start()

    def stop(self) -> None:
        self._stopped = True

    def _tick(self) -> None:
        while not self._stopped:
            time.sleep(TICK)
            self._latest = self._lateness()
            self._woke = time.monotonic()

    def _lateness(self) -> float:
        return max(self._latest, time.monotonic() - self._woke - TICK)

    def matter(self, pids: list[int]) -> bool:
        """Tell whether the machine has stalled, or has kept one of these processes waiting."""
        waited = max(map(_waited, pids), default=0)
        return too_much(self._lateness(), waited, time.monotonic() - self._begun)

    def may_explain_a_timeout(self, pids: list[int]) -> bool:
        """Tell whether the delays are long enough to explain an answer that has timed out.

        A process that only had a slow start, and now sleeps, has had time for all its work.
        """
        if self._lateness() > STALL:
            return True
        return self.matter(pids) and any(map(runnable_threads, pids))


def too_much(late: float, waited: float, seconds: float) -> bool:
    """Tell whether these delays can decide a check of this length."""
    return late > MAX_LATE or waited > MAX_SHARE * seconds


def _waited(pid: int) -> float:
    """Return the most seconds that a thread has waited for a processor; 0 except on Linux."""
    return max(waits_by_thread([pid]).values(), default=0.0)


def is_load_ours() -> bool:
    """Tell whether most threads that want a processor are of our descendants; only on Linux."""
    try:
        runnable_and_all = Path("/proc/loadavg").read_text().split()[3]
    except OSError:
        return False
    beside_this_thread = int(runnable_and_all.partition("/")[0]) - 1
    descendants = psutil.Process().children(recursive=True)
    ours = sum(runnable_threads(process.pid) for process in descendants)
    return ours > max(beside_this_thread - ours, 0)


def runnable_threads(pid: int) -> int:
    """Return how many threads of a process run or wait for a processor; 0 except on Linux."""
    count = 0
    with contextlib.suppress(OSError):  # The process has ended.
        for path in Path(f"/proc/{pid}/task").glob("*/stat"):
            with contextlib.suppress(OSError):  # The thread has ended.
                after_the_name = path.read_bytes().rpartition(b")")[2]
                count += after_the_name.startswith(b" R")
    return count
