"""Search a Raft cluster for bugs of timing, or repeat one run: labs simulate lab6

Exit status 1: a finding. 0: none. 2: the program cannot be simulated.
"""

import argparse
import math
import os
import re
import signal
import sys
import tempfile
import textwrap
import time
from functools import partial
from pathlib import Path

from tqdm import tqdm

from labtools.catalog import HAS_SOLUTIONS, plain_folder
from labtools.common import system
from labtools.common.arguments import Parser
from labtools.common.processors import cores
from labtools.common.words import counted, plain, typed
from labtools.launcher.cli import PAGES
from labtools.launcher.lab_folder import NotRunnable
from labtools.simulation.chance import NAME_LENGTH, Seed
from labtools.simulation.debugger import QUIT
from labtools.simulation.raft.lab import Lab
from labtools.simulation.raft.preparing import prepare
from labtools.simulation.raft.run import Plan
from labtools.simulation.raft.runner import Result, Runner
from labtools.simulation.raft.screen import WIDTH
from labtools.simulation.raft.search import CannotSimulate, Search, Tally
from labtools.simulation.workers import JobFailed, WorkerEnded, Workers

_NO_FAULTS = "none"
_LONGEST_OPTIONS = 80  # characters, so that a command fits into a row
_LAST_PORT = 65535
_INTERRUPTED = 130  # as a shell reports SIGINT
_PIPE_CLOSED = 141  # and SIGPIPE


def _seed(text: str) -> Seed:
    if not re.fullmatch(r"[0-9]+(\.[0-9]+)*", text):
        raise argparse.ArgumentTypeError(f"expected a seed such as 14 or 14.3, not {text!r}")
    return Seed(text)


def _fault_names(text: str) -> list[str]:
    names = [] if text == _NO_FAULTS else text.split(",")
    if not all(re.fullmatch(rf"[a-z2-7]{{{NAME_LENGTH}}}", name) for name in names):
        raise argparse.ArgumentTypeError(f"{text!r} is not a list that a finding has printed")
    return names


def _port(text: str) -> int:
    if not text.isdecimal() or int(text) > _LAST_PORT:
        raise argparse.ArgumentTypeError(f"expected a port from 0 to {_LAST_PORT}, not {text!r}")
    return int(text)


def parse_args(argv: list[str] | None) -> argparse.Namespace:
    parser = Parser(
        "simulate",
        "Run your own lab 6, 6b or 6c in virtual time, with many faults, to find bugs of timing.",
        "lab6 --seconds 60",
    )
    add = parser.add_argument
    default = " (default: our plain solution of lab 6)" if HAS_SOLUTIONS else ""
    add("folder", nargs="?", type=Path, help=f"the folder with your server.py{default}")
    add("--seconds", type=float, default=20, help="how long to search (default: %(default)s)")
    add("--seed", type=_seed, help="play only this run; a breakpoint() stops in it")
    add(
        "--faults", type=_fault_names, help="with --seed: allow only these, as a finding lists them"
    )
    add("--verbose", "-v", action="store_true", help="list all calls and prints of the run")
    add(
        "--watch",
        action="store_true",
        help="step through a cluster in a browser; with --seed, through that run",
    )
    add(
        "--port",
        type=_port,
        default=PAGES + 1,
        help="of that page, if it is free (default: %(default)s)",
    )
    add("others", nargs="*", help=argparse.SUPPRESS)  # as in `labs check 6 lab6`
    args = parser.parse_intermixed_args(argv)
    if args.others:
        parser.error("name only the folder; its .proto file tells the lab")
    if args.folder and args.folder.is_file():
        parser.error(f"{args.folder} is a file; name its folder")
    if not args.folder and not HAS_SOLUTIONS:
        parser.error("name the folder with your programs, such as lab6")
    if not 0 < args.seconds < math.inf:
        parser.error(f"--seconds: expected a number above 0, not {args.seconds:g}")
    if args.faults is not None and args.seed is None:
        parser.error("--faults needs the --seed of its run")
    if args.watch and args.verbose:
        parser.error("--watch shows all calls and prints, so leave --verbose out")
    return args


def _find(search: Search, lab: Lab, seconds: float) -> Result | None:
    began = time.monotonic()
    tqdm.monitor_interval = 0  # Its thread would outlive the bar.
    form = "{desc} |{bar}| {n:.0f} of {total:g} s"
    title = f"Lab {lab.name}"
    with tqdm(desc=title, total=seconds, disable=None, leave=False, bar_format=form) as bar:

        def show_progress() -> None:
            bar.set_description_str(f"{title}: {_tried(search.tally)}", refresh=False)
            bar.update(min(time.monotonic() - began, seconds) - bar.n)

        return search.find(seconds, show_progress)


def _search(search: Search, lab: Lab, args: argparse.Namespace) -> int:
    found = None
    try:
        if not (found := _find(search, lab, args.seconds)):
            _print_nothing_found(search.tally, lab, args)
            return 0
        status = "Found a bug. Taking away the faults that it does not need..."
        with tqdm(disable=None, leave=False, bar_format=status):
            plan = search.shrink(search.simplify(found))
    except KeyboardInterrupt:
        print(f"Stopped after {_tried(search.tally)}.")
        if found:
            print(f"To see what was found: {_command(args, '--seed', str(found.plan.seed))}")
        return _INTERRUPTED
    shown = search.show(plan, is_verbose=args.verbose)
    if not shown.rule:
        raise CannotSimulate(
            "two runs of one seed differ, so it uses something that is not simulated"
        )
    _print_finding(shown, args, f", after {counted(search.tally.runs, 'run')}")
    return 1


