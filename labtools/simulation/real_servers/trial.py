"""Try real servers beside the search, and judge their failure. See cluster.py."""

import textwrap
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from labtools.common.words import plain
from labtools.simulation.cluster.lab import Habits, Lab
from labtools.simulation.explaining.screen import WIDTH
from labtools.simulation.real_servers.cluster import Failure, RealCluster

_PROBE = 0.3  # s of computing that show whether the machine is busy
_ENOUGH = 0.7  # of a core


class Trial:
    """A context in which real servers are started after a delay."""

    def __init__(self, lab: Lab, habits: Habits, spare: Path, delay: float) -> None:
        self.remark = ""  # why it has no verdict
        self._lab = lab
        self._habits = habits
        self._spare = spare
        self._is_cancelled = threading.Event()
        self._thread = ThreadPoolExecutor(1)
        self._first = self._thread.submit(self._attempt, delay)

    def __enter__(self) -> Trial:
        return self

    def __exit__(self, *exception: object) -> None:
        self._is_cancelled.set()
        self._thread.shutdown()

    @property
    def has_failed(self) -> bool:
        """Whether the servers have failed already, and not for lack of processor time."""
        failure = self._first.result() if self._first.done() else None
        return failure is not None and bool(failure.causes)

    def failure(self) -> Failure | None:
        """Wait for the verdict. The search must have ended."""
        failure = self._first.result()
        if failure and not failure.causes:  # The search may have slowed the servers down.
            failure = self._thread.submit(self._attempt, 0).result()
        if not failure or failure.causes:
            return failure
        if "(Pdb)" in failure.last_line:
            self.remark = "Real servers were not tested, since they stop in the debugger."
        elif _is_busy():
            self.remark = f"Real servers did not {failure.goal.value}, but this machine is busy."
        return None if self.remark else failure

    def _attempt(self, delay: float) -> Failure | None:
        if not self._habits.reads_config:  # Their own ports may be those of a running cluster.
            self.remark = "Real servers were not tested, since they ignore config.conf (R1)."
            return None
        if self._is_cancelled.wait(delay):
            return None
        try:
            return RealCluster(self._lab, self._habits, self._spare, self._is_cancelled).run()
        except (OSError, RuntimeError) as error:  # The second is gRPC's, if it cannot listen.
            self.remark = f"Real servers could not be started: {error}"
            return None


def _is_busy() -> bool:
    began = time.thread_time()
    end = time.monotonic() + _PROBE
    while time.monotonic() < end:
        pass
    return time.thread_time() - began < _ENOUGH * _PROBE


def rows(failure: Failure) -> list[str]:
    """Return the rows that explain a failure."""
    shown = _paragraph(
        "The search has found nothing, but three real servers fail without any fault."
    )
    shown += _paragraph(f"they {failure.goal.value} within {failure.seconds:g} s", "Expected: ")
    causes = failure.causes or ["they do not"]
    for number, cause in enumerate(causes):
        shown += _paragraph(cause, " " * len("Seen:     ") if number else "Seen:     ")
    shown.append("")
    if failure.trace:
        shown.append("  Stack trace, the innermost call last:")
        shown += [plain(f"    {line}")[:WIDTH] for line in failure.trace]
    else:
        shown += _paragraph(f"The last line of server 0 is: {failure.last_line or '(none)'}")
    if failure.guess:
        shown += _paragraph(f"A guess: {failure.guess}")
    return shown


def _paragraph(text: str, label: str = "") -> list[str]:
    return textwrap.wrap(
        plain(text),
        WIDTH,
        initial_indent=f"  {label}",
        subsequent_indent=" " * (2 + len(label)),
        max_lines=4,
        placeholder=" ...",
    )
