"""Grade and simulate the submissions of a class side by side, and record each result at once."""

import contextlib
import sys
import time
from collections import defaultdict
from collections.abc import Callable, Generator, Iterable
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import dataclass, replace
from pathlib import Path

from labtools.catalog import LabId, label
from labtools.common import bars
from labtools.datatypes import seen_rules
from labtools.datatypes.results import LabResult
from labtools.datatypes.simulations import SIMULATED_LABS, Simulation
from labtools.grading import reports
from labtools.grading.commands import cli
from labtools.grading.engine.grade import Grader, Method, simulation_in
from labtools.grading.engine.options import Options
from labtools.grading.marks import Sheet
from labtools.grading.reports import simulations
from labtools.semester.commands import safety
from labtools.semester.downloads.hand_ins import HandIn
from labtools.semester.recorded_marks.sheets import most_by_lab
from labtools.semester.reports.student_reports import StudentReports
from labtools.semester.settings.due_labs import in_words
from labtools.semester.settings.resolver import Settings
from labtools.semester.storage.record import STARTER, Semester
lazy from labtools.semester.commands.dask_workers import over_a_cluster  # It needs Dask.

Work = dict[str, tuple[Path, Options]]  # by the name of the submission
Graded = tuple[str, list[LabResult]]


@dataclass(frozen=True)
class _Part:
    """The labs of a run that have the same seed and packages, which the engine grades together."""

    labs: list[LabId]
    packages: list[str]  # with those that a teacher's lab asks for
    planned: Work


def say(line: str) -> None:
    print(reports.plain(line), file=sys.stderr, flush=True)


def _grade_all(
    work: Work,
    settings: Settings,
    packages: list[str],
    warn: Callable[[str], object] = str,
    method: Method = Grader.grade,
) -> Generator[Graded]:
    """Yield the results of each submission as they come; `warn` hears what the sandbox lacks."""
    if not work:
        return
    if settings.scheduler:
        yield from over_a_cluster(
            work, settings.scheduler, settings.deadline, method, settings.no_sandbox
        )
        return
    with cli.installed(packages) as site, cli.this_machine(settings) as machine:
        # A sandbox that has worked at the start of the run may fail now.
        if not settings.no_sandbox:
            safety.require_sandbox(machine)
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


def _show_progress(sheets: Iterable[Sheet], total: int) -> None:
    """Print each submission's points."""

    def line(sheet: Sheet) -> str:
        mark = "is held" if sheet.is_held else f"has {reports.number(sheet.score)} points"
        return f"{sheet.submission.name} {mark}"

    say(f"{reports.submissions(total)} to grade")
    _count_off(map(line, sheets), total)


def _count_off(lines: Iterable[str], total: int) -> None:
    """Print each line with its number; on a terminal, above a bar with the time left."""
    form = "{n} of {total} |{bar}| {remaining} left"
    bars.leave_nothing_running()
    disable = None if total else True  # With None, only a terminal gets the bar.
    with bars.passing(form, total=total, disable=disable, smoothing=0) as bar:
        for done, line in enumerate(lines, 1):
            bar.update()
            bar.write(reports.plain(f"{done} of {total}: {line}"), sys.stderr)


def require_sandbox(settings: Settings, semester: Semester, hand_ins: list[HandIn]) -> None:
    """Raise Unusable if this run would start programs here without a sandbox, unless it may."""
    if settings.scheduler:  # Each worker answers for its own machine.
        return
    by_name = _by_name(hand_ins)
    parts = _parts(settings, by_name)
    may_search = any(_to_simulate(settings, part) for part in parts)
    if may_search or any(_outdated(settings, semester, by_name, part) for part in parts):
        with cli.this_machine(settings) as machine:  # It warns now, before any progress bar.
            if not settings.no_sandbox:
                safety.require_sandbox(machine)
                safety.require_hidden(machine, settings.options.labs, [settings.subs, settings.out])


def bring_up_to_date(
    settings: Settings, semester: Semester, hand_ins: list[HandIn], student_reports: StudentReports
) -> bool:
    """Grade the submissions that need it, and then search those that need that.

    Return False if --deadline has left a check unjudged.
    """
    by_name = _by_name(hand_ins)
    parts = _parts(settings, by_name)
    if not parts:
        say("nothing to grade: other submissions of these students count instead")
    begun = time.monotonic()
    is_all_judged = True
    for part in parts:
        if len(parts) > 1:
            say(f"{in_words(part.labs)}:")
        in_time = _with_time_left(settings, begun)
        is_all_judged &= _grade_outdated(in_time, semester, by_name, part, student_reports)
    is_late = settings.deadline is not None and time.monotonic() >= begun + settings.deadline
    # A search keeps a processor busy, which must not delay a check. So they come last.
    for part in parts:
        if labs := _to_simulate(settings, part):
            _simulate_outdated(_with_time_left(settings, begun), semester, by_name, part, labs)
    return is_all_judged or not is_late


def _by_name(hand_ins: list[HandIn]) -> dict[str, HandIn]:
    return {hand_in.submission.name: hand_in for hand_in in hand_ins if hand_in.works}


