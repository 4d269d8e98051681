"""Run a failed scenario once more, with tracing, to show the student's own lines.

Tracing slows a program down. So such a run gives no mark, and changes only `Result.lines`.
"""

import copy
import functools
import math
import re
import threading
from collections import defaultdict
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from typing import Any

from labtools.grading.common.jobs import Job, Outcome, outline
from labtools.grading.common.results import GAP, IN_CHECK, LOST, Result, Test
from labtools.grading.engine.scoring import scored
from labtools.grading.runner.machine import Machine

MOST = 3  # failures of a lab that get one
TIME, LONG_TIME = 8.0, 30.0  # s for each, as they run side by side; the latter if there is time
_EARLY_TIME = 15.0  # s for one that runs beside the checks
_IN_CHECK = IN_CHECK.partition("{")[0]
_WORD = re.compile(r"\w+")


@dataclass
class _Failure:
    """A try that has failed a check: the job's own, or one whose invariant it has broken."""

    test: Test
    job: Job
    first: Outcome
    second: Outcome | None = None

    def is_worth(self, seconds: float) -> bool:
        """Tell whether a run of this length could show more than the stacks do."""
        # With asyncio, gRPC cancels a handler at its deadline, so the stacks may lack it.
        has_handler = any(f" in {self.first.hung}  " in line for line in self.first.stacks)
        return self.first.seconds < seconds and not has_handler


class SecondRuns:
    """Hears of all tries, and traces some.

    Args:
        tell: gets the first failure that has lines, while the checks still run.
    """

    def __init__(self, machine: Machine, owner: str, tell: Callable[[Result], None]) -> None:
        self._machine, self._owner, self._tell = machine, owner, tell
        self._failures: list[_Failure] = []
        self._background, self._early_runs = ThreadPoolExecutor(1), MOST
        self._turns = defaultdict[str, threading.Lock](threading.Lock)  # by check

    def note(self, job: Job, name: str, outcome: Outcome, tests: list[Test]) -> None:
        """Take a try of the check with this name."""
        found = {name: outcome} | outcome.violations if outcome.is_traceable else {}
        for test in (it for it in tests if it.test in found and not it.reference):
            if (first := found[test.test]).status in LOST and not GAP.search(first.seen):
                failure = _Failure(test, replace(job, batch=job.batch and [name]), first)
                self._failures.append(failure)
                if job.tells_early and test.points and failure.is_worth(_EARLY_TIME):
                    self._background.submit(self._trace_early, failure)

    def _trace_early(self, failure: _Failure) -> None:
        if self._early_runs > 0:
            self._early_runs -= 1
            self._trace(failure, result := scored(failure.test, failure.first), _EARLY_TIME)
            if result.lines:
                self._early_runs = 0
                self._tell(result)

    def tasks(self, results: list[Result], seconds: float) -> list[Callable[[], None]]:
        """Return the work that gives the first few of these final results their lines."""
        self._early_runs, runs = 0, list[Callable[[], None]]()
        for result in (it for it in results if it.status in LOST):
            self._reuse(result)
            # A result has the very list of events of the try that has decided it.
            own = [it for it in self._failures if it.first.trace is result.trace]
            if own and own[-1].is_worth(seconds):
                runs.append(functools.partial(self._trace, own[-1], result, seconds))
        if len(results) == 1:  # The closing report follows at once, and has the same lines.
            self._tell = lambda result: None
        return runs[:MOST]

    def _reuse(self, result: Result) -> None:
        for failure in self._failures:
            if failure.second and failure.test == result.test:
                result.lines = result.lines or _lines(result, failure.second)

    def _trace(self, failure: _Failure, result: Result, seconds: float) -> None:
        with self._turns[result.test.test]:  # An early run of this check may be under way.
            self._reuse(result)
            if not result.lines:
                failure.second = self._run(failure, seconds)
                self._reuse(result)

    def _run(self, failure: _Failure, seconds: float) -> Outcome:
        findings = replace(failure.job.findings, time_limit=seconds)
        # With `expects_failure`, a walk ends at its first wrong step.
        job = replace(failure.job, is_traced=True, findings=findings, expects_failure=True)
        job.sought = outline(failure.first.expected)
        whole = self._machine.run(job, (-math.inf,), False, self._owner)
        own = next(iter(whole.batch.values()), whole)
        return own.violations.get(failure.test.test, own)


def _lines(result: Result, second: Outcome) -> dict[str, Any]:
    """Return the lines of a second run, if that has failed in the same way."""
    drawn = _inputs(result) ^ _inputs(second)  # A walk's replay has new keys.
    (*ours, verdict), (*theirs, again) = _course(result, drawn), _course(second, drawn)
    if not second.lines or (ours[-1:], verdict) != (theirs[-1:], again):
        return {}
    lines = copy.deepcopy(second.lines)
    # A run may have polled more often, so a step keeps a number only if all after it are alike.
    for place in lines, *lines["origins"]:
        if place["step"]:
            rest = theirs[place["step"] - 1 :]
            place["step"] = len(ours) - len(rest) + 1 if ours[-len(rest) :] == rest else 0
    return lines


def _inputs(run: Outcome | Result) -> set[str]:
    """Return the words of the steps, without the verb and the answer of each."""
    steps = (step.partition(" -> ")[0] for step in run.steps or run.tried)
    return {word for step in steps for word in _WORD.findall(step)[1:]}


def _course(run: Outcome | Result, drawn: set[str]) -> list[str]:
    """Return the steps and the verdict, without these words and without numbers, such as ports."""
    verdict = " ".join([run.expected, run.seen.partition("\n")[0].partition(_IN_CHECK)[0]])
    return [
        _WORD.sub(lambda word: "" if word[0] in drawn or word[0].isdigit() else word[0], text)
        for text in (*(run.steps or run.tried), verdict)
    ]
