"""The program that `labs grade --simulate` starts in its sandbox: FOLDER LAB SERVER RUNS RULE...

It searches as `labs simulate FOLDER --lab LAB --runs RUNS` does, with `--ignore` for each RULE, but
always by the task's times and names. It prints the result as one line of JSON. SERVER is the script
that the checks have run. See grading/runner/simulating.py.
"""

import json
import os
import sys
import tempfile
from dataclasses import asdict
from functools import partial
from pathlib import Path
from typing import TextIO

from labtools.datatypes.simulations import Simulation
from labtools.lab_folder import NotRunnable
from labtools.simulation.commands import scope
from labtools.simulation.commands.options import faults_as_text
from labtools.simulation.commands.preparing import prepare
from labtools.simulation.judging import old_state
from labtools.simulation.search import fixed_search
from labtools.simulation.search.runner import Runner
from labtools.simulation.search.search import CannotSimulate, Search
from labtools.simulation.search.shrinking import GIVEN_UP
from labtools.simulation.search.workers import JobFailed, Workers


def _result_of(search: Search, runs: int) -> Simulation:
    found = fixed_search.find(search, 1, runs)
    if not found:
        gaps = old_state.remark(search.habits), scope.remark_on_timers(search)
        remarks = [*gaps, *search.tally.all_remarks()]
        return Simulation(runs=search.tally.runs, remarks=list(filter(None, remarks)))
    simple = fixed_search.shrink(search, found)
    shown = search.show_finding(simple.plan)
    return Simulation(
        runs=search.tally.runs,
        rule=shown.rule,
        screen="\n".join(shown.rows),
        seed=str(shown.plan.seed),
        faults=faults_as_text(shown.plan, shown.mask),
        remarks=[GIVEN_UP] if simple.has_given_up else [],
    )


def _simulate(folder: Path, name: str, server: str, runs: int, ignored: list[str]) -> Simulation:
    spare = Path(tempfile.mkdtemp())  # The grader removes it with the sandbox.
    try:
        lab = prepare(folder, spare, name, is_fitted=False)
        if not (lab.home / lab.script).samefile(folder / server):
            return Simulation(obstacle=f"it would run {lab.script}, but {server} was graded")
        with Workers(1, spare, partial(Runner, lab)) as workers:
            return _result_of(Search(workers, lab, ignored), runs)
    except NotRunnable as error:
        return Simulation(obstacle=str(error))
    except CannotSimulate as error:
        if not error.plan:
            return Simulation(obstacle=str(error))
        faults = faults_as_text(error.plan)
        return Simulation(obstacle=str(error), seed=str(error.plan.seed), faults=faults)
    except JobFailed as error:
        exception = str(error).splitlines()[-1]
        return Simulation(obstacle=f"the simulation itself has failed with {exception}")


def _reserve_stdout() -> TextIO:
    """Return a stream to the grader that the worker, and so the student's program, lacks."""
    reserved = os.dup(sys.stdout.fileno())
    os.dup2(sys.stderr.fileno(), sys.stdout.fileno())
    return open(reserved, "w", encoding="utf-8")


def main() -> None:
    folder, name, server, runs, *ignored = sys.argv[1:]
    with _reserve_stdout() as to_grader:
        simulation = _simulate(Path(folder), name, server, int(runs), ignored)
        print(json.dumps(asdict(simulation)), file=to_grader)


if __name__ == "__main__":
    main()
