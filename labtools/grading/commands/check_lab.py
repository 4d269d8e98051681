"""Check your own solution of a lab, and explain the failure that you should fix first.

If the output is not a terminal, it begins with a line for each check: `ok`, `FAIL`, or `--`
for any other result, such as excused or not judged.
The examples (doctests) in your files run first. They change neither points nor the exit status.
The exit status is 0 if every check passes, 1 if one fails, and 2 if one could not be judged.
"""

import argparse
import random
import sys
from pathlib import Path
from textwrap import indent

from labtools.catalog import HAS_SOLUTIONS, label
from labtools.common.arguments import Parser
from labtools.datatypes.examples import FailedExample
from labtools.datatypes.results import LOST, LabResult, Test
from labtools.grading.commands import cli, lab_folders
from labtools.grading.engine import second_run
from labtools.grading.loader import known
from labtools.grading.submissions import Found, Unusable
from labtools.grading.submissions.rubrics import lost_caps
lazy from labtools.grading import reports, submissions
lazy from labtools.grading.commands import last_failures, milestones
lazy from labtools.grading.commands.attach import attach
lazy from labtools.grading.commands.progress import STOPPED, Lines
lazy from labtools.grading.commands.suspects import suspects
lazy from labtools.grading.engine.grade import Grader
lazy from labtools.grading.reports import console, words
lazy from labtools.grading.reports import examples as example_texts

EXPLAINED = 1  # failures of a plain run; the others get a row each
_TRACE_TIME = second_run.LONG_TIME  # s for a traced run


def _say(text: str) -> None:
    print(console.wrap(text), flush=True)


def select(tests: list[Test], milestone: int | None, names: list[str]) -> list[Test]:
    """Return the chosen checks, those of earlier milestones first."""
    last = max(test.milestone for test in tests)
    if milestone and milestone > last:
        available = f"the milestones 1 to {last}" if last else "no milestones in this rubric"
        raise Unusable(f"lab {label(tests[0].lab)} has {available}")
    tests = sorted(tests, key=lambda test: test.milestone or last)
    if milestone:
        tests = [test for test in tests if (test.milestone or last) <= milestone]
    chosen = tests
    if names:
        chosen = [test for name in names for test in named(tests, name)]
    if not chosen:
        raise Unusable(f"the rubric has no check up to milestone {milestone}")
    return [test for test in tests if test in chosen]


def named(tests: list[Test], name: str) -> list[Test]:
    """Return the checks with this name or requirement, or else with these words in their names."""
    word = name.casefold()
    found = [test for test in tests if word in (test.test, test.requirement.casefold())]
    if not found:
        found = [test for test in tests if word in f"{test.test} {test.name}".casefold()]
    if not found:
        raise Unusable(f"none of the chosen checks is named {name!r}: --list shows them")
    return found


def listing(tests: list[Test]) -> str:
    """Return a table of checks. If it is too wide, each requirement stands below its check."""
    rows = [("milestone  points", "check", "requirement")]
    for test in tests:
        note = " (run by the teacher)" if test.reference and not HAS_SOLUTIONS else ""
        subject = f"{test.requirement} {test.name}{note}".strip()
        numbers = f"{test.milestone or '':>9}  {test.points:6g}"
        rows.append((numbers, test.test, subject))
    width = max(len(name) for _, name, _ in rows)
    room = console.columns()
    lines = [f"{numbers}  {name:{width}}  {subject}" for numbers, name, subject in rows]
    if max(map(len, lines)) > room:
        margin = " " * (len(rows[0][0]) + 4)
        subject_width = max(room - len(margin), 1)
        lines = []
        for numbers, name, subject in rows:
            lines.append(console.wrap(f"{numbers}  {name}"))
            lines.append(indent(console.wrap(subject, subject_width), margin))
    return "\n".join(lines)


def _command(args: argparse.Namespace, milestone: int | None) -> str:
    """Return the command of this run for a milestone, without `--only` and its seed."""
    parts = ["check", cli.as_argument(args.lab), args.path]
    if milestone:  # It leaves out the scenarios that need later work.
        parts += ["--milestone", str(milestone)]
    return cli.command(args, parts)


