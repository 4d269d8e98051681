"""What `labs check` shows while the checks run."""

import contextlib
import io
import os
import sys
import threading
from collections.abc import Callable, Iterator

from labtools.datatypes.examples import FailedExample
from labtools.datatypes.jobs import GATE
from labtools.datatypes.results import LOST, LabResult, Result
from labtools.grading.commands.suspects import suspects
from labtools.grading.engine.listener import Listener
from labtools.grading.engine.order import simplest_first
from labtools.grading.reports import console
from labtools.grading.reports.examples import heading
from labtools.grading.runner.machine import Machine

STOPPED = "stopped at the first failure"
_INTERVAL = 0.1  # s between two polls of the results
_ERASE_ROW_ABOVE = "\x1b[F\x1b[2K"
_CUT_LONG_ROWS = "\x1b[?7l"
_WRAP_LONG_ROWS = "\x1b[?7h"


class Lines(Listener):
    """Follows a run. A pipe gets a row for each check, and a terminal a view that is overwritten.

    That view shows the first failure as soon as one try has failed. A more urgent one replaces it,
    and it disappears if a retry passes.
    """

    def __init__(self, machine: Machine, stop_at_failure: bool) -> None:
        self._machine = machine
        self._stop_at_failure = stop_at_failure
        self.is_live = sys.stdout.isatty() and os.environ.get("TERM") != "dumb"
        self._ended = threading.Event()
        self.lab: LabResult | None = None  # once its gate has ended
        self.has_stopped_a_check = False  # before all of its test cases have ended
        self._failed_tries: dict[tuple[str, int], Result] = {}  # by check and scenario
        self._drawn: list[str] = []
        self._examples: list[FailedExample] = []

    def show_examples(self, examples: list[FailedExample], will_show_the_run: bool) -> None:
        """Put the first failed example at the top of the view; without a view, name it at once."""
        self._examples = examples
        if examples and not (self.is_live and will_show_the_run):
            # It goes to stderr, since programs read stdout as one row for each check.
            print(console.wrap(heading(examples[0])), file=sys.stderr, flush=True)

    def tried(self, result: Result, scenario: int) -> None:
        key = result.test.test, scenario
        earlier = self._failed_tries.get(key)
        if earlier and earlier.status == "unsafe":
            return  # No later try takes a violation back.
        if result.status not in LOST:
            if result.test.test != GATE:  # It passes as soon as one of the programs works.
                self._failed_tries.pop(key, None)
        elif not earlier or result.status == "unsafe":
            self._failed_tries[key] = result

    def failed_again(self) -> None:
        if self._stop_at_failure:
            self.has_stopped_a_check = True
            self._machine.stop(STOPPED)

    def judged(self, result: Result) -> None:
        if not self.is_live and (result.status != "unjudged" or not self._machine.stopped):
            self._write(f"{console.line(result)}\n")
        if self._stop_at_failure and result.status in LOST:
            self._machine.stop(STOPPED)

    def changed(self, lab: LabResult) -> None:
        self.lab = lab

    @contextlib.contextmanager
    def showing(self, trace: Callable[[Result], None]) -> Iterator[None]:
        """Keep the view up to date, and `trace` its failure. After Ctrl-C the view stays."""
        if self.is_live and sys.platform == "win32":
            os.system("")  # This lets an older console take escape sequences.
        follower = threading.Thread(target=self._follow, args=[trace])
        follower.start()
        errors = io.StringIO()  # The view would overwrite them.
        try:
            with contextlib.redirect_stderr(errors if self.is_live else sys.stderr):
                yield
        finally:
            self._ended.set()
            follower.join()
        self._draw([])
        sys.stderr.write(errors.getvalue())

    def _first(self) -> tuple[Result | None, bool]:
        """Return the failure to explain, and whether it is final."""
        results = [self.lab.gate, *self.lab.results] if self.lab else []
        final = [result for result in results if result and result.status in LOST]
        running = [result.test.test for result in results if result and result.status == "unjudged"]
        failed_tries = self._failed_tries.copy()
        provisional = [result for result in failed_tries.values() if result.test.test in running]
        # A program that hangs in the gate stays on the screen until a check shows a failure.
        first = next(iter(simplest_first([*final, *provisional])), failed_tries.get((GATE, 0)))
        is_final = any(first is result for result in final)
        return first, is_final

    def _follow(self, trace: Callable[[Result], None]) -> None:
        traced: list[Result] = []
        while not self._ended.wait(_INTERVAL):
            first, is_final = self._first()
            is_running = not (self.lab and self.lab.judged)
            if first and is_running and not any(first is result for result in traced):
                # It does not wait for the trace of a failure that it replaces.
                traced.append(first)
                threading.Thread(target=trace, args=[first]).start()
            if self.is_live:
                examples = suspects(self._examples, self.lab)
                self._draw(console.so_far(self.lab, first, is_final, examples))

    def _draw(self, rows: list[str]) -> None:
        """Replace the view row by row, since a terminal may keep what is cleared all at once."""
        if rows != self._drawn:
            text = _ERASE_ROW_ABOVE * len(self._drawn) + "".join(f"{row}\n" for row in rows)
            self._write(f"{_CUT_LONG_ROWS}{text}{_WRAP_LONG_ROWS}")
            self._drawn = rows

    def _write(self, text: str) -> None:
        try:
            print(text, end="", flush=True)
        except BrokenPipeError:  # as after `| head`
            self._machine.stop("the output is closed")
