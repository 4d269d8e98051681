"""`labs grade` of each tree. One process serves all its runs, since imports take longest."""

import contextlib
import json
import os
import subprocess
import sys
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path

from labtools.catalog import ROOT
from tests.support.releases import since, unpacked

V1_11 = "1.11.0"
TODAY = "this tree"


@dataclass(frozen=True)
class Grader:
    process: subprocess.Popen

    def run_words(self, words: list[str], course: Path) -> tuple[int, str]:
        """Return the exit status of `labs grade` with these arguments, and all that it prints."""
        print(json.dumps([str(course), words]), file=self.process.stdin, flush=True)
        status, said = json.loads(self.process.stdout.readline())
        return status, said


@contextlib.contextmanager
def started(releases: Iterable[str]) -> Iterator[dict[str, Grader]]:
    """Yield the graders of the releases and of this tree, by name."""
    trees = {release: unpacked(since(release)[0]) for release in releases} | {TODAY: ROOT}
    with contextlib.ExitStack() as stack:
        graders = {}
        for name, tree in trees.items():
            process = subprocess.Popen(
                [sys.executable, Path(__file__).with_name("worker.py")],
                env=os.environ | {"PYTHONPATH": str(tree)},
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                text=True,
            )
            stack.enter_context(process)
            stack.callback(process.kill)
            graders[name] = Grader(process)
        yield graders
