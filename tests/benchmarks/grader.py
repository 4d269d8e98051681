"""The grader beside that of the latest release, on the same files, each with its own rubric.

Right work is that release's plain solutions. Work with bugs has the zoo's first bug in each lab.
Processor time is that of the whole machine, since the grader's programs are not its children.
"""

import contextlib
import functools
import json
import os
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NamedTuple

import psutil

from labtools.catalog import REPLICATION, REQUIRED, ROOT, label
from labtools.common.waiting import Failure
from labtools.datatypes.simulations import SIMULATED_LABS
from tests.benchmarks import semester
from tests.benchmarks.measure import Goal, Peer, Row
from tests.benchmarks.processes import earlier_release, folder
from tests.checks.zoo import specimens
from tests.support.releases import LATEST

CLASS_SIZE = int(os.environ.get("CLASS", 30))  # make bench-grader CLASS=6 is quicker
RIGHT = {5: (13, 20), 6: (0, 12), REPLICATION: (0, 12)}  # goals in s, and in s of a processor
LATE_BUGS = {1: "client_gives_up", 5: "keys_move_from_a_node_that_leaves"}  # of the last milestones


class Run(NamedTuple):
    seconds: float
    processor_seconds: float
    megabytes: float  # the most that all its processes had at once


def compared(
    what: str, unit: str, better: str, work: Callable[[Path], float], limits: dict[str, float]
) -> Row:
    """Return a row that measures `work(root)` here and in the latest release.

    Each of the named limits is a further contestant, and it is a goal to be as good.
    """
    no_servers = contextlib.ExitStack()
    contestants = {
        "ours": lambda: work(ROOT),
        LATEST: Peer(no_servers, lambda _: functools.partial(work, earlier_release(LATEST))),
    }
    goals = []
    for name, limit in limits.items():
        contestants[name] = lambda limit=limit: limit
        goals.append(Goal(name, 1))
    return Row("grader", what, unit, better, contestants, goals, rounds=1)


def timed(what: str, work: Callable[[Path], float], most: float) -> Row:
    """Return a row of seconds, with a goal unless `most` is 0."""
    limits = {f"{most} s": most} if most else {}
    return compared(what, "s", "lower", work, limits)


def rows(stack: contextlib.ExitStack) -> Iterator[Row]:
    for lab, (seconds, processor_seconds) in RIGHT.items():
        what = f"labs check of a right lab {label(lab)}"
        run = functools.partial(check_right, lab)
        yield timed(what, lambda root, run=run: run(root).seconds, seconds)
        what = f"processor time of {what}"
        yield timed(what, lambda root, run=run: run(root).processor_seconds, processor_seconds)
    for lab in 5, 6:
        what = f"labs check --milestone 1 of the starter of lab {lab}"
        yield timed(what, functools.partial(check_starter, lab), 3)
    for lab in LATE_BUGS:
        what = f"labs check -x of lab {lab}, to a failure that is still there"
        yield timed(what, functools.partial(check_again, lab), 3)
    what = f"a class of {CLASS_SIZE} with six labs, a third with bugs"
    yield compared(what, "1/h", "higher", class_rate, {"120 an hour": 120})
    yield compared(f"memory for {what}", "MB", "lower", class_memory, {"1 GB": 1000})
    for week in semester.WEEKS:
        what = f"a semester of {semester.STUDENTS} students, {week}"
        cost = functools.partial(semester.cost, week)
        yield timed(f"processor time for {what}", lambda root, cost=cost: cost(root).seconds, 15)
        yield compared(
            f"memory for {what}",
            "MB",
            "lower",
            lambda root, cost=cost: cost(root).megabytes,
            {"200 MB": 200},
        )
    for lab in SIMULATED_LABS:
        what = f"labs grade --simulate of {CLASS_SIZE} right labs {label(lab)}, for each"
        contestants = {
            "ours": lambda lab=lab: seconds_per_student(lab, "--simulate"),
            "without --simulate": lambda lab=lab: seconds_per_student(lab),
        }
        yield Row("grader", what, "s", "lower", contestants, [], rounds=1)


