"""The command line of `labs simulate`, and the commands that it prints."""

import argparse
import base64
import math
import re
from pathlib import Path

from labtools.catalog import HAS_SOLUTIONS
from labtools.common.arguments import Parser
from labtools.common.words import typed
from labtools.simulation.cluster.lab import SIZES, USUAL_SIZE
from labtools.simulation.judging import ignoring
from labtools.simulation.judging.run import Plan
from labtools.simulation.world.chance import NAME_LENGTH, Seed
from labtools.watching.ports import PAGES

LABS = "6", "6b", "6c"
SECONDS = 20  # of a search, by default
MEASURED_RUNS = 200  # that find two in three held-out bugs; see tests/benchmarks/enough_runs.py
_NO_FAULTS = "none"
_ALL_FAULTS = "all"
_MASK = "0"  # begins a set of faults in base64; no name has this digit
_MOST_NAMES = 9  # that fit into a row
_LAST_PORT = 65535


def _seed(text: str) -> Seed:
    if not re.fullmatch(r"[0-9]+(\.[0-9]+)*(x[1-9][0-9]{0,2})?", text):
        raise argparse.ArgumentTypeError(f"expected a seed such as 14, 14.3 or 14x9, not {text!r}")
    return Seed(text)


def _first_seed(text: str) -> int:
    if not re.fullmatch(r"[0-9]+", text):
        raise argparse.ArgumentTypeError(f"expected a whole number such as 200, not {text!r}")
    return int(text)


def _runs(text: str) -> int:
    if not re.fullmatch(r"0*[1-9][0-9]*", text):
        raise argparse.ArgumentTypeError(f"expected a whole number from 1 on, not {text!r}")
    return int(text)


def _fault_names(text: str) -> list[str] | int:
    if re.fullmatch(rf"{_MASK}([\w-]{{4}})+", text, re.ASCII):
        return int.from_bytes(base64.urlsafe_b64decode(text.removeprefix(_MASK)), "little")
    if text == _ALL_FAULTS:
        return [text]
    names = [] if text == _NO_FAULTS else text.split(",")
    if not all(re.fullmatch(rf"[a-z2-7]{{{NAME_LENGTH}}}", name) for name in names):
        raise argparse.ArgumentTypeError(f"{text!r} is not a list that a finding has printed")
    return names


def run_of(seed: str, faults: str | None) -> tuple[Seed, list[str] | int | None]:
    """Read the values of --seed and --faults; raise ArgumentTypeError."""
    return _seed(seed), None if faults in (None, _ALL_FAULTS) else _fault_names(str(faults))


def _rule(text: str) -> str:
    try:
        return ignoring.check_name(text)
    except ignoring.UnknownRule as error:
        raise argparse.ArgumentTypeError(str(error)) from None


def _port(text: str) -> int:
    if not text.isdecimal() or int(text) > _LAST_PORT:
        raise argparse.ArgumentTypeError(f"expected a port from 0 to {_LAST_PORT}, not {text!r}")
    return int(text)


def _parser() -> Parser:
    parser = Parser(
        "simulate",
        "Run your own lab 6, 6b or 6c in virtual time, with many faults, to find bugs of timing.",
        "lab6 --seconds 60",
    )
    add = parser.add_argument
    default = (
        " (default: our plain solution of lab 6; 6b for --watch alone)" if HAS_SOLUTIONS else ""
    )
    add("folder", nargs="?", type=Path, help=f"the folder with your server.py{default}")
    add(
        "--lab",
        type=str.lower,
        choices=LABS,
        help="which lab it is (default: what its .proto file and its first run show)",
    )
    add_length = parser.add_mutually_exclusive_group().add_argument
    add_length(
        "--seconds", type=float, default=SECONDS, help="how long to search (default: %(default)s)"
    )
    add_length(
        "--runs",
        type=_runs,
        metavar="N",
        help="search N runs instead, on one core and without real servers, so that load does not"
        " change the result",
    )
    add("--start", type=_first_seed, metavar="SEED", help="begin the search there (default: 1)")
    add(
        "--ignore",
        type=_rule,
        action="append",
        default=[],
        metavar="RULE",
        help='go on past a rule, named by some of its words, such as "votes once" or "R4 of lab 6";'
        " may be repeated",
    )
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
    add("-n", type=int, choices=SIZES, help=f"servers on that page (default: {USUAL_SIZE})")
    add(
        "--port",
        type=_port,
        default=PAGES + 1,
        help="of that page, if it is free (default: %(default)s)",
    )
    add("others", nargs="*", help=argparse.SUPPRESS)  # as in `labs check 6 lab6`
    return parser


def parse_args(argv: list[str] | None) -> argparse.Namespace:
    """`shrinks` tells that the faults of a finding are not listed yet. `faults` is None for all."""
    parser = _parser()
    args = parser.parse_intermixed_args(argv)
    if args.others and args.ignore:
        parser.error('put quotes around the words of a rule, as in --ignore "votes once"')
    _check(parser, args)
    if args.start is None:
        args.start = 1
    args.shrinks = args.faults is None
    if args.faults == [_ALL_FAULTS]:
        args.faults = None
    # Lab 6 has no logs to show. But a seed repeats a run of a search, whose default is lab 6.
    if args.watch and not (args.folder or args.lab or args.seed):
        args.lab = "6b"
    return args


def _check(parser: Parser, args: argparse.Namespace) -> None:
    if args.others:
        parser.error("name only the folder; to name the lab too, add an option such as --lab 6c")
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
    for option in "start", "runs":
        if getattr(args, option) is not None and (args.seed or args.watch):
            parser.error(f"--{option} is for a search, so leave it out with --seed or --watch")
    if args.n and (args.seed or not args.watch):
        parser.error("-n is for --watch without --seed; each seed has its own number of servers")


def command(args: argparse.Namespace, *options: str) -> str:
    """Return a command for the same lab and rules."""
    folder = [args.folder] if args.folder else []
    lab = ["--lab", args.lab] if args.lab else []
    ignored = [word for name in args.ignore for word in ("--ignore", name)]
    return typed(["simulate", *folder, *lab, *options, *ignored])


def _mask_as_text(mask: int) -> str:
    size = 3 * (mask.bit_length() // 24 + 1)  # Three bytes make four characters, without padding.
    return _MASK + base64.urlsafe_b64encode(mask.to_bytes(size, "little")).decode()


def faults_as_text(plan: Plan, mask: int = 0) -> str:
    """Return --faults for a plan. The mask of its run stands in for a long list."""
    if plan.allowed is None:
        return _ALL_FAULTS
    if isinstance(plan.allowed, int):
        return _mask_as_text(plan.allowed)
    names = ",".join(plan.allowed) or _NO_FAULTS
    if mask and len(plan.allowed) > _MOST_NAMES:
        return min(names, _mask_as_text(mask), key=len)
    return names


def command_to_repeat(plan: Plan, args: argparse.Namespace, mask: int = 0) -> str:
    return command(args, "--seed", str(plan.seed), "--faults", faults_as_text(plan, mask))


def command_to_go_on(next_seed: int, args: argparse.Namespace) -> str:
    length = []
    if args.runs:
        length = ["--runs", str(args.runs)]
    elif args.seconds != SECONDS:
        length = ["--seconds", f"{args.seconds:g}"]
    return command(args, *length, "--start", str(next_seed))


def command_for_measured_runs(next_seed: int, args: argparse.Namespace) -> str:
    return command(args, "--runs", str(MEASURED_RUNS), "--start", str(next_seed))
