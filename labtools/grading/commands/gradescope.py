"""Gradescope's autograder: python -m labtools.grading.gradescope [--labs 1,2] [--rubric FILE]

Gradescope gives 0 points to a run that exceeds its timeout or leaves no results.json. So this run
ends by a deadline of its own, and the file is valid from the start and after every check.
"""

import argparse
import json
import threading
from dataclasses import replace
from pathlib import Path

from labtools.catalog import REQUIRED, LabId
from labtools.datatypes import seen_rules
from labtools.datatypes.results import LabResult
from labtools.grading import reports
from labtools.grading.commands import cli
from labtools.grading.engine.grade import Grader, simulation_in, unjudged
from labtools.grading.engine.listener import Listener
from labtools.grading.loader.known import parse_labs
from labtools.grading.runner import budget
from labtools.grading.submissions import Unusable

DEADLINE = 540  # s; Gradescope's default timeout is 600
JOBS = 4  # at most: its default container has half a processor, but may see all of its host's


class ResultsFile(Listener):
    """Keeps results.json up to date."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._labs: dict[LabId, LabResult] = {}
        self._lock = threading.Lock()

    def explain(self, text: str) -> None:
        """Write a result that has no checks."""
        reports.write(self._path, json.dumps({"score": 0, "output": text}))

    def changed(self, lab: LabResult) -> None:
        with self._lock:
            self._labs[lab.lab] = lab
            content = reports.gradescope(list(self._labs.values()))
            del content["extra_data"]  # only `labs grade` reads it
            reports.write(self._path, json.dumps(content))


def grade(args: argparse.Namespace) -> int:
    results = ResultsFile(args.root / "results" / "results.json")
    results.explain("The autograder has ended before its first check. Please tell your teacher.")
    try:
        options = cli.read_options(args, args.labs)
        for lab in unjudged(options, "the autograder has ended before it came to this lab"):
            results.changed(lab)
        with cli.installed(args.packages) as site, cli.this_machine(args) as machine:
            options.site = site
            grader = Grader(machine, options, results)
            submission = args.root / "submission"
            graded = grader.grade(submission, is_only_one=True)
            for lab in graded:
                results.changed(lab)
            # The marks are in the file now, so a search cannot take time from a check.
            simulated = cli.labs_to_simulate(args, options.labs)
            for lab in graded:
                if lab.lab in simulated and lab.has_run:
                    ignored = {lab.lab: seen_rules.to_ignore(lab)}
                    searcher = Grader(machine, replace(options, labs=[lab.lab], ignored=ignored))
                    [searched] = searcher.simulate(submission)
                    results.changed(replace(lab, simulation=simulation_in(searched)))
    except Unusable as error:
        results.explain(f"The autograder is not set up right. Please tell your teacher: {error}")
        raise
    return 0


def parse_args(argv: list[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser("python -m labtools.grading.gradescope", description=__doc__)
    parser.add_argument(
        "--labs", type=parse_labs, default=list(REQUIRED), help="such as 1,3,6b (default: 1 to 6)"
    )
    parser.add_argument(
        "--root", type=Path, default=Path("/autograder"), help="it has submission/ and results/"
    )
    cli.add_simulate(parser)
    cli.add_options(parser)
    parser.set_defaults(deadline=DEADLINE, jobs=min(JOBS, budget.jobs_in_memory()))
    return parser.parse_args(argv)


def main(argv: list[str] | None = None) -> int:
    args = parse_args(argv)
    return cli.run("autograder", lambda: grade(args))
