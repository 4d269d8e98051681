"""Run a failed scenario once more, with tracing, to show the student's own lines.

Tracing slows a program down. So such a run gives no mark. It only adds to a failure its code, and
whether it is intermittent.

A failure that takes long to reach is first traced in haste: waits are short, and a ring's nodes
start at once. If that fails in another way, it is traced again at the check's own pace.
An open TODO of the starter and the finding of a random test are not traced.
"""

import math
import threading
import time
from collections import defaultdict
from dataclasses import replace
from difflib import SequenceMatcher

from labtools.datatypes.failures import Failure, Kind, summary_of
from labtools.datatypes.jobs import Job, Outcome, outline
from labtools.datatypes.results import LOST, Result, Test
lazy from labtools.grading.runner.machine import Machine

MOST = 3  # failures of a lab that get one
TIME = 8.0  # s for each, as they run side by side
LONG_TIME = 30.0  # s in its place, in a capped lab, or if no other submission waits
_RUNS_OF_A_VIOLATION = 4  # at most, within that time, since a race shows only in some runs
_FEW_SERVERS = 3  # that are quick to start
_ALIKE = 0.8  # the share of what two runs expect that must be equal; each has its own random keys


class SecondRuns:
    """Hears of all tries, and traces some. `are_urgent` if a user watches the run."""

    def __init__(self, machine: Machine, owner: str, are_urgent: bool) -> None:
        self._are_urgent = are_urgent
        self._machine = machine
        self._owner = owner
        self._tries: dict[int, tuple[Job, Outcome]] = {}  # by the id of the outcome's failure
        self._traced = defaultdict[object, list[Outcome]](list)  # by check and scenario
        self._turns = defaultdict[object, threading.Lock](threading.Lock)

    def note(self, test: Test, job: Job, outcome: Outcome) -> None:
        """Take a try that has failed a check: the job's own, or one whose invariant it broke."""
        for failed in outcome, *outcome.others:
            if test.reference:  # The lines could be those of a solution.
                failed.failure.untraced = ""
            if failed.failure.untraced:
                self._tries[id(failed.failure)] = job, failed

    def trace(self, result: Result, seconds: float) -> None:
        """Give a result its code, or the reason why it has none. Tries of a check share a run."""
        job, first = self._tries[id(result.failure)]
        name = result.test.test
        key = job.lab, name, job.test, job.scenario
        with self._turns[key]:
            if any(_takes_code(first, traced) for traced in self._traced[key]):
                return
            end = time.monotonic() + seconds
            takes_long = first.failure.kind == Kind.TIMEOUT or first.servers > _FEW_SERVERS
            if takes_long and first.seconds <= seconds:
                hasty = self._run(replace(job, is_hasty=True), first, name, seconds)
                if _has_seen_the_same(first, hasty) and _takes_code(first, hasty):
                    self._traced[key].append(hasty)
                    return
                seconds = end - time.monotonic()
            for _ in range(_RUNS_OF_A_VIOLATION if first.status == "unsafe" else 1):
                if first.seconds > seconds:
                    return
                second = self._run(job, first, name, seconds)
                self._traced[key].append(second)
                seconds = end - time.monotonic()
                if _takes_code(first, second) or seconds <= 0 or self._machine.stopped:
                    return
                first.failure.untraced = "not repeated"
                first.failure.is_intermittent |= second.status != first.status

    def _run(self, job: Job, first: Outcome, name: str, seconds: float) -> Outcome:
        """Repeat a job with tracing; return its outcome for the check with this name."""
        findings = replace(job.findings, time_limit=seconds)
        job = replace(job, is_traced=True, findings=findings, expects_failure=True)
        job.sought = outline(first.expected)
        whole = self._machine.run(job, (-math.inf,), False, self._owner, is_urgent=self._are_urgent)
        outcome = next(iter(whole.batch.values()), whole)
        return outcome.violations.get(name, outcome)


def _has_seen_the_same(first: Outcome, second: Outcome) -> bool:
    accounts = {outline(summary_of(run.seen, Failure())) for run in (first, second)}
    return len(accounts) == 1


def _takes_code(first: Outcome, second: Outcome) -> bool:
    """Give the first run the code of the second, if that has failed in the same way."""
    texts = SequenceMatcher(None, outline(first.expected), outline(second.expected), False)
    if second.status not in LOST or texts.ratio() < _ALIKE:
        return False
    code = second.failure.code
    if len(first.failure.steps) != len(second.failure.steps):
        # A run may have polled more often, and then its steps have other numbers.
        code = [replace(excerpt, step=0) for excerpt in code]
    first.failure.code = code
    if _wrong_step(second) != _wrong_step(first):
        first.failure.traced_step = _wrong_step(second)
    first.failure.untraced = ""
    return True


def _wrong_step(outcome: Outcome) -> str:
    failure = outcome.failure
    number = failure.wrong_step if failure.wrong_step > 0 else len(failure.steps)
    return "".join(failure.steps[number - 1 : number])
