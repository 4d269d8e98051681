"""Search a Raft cluster for bugs of timing, or repeat one run: labs simulate lab6

Exit status 1: a finding. 0: none. 2: the program cannot be simulated.
"""

import argparse
import os
import signal
import sys
import tempfile
import textwrap
from functools import partial
from pathlib import Path

from labtools.catalog import plain_folder
from labtools.common import bars, system, temporary
from labtools.common.processors import cores
from labtools.common.words import counted, listed, plain, typed
from labtools.lab_folder import NotRunnable
from labtools.simulation.cluster.lab import USUAL_SIZE, Lab
from labtools.simulation.commands import scope
from labtools.simulation.commands.options import (
    MEASURED_RUNS,
    command,
    command_for_measured_runs,
    command_to_go_on,
    command_to_repeat,
    faults_as_text,
    parse_args,
)
from labtools.simulation.commands.preparing import prepare
from labtools.simulation.explaining.screen import WIDTH
from labtools.simulation.judging import old_state
from labtools.simulation.judging.ignoring import Ignoring
from labtools.simulation.judging.run import Plan
from labtools.simulation.real_servers import trial as real_servers
from labtools.simulation.real_servers.cluster import Failure
from labtools.simulation.real_servers.trial import Trial
from labtools.simulation.search import fixed_search
from labtools.simulation.search.runner import Result, Runner
from labtools.simulation.search.search import CannotSimulate, Search, Tally
from labtools.simulation.search.shrinking import GIVEN_UP, Simplified, simplify
from labtools.simulation.search.stopwatch import Stopwatch
from labtools.simulation.search.workers import JobFailed, WorkerEnded, Workers
from labtools.simulation.world.debugger import QUIT
lazy from labtools.simulation.page import session
lazy from labtools.simulation.page.history import History
lazy from labtools.simulation.scripting.player import Player

_TRIAL_DELAY = 5.0  # s at most; most searches that find something have ended by then
_INTERRUPTED = 130  # as a shell reports SIGINT
_PIPE_CLOSED = 141  # and SIGPIPE
_PROVES_NOTHING = (
    f"That proves nothing: in programs that are new to this tool, {MEASURED_RUNS} runs find about"
    " two in three bugs."
)


def _find(search: Search, args: argparse.Namespace, trial: Trial | None = None) -> Result | None:
    stopwatch = Stopwatch()
    form = "{desc} |{bar}| {n:.0f} of {total:g} s"
    title = f"Lab {search.habits.lab}"
    with bars.passing(form, desc=title, total=args.seconds) as bar:

        def goes_on() -> bool:
            seconds = stopwatch.read()
            bar.set_description_str(f"{title}: {_tried(search.tally)}", refresh=False)
            bar.update(min(seconds, args.seconds) - bar.n)
            return seconds < args.seconds and not (trial and trial.has_failed)

        return search.find(args.start, goes_on)


def _find_in_runs(search: Search, args: argparse.Namespace) -> Result | None:
    form = "{desc} |{bar}| {n} of {total} runs"
    title = f"Lab {search.habits.lab}"
    with bars.passing(form, desc=title, total=args.runs) as bar:

        def show_progress() -> None:
            bar.update(search.tally.runs - bar.n)

        return fixed_search.find(search, args.start, args.runs, show_progress)


def _search(search: Search, args: argparse.Namespace, spare: Path) -> int:
    search.check_for_obstacle()
    print(plain(scope.opening_line(search)), file=sys.stderr)
    if remark := old_state.remark(search.habits):
        print(textwrap.fill(plain(remark), WIDTH), file=sys.stderr)
    found = None
    try:
        if args.runs or args.ignore:  # Real servers could fail by an ignored bug.
            found = _find_in_runs(search, args) if args.runs else _find(search, args)
            if not found:
                _print_no_finding(search, args)
                return 0
        else:
            delay = min(_TRIAL_DELAY, args.seconds / 2)
            with Trial(search.lab, search.habits, spare, delay) as trial:
                if not (found := _find(search, args, trial)):
                    return _conclude(search, trial, args)
        with bars.passing("Found a bug. Taking away the faults that it does not need..."):
            simple = fixed_search.shrink(search, found) if args.runs else simplify(search, found)
    except KeyboardInterrupt:
        print(f"Stopped after {_tried(search.tally)}.")
        if found:
            print(f"To see what was found: {command(args, '--seed', str(found.plan.seed))}")
        else:
            print(f"To go on: {command_to_go_on(search.tally.next_seed, args)}")
        return _INTERRUPTED
    shown = search.show_finding(simple.plan, args.verbose)
    _print_finding(shown, simple, args, f", after {counted(search.tally.runs, 'run')}")
    return 1


