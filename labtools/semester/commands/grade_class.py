"""Grade a class, and add the marks to those of the semester in OUT.

A download keeps the options that you have given for it. For the others, each lab takes the values
by which its class was graded. The same command continues a run that was stopped. The exit status is
0 if every mark is in the gradebook. It is 2 if one is held, and the run then says what to type.
"""

import argparse
import functools
import importlib.util
import sys
import tempfile
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

from labtools.catalog import label
from labtools.common.arguments import Parser
from labtools.common.words import counted, typed
from labtools.datatypes.simulations import SIMULATED_LABS
from labtools.grading.commands import check_lab, cli, lab_folders
from labtools.grading.commands.cli import parse_path
from labtools.grading.loader.known import parse_labs
from labtools.grading.marks import Sheet
from labtools.grading.submissions import Unusable
from labtools.semester.commands import batch, correcting, publishing, regrading, removing
from labtools.semester.commands.batch import say
from labtools.semester.commands.deciding import Decisions
from labtools.semester.commands.undo import undo
from labtools.semester.downloads import intake, statuses
from labtools.semester.downloads.hand_ins import HandIn
from labtools.semester.migrations import digests
from labtools.semester.migrations.migration import Migration
from labtools.semester.overrides.advice import Advice
from labtools.semester.recorded_marks.sheets import describe_class, most_by_lab
from labtools.semester.removal import MissingStudents
from labtools.semester.reports import class_simulations
from labtools.semester.reports.review import Overview, undecided_packages
from labtools.semester.reports.student_reports import StudentReports
from labtools.semester.settings import due_labs, lines, rule
from labtools.semester.settings.request import REMEMBERED, Request
from labtools.semester.settings.resolver import Resolver, Settings
from labtools.semester.storage import saved_settings
from labtools.semester.storage.copies import Copies
from labtools.semester.storage.record import Run, Semester


def grade_class(command: str, args: argparse.Namespace, scratch: Path) -> int:
    """Add SUBS to the record, grade what needs it, and write the reports; return the status."""
    request = Request.of(command, args)
    say(f"grading {request.subs} into {request.out}")
    with Semester(request.out) as semester:
        migration = Migration(semester)
        missing = MissingStudents(semester)
        saved = migration.complete(lab_folders.default_rubric)
        if migration.lacks_class_list and "roster" not in request.given:
            raise Unusable(
                f"earlier runs had a class list, which {semester.out} has not saved: give --roster "
                "FILE, or --reset roster to go without one"
            )
        copies = Copies(request.out, scratch)
        resolver = Resolver(request, semester, saved, copies, missing)
        settings = resolver.resolve()
        run = _new_run(resolver, settings)
        run.notices += migration.notices
        hand_ins = intake.look_into(semester, run, settings.subs, scratch, settings.maps)
        digests.fill_in(hand_ins)
        intake.take_in(semester, run, hand_ins, settings.options, settings.maps)
        decisions = Decisions(semester, settings, saved, migration)
        resolver.complete(settings, hand_ins, run.due)
        rubrics = correcting.correct_marks(resolver, settings, semester, hand_ins, run.due)
        decisions.apply(rubrics, run)
        intake.require_a_lab(semester, run, hand_ins, settings.subs)
        statuses.enter(semester, run)
        _tell_settings(resolver, settings, semester, run, hand_ins)
        batch.require_sandbox(settings, semester, hand_ins)
        may_erase = removing.confirm(missing, semester.out)
        resolver.try_new_packages()
        semester.claim()  # Up to here, nothing of this run was written.
        migration.keep_reports(say)
        resolver.begin(settings)
        decisions.save(copies, run)
        resolver.save(settings, run.due)
        migration.finish()
        run.named_labs = saved.named_labs()
        run.out_of = rule.out_of(semester, saved)
        semester.save()
        student_reports = StudentReports(semester)
        has_finished = batch.bring_up_to_date(settings, semester, hand_ins, student_reports)
        if may_erase and not has_finished:
            say("nobody is erased until a run has graded all submissions before its deadline")
            may_erase = False
        # This comes before the pages are written, since they would name an erased classmate.
        removing.carry_out(missing, may_erase, semester.out, run)
        run.settings = list(lines.of_semester(saved, semester))
        status = _publish(settings, semester, run, hand_ins, student_reports, decisions.advice())
        semester.journal.end()
        return status


def _new_run(resolver: Resolver, settings: Settings) -> Run:
    run = Run(list(settings.by_lab), bool(resolver.download.labs), class_list=settings.class_list)
    run.named_labs = resolver.saved.named_labs()
    run.command = settings.command
    run.resend = settings.resend
    run.own_files = [*resolver.saved.overrides, *settings.given.get("overrides", [])]
    if settings.class_list:
        run.own_files.append(settings.class_list.path)
    run.remembered = REMEMBERED.keys() - settings.given.keys()
    run.to_regrade = functools.partial(regrading.commands, settings, run)
    run.to_run = functools.partial(regrading.to_run, settings, run)
    if not run.are_labs_named:
        run.left_out = resolver.rubrics.left_out()
    if settings.given.get("simulate") and set(run.labs).isdisjoint(SIMULATED_LABS):
        run.facts.append(cli.NOTHING_TO_SIMULATE)
    return run


