"""Run `labs grade` of the tree in PYTHONPATH once for each line of JSON, and answer with a line.

This file also runs on earlier releases, so it imports only what they all have.
"""

import contextlib
import io
import json
import os
import sys
import traceback

import labtools
from labtools.grading.commands import cli, grade_class
from labtools.grading.term import similarity
from tests.grading.term.conftest import ReadingMachine


class _Machine(ReadingMachine):
    """Makes the task's edition visible in the report of each failed check."""

    def run(self, job, *more, **hooks):
        outcome = super().run(job, *more, **hooks)
        if outcome.status == "failed":
            outcome.seen = f"{len(job.task.lacking)} rules waived"
        return outcome


def _grade(words: list[str]) -> tuple[int, str]:
    said = io.StringIO()
    with contextlib.redirect_stdout(said), contextlib.redirect_stderr(said):
        try:
            status = grade_class.main(words)
        except (Exception, SystemExit):  # The test shows it, with the script that led here.
            traceback.print_exc()
            status = 1
    return status, said.getvalue()


def main() -> None:
    assert labtools.__file__.startswith(os.environ["PYTHONPATH"]), labtools.__file__
    cli.this_machine = lambda args: contextlib.nullcontext(_Machine())
    similarity.is_available = lambda: False
    os.fsync = lambda descriptor: None
    requests = sys.stdin
    sys.stdin = io.StringIO()  # A question must not take the next request for its answer.
    home = os.getcwd()
    for line in requests:
        folder, words = json.loads(line)
        os.chdir(folder)
        answer = _grade(words)
        os.chdir(home)
        print(json.dumps(answer), flush=True)


if __name__ == "__main__":
    main()
