"""Run a failed scenario once more, with tracing, to show the student's own lines.

Tracing slows a program down. So such a run gives no mark, and changes only `Failure.code`.
An open TODO of the starter and the finding of a random test are not traced.
"""

import math
import threading
import time
from collections import defaultdict
from dataclasses import replace
from difflib import SequenceMatcher

from labtools.grading.common.jobs import Job, Outcome, outline
from labtools.grading.common.results import LOST, Result, Test
from labtools.grading.runner.machine import Machine

MOST = 3  # failures of a lab that get one
TIME, LONG_TIME = 8.0, 30.0  # s for each, as they run side by side; the latter if there is time
_ALIKE = 0.8  # the share of what two runs expect that must be equal; each has its own random keys


class SecondRuns:
    """Hears of all tries, and traces some."""

    def __init__(self, machine: Machine, owner: str) -> None:
        self._machine, self._owner = machine, owner
        self._tries: dict[int, tuple[Job, Outcome]] = {}  # by the id of the outcome's failure
        self._traced = defaultdict[object, list[Outcome]](list)  # by check and scenario
        self._turns = defaultdict[object, threading.Lock](threading.Lock)

    def note(self, test: Test, job: Job, outcome: Outcome) -> None:
        """Take a try that has failed a check: the job's own, or one whose invariant it broke."""
        for each in outcome, *outcome.others:
            if test.reference:  # The lines could be those of a solution.
                each.failure.untraced = ""
            if each.failure.untraced:
                self._tries[id(each.failure)] = job, each

    def trace(self, result: Result, seconds: float) -> None:
        """Give a result its code, or the reason why it has none. Tries of a check share a run."""
        (job, first), name = self._tries[id(result.failure)], result.test.test
        with self._turns[key := (job.lab, name, job.test, job.scenario)]:
            if any(_takes_code(first, it) for it in self._traced[key]) or first.seconds > seconds:
                return
            findings, end = replace(job.findings, time_limit=seconds), time.monotonic() + seconds
            # With `expects_failure`, a walk ends at its first wrong step.
            job = replace(job, is_traced=True, findings=findings, expects_failure=True)
            job.sought = outline(first.expected)
            whole = self._machine.run(job, (-math.inf,), False, self._owner)
            own = next(iter(whole.batch.values()), whole)
            self._traced[key].append(second := own.violations.get(name, own))
            has_ended = time.monotonic() < end and not self._machine.stopped
            if not _takes_code(first, second) and has_ended:
                first.failure.untraced = "not repeated"


def _takes_code(first: Outcome, second: Outcome) -> bool:
    """Give the first run the code of the second, if that has failed in the same way."""
    ours, theirs = first.failure.steps, second.failure.steps
    texts = SequenceMatcher(None, outline(first.expected), outline(second.expected), False)
    if second.status not in LOST or texts.ratio() < _ALIKE:
        return False
    # A run may have polled more often, and then its steps have other numbers.
    code = second.failure.code
    first.failure.code = code if len(ours) == len(theirs) else [replace(it, step=0) for it in code]
    first.failure.untraced = ""
    return True
