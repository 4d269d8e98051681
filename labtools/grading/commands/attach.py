"""`labs check --attach`: take the steps of one check with a server in the student's debugger."""

import shutil
from collections.abc import Callable
from pathlib import Path

from labtools.common.words import plain
from labtools.datatypes.results import LOST, Test
from labtools.grading.commands import last_failures
from labtools.grading.engine.grade import Grader
from labtools.grading.runner import attached
from labtools.grading.submissions import Found, Unusable

_ADVICE = (
    "The check waits for each reply without a deadline, and gives no mark. Your server's own"
    " timers run on while it is stopped, so stop only in the step that matters.\n`python -m pdb`"
    " does not stop in other threads, such as workers and gRPC's handlers. A `breakpoint()` in"
    " your code does."
)
_GONE = "The usual run has failed, but its failure has not come again."
_TIMER = (
    "A step came late for your server's timers, which can hide the bug. Stop only in the last step,"
    " or make its timeouts longer."
)
_UNKNOWN = "If you have changed your code since, check it without --attach."


def attach(
    grader: Grader, found: Found, top: Path, chosen: list[Test], say: Callable[[str], None]
) -> int:
    """Run a check as usual, then its deciding scenario with the student; return the exit status."""
    if len(chosen) > 1:
        raise Unusable(f"--attach takes one check, not {len(chosen)}: name it with --only")
    name = chosen[0].test
    say(f"Running {name} once as usual, to find its steps.")
    lab = grader.grade_lab(found.lab, found, top, chosen)
    if lab.fault or not lab.judged:
        raise Unusable(plain(lab.fault or lab.results[0].seen))
    job, usual = grader.decided[found.lab, name]
    if usual.servers != 1:
        raise Unusable(f"--attach needs a check of one server, but {name} starts {usual.servers}")
    usual = usual.violations.get(name, usual)
    steps = usual.failure.steps
    if usual.status in LOST and steps:
        number = usual.failure.wrong_step or len(steps)
        where = f" at step {number}: {steps[number - 1]}" if number > 0 else "."
        say(plain(f"It fails{where}\nExpected: {usual.expected}"))
    say(_ADVICE)
    # The folder keeps its name from run to run, for the settings of a debugger.
    home = last_failures.cache_path(top, found.lab, "attach")
    shutil.rmtree(home, ignore_errors=True)
    home.mkdir(parents=True, exist_ok=True)
    outcome = attached.run(job, home, lambda text: say(plain(text)))
    outcome = outcome.violations.get(name, outcome)
    if outcome.status == "unjudged":
        raise Unusable(plain(f"with --attach, {name} {outcome.seen}"))
    if outcome.status in LOST:
        verdict = f"Expected: {outcome.expected}\nSeen: {outcome.seen}"
        status = 1
    elif usual.status in LOST:
        verdict = f"{_GONE} {_TIMER if outcome.delayed else _UNKNOWN}"
        status = 1
    else:
        verdict = "All steps were right."
        status = 0
    say(plain(f"\n{verdict}\nYou can stop your server."))
    return status
