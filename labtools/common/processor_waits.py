"""How long threads have been runnable without getting a processor. Only Linux tells that."""

import contextlib
import os
from collections.abc import Iterable


def waits_by_thread(pids: Iterable[int]) -> dict[str, float]:
    """Return the seconds that each thread of these processes has waited for a processor."""
    folders = []
    for pid in pids:
        with contextlib.suppress(OSError):  # The process has ended, or this is not Linux.
            folders += [thread.path for thread in os.scandir(f"/proc/{pid}/task")]
    waits = {}
    for folder in folders:
        with contextlib.suppress(OSError, IndexError), open(f"{folder}/schedstat", "rb", 0) as file:
            nanoseconds = int(file.read().split()[1])
            waits[folder] = nanoseconds / 1e9
    return waits


class ProcessorWait:
    """Measures from its creation on how long the threads of some processes wait for a processor."""

    def __init__(self, pids: Iterable[int]) -> None:
        self._pids = list(pids)
        self._before = waits_by_thread(self._pids)

    def seconds(self) -> float:
        """Return the total of the thread that has waited most; 0 except on Linux."""
        totals = waits_by_thread(self._pids)
        waits = [total - self._before.get(thread, 0.0) for thread, total in totals.items()]
        return max(waits, default=0.0)