def _parts(settings: Settings, by_name: dict[str, HandIn]) -> list[_Part]:
    due = {lab for hand_in in by_name.values() for lab in hand_in.labs}
    groups = defaultdict(list)
    for lab, options in settings.by_lab.items():
        if lab in due:
            groups[options.seed, tuple(options.packages)].append(lab)
    parts = []
    for (seed, packages), labs in groups.items():
        planned = _plan(by_name, replace(settings.options, seed=seed))
        parts.append(_Part(labs, cli.with_those_of_labs(packages, settings.options.labs), planned))
    return parts


def _to_simulate(settings: Settings, part: _Part) -> list[LabId]:
    return [lab for lab in part.labs if lab in SIMULATED_LABS and settings.by_lab[lab].simulate]


def _plan(by_name: dict[str, HandIn], options: Options) -> Work:
    """Return the path of each submission, and the options with the teacher's choices for it."""
    planned = {}
    for name, hand_in in by_name.items():
        commands = {work.lab: work.override.commands for _, work in hand_in.works}
        own = replace(options, mapped=dict(hand_in.mapped), commands=commands)
        planned[name] = hand_in.submission.path, own
    return planned


def _with_time_left(settings: Settings, begun: float) -> Settings:
    """Return the settings with what is left of --deadline. That is never 0, which means none."""
    if not settings.deadline:
        return settings
    seconds_left = begun + settings.deadline - time.monotonic()
    return replace(settings, deadline=max(seconds_left, sys.float_info.min))


def _outdated(
    settings: Settings, semester: Semester, by_name: dict[str, HandIn], part: _Part
) -> Work:
    work: Work = {}
    for name, (path, own) in part.planned.items():
        outdated = by_name[name].outdated(semester, own, part.packages, settings.new_marks)
        if labs := [lab for lab in outdated if lab in part.labs]:
            work[name] = path, replace(own, labs=labs)
    return work


def _grade_outdated(
    settings: Settings,
    semester: Semester,
    by_name: dict[str, HandIn],
    part: _Part,
    student_reports: StudentReports,
) -> bool:
    """Grade the works in SUBS that have no result by today's rubric, grader and overrides.

    Return whether all their checks were judged.
    """
    work = _outdated(settings, semester, by_name, part)
    if before := len(by_name) - len(work):
        say(f"{reports.submissions(before)} graded before")
    warnings: list[str] = []
    unjudged: list[str] = []

    def record(name: str, results: list[LabResult]) -> Sheet:
        # The record would not show this for a regrade, since it keeps the earlier result.
        if not all(result.judged for result in results):
            unjudged.append(name)
        hand_in = by_name[name]
        is_forced = settings.new_marks or any(
            one.name in semester.to_regrade for one, _ in hand_in.works
        )
        options, sandbox = work[name][1], "".join(warnings)
        accounts = hand_in.record(results, options, part.packages, sandbox, is_forced)
        semester.save(*accounts)
        most = most_by_lab(semester.graded())
        for account in accounts:
            student_reports.update(account, most)
        marks = {result.lab: accounts[0].mark(result.lab) for result in results}
        return Sheet(hand_in.submission, marks)

    with contextlib.closing(_grade_all(work, settings, part.packages, warnings.append)) as outcomes:
        _show_progress((record(*outcome) for outcome in outcomes), len(work))
    return not unjudged


def _simulate_outdated(
    settings: Settings,
    semester: Semester,
    by_name: dict[str, HandIn],
    part: _Part,
    labs: list[LabId],
) -> None:
    """Search these labs of the works in SUBS, unless today's simulation has searched them."""
    work: Work = {}
    for name, (path, options) in part.planned.items():
        hand_in = by_name[name]
        results = [one.result for _, one in hand_in.works if one.lab in labs]
        ignored = {result.lab: seen_rules.to_ignore(result) for result in results}
        own = replace(options, ignored=ignored)
        due = []
        for lab in labs:
            if not hand_in.needs_search(semester, lab, own, part.packages):
                continue
            if hand_in.of(lab).content == STARTER:  # Its gaps would count as bugs of the class.
                skipped = Simulation(obstacle="it is still the starter")
                semester.save(*hand_in.record_search(lab, skipped, own, part.packages))
            else:
                due.append(lab)
        if due:
            work[name] = path, replace(own, labs=due)

    def record(name: str, results: list[LabResult]) -> str:
        _, options = work[name]
        verdicts = []
        for result in results:
            simulation = simulation_in(result)
            accounts = by_name[name].record_search(result.lab, simulation, options, part.packages)
            semester.save(*accounts)
            verdicts.append(f"lab {label(result.lab)}: {simulations.verdict(simulation)}")
        return f"{name}, {'; '.join(verdicts)}"

    say(f"{reports.submissions(len(work))} to simulate")
    outcomes = _grade_all(work, settings, part.packages, method=Grader.simulate)
    with contextlib.closing(outcomes):
        _count_off((record(*outcome) for outcome in outcomes), len(work))
