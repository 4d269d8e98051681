"""Tell a failure that the machine has caused from one that the student's program has caused.

An error alone does not tell: a program can fill a disk, or raise whatever it likes. So the machine
is the cause only if our own program, sandbox/needs.py, gets the same error in a new sandbox.
"""

import json
import re
import threading
from collections.abc import Callable
from pathlib import Path

from labtools import sandbox
from labtools.datatypes.jobs import Job, Outcome
from labtools.datatypes.results import UNOBSERVED
from labtools.grading.runner import sandbox_gaps
from labtools.sandbox.plain import Sandbox

_PROGRAM = Path(sandbox.__file__).with_name("needs.py")
_ANY_ERROR = re.compile(r"Error\b|\[Errno ")


def try_needs(box: Sandbox) -> Outcome:
    """Do the job NEEDS. What it has `seen` is the output of needs.py."""
    source = _PROGRAM.read_text("utf-8")  # The sandbox hides the file.
    box.seal()
    process = box.start(["-c", source], box.home)
    out, _ = process.communicate()
    status = "failed" if process.returncode else "passed"
    return Outcome(status, seen=out.decode(errors="replace"))


class Lacks:
    """What a machine lacks. It finds that out once, when a program first fails with an error.

    Args:
        run_needs: runs the job NEEDS on that machine.
    """

    def __init__(self, run_needs: Callable[[], Outcome]) -> None:
        self._run_needs = run_needs
        self._lock = threading.Lock()
        self._by_error: dict[str, str] | None = None

    def acquit(self, outcome: Outcome, job: Job) -> Outcome:
        """Return an outcome in which no failure is judged that comes from machine or sandbox."""
        outcome.batch = {name: self.acquit(part, job) for name, part in outcome.batch.items()}
        if outcome.status != "failed":
            return outcome
        reason = self._reason_for(outcome) or sandbox_gaps.reason_for(outcome, job)
        if not reason:
            return outcome
        seen = f"{UNOBSERVED}: {reason}"
        return Outcome("unjudged", seen=seen, certain=True, violations=outcome.violations)

    def _reason_for(self, outcome: Outcome) -> str:
        text = f"{outcome.seen}\n{outcome.failure.error}\n"
        if not _ANY_ERROR.search(text):
            return ""
        for error, lack in self._found().items():
            # An error that goes on with the name of a file is another one.
            if f"{error}\n" in text:
                return f"this machine {lack} ({error})"
        return ""

    def _found(self) -> dict[str, str]:
        with self._lock:
            if self._by_error is None:
                tried = self._run_needs()
                self._by_error = json.loads(tried.seen) if tried.status == "passed" else {}
            return self._by_error
