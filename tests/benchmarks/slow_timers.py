"""What a search finds in programs with slow timers: python -m tests.benchmarks.slow_timers

By default the held-out bugs get an election timeout of 3 to 6 s and a heartbeat every 0.5 s. The
deadlines of their calls stay as they are. The faults are stretched to fit, as in `labs simulate`.
Each bug is searched from seed 1 on one core, so only the times depend on the machine.

We knew one of these bugs when we chose the limit on the size of a stretched run, so it is not
strictly held out here. The search misses that bug.
"""

import argparse
import time

from labtools.simulation.commands.options import MEASURED_RUNS
from labtools.simulation.search import fixed_search
from labtools.simulation.search.search import CannotSimulate
from tests.benchmarks.processes import folder
from tests.simulation.bugs import Bug, design_bugs
from tests.simulation.planted import searching
from tests.simulation.slowed import slow_down


def parse_args() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--timeouts", type=int, default=20, help="times as long as the task's (%(default)s)")
    add("--heartbeats", type=int, default=10, help="times as far apart (%(default)s)")
    add("--runs", type=int, default=MEASURED_RUNS, help="for each bug (%(default)s)")
    add("--tuned", action="store_true", help="search the designs that are not held out")
    add("--unfitted", action="store_true", help="stretch no fault, as in labs grade --simulate")
    return parser.parse_args()


def is_found(bug: Bug, args: argparse.Namespace) -> bool:
    with folder() as spare:
        program = slow_down(bug.plant(spare), args.timeouts, args.heartbeats)
        with searching(program, spare / "search", is_fitted=not args.unfitted) as search:
            began = time.monotonic()
            try:
                found = fixed_search.find(search, 1, args.runs)
            except CannotSimulate as error:
                print(f"{bug}: no verdict, since {error}", flush=True)
                return False
            seconds = time.monotonic() - began
    effort = f"{search.tally.runs} runs, {seconds:.0f} s, stretch {search.stretch}"
    print(f"{bug} ({effort}): {found.rule if found else 'missed'}", flush=True)
    return found is not None


def main() -> None:
    args = parse_args()
    bugs = design_bugs(are_held_out=not args.tuned)
    count = sum(is_found(bug, args) for bug in bugs)
    print(f"{args.runs} runs find {count} of {len(bugs)} bugs.")


if __name__ == "__main__":
    main()