def _plan_to_repeat(search: Search, args: argparse.Namespace) -> Plan:
    plan = search.plan(args.seed, args.faults)
    # This run has no breakpoints, so it can be ended if it hangs.
    first = search.play(plan)
    return search.shrink(first) if first.rule and args.faults is None else plan


def _watch(workers: Workers, lab: Lab, args: argparse.Namespace, spare: Path) -> int:
    # These are imported here, since a search needs no page.
    from labtools.simulation.raft.stepping import session
    from labtools.simulation.raft.stepping.history import History

    search = Search(workers, lab.name)
    if args.seed is None:
        return session.serve(History(workers, search.plan_without_faults()), lab, spare, args.port)
    plan = _plan_to_repeat(search, args)
    result = search.play(plan)
    if result.rule:
        print(f"This run fails at {result.seconds:.3f} s. It breaks this rule: {result.rule}")
    else:
        print(f"This run shows nothing wrong in its {result.seconds:.1f} s of virtual time.")
    return session.serve(History(workers, plan, result.seconds), lab, spare, args.port)


def _repeat(search: Search, args: argparse.Namespace) -> int:
    plan = _plan_to_repeat(search, args)
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # From now on, Ctrl-C is for the debugger.
    shown = search.show(plan, is_repeat=True, is_verbose=args.verbose)
    if shown.rule:
        _print_finding(shown, args)
        return 1
    print(f"This run shows nothing wrong in its {shown.seconds:.1f} s of virtual time.")
    if absent := set(args.faults or ()) - shown.faults.keys():
        print(f"These faults have not come up in it: {','.join(sorted(absent))}.")
    print(f"A change to the code can change a run, so search again: {_command(args)}")
    return 0


def _tried(tally: Tally) -> str:
    return f"{counted(tally.runs, 'run')}, {tally.seconds:.0f} s of virtual time"


def _print_nothing_found(tally: Tally, lab: Lab, args: argparse.Namespace) -> None:
    subject = f"our plain solution of lab {lab.name}"
    if args.folder:
        subject = f"{_path_of_script(lab, args.folder)} (lab {lab.name})"
    print(plain(f"Nothing found in {subject}: {_tried(tally)}."))
    print("That proves nothing: a rarer bug needs more runs. --seconds makes the search longer.")
    for remark in sorted(tally.remarks):
        print(textwrap.fill(f"Remark: {remark}", WIDTH))
    if not args.folder:
        print(f"To search your own lab, name its folder: {typed(['simulate', 'lab6'])}")


def _path_of_script(lab: Lab, folder: Path) -> Path:
    return folder / os.path.relpath(lab.home / lab.script, folder.resolve())


def _print_finding(result: Result, args: argparse.Namespace, after: str = "") -> None:
    if args.verbose:
        print()
    print(f"FAIL  {result.rule}{after}"[:WIDTH], "", *result.rows, "", sep="\n")
    print("The same run again, also with a breakpoint(), --verbose, or --watch to step through it:")
    print(_command_for(result.plan, args), flush=True)


def _command(args: argparse.Namespace, *options: str) -> str:
    folder = [args.folder] if args.folder else []
    return typed(["simulate", *folder, *options])


def _command_for(plan: Plan, args: argparse.Namespace) -> str:
    options = ["--seed", str(plan.seed), "--faults", ",".join(plan.allowed or []) or _NO_FAULTS]
    if len(" ".join(options)) > _LONGEST_OPTIONS and args.faults is None:
        del options[2:]  # The seed alone gives the same, after the run has been shrunk again.
    return _command(args, *options)


def _worker_class(args: argparse.Namespace) -> type[Runner]:
    if not args.watch:
        return Runner
    from labtools.simulation.raft.stepping.stepper import Stepper  # See `_watch`.

    return Stepper


def _simulate(args: argparse.Namespace, spare: Path) -> int:
    lab = prepare(args.folder or plain_folder(6), spare)
    if args.folder and lab.home != args.folder.resolve():
        print(plain(f"Taken for this lab: {_path_of_script(lab, args.folder)}"), file=sys.stderr)
    count = max(1, round(cores())) if args.seed is None and not args.watch else 1
    with Workers(count, spare, partial(_worker_class(args), lab)) as workers:
        try:
            if args.watch:
                return _watch(workers, lab, args, spare)
            search = Search(workers, lab.name)
            return _search(search, lab, args) if args.seed is None else _repeat(search, args)
        except WorkerEnded as ended:
            raise CannotSimulate(lab.why_ended(str(ended))) from None


def main(argv: list[str] | None = None) -> int:
    args = parse_args(argv)
    system.on_stop(signal.default_int_handler)  # Each stop signal must end the workers.
    try:
        with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as spare:
            return _simulate(args, Path(spare))
    except CannotSimulate as error:
        if str(error) == QUIT:
            return _INTERRUPTED
        print(plain(f"labs simulate: cannot simulate this program: {error}"), file=sys.stderr)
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
