"""Decide when a check may start. All checks of a machine share one budget.

Checks mostly wait, but starting their programs takes processor time. So a few always run, and
more start only while a processor is idle.
"""

import contextlib
import math
import os
import statistics
import sys
import threading
import time
from collections import deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

import psutil

from labtools.common.processors import cores

# Checks at a time. On Windows, starting a process and looking at ports cost far more.
LEAST_PER_CORE = 1 if sys.platform == "win32" else 2
MOST_PER_CORE = 1 if sys.platform == "win32" else 8
MEMORY_PER_TEST = 200 << 20  # bytes
_OWN_MEMORY = 100 << 20  # bytes that the grader itself takes of a container's limit
_MEMORY_LIMITS = (  # of a container, in versions 2 and 1 of Linux's control groups
    Path("/sys/fs/cgroup/memory.max"),
    Path("/sys/fs/cgroup/memory/memory.limit_in_bytes"),
)
INTERVAL = 0.1  # s between two polls for idle processors
_SAMPLE_INTERVAL = 1.0  # s between two samples of the load of other processes
_SAMPLES_KEPT = 600
_BUSY_SHARE = 0.15  # of all processors; beside the checks, spinning processes may get only 0.25


def default_jobs() -> int:
    """Return how many checks at most this machine should run at a time."""
    return max(1, min(int(MOST_PER_CORE * cores()), jobs_in_memory()))


def jobs_in_memory() -> int:
    """Return how many checks at a time fit into the memory of this machine or container."""
    memory = psutil.virtual_memory().available
    for file in _MEMORY_LIMITS:
        with contextlib.suppress(OSError, ValueError):
            memory = min(memory, int(file.read_text()) - _OWN_MEMORY)
    return max(1, memory // MEMORY_PER_TEST)


def idle_cores() -> int:
    """Return how many processors had time to spare since this thread last asked."""
    return math.ceil(cores() * max(0, 85 - psutil.cpu_percent()) / 100)


def times_of_others() -> dict[int, float]:
    """Return the processor time of each process outside the grader, and the steal time as id 0."""
    times = {0: getattr(psutil.cpu_times(), "steal", 0.0)}
    grader = psutil.Process()
    all_pids = set(psutil.pids())
    descendants = {child.pid for child in grader.children(recursive=True)}
    for pid in all_pids - {0, grader.pid, *descendants}:
        with contextlib.suppress(psutil.Error):
            times[pid] = sum(psutil.Process(pid).cpu_times()[:2])
    return times


class OtherLoad:
    """Samples the load of other processes. The total load is no help: the checks keep it high."""

    def __init__(self, closed: threading.Event) -> None:
        self._shares: deque[tuple[float, float]] = deque(maxlen=_SAMPLES_KEPT)  # (time, share)
        threading.Thread(target=self._watch, args=[closed], daemon=True).start()

    def _watch(self, closed: threading.Event) -> None:
        began = time.monotonic()
        before = times_of_others()
        while not closed.wait(_SAMPLE_INTERVAL):
            now = time.monotonic()
            times = times_of_others()
            taken = sum(max(times[pid] - before.get(pid, 0), 0) for pid in times)
            share = taken / (now - began) / (os.cpu_count() or 1)
            self._shares.append((now, share))
            began = now
            before = times

    def is_high_since(self, begun: float) -> bool:
        since = begun - 2 * _SAMPLE_INTERVAL
        shares = [share for sampled_at, share in self._shares.copy() if sampled_at > since]
        return statistics.fmean(shares or [0]) > _BUSY_SHARE


@dataclass(eq=False)
class Turn:
    """A check that waits or runs."""

    rank: tuple[float, ...] = ()  # the lowest starts first
    alone: bool = False  # nothing else may run
    party: str = ""  # only checks of the same party may run together
    fixed_port: bool = False  # no other check with a fixed port may run
    granted: threading.Event = field(default_factory=threading.Event)

    def fits(self, other: "Turn") -> bool:
        """Tell whether two checks may run at the same time."""
        clash = self.alone or other.alone or (self.fixed_port and other.fixed_port)
        return not clash and self.party == other.party


class Budget:
    """Lets up to `most` checks run at a time."""

    def __init__(self, most: int, idle: Callable[[], int] = idle_cores) -> None:
        self.most = most
        self._least = math.ceil(LEAST_PER_CORE * cores())
        self._idle = idle
        self._lock = threading.Lock()
        self._waiting: list[Turn] = []
        self._running: list[Turn] = []
        self._closed = threading.Event()
        self.other_load = OtherLoad(self._closed)
        threading.Thread(target=self._use_idle_cores, daemon=True).start()

    @contextlib.contextmanager
    def turn(self, turn: Turn) -> Iterator[None]:
        """Wait until a check may run; it counts as running within the with statement."""
        with self._lock:
            self._waiting.append(turn)
        self._admit()
        turn.granted.wait()
        try:
            yield
        finally:
            with self._lock:
                self._running.remove(turn)
            self._admit()

    def close(self) -> None:
        self._closed.set()

    def _use_idle_cores(self) -> None:
        self._idle()
        while not self._closed.wait(INTERVAL):
            self._admit(self._idle())

    def _admit(self, extra: int = 0) -> None:
        """Start what fits. Checks that run alone wait until the machine is empty, then go first."""
        with self._lock:
            limit = min(self.most, max(self._least, len(self._running) + extra))
            self._waiting.sort(key=lambda turn: (not turn.alone, turn.rank))
            for turn in list(self._waiting):
                if len(self._running) < limit and all(map(turn.fits, self._running)):
                    self._waiting.remove(turn)
                    self._running.append(turn)
                    turn.granted.set()
