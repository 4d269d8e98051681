"""What it costs to add three submissions to a large semester.

Three students are really graded, two of them with bugs in each lab. Their records are then copied
to the whole class, each with sources of its own. The figures are those of the grader's own process,
without the programs that it checks.
"""

import functools
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

from labtools.catalog import ROOT
from labtools.common.waiting import Failure
from tests.benchmarks.processes import folder
from tests.checks.zoo import specimens
from tests.support.releases import LATEST

STUDENTS = 300
LABS = 1, 2, 4, 6
WEEKS = {"three resubmissions": 4, "three submissions of a new lab": 3}  # each with its lab


class Cost(NamedTuple):
    seconds: float  # of a processor
    megabytes: float


def cost(week: str, root: Path) -> Cost:
    return _costs(root)[week]


@functools.cache
def _costs(root: Path) -> dict[str, Cost]:
    costs = {}
    with folder() as scratch:
        out = scratch / "out"
        first = _download(scratch / "first", LABS)
        _grade(root, first, out, LABS)
        _copy_to_the_class(out)
        _grade(root, first, out, LABS)  # It writes the reports of all.
        for week, lab in WEEKS.items():
            subs = _download(scratch / f"lab{lab}", (lab,))
            costs[week] = _grade(root, subs, out, (lab,))
            if root == ROOT:
                _require_the_files_of_a_rebuild(subs, out, lab)
    return costs


def _download(subs: Path, labs: tuple[int, ...]) -> Path:
    for lab in labs:
        bugs = specimens.read("bugs", [lab])
        for student, row in enumerate([{"lab": lab, "base": LATEST}, bugs[0], bugs[3]]):
            work = specimens.plant(row, subs / f"student{student:03}")
            with (work / "server.py").open("a") as server:
                server.write(f"# in the download {subs.name}\n")
    return subs


def _copy_to_the_class(out: Path) -> None:
    for student in range(3, STUDENTS):
        name = f"student{student:03}"
        model = f"student{student % 3:03}"
        text = (out / f"record/{model}.json").read_text("utf-8")
        account = json.loads(text.replace(model, name))
        for work in account["works"]:
            sources = work["sources"]
            work["sources"] = {file: f"{sources[file]}\nNUMBER = {student}\n" for file in sources}
        (out / f"record/{name}.json").write_text(json.dumps(account), "utf-8")
        (out / name).mkdir()


def _grade(root: Path, subs: Path, out: Path, labs: tuple[int, ...]) -> Cost:
    named = ",".join(map(str, labs))
    command = [sys.executable, "-m", "labtools", "grade", str(subs), str(out), "--labs", named]
    log = out.with_name("log")
    with log.open("w") as file:
        process = subprocess.Popen(command, cwd=root, stdout=file, stderr=file)
    _, status, usage = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    if process.returncode:
        raise Failure(f"{command} in {root}:\n{log.read_text()}")
    unit = 1 if sys.platform == "darwin" else 1024
    return Cost(usage.ru_utime + usage.ru_stime, usage.ru_maxrss * unit / 1e6)


def _require_the_files_of_a_rebuild(subs: Path, out: Path, lab: int) -> None:
    def files() -> dict[Path, int]:
        paths = [*out.glob("*.*"), *out.glob("*/*.*")]
        return {path: hash(path.read_bytes()) for path in paths}

    _grade(ROOT, subs, out, (lab,))  # Only the first run lists a changed mark under "Needs review".
    before = files()
    shutil.rmtree(out / "record/cache")
    for path in *out.glob("student*/*"), *out.glob(f"similarity/lab{lab}.*"):
        path.unlink()
    _grade(ROOT, subs, out, (lab,))
    if files() != before:
        raise Failure("a full rebuild gives other files, so the time does not count")
