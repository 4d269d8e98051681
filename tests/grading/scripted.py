"""Stand-ins for the tests of the grader's engine."""

import json
from collections import defaultdict
from copy import deepcopy
from dataclasses import replace
from types import SimpleNamespace

import psutil

from labtools.catalog import plain_folder
from labtools.datatypes.jobs import Outcome
from tests.support.edits import copy_to_edit
from tests.tools import commands

HANGS = "import time; time.sleep(300)"


class ScriptedMachine:
    """Gives each try of a test the next of its outcomes; when there are none, it passes."""

    stopped = ""
    warning = ""
    isolation = "namespaces"
    obstacles = {}
    budget = SimpleNamespace(most=1)

    def __init__(self, **outcomes):
        self.outcomes = defaultdict(list, outcomes)
        self.jobs = defaultdict(list)
        self.alone = defaultdict(list)

    def stop(self, why):
        pass

    def run(self, job, rank, alone, owner, **hooks):
        if job.batch and job.test not in self.outcomes:  # Its checks are scripted one by one.
            batch = {}
            for name in job.batch:
                single_job = replace(job, test=name, batch=[])
                batch[name] = self.run(single_job, rank, alone, owner)
            return Outcome("passed", batch=batch)
        self.jobs[job.test].append(job)
        self.alone[job.test].append(alone)
        left = self.outcomes[job.test]
        return deepcopy(left.pop(0)) if left else Outcome("passed")


def write_rubric(path, lab=1, **points):
    """Write a rubric of some tests, each a milestone of its own."""
    rows = [
        {"lab": lab, "test": test, "points": worth, "name": test, "sentence": "-", "milestone": k}
        for k, (test, worth) in enumerate(points.items(), 1)
    ]
    path.write_text(json.dumps(rows))
    return path


def lab1(folder, preamble=""):
    """Write the plain lab 1, with some lines before those of each program."""
    copy_to_edit(plain_folder(1), folder, dirs_exist_ok=True)
    for path in folder.glob("*.py"):
        path.write_text(f"{preamble}\n{path.read_text()}")
    return folder


def scores(out):
    """Return the points of each submission in a folder of results."""
    paths = out.glob("*/results.json")
    return {path.parent.name: json.loads(path.read_text())["score"] for path in paths}


def running(word):
    """Return the processes that have a word in their command line."""
    processes = psutil.process_iter(["cmdline"])
    return [process for process in processes if word in str(process.info["cmdline"])]


def python(module, *args, **options):
    """Run a module to its end."""
    return commands.python("-m", module, *args, **options)
