"""Grade a class, and add the marks to those of the semester in OUT.

OUT remembers the options that decide marks and reports, so an option that you leave out stays as it
was. The same command continues a run that was stopped. The exit status is 0 if every submission is
judged and every mark is in the gradebook, and 2 otherwise.
"""

import argparse
import functools
import importlib.util
import sys
import tempfile
from pathlib import Path

from labtools.catalog import label
from labtools.common.arguments import Parser
from labtools.common.words import counted
from labtools.grading import reports
from labtools.grading.commands import (
    aligning,
    batch,
    check_lab,
    cli,
    due_labs,
    guessing,
    regrading,
    removing,
)
from labtools.grading.commands.batch import say
from labtools.grading.commands.cli import parse_path
from labtools.grading.commands.request import REMEMBERED, Request
from labtools.grading.commands.settings import Resolver, Settings
from labtools.grading.commands.survey import Survey
from labtools.grading.commands.undo import undo
from labtools.grading.common.simulations import SIMULATED_LABS
from labtools.grading.loader.known import parse_labs
from labtools.grading.reports import simulations
from labtools.grading.reports.marks import Sheet, most_by_lab
from labtools.grading.reports.review import Overview, undecided_packages
from labtools.grading.submissions.rubrics import ignored_fields, labs_left_out, lost_caps
from labtools.grading.term import (
    decisions,
    intake,
    publishing,
    rubric_versions,
    settings_lines,
)
from labtools.grading.term.copies import Copies
from labtools.grading.term.downloads import HandIn
from labtools.grading.term.guesses import WouldGuess
from labtools.grading.term.migrations.migration import Migration
from labtools.grading.term.record import Run, Term
from labtools.grading.term.removal import MissingStudents
from labtools.grading.term.saved_settings import SavedSettings
from labtools.grading.term.student_reports import StudentReports
from labtools.grading.term.upgrades import have_same_rows


def grade_class(args: argparse.Namespace, scratch: Path) -> int:
    """Add SUBS to the term, grade what needs it, and write the reports; return the exit status."""
    request = Request.of(args)
    say(f"grading {request.subs} into {request.out}")
    survey = Survey(request.subs, request.out)
    copies = Copies(request.out, scratch)
    attempt = functools.partial(_attempt, request, survey, copies, scratch)
    return guessing.repeat_without_guesses(request, attempt)


def _attempt(
    request: Request, survey: Survey, copies: Copies, scratch: Path, guesses: list[WouldGuess]
) -> int:
    """Do the run without the options of these guesses; raise WouldGuess for a further one."""
    with Term(request.out) as term:
        migration = Migration(term)
        missing = MissingStudents(term)
        resolver = Resolver(request, term, migration.settings, survey, copies, missing, guesses)
        settings = resolver.resolve()
        run = _new_run(request, settings, resolver.earlier.saved)
        migration.complete_record(run)
        hand_ins = intake.take_in(term, run, settings.subs, scratch, settings.options, settings.map)
        resolver.require_no_guess(settings, hand_ins, run.due)
        resolver.keep_checks_hidden(settings.rubric, hand_ins, run.due)
        run.notices += resolver.notices
        if "labs" not in request.given and settings.are_labs_named:
            run.notices += due_labs.left_out(request, survey, term, hand_ins, settings.labs)
        for line in resolver.lines:
            say(f"  {line}")
        batch.require_sandbox(settings, term, hand_ins)
        marked = due_labs.with_marks(term)
        guessing.confirm(request, resolver.guesses, resolver.dropped, run.due, marked)
        may_erase = removing.confirm(missing, term.out)
        resolver.try_new_packages()
        term.claim()  # Up to here, nothing of this run was written.
        migration.keep_reports(say)
        resolver.save(settings, hand_ins, run.due)
        migration.remove_unused_files()
        run.named_labs = resolver.earlier.saved.named_labs
        term.save()
        student_reports = StudentReports(term)
        has_finished = batch.bring_up_to_date(settings, term, hand_ins, student_reports)
        if may_erase and not has_finished:
            say("nobody is erased until a run has graded all submissions before its deadline")
            may_erase = False
        # This comes before the pages are written, since they would name an erased classmate.
        removing.carry_out(missing, may_erase, term.out, run)
        run.settings = _describe_settings(settings, resolver.earlier.saved, term, run)
        _warn_of_guesses(request, survey, resolver, term, run)
        status = _publish(settings, term, run, hand_ins, student_reports)
        term.journal.end()
        return status


