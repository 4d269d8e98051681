"""Grade a class: labs grade SUBS OUT [--labs 1,3] [--rubric FILE] [--scheduler HOST:PORT] ...

SUBS has a folder or an archive for each submission, or is the export of a learning platform.
Exit status: 0 if everything is judged, 2 if not. `--lab N=PATH` runs `labs check N PATH -v`.
"""

import argparse
import contextlib
import importlib.util
import sys
import tempfile
from collections.abc import Generator, Iterable
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import replace
from pathlib import Path

from tqdm import tqdm

from labtools.arguments import Parser
from labtools.catalog import REQUIRED
from labtools.grading import check, command, earlier, reports, submissions
from labtools.grading.command import parse_path
from labtools.grading.grade import Grader, Options
from labtools.grading.known import parse_labs
from labtools.grading.reports.marks import Sheet
from labtools.grading.results import VERSION, LabResult
from labtools.grading.submissions import Overrides, Roster, Unusable
from labtools.grading.submissions.finding import ALSO_FIT

Work = dict[str, tuple[Path, Options]]  # by the name of the submission
Graded = tuple[str, list[LabResult]]


def say(line: str) -> None:
    print(reports.plain(line), file=sys.stderr, flush=True)


def plan(args: argparse.Namespace, roster: Roster, overrides: Overrides, options: Options) -> Work:
    """Return the path of each submission, and the options with the teacher's choices for it."""
    mapped = submissions.read_map(args.map, roster) if args.map else {}
    paths = [submission.path for submission in roster.submissions.values()]
    hidden = [*options.hidden, *(str(path.resolve()) for path in paths if path.is_symlink())]
    work = {}
    for name, submission in roster.submissions.items():
        folders = {lab: folder for (owner, lab), folder in mapped.items() if owner == name}
        commands = {lab: overrides.commands(name, lab) for lab in options.labs}
        own = replace(options, mapped=folders, commands=commands, hidden=hidden)
        work[name] = submission.path, own
    return work


