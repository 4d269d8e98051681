"""The set-up of tqdm's progress bars."""

import shutil
import threading
from typing import Any

from tqdm import tqdm


def passing(form: str, **options: Any) -> tqdm:
    """Return a bar that only a terminal shows, and only while it is open."""
    # tqdm would show nothing in a terminal that does not tell its size, as in some containers.
    columns, rows = shutil.get_terminal_size()
    options.setdefault("disable", None)
    return tqdm(bar_format=form, leave=False, ncols=columns - 1, nrows=rows, **options)


def leave_nothing_running() -> None:
    """Keep tqdm from starting a thread and a process, which would outlive its bars."""
    tqdm.monitor_interval = 0
    tqdm.set_lock(threading.RLock())  # Its own lock needs the resource tracker of multiprocessing.
