"""`labs check --attach`: take the steps of one check with a server in the student's debugger."""

import shutil
from collections.abc import Callable
from pathlib import Path

from labtools.grading.commands import last_failures
from labtools.grading.common.results import LOST, Test
from labtools.grading.engine.grade import Grader
from labtools.grading.reports.words import plain
from labtools.grading.runner import attached
from labtools.grading.submissions import Found, Unusable

_TIMERS = (
    "The check waits for each reply without a deadline, and gives no mark. Your server's own"
    " timers run on while it is stopped, so stop only in the step that matters."
)
_HIDDEN = (
    "\nThe usual run has failed. Unless you have fixed the bug since, timing hides it here: a timer"
    " may have saved your server's state before you stopped it. Try again with longer timeouts."
)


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
    if usual.status in LOST and (steps := usual.steps or usual.tried):
        say(plain(f"It fails at step {len(steps)}: {steps[-1]}"))
    say(_TIMERS)
    # The folder keeps its name from run to run, for the settings of a debugger.
    home = last_failures.cache_path(top, found.lab, "attach")
    shutil.rmtree(home, ignore_errors=True)
    home.mkdir(parents=True, exist_ok=True)
    outcome = attached.run(job, home, lambda text: say(plain(text)))
    outcome = outcome.violations.get(name, outcome)
    if outcome.status == "unjudged":
        raise Unusable(plain(f"with --attach, {name} {outcome.seen}"))
    is_wrong = outcome.status in LOST
    if usual.status in LOST and not is_wrong:
        say(_HIDDEN)
    verdict = f"Expected: {outcome.expected}\nSeen: {outcome.seen}"
    say(plain(f"\n{verdict if is_wrong else 'All steps were right.'}\nYou can stop your server."))
    return int(is_wrong)
