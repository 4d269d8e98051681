# Shared, so that each lab runs alone: edit lab05_chord/cli/tasks.py, then run `make copies`.
"""The log of bugs in asyncio tasks that nothing awaits."""

import asyncio
import logging
from typing import Any


def report_crash(task: asyncio.Future[Any]) -> None:
    """Log the exception of a task at once: `task.add_done_callback(report_crash)`."""
    if not task.cancelled() and task.exception():
        logging.error(
            "background work has failed because of a bug; the stack trace below shows which. The"
            " program goes on without that work, so restart the program",
            exc_info=task.exception(),
        )