def _conclude(search: Search, trial: Trial, args: argparse.Namespace) -> int:
    """End a search that has found nothing."""
    with bars.passing("Waiting for three real servers..."):
        failure = trial.failure()
    if failure:
        _print_failure(failure, args)
        return 1
    _print_no_finding(search, args, trial.remark)
    return 0


def _print_no_finding(search: Search, args: argparse.Namespace, on_real_servers: str = "") -> None:
    lab = search.lab
    name = search.habits.lab
    subject = f"our plain solution of lab {name}"
    if args.folder:
        subject = f"{_path_of_script(lab, args.folder)} (lab {name})"
    print(plain(f"Nothing found in {subject}: {_tried(search.tally)}."))
    lines = [] if args.ignore else scope.coverage_lines(search)  # They would count what is ignored.
    if uncalled := scope.never_called(search):
        lines.append(f"RPCs that were never called: {listed(uncalled)}.")
    for line in [*lines, _PROVES_NOTHING]:
        print(textwrap.fill(line, WIDTH))
    gaps = lab.why_only(name), scope.remark_on_rpcs(search), scope.remark_on_timers(search)
    for remark in filter(None, [*gaps, on_real_servers, *search.tally.all_remarks()]):
        print(textwrap.fill(f"Remark: {remark}", WIDTH))
    if not args.folder:
        print(f"To search your own lab, name its folder: {typed(['simulate', 'lab6'])}")
    next_seed = search.tally.next_seed
    if search.tally.runs < MEASURED_RUNS:
        print(f"For that many runs with new seeds: {command_for_measured_runs(next_seed, args)}")
    else:
        print(f"To go on with new seeds: {command_to_go_on(next_seed, args)}")


def _plan_to_repeat(search: Search, args: argparse.Namespace) -> Simplified:
    plan = search.plan(args.seed, args.faults)
    if args.shrinks and (first := search.play(plan)).rule:
        return simplify(search, first, keeps_seed=True)
    return Simplified(plan, has_given_up=False)


def _plan_of_size(search: Search, size: int) -> Plan:
    if size not in search.habits.sizes:
        raise NotRunnable(f"-n {size} needs servers that read config.conf, so leave it out")
    return search.plan_without_faults(size)


def _watch(search: Search, workers: Workers, args: argparse.Namespace, spare: Path) -> int:
    until = 0.0
    if args.seed:
        plan = _plan_to_repeat(search, args).plan
        result = search.play(plan)
        until = result.seconds
        if result.rule:
            print(f"This run fails at {result.seconds:.3f} s. It breaks this rule: {result.rule}")
        else:
            _print_clean_run(result, args)
    else:
        plan = _plan_of_size(search, args.n or USUAL_SIZE)
        _print_other_clusters(search, args)
    try:
        history = History(workers, plan, until)
    except WorkerEnded as ended:
        raise CannotSimulate(search.lab.why_ended(ended.stack)) from None
    return session.serve(history, search.lab, spare, args.port, _cluster_arguments(plan, args))


def _cluster_arguments(plan: Plan, args: argparse.Namespace) -> dict[str, object]:
    """Return the arguments with which a `Cluster` has the run of the page."""
    arguments: dict[str, object] = {
        "folder": (args.folder or plain_folder(args.lab or 6)).as_posix()
    }
    if args.lab:
        arguments["lab"] = args.lab
    if args.ignore:
        arguments["ignore"] = args.ignore
    if args.seed:
        arguments |= {"seed": str(plan.seed), "faults": faults_as_text(plan)}
    return arguments


def _repeat(search: Search, args: argparse.Namespace) -> int:
    simple = _plan_to_repeat(search, args)
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # From now on, Ctrl-C is for the debugger.
    shown = search.show(simple.plan, is_repeat=True, is_verbose=args.verbose)
    if shown.rule:
        _print_finding(shown, simple, args)
        return 1
    _print_clean_run(shown, args)
    return 0


def _tried(tally: Tally) -> str:
    return f"{counted(tally.runs, 'run')}, {tally.seconds:.0f} s of virtual time"


def _path_of_script(lab: Lab, folder: Path) -> Path:
    return folder / os.path.relpath(lab.home / lab.script, folder.resolve())


