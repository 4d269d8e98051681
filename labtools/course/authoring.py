"""Write a lab of your own: labs author new DIR, then labs author check DIR

docs/teachers/authoring.md teaches it. Exit status of `check`: 0 if the lab is sound, 1 if not.
"""

import argparse
import functools
import itertools
import re
import sys
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from textwrap import indent
from typing import NamedTuple

from labtools.catalog import LAB_NAME, PACKAGE
from labtools.common.arguments import Parser
from labtools.course.files import abridged, write_missing
from labtools.course.starter import starter
from labtools.datatypes.files import Unusable, work_files
from labtools.datatypes.results import LOST, NO_BUILD, UNOBSERVED, LabResult, Result
from labtools.grading import reports, submissions
from labtools.grading.commands import cli
from labtools.grading.engine.grade import Grader
from labtools.grading.engine.options import Options
from labtools.grading.loader import known
from labtools.grading.runner.machine import Machine
from labtools.grading.submissions import tasks

_EXAMPLES = PACKAGE / "course" / "examples"
_SOLVED = 9  # the highest milestone that a gap can have


class _Stage(NamedTuple):
    """The last milestone whose gaps are filled, and the one that is checked, or 0 for all."""

    filled: int
    checked: int


_WHOLE = _Stage(_SOLVED, 0)
_STARTER = _Stage(0, 0)


def _new(folder: Path, example: Path) -> int:
    if folder.exists() and (folder.is_file() or any(folder.iterdir())):
        raise Unusable(f"{folder} is already there: remove it, or choose another name")
    files = {
        path.relative_to(example).as_posix(): path.read_text("utf-8")
        for path in work_files(example)
    }
    name = folder.resolve().name.lower()
    if LAB_NAME.fullmatch(name):
        files["checks.py"] = re.sub(r'(?<=Lab\()\s*"\w+"', f'"{name}"', files["checks.py"])
    for written in write_missing(files, folder):
        print(f"wrote {folder / written}")
    print(
        f"\nChange this working lab into yours, and prove it with:\n    labs author check {folder}"
    )
    return 0


def _check(args: argparse.Namespace) -> int:
    lab = known.load(args.folder)
    files = starter(lab.id)  # a mistake in the marks shows before any program runs
    lab.bundle()
    options = cli.read_options(args, [lab.id])
    tests = options.tests(lab.id)
    milestones = sorted({test.milestone for test in tests} - {0})
    text = "".join(files.values())
    gaps = {int(number) for number in re.findall(r"TODO milestone (\d)", text)}
    unchecked = gaps - set(milestones)
    if milestones and unchecked:
        raise Unusable(f"milestone {min(unchecked)} has a gap but no check: is a @check missing?")
    with cli.installed(args.packages) as site, cli.this_machine(args) as machine:
        options.site = site
        results = _stages(machine, options, lab, milestones)
    whole = results[_WHOLE]
    if lab.recipe and whole.fault and not whole.judged:
        raise Unusable(whole.fault)  # A tool is missing, so nothing can be shown.
    is_sound = True
    for claim, holds, shown in _claims(results, milestones, bool(lab.lab.build)):
        if holds:
            print(f"ok   {claim}")
            continue
        print(f"FAIL not shown that {claim}")
        if is_sound:  # Only the first failure is explained: the others often have the same cause.
            _explain(shown, is_solution=shown is whole)
        is_sound = False
    for cause, points in _excusable(lab).items():
        print(f"note if {cause} fails, it can excuse {reports.number(points)} points.", end=" ")
        print("Grade a program with only empty replies, to see that it gets none of them.")
    if warning := tasks.guessed_waivers(lab.id, options.task(lab.id)):
        print(f"note {warning}")
    if lab.recipe:
        print(f"note students get: {', '.join(abridged(files))}")
    return 0 if is_sound else 1


def _explain(shown: LabResult, is_solution: bool) -> None:
    """Print the results that refute a claim, with advice if a gap is the likely cause."""
    print(indent(reports.terminal(shown), "     "), end="\n\n")
    if shown.fault.startswith(NO_BUILD) and not is_solution:
        print("     End that gap with code that compiles: `// End. Starter: int n = 0;`.\n")
    elif any(result.failure.gap > result.test.milestone > 0 for result in shown.results):
        print("     A later gap is in the way: end it with `# End. Starter: pass`.\n")


def _excusable(lab: known.KnownLab) -> dict[str, float]:
    """Return, by check, the points that its failure can excuse as a root cause."""

    def causes(name: str) -> set[str]:
        roots = set()
        for excuse in lab.checks[name].excused_by:
            roots.update(causes(excuse) or {excuse})
        return roots

    found: dict[str, float] = {}
    for name, check in lab.checks.items():
        if check.function.__module__.startswith("labtools."):  # one of our checks, in a variation
            continue
        for cause in causes(name):
            found[cause] = found.get(cause, 0) + check.points
    return found