def _new_run(request: Request, settings: Settings, saved: SavedSettings) -> Run:
    run = Run(settings.labs, settings.are_labs_named, class_list=settings.class_list)
    run.named_labs = saved.named_labs
    if settings.overrides:
        *run.more_overrides, run.overrides = settings.overrides
    run.stand_ins = settings.stand_ins
    run.remembered = REMEMBERED.keys() - request.given.keys()
    run.to_regrade = functools.partial(regrading.commands, settings, run)
    run.to_align = aligning.Aligner(settings, saved, run).advice
    if not settings.are_labs_named:
        run.left_out = labs_left_out(settings.rubric, settings.labs)
    if request.given.get("simulate") and set(settings.labs).isdisjoint(SIMULATED_LABS):
        run.facts.append(cli.NOTHING_TO_SIMULATE)
    return run


def _describe_settings(settings: Settings, saved: SavedSettings, term: Term, run: Run) -> list[str]:
    """Return lines on the options by which the marks are given."""
    counting = (work for account in term for work in account.current.values())
    works = [work for work in counting if work.basis or work.download]
    of_this_run = (work for work, _ in run.handed_in)
    rows = settings.options.tests
    up_to_date = {work for work in of_this_run if have_same_rows(work.tests, rows(work.lab))}
    behind = rubric_versions.behind(saved, set(works) - up_to_date)
    return settings_lines.describe(saved, term.out, works, behind)


def _warn_of_guesses(
    request: Request, survey: Survey, resolver: Resolver, term: Term, run: Run
) -> None:
    """Tell the reports which downloads were graded with an option in doubt."""
    saved = resolver.earlier.saved
    own = saved.downloads[survey.digest]
    in_use = {work.download for account in term for work in account.current.values()}
    by_path = {
        download.path: download
        for digest, download in saved.downloads.items()
        if digest in in_use and download.dropped
    }
    if own.dropped:
        by_path.pop(own.path, None)
    run.notices += map(guessing.reminder, by_path.values())
    step = term.journal.last_step()
    can_undo = step is not None and step.command == request.command()
    if warning := guessing.warning(request, resolver.guesses, own, can_undo):
        run.warnings.append(warning)


def _publish(
    settings: Settings,
    term: Term,
    run: Run,
    hand_ins: list[HandIn],
    student_reports: StudentReports,
) -> int:
    most = most_by_lab(term.graded())
    for account in term:
        student_reports.update(account, most)
    run.doubts = [doubt for hand_in in hand_ins for doubt in hand_in.doubts]
    for name, doubt in run.doubts:  # They make the exit status 2, so the terminal must say why.
        say(f"{name}: {doubt}")
    rubric = settings.rubric
    due_tests = [test for test in rubric.tests if test.lab in run.due]
    warnings = ignored_fields(rubric), lost_caps(rubric.path, due_tests), run.left_out
    run.facts += filter(None, warnings)
    run.facts += decisions.unread_files(term, settings.overrides)
    overview = publishing.publish(term, run)
    student_reports.remember(most)
    overview.notices = [notice for notice in overview.notices if notice not in run.warnings]
    status = _conclude(settings, term, run, overview)
    sys.stdout.flush()  # The warnings come last also in a log of both streams.
    for warning in run.warnings:
        say(warning)
    return status


