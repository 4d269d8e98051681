"""Show soon whether the test cases that failed in the run before fail again.

A scenario has a scene of its own, so it simply has its turn first. But the rows of a table, and the
checks of a batch, share programs and a random generator. In another order they would get other
inputs, and could earn another mark. So they keep their order, and a *preview* runs beside them: a
job that takes only those which have failed. Only the listener hears of it, and it gives no mark.
"""

import math
import threading
from dataclasses import replace

from labtools.datatypes.jobs import Job, Outcome
from labtools.datatypes.results import LOST, Test
from labtools.grading.engine.listener import Listener
from labtools.grading.engine.options import Options
from labtools.grading.engine.scoring import scored
from labtools.grading.engine.second_run import SecondRuns
from labtools.grading.runner.machine import Machine


class FailedFirst:
    """Runs the previews, and notes for the next run what fails in this one.

    Attributes:
        cases: `Options.failed_cases`, updated by each try. What has not run stays as it was.
    """

    def __init__(
        self,
        machine: Machine,
        owner: str,
        options: Options,
        second_runs: SecondRuns,
        listener: Listener,
    ) -> None:
        self.cases = dict(options.failed_cases)
        self._machine = machine
        self._owner = owner
        self._options = options
        self._second_runs = second_runs
        self._listener = listener
        self._lock = threading.Lock()
        self._statuses: dict[tuple[str, int], str] = {}  # of the last try, by check and scenario

    def note(self, name: str, scenario: int, outcome: Outcome, has_ended: bool) -> None:
        """Take a try of a check's scenario, or a failed row of a try that has not ended."""
        key = name, scenario
        rows = outcome.failed_rows
        with self._lock:
            self._statuses[key] = outcome.status
            if not has_ended:  # The run may be stopped before the rows that failed last time.
                rows = list(dict.fromkeys([*rows, *self.cases.get(key, [])]))
            if outcome.status in LOST or outcome.violations:
                self.cases[key] = rows
            elif outcome.status == "passed":
                self.cases.pop(key, None)

    def start_previews(self, jobs: dict[tuple[str, int], tuple[Test, Job]]) -> None:
        """Preview what has failed before, up to the first failure. No result waits for that.

        Args:
            jobs: by check and scenario, all that this run will try.
        """
        due = []
        for key, rows in self._options.failed_cases.items():
            if key in jobs:
                test, job = jobs[key]
                due.append((test, job, rows))
        if due:
            threading.Thread(target=self._preview_in_turn, args=[due]).start()

    def _preview_in_turn(self, due: list[tuple[Test, Job, list[str]]]) -> None:
        # One at a time, so that they take little from a run in which all is mended.
        for test, job, rows in due:
            if _comes_late(test, job, rows) and self._preview(test, job, rows):
                return

    def _preview(self, test: Test, job: Job, rows: list[str]) -> bool:
        """Run a preview; return True if it has failed, or the try that counts has done so."""
        key = test.test, job.scenario
        batch = [test.test] if job.batch else []
        job = replace(job, batch=batch, rows=rows, expects_failure=True)
        whole = self._machine.run(
            job, (-math.inf,), False, self._owner, is_needed=lambda: key not in self._statuses
        )
        outcome = whole.batch.get(test.test, whole)
        with self._lock:
            if key in self._statuses:
                return self._statuses[key] in LOST
            if outcome.status not in LOST:
                return False
            # A violation would stay on the screen, also if the try that counts passes.
            outcome.status = "failed"
            self._second_runs.note(test, job, outcome)
            self._listener.tried(scored(test, outcome), job.scenario)
            return True


def _comes_late(test: Test, job: Job, rows: list[str]) -> bool:
    """Tell whether a job takes other test cases before these rows of a check."""
    if job.batch and job.batch[0] != test.test:
        return True
    return any(row != f"{number}." for number, row in enumerate(rows, 1))