def _stages(
    machine: Machine, options: Options, lab: known.KnownLab, milestones: list[int]
) -> dict[_Stage, LabResult]:
    """Grade the solution, the starter, and each milestone before and after its gaps are filled."""
    stages = [_WHOLE, _STARTER]
    for before, milestone in itertools.pairwise([0, *milestones]):
        stages += [_Stage(before, milestone), _Stage(milestone, milestone)]
    print(f"grading {len(stages)} states of the solution ...", file=sys.stderr)
    with ThreadPoolExecutor(len(stages)) as executor:
        try:
            graded = executor.map(functools.partial(_graded, machine, options, lab), stages)
            return dict(zip(stages, graded, strict=True))
        finally:
            machine.stop("the run was interrupted")


def _graded(machine: Machine, options: Options, lab: known.KnownLab, stage: _Stage) -> LabResult:
    """Grade the starter with some gaps filled, as a student's `--milestone` does."""
    tests = options.tests(lab.id)
    options = replace(options, milestone=stage.checked)
    if stage.checked:
        first = stage.checked if stage.filled < stage.checked else 1
        tests = [test for test in tests if first <= test.milestone <= stage.checked]
    if stage.filled < (stage.checked or _SOLVED):  # These are to fail, which needs no retry.
        options.first = [test.test for test in tests]
    with tempfile.TemporaryDirectory(prefix="stage-") as scratch:
        folder = Path(scratch).resolve()
        write_missing(starter(lab.id, stage.filled), folder)
        found = submissions.find_lab(folder, lab.id)
        return Grader(machine, options).grade_lab(lab.id, found, folder, tests)


def _claims(
    results: dict[_Stage, LabResult], milestones: list[int], has_build: bool
) -> Iterator[tuple[str, bool, LabResult]]:
    """Yield each claim, whether it holds, and the results that tell why."""

    def points(lab: LabResult) -> str:
        return f"{reports.number(lab.score)} of {reports.number(lab.most)} points"

    def is_green(lab: LabResult) -> bool:
        return all(map(_has_passed, lab.results))

    def is_red(lab: LabResult) -> bool:
        failing = (*LOST, "blocked", "remarked", "unjudged")
        return any(result.status in failing for result in lab.results)

    whole = results[_WHOLE]
    start = results[_STARTER]
    yield f"the solution passes every check: {points(whole)}", is_green(whole), whole
    passed = [result.test.test for result in start.results if result.status == "passed"]
    earned = points(start)
    if passed:
        earned += f", and it passes {', '.join(passed)}"
    yield f"the starter does not: {earned}", start.score < start.most, start
    if has_build:
        broken = [lab for lab in results.values() if lab.fault.startswith(NO_BUILD)]
        shown = broken[0] if broken else whole
        yield "the starter builds, and so does each milestone", not broken, shown
    for before, milestone in itertools.pairwise([0, *milestones]):
        earlier = results[_Stage(before, milestone)]
        yield f"milestone {milestone} fails before its gaps are filled", is_red(earlier), earlier
        filled = results[_Stage(milestone, milestone)]
        yield f"milestone {milestone} passes after that", is_green(filled), filled
    # Before its gaps are filled, a check may well see nothing of its subject.
    with_errors = [lab for lab in results.values() if any(map(_ended_in_error, lab.results))]
    shown = with_errors[0] if with_errors else whole
    yield "no check ends in an error of its own", not with_errors, shown


def _has_passed(result: Result) -> bool:
    """Tell whether a check has not failed, even if it could try only some of the programs."""
    if result.status == "excused":
        return not result.excused_by
    return result.status in ("passed", "unsteady")


def _ended_in_error(result: Result) -> bool:
    return result.status == "unjudged" and not result.seen.startswith(UNOBSERVED)


def _parser() -> Parser:
    parser = Parser("author", "Write a lab of your own.", "new counter")
    actions = parser.add_subparsers(dest="action", required=True, metavar="{new,check}")

    new = actions.add_parser(
        "new",
        help="write a working example",
        command="author new",
        description="Write a working lab, to change into your own.",
        example="counter",
    )
    new.add_argument("folder", type=cli.parse_path, help="the lab's folder")
    new.add_argument(
        "--example",
        choices=[path.parent.name for path in sorted(_EXAMPLES.glob("*/checks.py"))],
        default="nim",
        help="nim stands on its own (default), raft varies lab 6",
    )

    check = actions.add_parser(
        "check",
        help="prove that solution, starter and checks agree",
        command="author check",
        description="Prove that the solution, the starter and the checks of your lab agree.",
        example="counter",
    )
    check.add_argument("folder", type=cli.parse_path, help="the lab's folder")
    cli.add_options(check)
    return parser


def main(argv: list[str] | None = None) -> int:
    args = _parser().parse_args(argv)
    if args.action == "new":
        return cli.run("labs author", lambda: _new(args.folder, _EXAMPLES / args.example))
    return cli.run("labs author", lambda: _check(args))