def _tell_settings(
    resolver: Resolver, settings: Settings, semester: Semester, run: Run, hand_ins: list[HandIn]
) -> None:
    """Print what is in force, and give the reports what the teacher must know about it."""
    for line in lines.of_run(resolver, settings, run.due):
        say(f"  {line}")
    if all(path.name == saved_settings.OVERRIDES for path in semester.out.glob("*")):
        say(f"  {semester.out} is a new folder, so no earlier option applies")
    elif not (semester.out / saved_settings.FILE).exists():
        examples = "such as --task-edition or --with"  # The record does not always show them.
        say(f"  {semester.out} has saved no options, so give any that is missing above, {examples}")
    run.facts += resolver.rubrics.remarks(run.due)
    if "labs" in settings.given:
        return
    if run.are_labs_named:
        run.notices += due_labs.left_out(resolver.survey, semester, hand_ins, run.labs)
    elif resolver.is_new:
        run.warnings += due_labs.perhaps_not_due(semester, resolver.saved, hand_ins, run.due)


def _publish(
    settings: Settings,
    semester: Semester,
    run: Run,
    hand_ins: list[HandIn],
    student_reports: StudentReports,
    advice: Advice,
) -> int:
    most = most_by_lab(semester.graded())
    for account in semester:
        student_reports.update(account, most)
    run.doubts = [doubt for hand_in in hand_ins for doubt in hand_in.doubts]
    for name, doubt in run.doubts:  # They make the exit status 2, so the terminal must say why.
        say(f"{name}: {doubt}")
    if run.left_out:
        run.facts.append(run.left_out)
    overview = publishing.publish(semester, run, advice)
    student_reports.remember(most)
    overview.notices = [notice for notice in overview.notices if notice not in run.warnings]
    status = _conclude(settings, semester, run, overview)
    sys.stdout.flush()  # The warnings come last also in a log of both streams.
    for warning in run.warnings:
        say(warning)
    return status


def _conclude(settings: Settings, semester: Semester, run: Run, overview: Overview) -> int:
    """Say where the results are, what has changed and what they lack; return the exit status."""
    roster = semester.roster()
    graded = semester.graded()
    overrides = semester.overrides()
    sheets = [Sheet.of(roster.submissions[name], graded[name], overrides) for name in graded]
    if run.strays:
        say(f"not graded, no folder or archive: {', '.join(run.strays)}")
    changes = [f"{name}: {new.describe()}" for name, new in overview.changes() if not new.listed]
    for line in (*reversed(changes), *overview.facts, *overview.notices):
        say(line)
    for lab, summary in class_simulations.of_class(sheets).items():
        if lab in run.due:
            say(f"the simulation of lab {label(lab)} has found {summary.describe()}")
    of_this_run = [sheet.only(run.due) for sheet in sheets]
    print(f"{describe_class(of_this_run)}: {settings.out / 'index.html'}")
    if missing := list(undecided_packages(sheets)):
        allowed = (name for lab in run.due for name in settings.by_lab[lab].packages)
        names = " ".join(dict.fromkeys([*allowed, *missing]))
        say(f"submissions miss packages; if you know and allow them, add: --with {names}")
    if doubtful := overview.to_review(sheets):
        say(f'{counted(len(doubtful), "student")} under "Needs review" on that page')
    for line in *_urgent(overview), *overview.holds:
        say(line)
    reasons = (reason for own in overview.urgent.values() for reason in own)
    is_held = bool(overview.holds) or any(reason.is_hold for reason in reasons)
    return 0 if overview.is_complete and not (is_held or run.strays) else 2


def _urgent(overview: Overview) -> Iterator[str]:
    """Yield each hold with its steps, once for all members of a group. Other lines get none."""
    students = defaultdict(list)
    for name, reasons in sorted(overview.urgent.items()):
        for reason in reasons:
            students[reason].append(name)
    for reason in sorted(students, key=lambda reason: reason.is_hold):
        line = f"{', '.join(students[reason])}: {reason.text}"
        yield f"{line}\n{reason.steps}".rstrip() if reason.is_hold else line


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
    decisions = "a CSV of your points and comments, which each run reads beside OUT/overrides.csv"
    add("--overrides", action="append", type=parse_path, metavar="FILE", help=decisions)
    resent = "fill in the held marks of a gradebook that you have not imported"
    add("--resend", action="store_true", help=resent)
    add("--new-marks", action="store_true", help="regrade unchanged work with today's checks")
    cli.add_simulate(parser)
    cli.add_options(parser)
    parser.set_defaults(rubric=None)  # Without the option, OUT decides.
    trusted = "run the programs even where no sandbox protects you; only if you trust them"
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
    command = typed(["grade", *(sys.argv[1:] if argv is None else argv)])
    with tempfile.TemporaryDirectory(prefix="export-") as scratch:
        return cli.run("labs grade", lambda: grade_class(command, args, Path(scratch)), interrupted)


if __name__ == "__main__":
    sys.exit(main())
