"""The set-up of tqdm's progress bars."""

import threading

from tqdm import tqdm


def leave_nothing_running() -> None:
    """Keep tqdm from starting a thread and a process, which would outlive its bars."""
    tqdm.monitor_interval = 0
    tqdm.set_lock(threading.RLock())  # Its own lock needs the resource tracker of multiprocessing.