def check(args: argparse.Namespace) -> int:
    """Check one lab folder and print the report; return the exit status."""
    options = cli.read_options(args, [args.lab])
    chosen = select(options.tests(args.lab), args.milestone, args.only)
    if args.list:
        about = known.about(args.lab) if args.verbose else ""
        sys.stdout.write(f"{listing(chosen)}\n{about}")  # in one piece, for `| head`
        return 0
    found = submissions.find_lab(args.path, args.lab)
    top = args.path.resolve()
    # It goes to stderr, since programs read stdout as one row for each check.
    print(f"Checking lab {label(args.lab)} ...", file=sys.stderr, flush=True)
    if warning := lost_caps(args.rubric, options.tests(args.lab)):
        print(warning, file=sys.stderr)
    if args.milestone:  # A rubric may number the milestones in its own way.
        due = select(options.tests(args.lab), args.milestone, [])
        checks = known.get(args.lab).checks
        options.milestone = max(checks[test.test].milestone for test in due)
    if args.exitfirst:
        options.first = last_failures.failed(top, args.lab)
        options.foremost = last_failures.foremost(top, args.lab)
    with cli.installed(args.packages) as site, cli.this_machine(args) as machine:
        options.site = site
        if args.attach:
            return attach(Grader(machine, options), found, top, chosen, _say)
        if found.folder.resolve() != top:
            _say(reports.plain(f"Taken for this lab: {submissions.describe(found, top)}"))
        options.failed_cases = last_failures.failed_cases(top, args.lab)
        lines = Lines(machine, args.exitfirst)
        grader = Grader(machine, options, None if args.repeat else lines)
        examples = grader.run_examples(found)
        lines.show_examples(examples.examples, will_show_the_run=not args.repeat)
        if args.repeat:
            result = _repeat(args, grader, found, chosen)
            _add_lines(args, grader, result)
        else:
            result = _run_once(args, grader, lines, found, chosen)
    result.results = [row for row in result.results if not row.seen.startswith(STOPPED)]
    _remember(top, grader, result)
    _say_what_is_left(lines, len(chosen) - len(result.results), len(chosen))
    if not result.fault:  # Programs that do not start cannot be imported either.
        result.notes += examples.notes
    shown_examples = _weigh_examples(examples.examples, result, args.verbose)
    _conclude(
        args,
        result,
        options.tests(args.lab),
        found,
        shown_examples,
        are_listed=not (lines.is_live or args.repeat),
        is_a_milestone=args.milestone and not args.only and len(result.results) == len(chosen),
    )
    return _status(result, args)


def _weigh_examples(
    examples: list[FailedExample], lab: LabResult, is_verbose: bool
) -> list[FailedExample]:
    """Return the failed examples that the report is to begin with, and tell of the others."""
    suspected = suspects(examples, lab)
    others = [example for example in examples if example not in suspected]
    if is_verbose:
        for example in others:
            _say(f"{next(example_texts.longest_first([example]))}\n")
    elif others:
        lab.notes.append(example_texts.mention(others))
    if any(example.is_stuck for example in suspected):  # An endless loop makes a machine busy.
        for result in lab.results:
            result.failure.was_busy = False
    return suspected


def _conclude(
    args: argparse.Namespace,
    result: LabResult,
    tests: list[Test],
    found: Found,
    examples: list[FailedExample],
    *,
    are_listed: bool,
    is_a_milestone: bool,
) -> None:
    """Print the closing report and what to do next, and write the report's files."""
    next_steps = _next_steps(args, result, tests, found, is_a_milestone)
    paths = _report_paths(args, result)
    below = [*next_steps, *(f"Report: {path}" for path in paths)]
    report = reports.terminal(
        result,
        _max_explained(args),
        _command(args, args.milestone),
        are_listed=are_listed,
        scope=milestones.scope(tests, args.milestone) if is_a_milestone else "",
        open_gap=milestones.open_gap(result, found),
        reading=_reading(result),
        examples=examples,
        rows_below=sum(map(console.height, below)),
    )
    _say(f"\n{report}" if are_listed else report)
    for line in next_steps:
        _say(line)
    for path in paths:
        write_report(path, args.path.resolve().name, result)


def _reading(lab: LabResult) -> str:
    """Point to the task's list of common mistakes, if the first failure is in written code."""
    is_our_task = not known.get(lab.lab).folder
    if is_our_task and words.first_failure(lab) and not (lab.fault or words.advice(lab)):
        return 'If you do not find the cause, read "Common mistakes" at the end of the task.'
    return ""


def _next_steps(
    args: argparse.Namespace, lab: LabResult, tests: list[Test], found: Found, is_a_milestone: bool
) -> list[str]:
    """Return the lines that follow the report."""
    lines = []
    if is_a_milestone and _status(lab, args) == 0:
        lines += milestones.unfinished(lab, args.milestone, found, _command(args, None))
        if following := milestones.following(tests, args.milestone):
            done = "" if lines else f"Milestone {args.milestone} is done. "
            lines.append(f"{done}Next, write milestone {following} of the task.")
            lines.append(f"To check it: {_command(args, following)}")
    is_whole = len(lab.results) == len(tests)
    if is_whole and _status(lab, args) == 0 and not lines:
        lines.append(milestones.after_the_lab(args.lab, args.path))
    has_diagram = lab.trace or any(row.trace for row in lab.results)
    if has_diagram and not (_report_paths(args, lab) or _max_explained(args)):
        lines.append("For a diagram of each failed run, add: --report report.html")
    return lines


def _run_once(
    args: argparse.Namespace, grader: Grader, lines: Lines, found: Found, chosen: list[Test]
) -> LabResult:
    """Run the checks, and show their progress."""
    top = args.path.resolve()
    try:
        with lines.showing(lambda failure: grader.add_lines([failure], _TRACE_TIME)):
            result = grader.grade_lab(args.lab, found, top, chosen)
            _add_lines(args, grader, result)
    except KeyboardInterrupt:  # Many a student stops as soon as a failure shows.
        if lines.lab:
            _remember(top, grader, lines.lab)
        raise
    return result


