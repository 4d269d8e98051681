"""Test the grader with right and wrong programs: python -m tests.checks.zoo [LAB ...] [-k WORDS]

The plain and full solutions must have all points. specimens.py describes the other programs.
To see that a busy machine hides no violation of safety, use: 5 6 6b 6c --unsafe --spinners 15
"""

import argparse
import contextlib
import random
import shlex
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import replace
from pathlib import Path

from labtools.catalog import OPTIONAL, REQUIRED, label, parse_lab
from labtools.datatypes.editions import LATER_RULES, Task
from labtools.datatypes.results import LabResult
from labtools.grading import reports, submissions
from labtools.grading.engine import grade, tries
from labtools.grading.marks import Sheet
from labtools.grading.reports.words import status
from labtools.grading.runner.machine import Machine
from labtools.semester.overrides.holds import why_not_judged
from labtools.semester.reports.review import needs_review
from tests.checks.zoo import specimens
from tests.checks.zoo.specimens import Specimen
from tests.checks.zoo.spinners import spinning


def notices(lab: LabResult) -> list[str]:
    """Return what the teacher's list "Needs review" says of a lab."""
    sheet = Sheet.of(submissions.Submission("specimen", Path()), [lab])
    doubts = [reason.text for _, reasons in needs_review([sheet]) for reason in reasons]
    return [*why_not_judged(sheet.marks[lab.lab]), *doubts]


def is_unnoticed(lab: LabResult) -> bool:
    return lab.score == lab.most and not notices(lab)


def examine(specimen: Specimen, machine: Machine, rubric: list, args) -> tuple[bool, str]:
    """Run the tests that a specimen is about; return whether they judged it right, and a report."""
    tests = [test for test in rubric if test.lab == specimen.lab]
    tests = [test for test in tests if test.requirement not in specimen.row.get("without", [])]
    needed = specimen.needed({test.test for test in tests})
    if args.unsafe:
        needed = specimen.failing() or {test.test for test in tests}
    if args.only:
        needed = set(args.only) | specimen.failing()
    chosen = [test for test in tests if args.whole or test.test in needed]
    options = grade.Options([specimen.lab], tests, seed=specimen.seed)
    options.tasks[specimen.lab] = Task(LATER_RULES.get(specimen.lab, {}), specimen.task_edition)
    grader = grade.Grader(machine, options)
    title = f"lab {label(specimen.lab)}: {specimen.title}" + f" (seed {specimen.seed})" * (
        args.seeds > 1
    )
    with tempfile.TemporaryDirectory(prefix="zoo-") as scratch:
        try:
            folder = specimen.row.get("path") or specimens.plant(specimen.row, Path(scratch))
        except ValueError as error:
            return False, f"{title}: {error}"
        found = submissions.find_lab(folder, specimen.lab)
        lab = grader.grade_lab(specimen.lab, found, folder, chosen)
        if args.unsafe and is_unnoticed(lab) and chosen != tests:
            lab = grader.grade_lab(specimen.lab, found, folder, tests)
    if args.unsafe:
        misses = ["all points, and no notice"] if is_unnoticed(lab) else []
    else:
        misses = list(specimen.misses(lab, is_partial=bool(args.only)))
    notable = [r for r in lab.results if args.verbose or r.status != "passed" or r.tries > 1]
    lines = ["; ".join([f"{title}: {lab.score:g} of {lab.most:g}", *misses])]
    lines += [
        f"       {r.test.test}: {status(r)}, {r.tries} x {r.seconds} s" for r in notable if r.tries
    ]
    if lab.score == lab.most:
        lines += [f"       needs review: {notice}" for notice in notices(lab)]
    if misses or args.verbose:
        lines.append(reports.terminal(lab))
    return not misses, "\n".join(lines)


def choose(args: argparse.Namespace) -> list[Specimen]:
    labs = args.labs or [*REQUIRED, *OPTIONAL]
    solutions = specimens.solutions(labs) + specimens.other_designs(labs)
    found = specimens.edited(labs) + solutions * (0 if args.bugs else args.repeat)
    found = [each for each in found if any(words in each.title for words in args.k or [""])]
    if args.unsafe:
        found = [specimen for specimen in found if specimen.row.get("capped")]
    if args.sample:
        found = random.Random(args.seed).sample(found, min(args.sample, len(found)))
    return [replace(each, seed=args.seed + k) for k in range(args.seeds) for each in found]


def parse_args(argv: list[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m tests.checks.zoo", description=__doc__)
    add = parser.add_argument
    add("labs", nargs="*", type=parse_lab, metavar="LAB", help="1 to 6, 6b or 6c; default: all")
    add("-k", action="append", metavar="WORDS", help="only titles with them, such as `fake:`")
    add("-v", "--verbose", action="store_true", help="print each report")
    add("--whole", action="store_true", help="run all tests, not only those that a row names")
    add("--once", action="store_true", help="do not repeat a failed test")
    add("--seed", type=int, default=1, help="default: 1")
    add("--seeds", type=int, default=1, metavar="N", help="run each with so many seeds")
    add("--only", action="append", metavar="TEST", help="this test, and the one that must fail")
    add("--sample", type=int, metavar="N", help="only so many programs, drawn by the seed")
    add("--repeat", type=int, default=1, help="runs of the labs that are right")
    add("--jobs", type=int, help="most tests at a time")
    add("--bugs", action="store_true", help="leave the solutions out")
    add("--unsafe", action="store_true", help="only capped bugs; a loss or a notice is enough")
    add("--spinners", type=int, default=0, metavar="N", help="beside so many spinning processes")
    add("--child", action="store_true", help=argparse.SUPPRESS)
    args = parser.parse_args(argv)
    if not choose(args):
        parser.error("no title has these words")
    return args


def repeat_command(specimen: Specimen, args: argparse.Namespace) -> str:
    words = [label(specimen.lab), "-k", specimen.title, "--seed", str(specimen.seed)]
    words += ["--whole"] * args.whole + ["--once"] * args.once + ["--unsafe"] * args.unsafe
    if args.spinners:
        words.append(f"--spinners={args.spinners}")
    words += [f"--only={test}" for test in args.only or ()]
    return shlex.join([sys.executable, "-m", "tests.checks.zoo", *words])


def run_beside_spinners(args: argparse.Namespace, argv: list[str]) -> int:
    """Grade in a child process, since the grader takes its own children for no outside load."""
    command = [sys.executable, "-m", "tests.checks.zoo", *argv, "--child"]
    with spinning(args.spinners):
        child = subprocess.Popen(command)
        with contextlib.suppress(KeyboardInterrupt):  # The child gets it too, and cleans up.
            child.wait()
    return child.wait()


def main(argv: list[str] | None = None) -> int:
    args = parse_args(argv)
    if args.spinners and not args.child:
        return run_beside_spinners(args, argv or sys.argv[1:])
    if args.once:
        tries.TRIES = 1
    rubric = submissions.read_rubric(submissions.DEFAULT_RUBRIC)
    missed = []
    with Machine(args.jobs) as machine, ThreadPoolExecutor(machine.budget.most) as executor:
        try:
            tasks = {executor.submit(examine, it, machine, rubric, args): it for it in choose(args)}
            for task in as_completed(tasks):
                good, text = task.result()
                print("ok  " if good else "MISS", text, flush=True)
                if not good:
                    missed.append(repeat_command(tasks[task], args))
        finally:
            machine.stop("the run was interrupted")
    verdict = f"{len(missed)} missed; to repeat:" if missed else "the grader finds them all"
    print(verdict, *missed, sep="\n  ")
    return bool(missed)


if __name__ == "__main__":
    sys.exit(main())
