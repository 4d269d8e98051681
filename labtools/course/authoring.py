"""Write a lab of your own: labs author new DIR, then labs author check DIR

docs/authoring.md teaches it. Exit status of `check`: 0 if the lab is sound, 1 if not.
"""

import argparse
import re
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from textwrap import indent

from labtools.arguments import Parser
from labtools.catalog import LAB_NAME, PACKAGE
from labtools.course.files import write_missing
from labtools.course.starter import starter
from labtools.grading import reports, submissions
from labtools.grading.commands import cli
from labtools.grading.common.files import Unusable, work_files
from labtools.grading.common.results import LOST, NO_BUILD, LabResult, Test, gaps_due
from labtools.grading.engine.grade import Grader, Options
from labtools.grading.loader import known
from labtools.grading.runner.machine import Machine

_EXAMPLES = PACKAGE / "course" / "examples"
_SOLVED = 9  # the highest milestone that a gap can have


def _new(folder: Path, example: Path) -> int:
    if folder.exists() and (folder.is_file() or any(folder.iterdir())):
        raise Unusable(f"{folder} is already there: remove it, or choose another name")
    files = {p.relative_to(example).as_posix(): p.read_text("utf-8") for p in work_files(example)}
    if LAB_NAME.fullmatch(name := folder.resolve().name.lower()):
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
    gaps = set(map(int, re.findall(r"TODO milestone (\d)", "".join(files.values()))))
    if unchecked := gaps - set(milestones) if milestones else None:
        raise Unusable(f"milestone {min(unchecked)} has a gap but no check: is a @check missing?")
    with cli.installed(args.packages) as options.site, cli.this_machine(args) as machine:

        def stage(solved: int) -> LabResult:
            later = min((k for k in milestones if k > solved), default=_SOLVED)
            due = [t for t in tests if solved in (0, _SOLVED) or 0 < t.milestone <= later]
            return _graded(machine, options, lab, solved, due)

        with ThreadPoolExecutor() as executor:
            try:
                stages = [0, *milestones, _SOLVED]
                results = dict(zip(stages, executor.map(stage, stages), strict=True))
            finally:
                machine.stop("the run was interrupted")
    if lab.recipe and (whole := results[_SOLVED]).fault and not whole.judged:
        raise Unusable(whole.fault)  # A tool is missing, so nothing can be shown.
    faults = 0
    for claim, holds, shown in _claims(results, milestones, bool(lab.lab.build)):
        print(f"{'ok' if holds else 'FAIL':5}{'' if holds else 'not shown that '}{claim}")
        if not holds and not faults:  # the others often have the same cause
            print(indent(reports.terminal(shown), "     "), end="\n\n")
            if shown.fault.startswith(NO_BUILD) and shown is not results[_SOLVED]:
                print("     End that gap with code that compiles: `// End. Starter: int n = 0;`.\n")
            elif any(
                gap > r.test.milestone > 0 for r in shown.results for gap in gaps_due(r.seen, 0)
            ):
                print("     A later gap is in the way: end it with `# End. Starter: pass`.\n")
        faults += not holds
    for cause, points in _excusable(lab).items():
        excuse = f"can excuse {reports.number(points)} points"
        print(f"note {cause} {excuse}: see that a program that does nothing gets none")
    if lab.recipe:
        print(f"note students get: {', '.join(files)}")
    return int(faults > 0)


def _excusable(lab: known.KnownLab) -> dict[str, float]:
    """Return the points that a failure of each first cause can excuse, directly or not."""

    def causes(name: str) -> set[str]:
        return {root for by in lab.checks[name].excused_by for root in causes(by) or {by}}

    found: dict[str, float] = {}
    for name, check in lab.checks.items():
        for cause in causes(name):
            found[cause] = found.get(cause, 0) + check.points
    return found


def _graded(
    machine: Machine, options: Options, lab: known.KnownLab, solved: int, tests: list[Test]
) -> LabResult:
    """Grade the starter with its gaps filled up to a milestone."""
    with tempfile.TemporaryDirectory(prefix="stage-") as scratch:
        folder = Path(scratch).resolve()
        write_missing(starter(lab.id, solved), folder)
        found = submissions.find_lab(folder, lab.id)
        built = replace(options, milestone=0 if solved in (0, _SOLVED) else solved)
        return Grader(machine, built).grade_lab(lab.id, found, folder, tests)


def _claims(
    results: dict[int, LabResult], milestones: list[int], has_build: bool
) -> Iterator[tuple[str, bool, LabResult]]:
    """Yield each claim, whether it holds, and the results that tell why."""

    def points(lab: LabResult) -> str:
        return f"{reports.number(lab.score)} of {reports.number(lab.most)} points"

    def is_green(lab: LabResult) -> bool:
        return all(result.status in ("passed", "unsteady") for result in lab.results)

    def of(lab: LabResult, wanted: range) -> LabResult:
        return replace(lab, results=[r for r in lab.results if r.test.milestone in wanted])

    whole, start = results[_SOLVED], results[0]
    yield f"the solution passes every check: {points(whole)}", is_green(whole), whole
    yield f"the starter does not: {points(start)}", start.score < start.most, start
    if has_build:
        broken = [lab for lab in results.values() if lab.fault.startswith(NO_BUILD)]
        yield "the starter builds, and so does each milestone", not broken, [*broken, whole][0]
    for before, milestone in zip([0, *milestones], milestones, strict=False):
        earlier = of(results[before], range(milestone, milestone + 1))
        is_red = any(
            r.status in (*LOST, "blocked", "remarked", "unjudged") for r in earlier.results
        )
        yield f"milestone {milestone} fails before its gaps are filled", is_red, earlier
        filled = of(results[milestone], range(1, milestone + 1))
        yield f"milestone {milestone} passes after that", is_green(filled), filled
    unjudged = [lab for lab in results.values() if not lab.judged]
    yield "no check ends in an error of its own", not unjudged, [*unjudged, whole][0]


def main(argv: list[str] | None = None) -> int:
    parser = Parser("author", "Write a lab of your own.", "new counter")
    actions = "new: write a working example; check: prove that solution, starter and checks agree"
    parser.add_argument("action", choices=["new", "check"], help=actions)
    parser.add_argument("folder", type=cli.parse_path, help="of the lab")
    parser.add_argument(
        "--example",
        choices=[path.parent.name for path in sorted(_EXAMPLES.glob("*/checks.py"))],
        default="nim",
        help="for new: nim is a lab of its own (default), raft varies lab 6",
    )
    cli.add_options(parser)
    args = parser.parse_intermixed_args(argv)
    if args.action == "new":
        return cli.run("labs author", lambda: _new(args.folder, _EXAMPLES / args.example))
    return cli.run("labs author", lambda: _check(args))
