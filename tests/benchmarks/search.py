"""The runs that `labs simulate` needs for each known bug: python -m tests.benchmarks.search

Each bug is searched from five first seeds, on two cores, for the default time at most. The tables
have the medians. Words choose the tables or the bugs with that text, such as "held out".
"""

import argparse
import functools
import math
import statistics
import sys
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from labtools.simulation.commands.options import SECONDS
from labtools.simulation.search.search import CannotSimulate, Search
from labtools.simulation.search.stopwatch import Stopwatch
from tests.benchmarks.processes import folder
from tests.simulation.bugs import Bug, all_bugs, design_bugs
from tests.simulation.planted import searching

STARTS = 1, 10_001, 20_001, 30_001, 40_001
CORES = 2
GOALS = {SECONDS: 90, 2: 50}  # by seconds: the share of OUR_TABLE that is found by then, in %
OUR_TABLE = "edits of our solutions"
TABLES = {
    OUR_TABLE: all_bugs,
    "other designs, tuned on": functools.partial(design_bugs, are_held_out=False),
    "other designs, held out": functools.partial(design_bugs, are_held_out=True),
}
COLUMNS = "{:>6} {:>8}  {}"


class Effort(NamedTuple):
    """What a search has needed. Both are infinite if it has found nothing."""

    runs: float = math.inf
    seconds: float = math.inf


def effort_from(search: Search, start: int) -> Effort:
    runs_before = search.tally.runs
    stopwatch = Stopwatch()
    found = search.find(start, lambda: stopwatch.read() < SECONDS)
    effort = Effort(search.tally.runs - runs_before, stopwatch.read())
    return effort if found else Effort()


def median_effort(bug: Bug, starts: Sequence[int]) -> Effort:
    efforts: list[Effort] = []
    with folder() as spare:
        try:
            with searching(bug.plant(spare), spare / "search", CORES) as search:
                for start in starts:
                    efforts.append(effort_from(search, start))
                    if efforts.count(Effort()) > len(starts) // 2:
                        return Effort()
        except CannotSimulate:
            return Effort()
    runs = statistics.median(effort.runs for effort in efforts)
    return Effort(runs, statistics.median(effort.seconds for effort in efforts))


def print_table(bugs: Iterable[Bug], starts: Sequence[int] = STARTS) -> list[Effort]:
    print(COLUMNS.format("runs", "seconds", "lab, source and bug"))
    efforts = []
    for bug in bugs:
        effort = median_effort(bug, starts)
        figures = ("-", "missed") if effort == Effort() else (effort.runs, f"{effort.seconds:.1f}")
        print(COLUMNS.format(*figures, bug), flush=True)
        efforts.append(effort)
    return efforts


@functools.cache
def whole_table(title: str) -> list[Effort]:
    return print_table(TABLES[title]())


def share_within(seconds: float, efforts: list[Effort]) -> float:
    """Return the share of these bugs that are found in this time, in %."""
    return 100 * sum(effort.seconds <= seconds for effort in efforts) / len(efforts)


def tables_with(text: str) -> dict[str, list[Bug]]:
    """Return the bugs with this text in their title or their table's; exit if there are none."""
    chosen = {
        title: [bug for bug in read_bugs() if text in title or text in str(bug)]
        for title, read_bugs in TABLES.items()
    }
    if not any(chosen.values()):
        sys.exit(f"No table and no bug has {text!r} in its title.")
    return {title: bugs for title, bugs in chosen.items() if bugs}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("words", nargs="*")
    parser.add_argument("--quick", action="store_true", help="search only from seed 1")
    args = parser.parse_args()
    for title, bugs in tables_with(" ".join(args.words)).items():
        efforts = print_table(bugs, STARTS[:1] if args.quick else STARTS)
        for seconds in GOALS:
            share = share_within(seconds, efforts)
            print(f"{title}: {share:.0f} % of {len(bugs)} bugs are found within {seconds} s")


if __name__ == "__main__":
    main()
