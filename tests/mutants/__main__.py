"""Change random places of a lab, one at a time, and name the test that finds each change.

    python -m tests.mutants raft                        100 changes of lab 6, made by cosmic-ray
    python -m tests.mutants raft --sample 20 --seed 1   fewer, and others
    python -m tests.mutants raft --only log.py:12       those of the sample in this line

Each mutant is judged in a copy of the repository, in a network of its own where the system gives
one, up to the first test of judges.py that fails. That test must pass without the change. A mutant
that no test finds is an error, unless explained.txt says why no test can notice it.
"""

import argparse
import collections
import contextlib
import importlib.util
import itertools
import os
import queue
import re
import shutil
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from labtools.catalog import ROOT
from tests.mutants import Mutant, changes, judges
from tests.support.edits import copy_to_edit

JUDGE_TIMEOUT = 900  # s for all tests
TEST_TIMEOUT = 180  # s for one test; a mutant that hangs is found by then
RANKED = 10  # tests that have found other mutants of the same file, and so come first
NOT_COPIED = (".*", "__pycache__", "bench-results")
OWN_NETWORK = ("unshare", "--net", *(() if os.geteuid() == 0 else ("--map-root-user",)))
# A test, or a file that cannot be imported; then the reason, if there is one.
FAILED = re.compile(r"^(?:FAILED|ERROR) (tests/.+?)(?: - (.*))?$", re.MULTILINE)
LOOPBACK = ("sh", "-c", 'ip link set lo up && exec "$@"', "sh")


def own_network() -> tuple[str, ...]:
    """Return what runs a command in a network of its own; nothing if the system gives none."""
    prefix = (*OWN_NETWORK, *LOOPBACK)
    with contextlib.suppress(OSError):
        if subprocess.run([*prefix, "true"], capture_output=True).returncode == 0:
            return prefix
    return ()


class Copy:
    """A copy of the repository in which one mutant at a time is judged."""

    def __init__(self, folder: Path):
        self.root = folder / "labs"
        self.seconds = itertools.count()
        copy_to_edit(ROOT, self.root, ignore=shutil.ignore_patterns(*NOT_COPIED))
        self.network = own_network()

    def judge(self, mutant: Mutant, runs: list[list[str]]) -> tuple[str, str]:
        """Return the first test that fails with the edit and its error; ("", "") if all pass.

        `runs`: the arguments of each run of pytest, which orders the tests of one run itself.
        """
        path = self.root / mutant.file
        self.write(path, mutant.new)
        try:
            failures = (self.first_failure(tests) for tests in runs)
            return next(filter(any, failures), ("", ""))
        finally:
            self.write(path, mutant.old)

    def write(self, path: Path, text: str) -> None:
        """Change a file; each change has a second of its own, by which Python compiles it anew."""
        path.write_text(text)
        second = next(self.seconds)
        os.utime(path, (second, second))

    def first_failure(self, tests: list[str]) -> tuple[str, str]:
        """Return the first test that fails, and its error; ("", "") if all pass.

        A run that does not end, or that breaks off, counts as a failure of the first file.
        """
        command = [sys.executable, "-m", "pytest", "-x", "-q", "-n", "0", "--tb=line", "-rfE"]
        command += [f"--timeout={TEST_TIMEOUT}"]
        environment = {**os.environ, "COLUMNS": "1000"}
        environment.pop("PYTHONDONTWRITEBYTECODE", None)
        try:
            done = subprocess.run(
                [*self.network, *command, "-p", "no:cacheprovider", *tests],
                cwd=self.root,
                env=environment,
                capture_output=True,
                text=True,
                timeout=JUDGE_TIMEOUT,
            )
        except subprocess.TimeoutExpired:
            return tests[0], f"no end after {JUDGE_TIMEOUT} s"
        if done.returncode in (pytest.ExitCode.OK, pytest.ExitCode.NO_TESTS_COLLECTED):
            return "", ""
        failed = FAILED.search(done.stdout)
        if not failed:
            return tests[0], f"the tests do not run: {done.stdout[-500:]}{done.stderr[-500:]}"
        return failed[1], failed[2] or ""


