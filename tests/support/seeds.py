"""The seeds of a simulation: as the cases of a test, and from a command line."""

import argparse
import time
from collections.abc import Callable

import pytest


def seeds(count: int) -> list:
    """Return the seeds from 0 to count - 1. All but the first are slow cases."""
    return [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(1, count))]


def parser(prog: str, description: str) -> argparse.ArgumentParser:
    """Return a parser for the number of seeds and the first seed."""
    parser = argparse.ArgumentParser(prog=prog, description=description)
    parser.add_argument("seeds", type=int, help="how many")
    parser.add_argument("--first", type=int, default=0, help="the first one (default: 0)")
    return parser


def play(args: argparse.Namespace, violation: Callable[[int], str | None]) -> int:
    """Print what `violation` returns for each seed, then the totals; return the exit status."""
    begun = time.perf_counter()
    failures = 0
    for seed in range(args.first, args.first + args.seeds):
        if found := violation(seed):
            failures += 1
            print(found, flush=True)
    print(f"{args.seeds} seeds, {failures} failures, {time.perf_counter() - begun:.1f} s")
    return 1 if failures else 0
