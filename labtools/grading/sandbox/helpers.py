"""The processes that Python's multiprocessing starts for its own use, beside a program's.

The resource tracker removes the program's semaphores and shared memory once the program has ended.
The fork server starts the program's further processes.
"""

import contextlib
import time
from pathlib import Path

import psutil

_CLEAN_UP_TIME = 2.0  # s; a tracker that has only just been started needs some of it


def is_helper(process: psutil.Process) -> bool:
    if _runs(process, "resource_tracker"):
        return True
    if not _runs(process, "forkserver"):
        return False
    # The processes that a fork server has started have its command line too.
    with contextlib.suppress(psutil.Error):
        parent = process.parent()
        return not (parent and _runs(parent, "forkserver"))
    return False


def let_trackers_clean_up(processes: list[psutil.Process]) -> None:
    """Kill all processes but the resource trackers among them, and wait for those to end.

    A tracker that is killed with its program leaves the program's semaphores until the next boot.
    """
    trackers = [process for process in processes if _runs(process, "resource_tracker")]
    if not trackers:
        return
    for process in processes:
        with contextlib.suppress(psutil.Error):
            if process not in trackers:
                process.kill()
    deadline = time.monotonic() + _CLEAN_UP_TIME
    for tracker in trackers:
        while _runs(tracker, "resource_tracker") and time.monotonic() < deadline:
            time.sleep(0.005)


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