class Judges:
    """Copies of the repository, as many as may judge at the same time."""

    def __init__(self, folder: Path, count: int, tests: list[str], total: int):
        self.tests = tests
        self.copies: queue.SimpleQueue[Copy] = queue.SimpleQueue()
        for number in range(count):
            self.copies.put(Copy(folder / str(number)))
        self.sound: dict[str, bool] = {}  # by test: it passes without any edit
        # By file, how many mutants each test has found there.
        self.finders = collections.defaultdict(collections.Counter)
        self.begun, self.total, self.done = time.monotonic(), total, 0

    def verdict(self, mutant: Mutant) -> bool:
        """Judge one mutant and print one line about it; return whether a test has found it."""
        begun, copy = time.monotonic(), self.copies.get()
        try:
            finders = self.finders[mutant.file]
            first = [test for test, _ in finders.copy().most_common(RANKED)]
            runs = [[*self.tests, "-m", mark] for mark in ("not slow", "slow")]
            finder, reason = copy.judge(mutant, [first, *runs] if first else runs)
            if finder and finder not in self.sound:
                self.sound[finder] = copy.first_failure([finder]) == ("", "")
        finally:
            self.copies.put(copy)
        found = bool(finder) and self.sound[finder]
        finders.update([finder] * found)
        text = f"found by {finder}" if found else f"SURVIVES {reason}"
        if finder and not found:
            text = f"NOT JUDGED: {finder} fails without it, too"
        if not found:
            text = "\n".join([text, *changes.diff(mutant)])
        self.done += 1
        left = (time.monotonic() - self.begun) / self.done * (self.total - self.done) / 60
        progress = (
            f"{time.monotonic() - begun:.0f} s; {self.done} of {self.total}, {left:.0f} min left"
        )
        print(f"{mutant.name}: {text} ({progress})", flush=True)
        return found


def judge_all(mutants: list[Mutant], tests: list[str], jobs: int) -> int:
    """Judge mutants; return how many are found."""
    jobs = max(1, min(jobs, len(mutants)))
    with tempfile.TemporaryDirectory() as folder, ThreadPoolExecutor(jobs) as pool:
        verdict = Judges(Path(folder), jobs, tests, len(mutants)).verdict
        return sum(pool.map(verdict, mutants))


def judge_changes(sampled: list[Mutant], tests: list[str], jobs: int) -> int:
    """Judge random changes, and print a table of them; return an exit status."""
    judged = [mutant for mutant in sampled if not changes.explanation(mutant)]
    found, explained = judge_all(judged, tests, jobs), len(sampled) - len(judged)
    alive = len(judged) - found
    for name, number in (
        ("changes", len(sampled)),
        ("killed", found),
        ("explained", explained),
        ("alive", alive),
    ):
        print(f"{name:10}{number:6}")
    return 1 if alive else 0


def main(argv: list[str] | None = None) -> int:
    parser = argparse.ArgumentParser(prog="mutants", description=__doc__.splitlines()[0])
    parser.add_argument("lab", choices=judges.JUDGES)
    parser.add_argument("--only", metavar="TEXT", default="", help="changes with this in the name")
    parser.add_argument("--sample", metavar="N", type=int, default=100, help="(default: 100)")
    parser.add_argument("--seed", metavar="N", type=int, default=0, help="(default: 0)")
    parser.add_argument("--jobs", type=int, default=os.cpu_count() or 1, help="how many at a time")
    args = parser.parse_args(argv)
    if args.sample < 1:
        parser.error("--sample must be at least 1")
    if not importlib.util.find_spec("cosmic_ray"):
        parser.error("needs cosmic-ray: pip install -r tests/mutants/requirements.txt")
    if wrong := changes.stale():
        parser.error("\n".join(wrong))
    sampled = changes.sample(changes.own_files(judges.number_of(args.lab)), args.sample, args.seed)
    sampled = [mutant for mutant in sampled if args.only in mutant.name]
    if not sampled:
        parser.error(f"no change of this sample has {args.only!r} in its FILE:LINE OPERATOR")
    return judge_changes(sampled, judges.tests_of(args.lab), args.jobs)


if __name__ == "__main__":
    sys.exit(main())
