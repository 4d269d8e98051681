"""Grade a class, and add the marks to those of the semester in OUT.

The same command continues a run that was stopped. The exit status is 0 if every submission is
judged and every mark is in the gradebook, and 2 otherwise.
"""

import argparse
import contextlib
import copy
import functools
import importlib.util
import sys
import tempfile
import time
from collections.abc import Callable, Generator, Iterable
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import replace
from pathlib import Path

from tqdm import tqdm

from labtools.catalog import REQUIRED, LabId, label
from labtools.common.arguments import Parser
from labtools.common.words import counted
from labtools.grading import reports, submissions
from labtools.grading.commands import check_lab, cli, regrading
from labtools.grading.commands.cli import parse_path
from labtools.grading.common import seen_rules
from labtools.grading.common.results import LabResult
from labtools.grading.common.simulations import Simulation
from labtools.grading.engine.grade import Grader, Method, simulation_in
from labtools.grading.engine.options import Options
from labtools.grading.loader.known import parse_labs
from labtools.grading.reports import simulations
from labtools.grading.reports.marks import Sheet, most_by_lab
from labtools.grading.reports.review import Overview, undecided_packages
from labtools.grading.submissions import DEFAULT_RUBRIC, Overrides, Roster, Unusable
from labtools.grading.submissions.rubrics import labs_left_out, lost_caps
from labtools.grading.term import columns, intake, migration, own_rubrics, publishing, restoring
from labtools.grading.term.class_lists import read_class_list
from labtools.grading.term.downloads import HandIn
from labtools.grading.term.record import STARTER, Run, Term
from labtools.grading.term.student_reports import StudentReports, write_reports_of

Work = dict[str, tuple[Path, Options]]  # by the name of the submission
Graded = tuple[str, list[LabResult]]


def say(line: str) -> None:
    print(reports.plain(line), file=sys.stderr, flush=True)


def plan(
    args: argparse.Namespace,
    roster: Roster,
    overrides: Overrides,
    options: Options,
    mapped: dict[tuple[str, LabId], str] | None = None,
) -> Work:
    """Return the path of each submission, and the options with the teacher's choices for it."""
    if mapped is None:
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


