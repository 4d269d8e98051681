"""The runs that find nine in ten of the known bugs: python -m tests.benchmarks.enough_runs

That number is `MEASURED_RUNS` in commands/options.py. A search that finds nothing says which share
of the held-out bugs so many runs find.

Each bug is searched from seed 1 on one core, so the result does not depend on the machine. The
limit rises in steps of 100 runs until enough bugs are found, since a bug that is never found would
take all the time. The tool was tuned on most of the known bugs.
"""

import itertools
from typing import NamedTuple

from labtools.simulation.search import fixed_search
from labtools.simulation.search.search import CannotSimulate
from tests.benchmarks.processes import folder
from tests.benchmarks.search import TABLES
from tests.simulation.bugs import Bug
from tests.simulation.planted import searching

SHARE = 0.9
STEP = 100  # runs


class Case(NamedTuple):
    table: str
    bug: Bug


def is_found(bug: Bug, first_seed: int) -> bool:
    with folder() as spare:
        try:
            with searching(bug.plant(spare), spare / "search") as search:
                return fixed_search.find(search, first_seed, STEP) is not None
        except CannotSimulate:
            return False


def print_shares(runs: int, cases: list[Case], missed: list[Case]) -> None:
    print(f"{runs} runs find {len(cases) - len(missed)} of {len(cases)} bugs:")
    for table in TABLES:
        total = sum(case.table == table for case in cases)
        found = total - sum(case.table == table for case in missed)
        print(f"  {found} of {total} in {table}", flush=True)


def main() -> None:
    cases = [Case(table, bug) for table, read_bugs in TABLES.items() for bug in read_bugs()]
    missed = cases
    for runs in itertools.count(STEP, STEP):
        missed = [case for case in missed if not is_found(case.bug, runs - STEP + 1)]
        print_shares(runs, cases, missed)
        if len(missed) <= (1 - SHARE) * len(cases):
            return


if __name__ == "__main__":
    main()
