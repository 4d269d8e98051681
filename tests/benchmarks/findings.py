"""How good the finding for each known bug is: python -m tests.benchmarks.findings

Each bug is searched from seed 1, on two cores. A row has the faults that shrinking has left, the
seconds from the failing run to the screen, whether that screen shows a line that the bug has
changed, and whether it stays the same when Raft's variables get meaningless names. Words choose
the tables or the bugs with that text, such as "held out", or "edits" for those in our solutions.

A screen also shows the line if it has one next to a line that the bug has deleted. Whether a reader
recognises the bug there is not measured. For the meaningless names the failing run is repeated, and
the screen may then differ in those names alone. Shrinking has a time limit, so the screens and the
counts can differ between runs of the benchmark.

The weights that rank the lines were chosen on the bugs in our solutions. Of the held-out bugs we
looked at the total during tuning, but not at the screens.
"""

import difflib
import re
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from labtools.simulation.commands.options import SECONDS
from labtools.simulation.search.search import CannotSimulate
from labtools.simulation.search.shrinking import simplify
from labtools.simulation.search.stopwatch import Stopwatch
from tests.benchmarks.processes import folder
from tests.benchmarks.search import CORES, tables_with
from tests.simulation.bugs import Bug
from tests.simulation.planted import keeps_its_screen, searching

MOST_FAULTS = 6
MOST_SECONDS = 10
COLUMNS = "{:>6} {:>8} {:>5} {:>8}  {}"


class Quality(NamedTuple):
    faults: int
    seconds: float
    shows_bug: bool
    ignores_names: bool


def code_of(path: Path) -> dict[int, str]:
    """Return the lines of a file that have code, by their numbers."""
    lines = path.read_text("utf-8").splitlines() if path.exists() else []
    stripped = (line.strip() for line in lines)
    return {number: line for number, line in enumerate(stripped, 1) if line[:1] not in ("", "#")}


def changed_lines(right: Path, wrong: Path) -> Iterator[tuple[int, str]]:
    """Yield the new lines of a program, and those on both sides of a deleted one."""
    for path in wrong.glob("*.py"):
        old = code_of(right / path.name)
        new = code_of(path)
        matcher = difflib.SequenceMatcher(None, [*old.values()], [*new.values()], autojunk=False)
        for change, _, _, start, end in matcher.get_opcodes():
            margin = 1 if change == "delete" else 0
            if change != "equal":
                yield from [*new.items()][max(start - margin, 0) : end + margin]


def shows_any(rows: list[str], lines: Iterator[tuple[int, str]]) -> bool:
    screen = "\n".join(rows)
    patterns = (
        rf"\b{number}( in [\w<>]+:?)?\s+{re.escape(text.partition('  #')[0][:20])}"
        for number, text in lines
    )
    return any(re.search(pattern, screen) for pattern in patterns)


def quality_of(bug: Bug, spare: Path) -> Quality | None:
    """Return None if a search of the default length does not find the bug."""
    wrong = bug.plant(spare)
    with searching(wrong, spare / "search", CORES) as search:
        stopwatch = Stopwatch()
        found = search.find(1, lambda: stopwatch.read() < SECONDS)
        if not found:
            return None
        began = time.monotonic()  # The stopwatch counts at most 1 s between two readings.
        shown = search.show(simplify(search, found).plan)
        seconds = time.monotonic() - began
    right = bug.plant_original(spare / "original")
    shows_bug = shows_any(shown.rows, changed_lines(right, wrong))
    ignores_names = keeps_its_screen(shown, wrong, spare / "second", bug.program)
    return Quality(len(shown.faults), seconds, shows_bug, ignores_names)


def print_table(bugs: list[Bug]) -> list[Quality]:
    print(COLUMNS.format("faults", "seconds", "line", "renamed", "lab, source and bug"))
    qualities = []
    for bug in bugs:
        try:
            with folder() as spare:
                quality = quality_of(bug, spare)
        except CannotSimulate:
            quality = None
        figures = "-", "missed", "-", "-"
        if quality:
            qualities.append(quality)
            line = "yes" if quality.shows_bug else "no"
            renamed = "same" if quality.ignores_names else "DIFFERS"
            figures = str(quality.faults), f"{quality.seconds:.1f}", line, renamed
        print(COLUMNS.format(*figures, bug), flush=True)
    return qualities


def print_summary(title: str, qualities: list[Quality]) -> None:
    fast = [quality for quality in qualities if quality.seconds <= MOST_SECONDS]
    simple = sum(quality.faults <= MOST_FAULTS for quality in fast)
    shown = sum(quality.shows_bug for quality in qualities)
    same = sum(quality.ignores_names for quality in qualities)
    print(f"{title}: of {len(qualities)} findings,")
    print(f"{simple} have at most {MOST_FAULTS} faults within {MOST_SECONDS} s (goal: 90 %)")
    print(f"{shown} show a changed line, or one next to a deleted line")
    print(f"{same} keep their screen when the variables are renamed (goal: all)")


def main(text: str = "") -> None:
    for title, bugs in tables_with(text).items():
        print_summary(title, print_table(bugs))


if __name__ == "__main__":
    main(" ".join(sys.argv[1:]))
