"""The processes that Python's multiprocessing starts for its own use, beside a program's.

The resource tracker removes the program's semaphores and shared memory once the program has ended.
The fork server starts the program's further processes.
"""

import contextlib
from pathlib import Path

import psutil


def is_tracker(process: psutil.Process) -> bool:
    return _runs(process, "resource_tracker")


def is_helper(process: psutil.Process) -> bool:
    if is_tracker(process):
        return True
    if not _runs(process, "forkserver"):
        return False
    # The processes that a fork server has started have its command line too.
    with contextlib.suppress(psutil.Error):
        parent = process.parent()
        return not (parent and _runs(parent, "forkserver"))
    return False


def semaphore_prefix(home: Path) -> str:
    """Return how the names of semaphores begin, for the programs that have this folder."""
    return f"/mp-{home.parent.name}-{home.name}"


def remove_semaphores(home: Path) -> None:
    """Remove what no tracker has heard of: a program makes a semaphore before it starts one."""
    for semaphore in Path("/dev/shm").glob(f"sem.{semaphore_prefix(home)[1:]}-*"):
        with contextlib.suppress(OSError):
            semaphore.unlink()


def _runs(process: psutil.Process, module: str) -> bool:
    """Tell whether a process is alive, and was started to run this module of multiprocessing."""
    try:
        return f"from multiprocessing.{module} import main" in " ".join(process.cmdline())
    except psutil.Error:
        return False