def labs(root: Path, *arguments, statuses=(0,), sample_memory=False) -> Run:
    """Run the `labs` command of a checkout."""
    command = [sys.executable, "-m", "labtools", *map(str, arguments)]
    with folder() as scratch, (scratch / "log").open("w+") as log:
        begun = time.monotonic()
        used = processor_time()
        most = 0
        with subprocess.Popen(command, cwd=root, stdout=log, stderr=log) as process:
            while sample_memory and process.poll() is None:
                most = max(most, memory_of(process.pid))
                time.sleep(1)
        if process.returncode not in statuses:
            raise Failure(f"{command} in {root}:\n{(scratch / 'log').read_text()}")
    return Run(time.monotonic() - begun, processor_time() - used, most / 1e6)


def processor_time() -> float:
    times = psutil.cpu_times()
    return times.user + times.system


def memory_of(pid: int) -> int:
    """Return the bytes of a process and its descendants; on Linux, shared pages count once."""
    total = 0
    with contextlib.suppress(psutil.Error):
        parent = psutil.Process(pid)
        for process in [parent, *parent.children(recursive=True)]:
            with contextlib.suppress(psutil.Error):
                memory = process.memory_full_info()
                total += getattr(memory, "pss", memory.rss)
    return total


@functools.cache
def check_right(lab: int, root: Path) -> Run:
    with folder() as scratch:
        work = specimens.plant({"lab": lab, "base": LATEST}, scratch)
        return labs(root, "check", label(lab), work)


def check_starter(lab: int, root: Path) -> float:
    with folder() as scratch:
        labs(root, "new", lab, scratch / "lab")
        return labs(root, "check", lab, scratch / "lab", "--milestone", 1, statuses=[1]).seconds


def check_again(lab: int, root: Path) -> float:
    """Time the second of two runs on work that fails one check."""
    bug = next(row for row in specimens.read("bugs", [lab]) if row.get("test") == LATE_BUGS[lab])
    with folder() as scratch:
        arguments = "check", lab, specimens.plant(bug, scratch), "-x"
        labs(root, *arguments, "--only", bug["test"], statuses=[1])
        return labs(root, *arguments, statuses=[1]).seconds


def seconds_per_student(lab: int, *options: str) -> float:
    """Grade a class of right labs. Their searches take longest, since no finding ends them."""
    with folder() as scratch:
        subs = scratch / "subs"
        for student in range(CLASS_SIZE):
            specimens.plant({"lab": lab, "base": LATEST}, subs / f"student{student:03}")
        run = labs(ROOT, "grade", subs, scratch / "out", "--labs", label(lab), *options)
    return run.seconds / CLASS_SIZE


def class_rate(root: Path) -> float:
    return CLASS_SIZE * 3600 / graded_class(root).seconds


def class_memory(root: Path) -> float:
    return graded_class(root).megabytes


@functools.cache
def graded_class(root: Path) -> Run:
    """Grade a class in which every third student has bugs. Equal work must get equal marks."""
    with folder() as scratch:
        subs = scratch / "subs"
        out = scratch / "out"
        for student in range(CLASS_SIZE):
            for lab in REQUIRED:
                right = {"lab": lab, "base": LATEST}
                row = specimens.read("bugs", [lab])[0] if student % 3 == 0 else right
                work = specimens.plant(row, subs / f"student{student:03}")
                (work / "NAME").write_text(str(student))  # or the grader could skip a copy
        run = labs(root, "grade", subs, out, sample_memory=True)
        paths = sorted(out.glob("student*/results.json"))
        marks = [json.loads(path.read_bytes())["score"] for path in paths]
    print(f"class, {'ours' if root == ROOT else LATEST}: points", *marks, flush=True)
    all_points = 100 * len(REQUIRED)
    wanted = [marks[0] if student % 3 == 0 else all_points for student in range(CLASS_SIZE)]
    if marks != wanted:
        raise Failure("equal work has got different marks, so the time does not count")
    return run
