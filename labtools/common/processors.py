"""How many processors the tools may use."""

import contextlib
import os
from pathlib import Path


def cores() -> float:
    """Return the processors that this process may use; a container may have part of one."""
    count = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count()
    with contextlib.suppress(OSError, ValueError):
        quota, period = map(int, Path("/sys/fs/cgroup/cpu.max").read_text().split())
        return min(count or 1, quota / period)
    return count or 1
