"""Decide when a check may start. All checks of a machine share one budget.

Checks mostly wait, but starting their programs takes processor time. So a few always run, and
more start only while a processor is idle. An urgent run, for which a user waits, starts at once.
While it runs, others start only on idle processors.

Earlier submissions go first, so that their marks are recorded one after another. A check that must
run alone needs an empty machine, and later submissions would never leave it empty. So while it
waits, their checks start only if they are likely to end before the machine would be empty anyway.
Batch schedulers call that backfilling. Emptying the machine still costs time, so the next
submission is not held back: if it has such a check too, one wait serves both.
"""

import contextlib
import math
import os
import statistics
import sys
import threading
import time
from collections import defaultdict, deque
from collections.abc import Callable, Hashable, Iterator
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
_DURATIONS_KEPT = 5  # of each kind of check
_SLACK = 1.25  # A check may take so many times as long as it usually does, or has taken so far.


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

    rank: tuple[float, ...] = ()  # the lowest starts first; its first value orders the submissions
    alone: bool = False  # nothing else may run
    party: str = ""  # only checks of the same party may run together
    fixed_port: bool = False  # no other check with a fixed port may run
    granted: threading.Event = field(default_factory=threading.Event)
    kind: Hashable = None  # checks of one kind take about equally long
    started: float = 0.0
    is_urgent: bool = False
    last_awaited: tuple[float, ...] = ()  # if it runs alone: the last submission that may go first

    @property
    def submission(self) -> tuple[float, ...]:
        return self.rank[:1]

    def fits(self, other: Turn) -> bool:
        """Tell whether two checks may run at the same time."""
        clash = self.alone or other.alone or (self.fixed_port and other.fixed_port)
        return not clash and self.party == other.party


class _Durations:
    """Predicts how long a check takes from those that have ended."""

    def __init__(self) -> None:
        self._latest = defaultdict[Hashable, deque[float]](lambda: deque(maxlen=_DURATIONS_KEPT))
        self._usual: dict[Hashable, float] = {}
        self._longest = 0.0  # of the usual ones

    def note(self, turn: Turn, seconds: float) -> None:
        self._latest[turn.kind].append(seconds)
        self._usual[turn.kind] = statistics.median(self._latest[turn.kind])
        self._longest = max(self._usual.values())

    def of(self, turn: Turn) -> float:
        return self._usual.get(turn.kind, self._longest)


class Budget:
    """Lets up to `most` checks run at a time."""

    def __init__(self, most: int, idle: Callable[[], int] = idle_cores) -> None:
        self.most = most
        self._least = math.ceil(LEAST_PER_CORE * cores())
        self._idle = idle
        self._lock = threading.Lock()
        self._waiting: list[Turn] = []
        self._running: list[Turn] = []
        self._durations = _Durations()
        self._closed = threading.Event()
        self.other_load = OtherLoad(self._closed)
        threading.Thread(target=self._use_idle_cores, daemon=True).start()

    @contextlib.contextmanager
    def turn(self, turn: Turn) -> Iterator[None]:
        """Wait until a check may run; it counts as running within the with statement."""
        with self._lock:
            if turn.alone:
                turn.last_awaited = self._submission_after(turn)
            self._waiting.append(turn)
        self._admit()
        turn.granted.wait()
        try:
            yield
        finally:
            with self._lock:
                self._running.remove(turn)
                self._durations.note(turn, time.monotonic() - turn.started)
            self._admit()

    def close(self) -> None:
        self._closed.set()

    def _submission_after(self, turn: Turn) -> tuple[float, ...]:
        """Return the next submission that has checks here, or else that of this check."""
        submissions = (other.submission for other in (*self._running, *self._waiting))
        later = [submission for submission in submissions if submission > turn.submission]
        return min(later, default=turn.submission)

    def _use_idle_cores(self) -> None:
        self._idle()
        while not self._closed.wait(INTERVAL):
            self._admit(self._idle())

    def _admit(self, extra: int = 0) -> None:
        """Start what fits. Within a submission, the checks that run alone go first."""
        with self._lock:
            now = time.monotonic()
            has_urgent = any(turn.is_urgent for turn in (*self._running, *self._waiting))
            least = 1 if has_urgent else self._least
            limit = min(self.most, max(least, len(self._running) + extra))
            self._waiting.sort(key=lambda turn: (turn.submission, not turn.alone, turn.rank))
            next_alone = next((turn for turn in self._waiting if turn.alone), None)
            for turn in list(self._waiting):
                if len(self._running) >= (self.most if turn.is_urgent else limit):
                    break
                if not all(map(turn.fits, self._running)):
                    continue
                if next_alone and self._would_delay(turn, next_alone, now):
                    continue
                turn.started = now
                self._waiting.remove(turn)
                self._running.append(turn)
                turn.granted.set()

    def _would_delay(self, turn: Turn, alone: Turn, now: float) -> bool:
        """Tell whether a check of a later submission would keep one that runs alone waiting."""
        if turn.party != alone.party:
            return False  # The machine is empty anyway before the next party begins.
        if turn.submission <= alone.last_awaited:
            return False
        empty_at = max(self._likely_end(running, alone, now) for running in self._running)
        return now + self._durations.of(turn) > empty_at

    def _likely_end(self, running: Turn, alone: Turn, now: float) -> float:
        seconds = self._durations.of(running)
        # With slack for later submissions too, each of their checks would let the next one in.
        if running.submission <= alone.last_awaited:
            seconds *= _SLACK
        # A check that hangs must not keep the rest of the machine idle.
        seconds = max(seconds, _SLACK * (now - running.started))
        return running.started + seconds