def _print_ignored(names: list[str], lab: str) -> None:
    """Show what the names mean, since a few words may fit other rules than the user thinks."""
    rules = Ignoring(names, lab).rules
    for rule in rules:
        print(plain(f"Ignoring: {rule}"), file=sys.stderr)
    if names and not rules:
        print(f"--ignore names no rule of lab {lab}.", file=sys.stderr)


def _print_other_clusters(search: Search, args: argparse.Namespace) -> None:
    if not args.folder:
        print(f"This is our plain solution of lab {args.lab}. --lab chooses 6, 6b or 6c.")
    if not args.n and search.habits.reads_config:
        print(f"For five servers: {command(args, '--watch', '-n', '5')}")


def _print_clean_run(result: Result, args: argparse.Namespace) -> None:
    print(f"This run shows nothing wrong in its {result.seconds:.1f} s of virtual time.")
    if result.plan.habits.has_old_entries:
        print(textwrap.fill(plain(old_state.remark(result.plan.habits)), WIDTH))
    if result.is_harmed:
        print("But it has broken an ignored rule, and has judged few rules or none after that.")
        return
    names = args.faults if isinstance(args.faults, list) else []
    if absent := set(names) - result.faults.keys():
        print(f"These faults have not come up in it: {','.join(sorted(absent))}.")
    print("If a finding has printed this command, it no longer gives the run of that finding.")
    print("An edit, or another release of labs, can change a run while the bug is still there.")
    print(f"So search again: {command(args)}")


def _print_finding(
    result: Result, simple: Simplified, args: argparse.Namespace, after: str = ""
) -> None:
    if args.verbose:
        print()
    print(f"FAIL  {result.rule}{after}"[:WIDTH], "", *result.rows, "", sep="\n")
    if simple.has_given_up:
        print(GIVEN_UP)
    print("The same run again, also with a breakpoint(), --verbose, or --watch to step through it:")
    print(command_to_repeat(result.plan, args, result.mask), flush=True)


def _print_failure(failure: Failure, args: argparse.Namespace) -> None:
    print(f"FAIL  Real servers {failure.goal.value}", "", *real_servers.rows(failure), "", sep="\n")
    folder = [args.folder] if args.folder else []
    print(f"To see all that they print: {typed(['cluster', *folder])}")
    print("To test real servers again:")
    print(command(args, "--seconds", "1"))


def _worker_class(args: argparse.Namespace) -> type[Runner]:
    return Player if args.watch else Runner


def _simulate(args: argparse.Namespace, spare: Path) -> int:
    is_fitted = args.seed.is_fitted if args.seed else not args.watch
    with bars.passing("Reading your program..."):
        lab = prepare(args.folder or plain_folder(args.lab or 6), spare, args.lab, is_fitted)
    if args.folder and lab.home / lab.script != args.folder.resolve() / "server.py":
        print(plain(f"Taken for this lab: {_path_of_script(lab, args.folder)}"), file=sys.stderr)
    is_timed_search = args.seed is None and not (args.watch or args.runs)
    count = max(1, round(cores())) if is_timed_search else 1
    with Workers(count, spare, partial(_worker_class(args), lab)) as workers:
        with bars.passing("Running it without faults, to learn how it works..."):
            search = Search(workers, lab, args.ignore)
        _print_ignored(args.ignore, search.habits.lab)
        if args.watch:
            return _watch(search, workers, args, spare)
        return _search(search, args, spare) if args.seed is None else _repeat(search, args)


def main(argv: list[str] | None = None) -> int:
    args = parse_args(argv)
    bars.leave_nothing_running()
    system.on_stop(signal.default_int_handler)  # Each stop signal must end the workers.
    try:
        root = temporary.root_for_programs()
        with tempfile.TemporaryDirectory(dir=root, ignore_cleanup_errors=True) as spare:
            return _simulate(args, Path(spare))
    except CannotSimulate as error:
        if str(error) == QUIT:
            return _INTERRUPTED
        print(plain(f"labs simulate: cannot simulate this program: {error}"), file=sys.stderr)
        if error.plan:
            print("The same run again, also with a breakpoint() or --verbose:", file=sys.stderr)
            print(command_to_repeat(error.plan, args), file=sys.stderr)
    except JobFailed as error:
        print(f"{error}labs simulate: this is a bug of ours, not of yours", file=sys.stderr)
    except BrokenPipeError:  # as with `| head`
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return _PIPE_CLOSED
    except (NotRunnable, OSError) as error:
        print(f"labs simulate: {error}", file=sys.stderr)
    except KeyboardInterrupt:
        return _INTERRUPTED
    return 2