def grade_all(
    work: Work,
    args: argparse.Namespace,
    warn: Callable[[str], object] = str,
    method: Method = Grader.grade,
) -> Generator[Graded, None, None]:
    """Yield the results of each submission as they come; `warn` hears what the sandbox lacks."""
    if not work:
        return
    if args.scheduler:
        from labtools.grading.commands.dask_workers import over_a_cluster  # only this needs Dask

        yield from over_a_cluster(work, args.scheduler, args.deadline, method)
        return
    with cli.installed(args.packages) as site, cli.this_machine(args) as machine:
        warn(machine.warning)

        def grade(name: str) -> Graded:
            path, options = work[name]
            return name, method(Grader(machine, replace(options, site=site)), path)

        widest = max(len(options.labs) for _, options in work.values())
        # Enough submissions are open that their tests fill the budget.
        with ThreadPoolExecutor(2 + machine.budget.most // widest) as executor:
            try:
                for task in as_completed([executor.submit(grade, name) for name in work]):
                    yield task.result()
            finally:
                machine.stop("the run was interrupted")


def show_progress(sheets: Iterable[Sheet], total: int) -> None:
    """Print each submission's points."""

    def line(sheet: Sheet) -> str:
        mark = f"has {reports.number(sheet.score)} points" if sheet.judged else "is not judged"
        return f"{sheet.submission.name} {mark}"

    say(f"{reports.submissions(total)} to grade")
    _count_off(map(line, sheets), total)


def _count_off(lines: Iterable[str], total: int) -> None:
    """Print each line with its number; on a terminal, above a bar with the time left."""
    form = "{n} of {total} |{bar}| {remaining} left"
    tqdm.monitor_interval = 0  # its thread would outlive the bar
    disable = None if total else True  # With None, only a terminal gets the bar.
    with tqdm(total=total, disable=disable, leave=False, smoothing=0, bar_format=form) as bar:
        for done, line in enumerate(lines, 1):
            bar.update()
            bar.write(reports.plain(f"{done} of {total}: {line}"), sys.stderr)


def grade_class(args: argparse.Namespace, scratch: Path) -> int:
    """Add SUBS to the term, grade what needs it, and write all reports; return the exit status."""
    private = args.subs, args.out, args.map, args.overrides, args.roster
    options = cli.read_options(args, args.labs, *private)
    with Term(args.out) as term:
        run = Run(_labs_with_tests(args, options), overrides=args.overrides)
        run.class_list = read_class_list(args.roster) if args.roster else None
        columns.choose(run.class_list, args.column, args.out)
        run.to_regrade = functools.partial(regrading.commands, args, options, run)
        if args.labs == list(REQUIRED):
            run.left_out = labs_left_out(args.rubric, options.rubric, run.labs)
        restoring.take_back(term, run)
        kept = migration.adopt(term)
        hand_ins = intake.take_in(term, run, args.subs, scratch, options, args.map)
        if warning := lost_caps(args.rubric, [t for t in options.rubric if t.lab in run.due]):
            run.facts.append(warning)
        if run.left_out:
            run.facts.append(run.left_out)
        if args.rubric == DEFAULT_RUBRIC:  # Only before the grading does the record still tell.
            run.notices += own_rubrics.warnings(hand_ins, options, args.packages)
        term.claim()
        if kept:
            place, count = migration.keep_older(args.out, kept), reports.submissions(len(kept))
            say(f"an older grader's results of {count} are kept in {place}")
        term.save()
        by_name = {hand_in.submission.name: hand_in for hand_in in hand_ins if hand_in.works}
        planned = _plan_hand_ins(args, by_name, options)
        begun = time.monotonic()
        student_reports = StudentReports(term)
        _grade_outdated(args, term, by_name, planned)
        # A search keeps a processor busy, which must not delay a check. So they come last.
        if labs := cli.labs_to_simulate(args, run.labs):
            _simulate_outdated(_with_time_left(args, begun), term, by_name, planned, labs)
        run.doubts = [doubt for hand_in in hand_ins for doubt in hand_in.doubts]
        most = most_by_lab(term.graded())
        for account in term:
            student_reports.update(account, most)
        overview = publishing.publish(term, run)
        student_reports.remember(most)
        term.journal.end()
        roster = term.roster()
        roster.strays = run.strays
        return conclude(args, roster, term.graded(), term.overrides(), overview, run.due)


def _labs_with_tests(args: argparse.Namespace, options: Options) -> list[LabId]:
    """Return the labs to look for. Without --labs, they are those of the rubric."""
    without = [lab for lab in options.labs if not options.tests(lab)]
    if without and args.labs != list(REQUIRED):
        raise Unusable(f"the rubric {args.rubric} has no check of lab {label(without[0])}")
    return [lab for lab in options.labs if lab not in without]


def _plan_hand_ins(args: argparse.Namespace, by_name: dict[str, HandIn], options: Options) -> Work:
    roster = Roster({name: hand_in.submission for name, hand_in in by_name.items()})
    decided = {(name, w.lab): w.override for name in by_name for _, w in by_name[name].works}
    mapped = {(name, lab): to for name in by_name for lab, to in by_name[name].mapped.items()}
    return plan(args, roster, Overrides(None, decided), options, mapped)


def _grade_outdated(
    args: argparse.Namespace, term: Term, by_name: dict[str, HandIn], planned: Work
) -> None:
    """Grade the works in SUBS that have no result by today's rubric, grader and overrides."""
    work: Work = {}
    for name, (path, own) in planned.items():
        if labs := by_name[name].outdated(term, own, args.packages, args.new_marks):
            work[name] = path, replace(own, labs=labs)
    if before := len(by_name) - len(work):
        say(f"{reports.submissions(before)} graded before")
    warnings: list[str] = []

    def record(name: str, results: list[LabResult]) -> Sheet:
        hand_in = by_name[name]
        is_forced = args.new_marks or any(one.name in term.to_regrade for one, _ in hand_in.works)
        options, sandbox = work[name][1], "".join(warnings)
        accounts = hand_in.record(results, options, args.packages, sandbox, is_forced)
        term.save(*accounts)
        most = most_by_lab(term.graded())
        for account in accounts:
            write_reports_of(term, account, most)
        marks = {result.lab: accounts[0].mark(result.lab) for result in results}
        return Sheet(hand_in.submission, marks)

    with contextlib.closing(grade_all(work, args, warnings.append)) as outcomes:
        show_progress((record(*outcome) for outcome in outcomes), len(work))


def _with_time_left(args: argparse.Namespace, begun: float) -> argparse.Namespace:
    """Return the arguments with what is left of --deadline. That is never 0, which means none."""
    later = copy.copy(args)
    if args.deadline:
        later.deadline = max(begun + args.deadline - time.monotonic(), sys.float_info.min)
    return later


def _simulate_outdated(
    args: argparse.Namespace,
    term: Term,
    by_name: dict[str, HandIn],
    planned: Work,
    labs: list[LabId],
) -> None:
    """Search these labs of the works in SUBS, unless today's simulation has searched them."""
    work: Work = {}
    for name, (path, options) in planned.items():
        hand_in = by_name[name]
        results = [one.result for _, one in hand_in.works if one.lab in labs]
        ignored = {result.lab: seen_rules.to_ignore(result) for result in results}
        own = replace(options, ignored=ignored)
        due = []
        for lab in labs:
            if not hand_in.needs_search(term, lab, own, args.packages):
                continue
            if hand_in.of(lab).content == STARTER:  # Its gaps would count as bugs of the class.
                skipped = Simulation(obstacle="it is still the starter")
                term.save(*hand_in.record_search(lab, skipped, own, args.packages))
            else:
                due.append(lab)
        if due:
            work[name] = path, replace(own, labs=due)

    def record(name: str, results: list[LabResult]) -> str:
        _, options = work[name]
        verdicts = []
        for result in results:
            simulation = simulation_in(result)
            accounts = by_name[name].record_search(result.lab, simulation, options, args.packages)
            term.save(*accounts)
            verdicts.append(f"lab {label(result.lab)}: {simulations.verdict(simulation)}")
        return f"{name}, {'; '.join(verdicts)}"

    say(f"{reports.submissions(len(work))} to simulate")
    with contextlib.closing(grade_all(work, args, method=Grader.simulate)) as outcomes:
        _count_off((record(*outcome) for outcome in outcomes), len(work))


def conclude(
    args: argparse.Namespace,
    roster: Roster,
    graded: dict[str, list[LabResult]],
    overrides: Overrides,
    overview: Overview | None = None,
    labs: list[LabId] | None = None,
) -> int:
    """Say where the results are, what has changed and what they lack; return the exit status.

    Args:
        labs: those of this run, if `graded` also has the labs of earlier runs.
    """
    overview = overview or Overview()
    sheets = [Sheet.of(roster.submissions[name], graded[name], overrides) for name in graded]
    if roster.strays:
        say(f"not graded, no folder or archive: {', '.join(roster.strays)}")
    changes = [f"{name}: {new.describe()}" for name, new in overview.changes() if not new.listed]
    for line in (*reversed(changes), *overview.facts, *overview.notices):
        say(line)
    for lab, summary in simulations.of_class(sheets).items():
        if labs is None or lab in labs:
            say(f"the simulation of lab {label(lab)} has found {summary.describe()}")
    print(f"{reports.describe_class(sheets)}: {args.out / 'index.html'}")
    if missing := list(undecided_packages(sheets)):
        names = " ".join([*args.packages, *missing])
        say(f"submissions miss packages; if you know and allow them, add: --with {names}")
    if doubtful := overview.to_review(sheets):
        say(f'{counted(len(doubtful), "student")} under "Needs review" on that page')
    unjudged = [sheet.submission.name for sheet in sheets if not sheet.judged]
    if unjudged:
        say(f"not judged, see the reports: {', '.join(unjudged)}")
    return 2 if roster.strays or unjudged or not overview.is_complete else 0


def parse_args(argv: list[str] | None) -> argparse.Namespace:
    parser = Parser("grade", __doc__, "submissions grades --labs 1,2")
    add = parser.add_argument
    add("subs", nargs="?", type=parse_path, help="a folder of submissions, or a platform's export")
    add("out", nargs="?", type=parse_path, help="where the reports go")
    labs = "such as 1,3,6b, or your own lab's folder (default: 1 to 6)"
    add("--labs", type=parse_labs, default=list(REQUIRED), help=labs)
    listed = "the list of your class, such as an export of Moodle or Canvas, to fill the marks into"
    add("--roster", type=parse_path, metavar="FILE", help=listed)
    named = "the roster's column for a lab, by its title or Canvas's number; may be repeated"
    add("--column", action="append", default=[], metavar="LAB=COLUMN", help=named)
    folders = "CSV of submission, lab, path: where a lab is, if the grader takes the wrong folder"
    add("--map", type=parse_path, metavar="FILE", help=folders)
    decisions = "CSV of your points, comments and command lines (default: OUT/overrides.csv)"
    add("--overrides", type=parse_path, metavar="FILE", help=decisions)
    add("--new-marks", action="store_true", help="regrade unchanged work with today's checks")
    cli.add_simulate(parser)
    cli.add_options(parser)
    add("--scheduler", metavar="tls://HOST:PORT", help="grade on the machines of a Dask cluster")
    add("--lab", metavar="N=PATH", help="grade no class, but run `labs check N PATH -v`")
    args = parser.parse_intermixed_args(argv)
    if not args.lab and not (args.subs and args.out):
        parser.error("expected SUBS and OUT, or --lab N=PATH")
    if args.lab and args.simulate:
        parser.error("--simulate is for a class; for one folder, run `labs simulate PATH`")
    if args.out and args.out.resolve() == args.subs.resolve():
        parser.error("OUT must be another folder than SUBS")
    if args.roster and args.out and args.roster.resolve() == (args.out / "gradebook.csv").resolve():
        parser.error("--roster takes the file from your LMS, not the gradebook.csv in OUT")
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
        own = check_lab.parse_args(args.lab.split("=", 1))
        vars(own).update(vars(args), lab=own.lab, verbose=True)
        return cli.run("labs grade", lambda: check_lab.check(own))
    with tempfile.TemporaryDirectory(prefix="export-") as scratch:
        interrupted = "interrupted; the same command goes on where it stopped"
        return cli.run("labs grade", lambda: grade_class(args, Path(scratch)), interrupted)


if __name__ == "__main__":
    sys.exit(main())
