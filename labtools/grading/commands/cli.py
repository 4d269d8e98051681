"""What the grader's commands share: options, the machine, and how they end."""

import argparse
import contextlib
import functools
import importlib.util
import io
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Protocol

from labtools.catalog import PACKAGE, LabId, label
from labtools.common import system
from labtools.common.words import typed
from labtools.datatypes.editions import parse_edition
from labtools.datatypes.simulations import RUNS, SIMULATED_LABS
from labtools.grading.commands import lab_folders
from labtools.grading.engine.options import Options
from labtools.grading.loader import known
from labtools.grading.submissions import DEFAULT_RUBRIC, Unusable, tasks
from labtools.grading.submissions.rubrics import Rubric, ignored_fields, load_rubric
lazy from labtools.grading.reports.console import wrap
lazy from labtools.grading.runner.machine import Machine

LATE = "the deadline of the run has passed"
NOTHING_TO_SIMULATE = "--simulate has no effect: it is only for labs 6, 6b and 6c"


class Limits(Protocol):
    """What a command line, or the settings of `labs grade`, allow a run."""

    @property
    def jobs(self) -> int | None: ...

    @property
    def deadline(self) -> float | None: ...


def parse_path(text: str) -> Path:
    """Return a path. A shell leaves the ~ in --rubric=~/rubric.csv as it is."""
    return Path(os.path.expanduser(text))


def parse_count(text: str) -> int:
    if not text.isdecimal() or int(text) < 1:
        raise argparse.ArgumentTypeError(f"expected a whole number from 1 on, not {text!r}")
    return int(text)


def add_task_edition(parser: argparse.ArgumentParser) -> None:
    def parse(text: str) -> str:
        try:
            return parse_edition(text)
        except ValueError as error:
            raise argparse.ArgumentTypeError(str(error)) from None

    parser.add_argument(
        "--task-edition",
        type=parse,
        metavar="RELEASE",
        help="use this if your tasks came from an older release of this project, such as 1.4.0;"
        " requirements that were added later then cost no points",
    )


def add_simulate(parser: argparse.ArgumentParser, where: str = "") -> None:
    parser.add_argument(
        "--simulate",
        action="store_true",
        help=f"also search labs 6, 6b and 6c for bugs of timing{where}, as `labs simulate --runs"
        f" {RUNS}` does; this changes no mark",
    )


def labs_to_simulate(args: argparse.Namespace, labs: list[LabId]) -> list[LabId]:
    """Return those of the labs that --simulate asks for, and warn if it asks in vain."""
    if not args.simulate:
        return []
    simulated: list[LabId] = [lab for lab in labs if lab in SIMULATED_LABS]
    if not simulated:
        _print_to_stderr(NOTHING_TO_SIMULATE)
    return simulated


def add_options(parser: argparse.ArgumentParser) -> None:
    """Add the options that every command of the grader has."""
    parser.add_argument(
        "--rubric",
        type=parse_path,
        default=DEFAULT_RUBRIC,
        metavar="FILE",
        help="a file of checks and points; `labs rubric FILE` writes ours, which you can edit",
    )
    parser.add_argument(
        "--jobs",
        type=parse_count,
        metavar="N",
        help="run at most N checks at once"
        " (default: 8 per core, or 1 on Windows, if memory allows)",
    )
    parser.add_argument(
        "--seed",
        type=int,
        metavar="N",
        help="seed of ports, numbers and keys; each report names its seed",
    )
    parser.add_argument(
        "--deadline",
        type=parse_count,
        metavar="SECONDS",
        help="a time limit for the whole run; checks that are left over are not judged",
    )
    parser.add_argument(
        "--with",
        dest="packages",
        nargs="+",
        default=[],
        metavar="PACKAGE",
        help="install these packages for the programs; needs pip or uv",
    )
    add_task_edition(parser)


def read_options(args: argparse.Namespace, labs: list[LabId]) -> Options:
    """Return how to grade these labs. This is the only time that the rubric is read.

    The packages that a teacher's lab asks for are added to those of --with.
    """
    args.packages = with_those_of_labs(args.packages, labs)
    rubric = load_rubric(args.rubric)
    if warning := ignored_fields(rubric):
        _print_to_stderr(warning)
    options = options_of(labs, rubric, args.task_edition or "")
    options.seed = args.seed
    options.hurried = bool(args.deadline)
    if not any(map(options.tests, labs)):
        labels = ", ".join(map(label, labs))
        raise Unusable(f"the rubric {args.rubric} has no check of lab {labels}")
    return options