def grade_all(work: Work, args: argparse.Namespace) -> Generator[Graded, None, None]:
    """Yield the results of each submission as soon as they are there."""
    if not work:
        return
    if args.scheduler:
        from labtools.grading.spread import over_a_cluster  # only this needs Dask

        yield from over_a_cluster(work, args.scheduler, args.deadline)
        return
    with command.installed(args.packages) as site, command.this_machine(args) as machine:

        def grade(name: str) -> Graded:
            path, options = work[name]
            return name, Grader(machine, replace(options, site=site)).grade(path)

        # Enough submissions are open that their tests fill the budget.
        with ThreadPoolExecutor(2 + machine.budget.most // len(args.labs)) as executor:
            try:
                for task in as_completed([executor.submit(grade, name) for name in work]):
                    yield task.result()
            finally:
                machine.stop("the run was interrupted")


def show_progress(sheets: Iterable[Sheet], total: int) -> None:
    """Print each submission's points; on a terminal, above a bar with the time left."""
    say(f"{reports.submissions(total)} to grade")
    form = "{n} of {total} |{bar}| {remaining} left"
    tqdm.monitor_interval = 0  # its thread would outlive the bar
    with tqdm(total=total, disable=None, leave=False, smoothing=0, bar_format=form) as bar:
        for done, sheet in enumerate(sheets, 1):
            mark = f"has {reports.number(sheet.score)} points" if sheet.judged else "is not judged"
            bar.update()
            bar.write(
                reports.plain(f"{done} of {total}: {sheet.submission.name} {mark}"), sys.stderr
            )


def grade_class(args: argparse.Namespace, scratch: Path) -> int:
    """Grade what has no results yet, and write all reports; return the exit status."""
    options = command.read_options(args, args.labs, args.subs, args.out, args.map, args.overrides)
    roster = submissions.collect(args.subs, scratch, args.out)
    overrides = submissions.read_overrides(args.overrides, roster, options.rubric)
    work = plan(args, roster, overrides, options)
    before = earlier.read(args.out, args.labs)
    args.out.mkdir(parents=True, exist_ok=True)
    if older := {name: old for name, old in before.items() if old.version < VERSION}:
        kept = earlier.keep_older(args.out, older)
        say(f"an older grader's results of {reports.submissions(len(older))} are kept in {kept}")
    prints = {name: earlier.fingerprint(*work[name], args.packages) for name in work}
    graded: dict[str, list[LabResult]] = {}

    def record(name: str, results: list[LabResult]) -> Sheet:
        if name in older:
            earlier.note_changes(results, older[name])
        graded[name] = results
        reports.write_one(args.out, roster.submissions[name], results, prints[name], overrides)
        return Sheet.of(roster.submissions[name], results, overrides)

    for name in [name for name in work if name in before and before[name].holds(prints[name])]:
        record(name, before[name].results)
        del work[name]
    if graded:
        say(f"{reports.submissions(len(graded))} graded before")
    with contextlib.closing(grade_all(work, args)) as outcomes:
        show_progress((record(*outcome) for outcome in outcomes), len(work))
    graded = dict(sorted(graded.items()))
    reports.write_all(args.out, roster, graded, overrides)
    return conclude(args, roster, graded, overrides)


def conclude(
    args: argparse.Namespace,
    roster: Roster,
    graded: dict[str, list[LabResult]],
    overrides: Overrides,
) -> int:
    """Say where the results are and what they lack; return the exit status."""
    if roster.strays:
        say(f"not graded, no folder or archive: {', '.join(roster.strays)}")
    if all(lab.found.startswith("not found") for results in graded.values() for lab in results):
        raise Unusable(f"no submission in {args.subs} holds a lab")
    print(f"{reports.submissions(len(graded))}: {args.out / 'index.html'}")
    if missing := list(reports.missing_packages(graded)):
        names = " ".join([*args.packages, *missing])
        say(f"submissions miss packages; if you know and allow them, add: --with {names}")
    sheets = [Sheet.of(roster.submissions[name], graded[name], overrides) for name in graded]
    if doubtful := list(reports.needs_review(sheets)):
        say(f'{reports.submissions(len(doubtful))} under "Needs review" on that page')
    first, *others = roster.submissions.values()
    notes = [note for lab in graded[first.name] for note in lab.notes]
    if not others and not first.lms and any(ALSO_FIT in note for note in notes):
        say(f"{first.name} was graded as one student; if it is the class, give it as SUBS")
    unjudged = [sheet.submission.name for sheet in sheets if not sheet.judged]
    if unjudged:
        say(f"not judged, see the reports: {', '.join(unjudged)}")
    return 2 if roster.strays or unjudged else 0


def parse_args(argv: list[str] | None) -> argparse.Namespace:
    parser = Parser("grade", "Grade submissions of the labs.", "submissions grades --labs 1,2")
    add = parser.add_argument
    add("subs", nargs="?", type=parse_path, help="a folder of submissions, or a platform's export")
    add("out", nargs="?", type=parse_path, help="where the reports go")
    add("--labs", type=parse_labs, default=list(REQUIRED), help="such as 1,3,6b (default: 1 to 6)")
    add("--map", type=parse_path, metavar="FILE", help="CSV of submission, lab, path")
    decisions = "CSV of your points, comments and command lines (default: OUT/overrides.csv)"
    add("--overrides", type=parse_path, metavar="FILE", help=decisions)
    command.add_options(parser)
    add("--scheduler", metavar="HOST:PORT", help="spread over a Dask cluster")
    add("--lab", metavar="N=PATH", help="the same as `labs check N PATH -v`")
    args = parser.parse_intermixed_args(argv)
    if not args.lab and not (args.subs and args.out):
        parser.error("expected SUBS and OUT, or --lab N=PATH")
    if args.out and args.out.resolve() == args.subs.resolve():
        parser.error("OUT must be another folder than SUBS")
    if args.packages and args.scheduler:
        parser.error("--with installs packages on this machine only, not with --scheduler")
    if args.scheduler and not importlib.util.find_spec("distributed"):
        parser.error("--scheduler needs the extra `cluster`, or: pip install distributed")
    if args.out and not args.overrides and (args.out / "overrides.csv").exists():
        args.overrides = args.out / "overrides.csv"
    return args


def main(argv: list[str] | None = None) -> int:
    args = parse_args(argv)
    if args.lab:
        own = check.parse_args(args.lab.split("=", 1))
        vars(own).update(vars(args), lab=own.lab, verbose=True)
        return command.run("labs grade", lambda: check.check(own))
    with tempfile.TemporaryDirectory(prefix="export-") as scratch:
        interrupted = "interrupted; the same command goes on where it stopped"
        return command.run("labs grade", lambda: grade_class(args, Path(scratch)), interrupted)


if __name__ == "__main__":
    sys.exit(main())