def _remember(top: Path, grader: Grader, lab: LabResult) -> None:
    last_failures.remember(top, lab)
    last_failures.remember_cases(top, lab, grader.failed_cases)


def _say_what_is_left(lines: Lines, left: int, total: int) -> None:
    """Say so if `-x` has ended the run before `left` of its checks, or within a check."""
    if left:
        _say(f"{STOPPED.capitalize()}: {left} of {total} checks have not run.")
    elif lines.has_stopped_a_check:
        _say(f"{STOPPED.capitalize()}: some test cases have not run.")


def _max_explained(args: argparse.Namespace) -> int | None:
    """Return how many failures to explain briefly; None for all of them in full."""
    return None if args.verbose or args.only else EXPLAINED


def _add_lines(args: argparse.Namespace, grader: Grader, lab: LabResult) -> None:
    """Add the student's lines of code to the failures that will be shown, by a traced run."""
    if grader.machine.stopped == STOPPED and not args.deadline:
        grader.machine.stopped = ""  # All checks have ended, and the failure needs its second run.
    failures = [lab.gate] if lab.gate else words.by_urgency(lab)
    if not args.report:
        failures = failures[: _max_explained(args)]
    grader.add_lines(failures, _TRACE_TIME)


def _report_paths(args: argparse.Namespace, lab: LabResult) -> list[Path]:
    if args.repeat and _status(lab, args) and not args.report:  # a rare failure may not come again
        return [Path(f"report-seed-{lab.seed}.html")]
    return args.report


def _repeat(
    args: argparse.Namespace, grader: Grader, found: Found, chosen: list[Test]
) -> LabResult:
    """Check with one new seed after another; return the first run that fails, or the last."""
    first = random.randrange(1_000_000) if args.seed is None else args.seed
    options = grader.options
    options.hunts = True
    for run, seed in enumerate(range(first, first + args.repeat), 1):
        options.seed = seed
        result = grader.grade_lab(args.lab, found, args.path.resolve(), chosen)
        points = f"{reports.number(result.score)} of {reports.number(result.most)} points"
        _say(f"run {run} of {args.repeat}, seed {options.seed}: {points}")
        if _status(result, args):
            break
    return result


def _status(lab: LabResult, args: argparse.Namespace) -> int:
    if not lab.judged:
        return 2
    has_lost_a_check = any(result.status in LOST for result in lab.results)
    has_failed = lab.score < lab.most or lab.fault or has_lost_a_check
    return 1 if has_failed or (args.repeat and lab.finding) else 0


def write_report(path: Path, name: str, result: LabResult) -> None:
    render = reports.markdown if path.suffix.lower() == ".md" else reports.html
    reports.write(path, render(name, [result]))
    _say(f"Report: {path}")


def parse_report(text: str) -> Path:
    """Return a report's path. Check its ending, so that a typo cannot overwrite server.py."""
    if not text.lower().endswith((".html", ".htm", ".md")):
        raise argparse.ArgumentTypeError(f"expected a name that ends in .html or .md, not {text!r}")
    return cli.parse_path(text)


def parse_args(argv: list[str] | None) -> argparse.Namespace:
    parser = Parser("check", __doc__, "4 lab4 --milestone 1")
    parser.add_argument("lab", type=lab_folders.parse_lab, help=known.HELP)
    parser.add_argument(
        "path",
        nargs="?",
        default=".",
        type=cli.parse_path,
        help="the folder with your solution (default: the current folder)",
    )
    parser.add_argument(
        "--milestone", type=cli.parse_count, metavar="K", help="run milestones 1 to K only"
    )
    parser.add_argument(
        "--only",
        action="append",
        default=[],
        metavar="NAME",
        help="run only this check, and explain it in full; you can give several. NAME is a name"
        " from --list, a part of that name, or a requirement such as R3",
    )
    parser.add_argument(
        "-x",
        "--exitfirst",
        action="store_true",
        help="stop at a failure; the checks that failed last time (see ~/.cache/labs) run first",
    )
    parser.add_argument(
        "--repeat",
        type=cli.parse_count,
        metavar="N",
        help="look for a rare bug: run up to N times with new seeds, until a run fails",
    )
    parser.add_argument(
        "-v",
        "--verbose",
        action="store_true",
        help="explain every failure in full; with --list, also how the lab is checked",
    )
    parser.add_argument(
        "--attach",
        action="store_true",
        help="you start your server yourself, for example in a debugger; needs --only",
    )
    parser.add_argument("--list", action="store_true", help="list the checks, and run none")
    parser.add_argument(
        "--report",
        type=parse_report,
        action="append",
        default=[],
        metavar="FILE",
        help="write a report: FILE ends in .html (with diagrams) or .md; may be repeated",
    )
    cli.add_options(parser)
    args = parser.parse_intermixed_args(argv)
    if args.attach and (args.report or args.repeat or args.deadline):
        parser.error("--attach cannot be combined with --report, --repeat or --deadline")
    return args


def main(argv: list[str] | None = None) -> int:
    args = parse_args(argv)
    return cli.run("labs check", lambda: check(args))


if __name__ == "__main__":
    sys.exit(main())