def options_of(labs: list[LabId], rubric: Rubric, edition: str) -> Options:
    """Return how to grade these labs by a rubric."""
    options = Options(labs, rubric.tests)
    for lab in labs:
        lab_folders.remember(known.get(lab))
        options.tasks[lab] = tasks.of_class(lab, rubric, edition)
    return options


def with_those_of_labs(packages: Iterable[str], labs: list[LabId]) -> list[str]:
    """Return some packages, and those that a teacher's labs ask for."""
    asked = (package for lab in labs for package in known.get(lab).packages)
    return list(dict.fromkeys([*packages, *asked]))


def as_argument(lab: LabId) -> str:
    """Return how a command line names a lab, with a placeholder if its folder is not known."""
    try:
        folder = known.get(lab).folder
    except Unusable:
        return f"PATH/TO/{lab}"
    return str(folder) if folder and not folder.is_relative_to(PACKAGE) else label(lab)


def command(args: argparse.Namespace, words: Iterable[object]) -> str:
    """Return a line to paste: `labs` with these words, and this run's rubric, task and packages."""
    parts = list(words)
    if args.rubric != DEFAULT_RUBRIC:
        parts += ["--rubric", str(args.rubric)]
    if args.task_edition:
        parts += ["--task-edition", args.task_edition]
    asked = {package for lab in known.every() for package in lab.packages}
    packages = [package for package in args.packages if package not in asked]
    if packages:
        parts += ["--with", *packages]
    return typed(parts)


@contextlib.contextmanager
def installed(packages: list[str]) -> Iterator[str]:
    """Install packages for the submissions; yield the folder that has them, if any."""
    with tempfile.TemporaryDirectory(prefix="packages-") as target:
        os.chmod(target, 0o755)
        if packages:
            command = [*_installer(), "--quiet", "--target", target, *packages]
            if subprocess.run(command, umask=0o22).returncode:
                raise Unusable(f"could not install {' '.join(packages)}")
        yield os.path.realpath(target) if packages else ""


def _installer() -> list[str]:
    """Return a command that installs packages for this Python. uv's environments have no pip."""
    if importlib.util.find_spec("pip"):
        return [sys.executable, "-m", "pip", "install", "--disable-pip-version-check"]
    if uv := shutil.which("uv"):
        # Files from its cache would keep their mode, and programs may run as another user.
        return [uv, "pip", "install", "--no-cache", "--python", sys.executable]
    raise Unusable(f"--with needs pip or uv: run `{sys.executable} -m ensurepip`")


@contextlib.contextmanager
def this_machine(args: Limits) -> Iterator[Machine]:
    """Yield the machine, which stops at the deadline."""
    begun = time.monotonic()
    with Machine(args.jobs) as machine:
        if machine.warning:
            _warn_once(machine.warning)
        if args.deadline:
            seconds_left = begun + args.deadline - time.monotonic()
            timer = threading.Timer(seconds_left, machine.stop, [LATE])
            timer.start()
            machine.callback(timer.cancel)
        yield machine


@functools.cache
def _warn_once(line: str) -> None:
    """Print a warning the first time: `labs grade` opens the machine for each of its stages."""
    _print_to_stderr(line)


def _print_to_stderr(line: str) -> None:
    """Print a message: as one line for a log, and wrapped for a terminal."""
    print(wrap(line) if sys.stderr.isatty() else line, file=sys.stderr)


def run(name: str, work: Callable[[], int], interrupted: str = "interrupted") -> int:
    """Do a command's work and return its exit status. If it cannot be done, print the reason."""
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(errors="backslashreplace")  # programs print any character
    handlers = {number: signal.getsignal(number) for number in system.STOP_SIGNALS}
    system.on_stop(signal.default_int_handler)
    try:
        return work()
    except (Unusable, OSError) as error:
        _print_to_stderr(f"{name}: {error}")
        return 2
    except KeyboardInterrupt:
        print(f"\n{interrupted}", file=sys.stderr)
        return 130
    finally:
        for number, handler in handlers.items():
            signal.signal(number, handler)
