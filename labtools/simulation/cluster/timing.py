"""How slow a program's timers are, and how much longer its faults must therefore last.

All durations in faults/ and judging/ are written for the task's timers. A cut of one second would
never depose a leader whose followers wait for five. So a seed has a *stretch*, by which they are
multiplied. The program's clock and the network's latency stay as they are: each time on a screen is
the program's own, and no short deadline is missed without a fault.
"""

from dataclasses import dataclass

_TASKS_TIMEOUT = 0.225  # s, the mean of R7 of lab 6
_SLOW_TIMEOUT = 0.65  # s; with the task's timers, even two timeouts in a row take less
_MOST_WORK = 12_000  # in a stretched second; about five times that of our plain solutions
_LEAST_STRETCH = 2  # of a slow program, however costly it is


@dataclass(frozen=True)
class Timing:
    """See judging/timing_probe.py."""

    election_timeout: float | None = None  # s; None if it could not be measured
    work: float = 0.0  # in a second of an idle cluster, as steps of the scheduler

    @property
    def slowness(self) -> int:
        """How many times as long as the task's its election timeout is."""
        if not self.election_timeout or self.election_timeout < _SLOW_TIMEOUT:
            return 1
        return round(self.election_timeout / _TASKS_TIMEOUT)

    @property
    def stretch(self) -> int:
        """The slowness, or less if fast heartbeats or polling would make a run too costly."""
        affordable = round(_MOST_WORK / max(self.work, 1))
        return min(self.slowness, max(affordable, _LEAST_STRETCH))
