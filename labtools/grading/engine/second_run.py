"""Run a failed scenario once more, with tracing, to show the student's own lines.

Tracing slows a program down. So this comes after the marks, and changes only `Result.lines`.
"""

import math
import re
from dataclasses import replace

from labtools.grading.common.jobs import Job, Outcome
from labtools.grading.common.results import GAP, LOST, Result
from labtools.grading.runner.machine import Machine

MOST = 3  # failures of a lab that get one
TIME = 8.0  # s for each; they run side by side
_WORD = re.compile(r"\w+")


def is_worthwhile(job: Job, result: Result, first: Outcome, seconds: float) -> bool:
    """Tell whether a second run can show something in this time."""
    is_own = result.status in LOST and first.status in LOST and result.expected == first.expected
    is_traceable = first.has_calls and not result.test.reference
    needed = 0 if job.batch else first.seconds  # A batch's time is also that of its other checks.
    return is_own and is_traceable and needed < seconds and not GAP.search(first.seen)


def add_lines(machine: Machine, job: Job, result: Result, seconds: float, owner: str) -> None:
    """Give a result its lines, if its job fails in the same way again."""
    job = replace(job, is_traced=True, findings=replace(job.findings, time_limit=seconds))
    job.expects_failure = True  # A walk then ends at its first wrong step.
    whole = machine.run(job, (-math.inf,), False, owner)
    second = whole.batch.get(result.test.test, whole)
    drawn = _inputs(result) ^ _inputs(second)  # A walk's replay has new keys.
    (*ours, verdict), (*theirs, again) = _course(result, drawn), _course(second, drawn)
    if not second.lines or (ours[-1:], verdict) != (theirs[-1:], again):
        return
    result.lines = second.lines
    # A run may have polled more often, so a step keeps a number only if all after it are alike.
    for place in result.lines, *result.lines["origins"]:
        if place["step"]:
            rest = theirs[place["step"] - 1 :]
            place["step"] = len(ours) - len(rest) + 1 if ours[-len(rest) :] == rest else 0


def _inputs(run: Outcome | Result) -> set[str]:
    """Return the words of the steps, without the verb and the answer of each."""
    steps = (step.partition(" -> ")[0] for step in run.steps or run.tried)
    return {word for step in steps for word in _WORD.findall(step)[1:]}


def _course(run: Outcome | Result, drawn: set[str]) -> list[str]:
    """Return the steps and the verdict, without these words and without numbers, such as ports."""
    verdict = " ".join([run.expected, run.seen.partition("\n")[0]])
    return [
        _WORD.sub(lambda word: "" if word[0] in drawn or word[0].isdigit() else word[0], text)
        for text in (*(run.steps or run.tried), verdict)
    ]
