"""Ask the teacher a question, if a person is there to answer it."""

import contextlib
import os
import sys

from labtools.common.words import plain
from labtools.grading.reports.console import wrap


def is_at_terminal() -> bool:
    if not all(stream and stream.isatty() for stream in (sys.stdin, sys.stderr)):
        return False
    if sys.platform != "win32":
        with contextlib.suppress(OSError):  # It is not the controlling terminal, so any may read.
            # The system would stop a job that reads in the background.
            return os.tcgetpgrp(sys.stdin.fileno()) == os.getpgrp()
    return True


def explain(text: str) -> None:
    """Print a paragraph that leads up to a question."""
    print(f"\n{wrap(plain(text))}", file=sys.stderr)


def agrees(question: str) -> bool:
    """Ask a question; tell whether the answer is yes."""
    print(wrap(plain(f"{question} [y/N]")), end=" ", file=sys.stderr, flush=True)
    return sys.stdin.readline().strip().lower() in ("y", "yes")
