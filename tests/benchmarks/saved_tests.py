"""How many findings of a search does "Save as test" turn into a test that needs no seed?

python -m tests.benchmarks.saved_tests

Each bug is searched for and shrunk as `labs simulate --runs 150` does. Its saved test must then
fail with the same rule, and pass on the program without the bug.

A test either lists the actions that lead to the bug, or repeats the run of a seed. A list of
actions is better, since it is more likely to still reach the bug after an edit of the program.
"""

import contextlib
import io
import statistics
import tempfile
from functools import partial
from pathlib import Path
from typing import NamedTuple

from labtools.simulation.commands.options import faults_as_text
from labtools.simulation.commands.preparing import prepare
from labtools.simulation.page.history import History
from labtools.simulation.scripting import source
from labtools.simulation.scripting.player import Player
from labtools.simulation.search import fixed_search
from labtools.simulation.search.search import CannotSimulate, Search
from labtools.simulation.search.workers import Workers
from tests.simulation.bugs import all_bugs, design_bugs
from tests.simulation.stepped import function_in

RUNS = 150


class Saved(NamedTuple):
    actions: int  # 0 if it needs its seed
    fails: bool
    passes_when_mended: bool


def failure_of(text):
    """Run a saved test; return its error, if it has one."""
    test = function_in(text)
    try:
        with contextlib.redirect_stdout(io.StringIO()):
            test()
    except AssertionError as error:
        return str(error)
    return ""


def saved_test_of(bug, spare):
    for name in "wrong", "right", "work":
        (spare / name).mkdir()
    wrong = bug.plant(spare / "wrong")
    right = bug.plant_original(spare / "right")
    lab = prepare(wrong, spare / "work")
    with Workers(1, spare / "work", partial(Player, lab)) as workers:
        search = Search(workers, lab)
        if not (found := fixed_search.find(search, 1, RUNS)):
            return None
        result = search.play(fixed_search.shrink(search, found).plan)
        script = History(workers, result.plan, result.seconds).script()

    def failure_in(folder):
        seed = {"seed": str(result.plan.seed), "faults": faults_as_text(result.plan)}
        return failure_of(source.source_of(script, {"folder": str(folder), **seed}, lab.methods))

    actions = 0 if script.plan.has_seed else len(script.actions)
    return Saved(actions, result.rule in failure_in(wrong), not failure_in(right))


def main():
    groups = {
        "held out": design_bugs(are_held_out=True),
        "other designs": design_bugs(are_held_out=False),
        "our solutions": [bug for bug in all_bugs() if bug.source == "cases"],
    }
    for name, bugs in groups.items():
        tests = []
        for bug in bugs:
            # A bug that floods the simulation with threads has no finding.
            with tempfile.TemporaryDirectory() as spare, contextlib.suppress(CannotSimulate):
                tests += filter(None, [saved_test_of(bug, Path(spare))])
        lengths = [test.actions for test in tests if test.actions]
        right = sum(test.fails and test.passes_when_mended for test in tests)
        print(
            f"{name}: {len(tests)} findings; {right} fail, and pass when mended; {len(lengths)}"
            f" need no seed, with a median of {statistics.median(lengths or [0]):g} actions",
            flush=True,
        )


if __name__ == "__main__":
    main()
