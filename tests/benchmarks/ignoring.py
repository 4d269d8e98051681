"""Does `labs simulate --ignore` find a second bug, and keep quiet about the first?

python -m tests.benchmarks.ignoring

It takes the bugs of the held-out designs that a search finds within 100 runs. Each is searched
again with its rule ignored. Alone, it should give no finding. Together with another such bug of its
design that breaks another rule, it should give the finding of that bug.
"""

import itertools
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from labtools.simulation.search import fixed_search
from labtools.simulation.search.search import CannotSimulate
from tests.designs import catalog
from tests.designs.catalog import Program
from tests.simulation.planted import searching

RUNS = 100
CORES = 2


def broken_rule(bug: Program, ignored: str = "", other: Program | None = None) -> str:
    """Return what a search finds in a program with one bug, or two."""
    with tempfile.TemporaryDirectory() as spare:
        folder = bug.plant(Path(spare), other.edits if other else ())
        with searching(folder, Path(spare, "search"), ignored=filter(None, [ignored])) as search:
            try:
                found = fixed_search.find(search, 1, RUNS)
            except CannotSimulate:
                found = None
    rule = found.rule if found else ""
    print(f"{bug}, {other or 'alone'}, ignoring {ignored or 'nothing'}: {rule or '-'}", flush=True)
    return rule


def main() -> None:
    bugs = [bug for design in catalog.HELD_OUT for bug in catalog.bugs_of(design)]
    with ThreadPoolExecutor(CORES) as executor:
        rules = dict(zip(map(str, bugs), executor.map(broken_rule, bugs), strict=True))
        found = [bug for bug in bugs if rules[str(bug)]]
        pairs = [
            (first, second)
            for first, second in itertools.permutations(found, 2)
            if first.design == second.design and rules[str(first)] != rules[str(second)]
        ]
        alone = [executor.submit(broken_rule, bug, rules[str(bug)]) for bug in found]
        together = [
            executor.submit(broken_rule, first, rules[str(first)], second)
            for first, second in pairs
        ]
    quiet = sum(not search.result() for search in alone)
    print(f"With its rule ignored, {quiet} of {len(found)} bugs give no other finding.")
    hits = 0
    for (_, second), search in zip(pairs, together, strict=True):
        hits += search.result() == rules[str(second)]
    print(f"In {hits} of {len(pairs)} pairs, the search finds the rule of the second bug.")


if __name__ == "__main__":
    main()
