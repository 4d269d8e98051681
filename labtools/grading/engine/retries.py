"""Runs a job on the machine, and again for as long as the rules of tries.py ask for it.

A job is one scenario of a check, or a batch of checks that share their programs. A batch is run
again only for those of its checks that need a retry.
"""

import time
from collections.abc import Callable
from copy import deepcopy
from dataclasses import replace
from functools import partial

from labtools.datatypes.jobs import BUILD, GATE, Job, Outcome
from labtools.grading.engine.failed_first import FailedFirst
from labtools.grading.engine.listener import Listener
from labtools.grading.engine.load import is_likely_a_stall
from labtools.grading.engine.options import Options, gate_of
from labtools.grading.engine.scoring import scored
from labtools.grading.engine.second_run import SecondRuns
from labtools.grading.engine.tries import PersistentFailures, Tries, concluded
from labtools.grading.runner.machine import Machine

Pending = dict[str, Tries]  # by name: the checks of a job that have no outcome yet


class Retries:
    """Runs the jobs of one submission, from any number of threads.

    Args:
        owner: stands for the submission on the machine.
        second_runs, listener: are told of every try.
    """

    def __init__(
        self,
        machine: Machine,
        owner: str,
        options: Options,
        second_runs: SecondRuns,
        listener: Listener,
    ) -> None:
        self._machine = machine
        self._owner = owner
        self._options = options
        self._second_runs = second_runs
        self._listener = listener
        self.failed_first = FailedFirst(machine, owner, options, second_runs, listener)
        self._begun = time.monotonic()
        self._persistent_failures = PersistentFailures()

    def run(
        self, job: Job, pending: Pending, place: int, is_needed: Callable[[], bool] = lambda: True
    ) -> None:
        """Run a job until each of its checks is concluded, and so has left `pending`.

        Args:
            place: of the job among those of its lab; a lower one has its turn first.
            is_needed: is asked at each turn. If it says no, that try ends as unjudged.
        """
        number = 1
        while pending:
            self._run_try(job, pending, number, place, is_needed)
            number += 1

    def _run_try(
        self, job: Job, pending: Pending, number: int, place: int, is_needed: Callable[[], bool]
    ) -> None:
        """Run the try with this number, counted from 1, for the pending checks."""
        all_failed_last_time = all(name in self._options.first for name in pending)
        job = replace(
            job,
            batch=[name for name in job.batch if name in pending],
            expects_failure=number == 1 and all_failed_last_time,
        )

        def is_due() -> bool:
            # Asked when the job has its turn. Other checks have ended during the wait for that.
            self._conclude_persistent_failures(job, pending)
            return bool(pending) and is_needed()

        whole = self._machine.run(
            job,
            self._rank(job, number, place),
            any(tries.next_runs_alone() for tries in pending.values()),
            self._owner,
            is_needed=is_due,
            tell=partial(self._take_early_report, job, pending, number),
        )
        for name in _still_in_try(pending, number):
            # Only a batch has an outcome for each check, and not if it has broken off.
            outcome = whole.batch.get(name) or deepcopy(whole)
            self._take_outcome(job, pending, name, outcome)

    def _rank(self, job: Job, number: int, place: int) -> tuple[float, ...]:
        """Return what decides which job has its turn next: the lowest value, from left to right."""
        labs = self._options.labs
        lab_position = labs.index(job.lab) if job.lab in labs else 0
        keys = [(name, job.scenario) for name in job.batch or [job.test]]
        has_failed_before = any(key in self._options.failed_cases for key in keys)
        return (
            self._begun,  # the submission that began first
            job.test not in (BUILD, GATE),  # All checks of a lab wait for these.
            number if self._options.hurried else 1,  # Near a deadline, first tries go first.
            -lab_position,  # The later labs have the longest checks, which must not start last.
            not has_failed_before,
            place,
            job.scenario,
        )

    def _conclude_persistent_failures(self, job: Job, pending: Pending) -> None:
        """Skip the retry of a check whose last failure another check has had in every try."""
        for name, tries in list(pending.items()):
            if tries.earlier and self._persistent_failures.has(job, tries.earlier[-1]):
                *earlier, last = tries.earlier
                del pending[name]
                tries.on_concluded(concluded(last, earlier))
        # The machine holds this very job, and runs what is left of its batch.
        job.batch[:] = [name for name in job.batch if name in pending]

    def _take_early_report(self, job: Job, pending: Pending, number: int, report: Outcome) -> None:
        """Take the report of a job that still runs.

        It has either the outcomes of checks of the batch, or no batch. Then it is one failed test
        case of a check that goes on with its other test cases.
        """
        running = _still_in_try(pending, number)
        for name, outcome in report.batch.items():
            if name in running:
                self._take_outcome(job, pending, name, outcome)
        if running and not report.batch:
            # The checks of a batch run in order, so the failure is that of the first one left.
            self._announce(job, running[0], report, has_ended=False)

    def _take_outcome(self, job: Job, pending: Pending, name: str, outcome: Outcome) -> None:
        """Take the end of a check's try: keep the check for a retry, or conclude it."""
        tries = pending[name]
        self._announce(job, name, outcome, has_ended=True)
        self._persistent_failures.note(job, [*tries.earlier, outcome])
        if tries.needs_retry(name, outcome):
            if outcome.status == "failed" and not tries.earlier:
                self._listener.repeating(tries.title, outcome)
            tries.earlier.append(outcome)
        else:
            del pending[name]
            tries.on_concluded(concluded(outcome, tries.earlier))

    def _announce(self, job: Job, name: str, outcome: Outcome, has_ended: bool) -> None:
        """Pass on a try of the check with this name, and the violations that it has seen."""
        if name in job.rubric:
            self.failed_first.note(name, job.scenario, outcome, has_ended)
        by_check = {name: outcome} | outcome.violations
        single = replace(job, batch=[name]) if job.batch else job  # repeats only this check
        for test in gate_of(job.lab), *self._options.tests(job.lab):
            if found := by_check.get(test.test):
                self._second_runs.note(test, single, found)
                if not is_likely_a_stall(found):  # Right programs fail so too, until the retry.
                    self._listener.tried(scored(test, found), job.scenario)


def _still_in_try(pending: Pending, number: int) -> list[str]:
    """Return the pending checks whose try with this number has not ended."""
    return [name for name, tries in pending.items() if len(tries.earlier) < number]
