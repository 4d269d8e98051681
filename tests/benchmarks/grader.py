"""The grader beside that of an earlier release, on the same files, each with its own rubric.

Right submissions are the plain solutions; the one with bugs has the zoo's first bug in each lab.
For a class the earlier grader gets --jobs 7, as its manual advises.
"""

import contextlib
import functools
import json
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from labtools.catalog import REQUIRED, ROOT
from labtools.waiting import Failure
from tests.benchmarks.measure import Goal, Row
from tests.benchmarks.processes import RELEASE, earlier_release, folder
from tests.grading.zoo import specimens

CLASS_SIZE = 7
SINGLES = {"right": "six right labs", "bugs": "six labs with bugs, one in each"}


def rows(stack: contextlib.ExitStack) -> Iterator[Row]:
    for part, what in SINGLES.items():
        contestants = {
            "ours": functools.partial(grade, ROOT, part),
            RELEASE: lambda part=part: earlier_singles()[part],
        }
        goals = [Goal(RELEASE, 0.25)]
        yield Row("grader", f"grading {what}", "s", "lower", contestants, goals, rounds=1)
    contestants = {
        "ours": lambda: class_rate(ROOT),
        RELEASE: lambda: class_rate(earlier_release(), "--jobs", str(CLASS_SIZE)),
    }
    what = f"grading a class of {CLASS_SIZE}, submissions without a bug"
    yield Row("grader", what, "1/h", "higher", contestants, [Goal(RELEASE, 1.3)], rounds=1)


@functools.cache
def earlier_singles() -> dict[str, float]:
    """Time the release's single submissions. They mostly wait, so they run at once, a core each."""
    with ThreadPoolExecutor() as executor:
        times = executor.map(functools.partial(grade, earlier_release()), SINGLES)
        return dict(zip(SINGLES, times, strict=True))


def class_rate(root: Path, *options: str) -> float:
    """Return the submissions that the grader in a checkout grades in an hour."""
    return CLASS_SIZE * 3600 / grade(root, "class", *options)


def grade(root: Path, part: str, *options: str) -> float:
    """Let the grader in a checkout grade the submissions of a part; return the seconds."""
    with folder() as scratch:
        subs, out = scratch / "subs", scratch / "out"
        for student in range(CLASS_SIZE if part == "class" else 1):
            for lab in REQUIRED:
                row = specimens.read("bugs", [lab])[0] if part == "bugs" else {"lab": lab}
                specimens.plant(row, subs / f"student{student}")
        command = [sys.executable, "-m", "tests.grading", str(subs), str(out), *options]
        begun = time.monotonic()
        ended = subprocess.run(command, cwd=root, capture_output=True, text=True)
        seconds = time.monotonic() - begun
        if ended.returncode:
            raise Failure(f"{part}: the grader in {root} has failed:\n{ended.stderr}")
        stored = [json.loads(path.read_bytes()) for path in sorted(out.glob("*/results.json"))]
    marks = [results["score"] for results in stored]
    print(f"{part}, {'ours' if root == ROOT else RELEASE}: points", *marks, flush=True)
    if root == ROOT and part != "bugs" and set(marks) != {100 * len(REQUIRED)}:
        raise Failure(f"{part}: right work has lost points, so the time does not count")
    return seconds