def _conclude(settings: Settings, term: Term, run: Run, overview: Overview) -> int:
    """Say where the results are, what has changed and what they lack; return the exit status."""
    roster = term.roster()
    graded = term.graded()
    overrides = term.overrides()
    sheets = [Sheet.of(roster.submissions[name], graded[name], overrides) for name in graded]
    if run.strays:
        say(f"not graded, no folder or archive: {', '.join(run.strays)}")
    changes = [f"{name}: {new.describe()}" for name, new in overview.changes() if not new.listed]
    for line in (*reversed(changes), *overview.facts, *overview.notices):
        say(line)
    for lab, summary in simulations.of_class(sheets).items():
        if lab in run.due:
            say(f"the simulation of lab {label(lab)} has found {summary.describe()}")
    of_this_run = [sheet.only(run.due) for sheet in sheets]
    print(f"{reports.describe_class(of_this_run)}: {settings.out / 'index.html'}")
    if missing := list(undecided_packages(sheets)):
        names = " ".join([*settings.packages, *missing])
        say(f"submissions miss packages; if you know and allow them, add: --with {names}")
    if doubtful := overview.to_review(sheets):
        say(f'{counted(len(doubtful), "student")} under "Needs review" on that page')
    unjudged = [sheet.submission.name for sheet in sheets if not sheet.judged]
    if unjudged:
        say(f"not judged, see the reports: {', '.join(unjudged)}")
    return 2 if run.strays or unjudged or not overview.is_complete else 0


def parse_args(argv: list[str] | None) -> argparse.Namespace:
    parser = Parser("grade", __doc__, "submissions grades --labs 1,2")
    add = parser.add_argument
    add("subs", nargs="?", type=parse_path, help="a folder of submissions, or a platform's export")
    add("out", nargs="?", type=parse_path, help="where the reports go")
    labs = "such as 1,3,6b, or your own lab's folder (default: the download's last, or 1 to 6)"
    add("--labs", type=parse_labs, help=labs)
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
    parser.set_defaults(rubric=None)  # Without the option, OUT decides.
    trusted = "where no sandbox works, run the programs with your rights; only if you trust them"
    add("--no-sandbox", action="store_true", help=trusted)
    add("--scheduler", metavar="tls://HOST:PORT", help="grade on the machines of a Dask cluster")
    add("--lab", metavar="N=PATH", help="grade no class, but run `labs check N PATH -v`")
    options = list(REMEMBERED.values())
    reset = f"go back to the default of an option: {', '.join(options)}; may be repeated"
    add("--reset", action="append", default=[], choices=options, metavar="OPTION", help=reset)
    taken_back = "grade nothing, but take back the last run that changed something in OUT"
    add("--undo", type=parse_path, metavar="OUT", help=taken_back)
    further = "with --undo: the serial number of an earlier run, which a second --undo prints"
    add("--step", type=cli.parse_count, metavar="N", help=further)
    args = parser.parse_intermixed_args(argv)
    if args.undo or args.step:
        others = vars(args).keys() - {"undo", "step"}
        if not args.undo or any(getattr(args, name) != parser.get_default(name) for name in others):
            parser.error("expected only --undo OUT, and perhaps --step N")
    else:
        _check_arguments(parser, args)
    return args


def _check_arguments(parser: Parser, args: argparse.Namespace) -> None:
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


def main(argv: list[str] | None = None) -> int:
    args = parse_args(argv)
    interrupted = "interrupted; the same command goes on where it stopped"
    if args.undo:
        return cli.run("labs grade", lambda: undo(args.undo, args.step), interrupted)
    if args.lab:
        own = check_lab.parse_args(args.lab.split("=", 1))
        rubric = args.rubric or own.rubric
        vars(own).update(vars(args), lab=own.lab, rubric=rubric, verbose=True)
        return cli.run("labs grade", lambda: check_lab.check(own))
    with tempfile.TemporaryDirectory(prefix="export-") as scratch:
        return cli.run("labs grade", lambda: grade_class(args, Path(scratch)), interrupted)


if __name__ == "__main__":
    sys.exit(main())
