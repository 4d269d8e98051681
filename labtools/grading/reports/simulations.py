"""The results of `labs grade --simulate` in words, for one student."""

import textwrap

from labtools.catalog import label
from labtools.common.words import counted, listed
from labtools.datatypes.results import LabResult
from labtools.datatypes.simulations import Simulation
from labtools.grading.reports.words import shorten

TITLE = "Simulation (costs no points)"
_WIDTH = 100  # of a finding's screen


def verdict(simulation: Simulation) -> str:
    """Return a result in one line."""
    if simulation.obstacle:
        return shorten(f"not simulated: {' '.join(simulation.obstacle.split())}")
    if simulation.rule:  # By itself, a rule such as "No deadlock" would read as good news.
        return shorten(f"broken rule: {simulation.rule}")
    nothing = f"nothing in {counted(simulation.runs, 'run')}"
    if simulation.ignored:
        rules = counted(len(simulation.ignored), "rule")
        return f"{nothing}, ignoring {rules} that the checks have seen broken"
    return nothing


def tone(simulation: Simulation | None) -> str:
    """Return the class that colours a result on a page."""
    if not simulation or simulation.obstacle:
        return "odd"
    if simulation.rule:
        return "bad"
    return "odd" if simulation.ignored else "good"


def screen(simulation: Simulation) -> str:
    """Return a result in full, much as `labs simulate` prints it."""
    runs = counted(simulation.runs, "run")
    if not simulation.is_final:
        text = f"The grader could not finish its search: {simulation.obstacle}"
    elif simulation.obstacle:
        text = f"This program was not simulated: {simulation.obstacle}"
    elif simulation.rule:
        text = f"FAIL  {simulation.rule}, after {runs}\n\n{simulation.screen}"
    else:
        text = f"Nothing found in {runs}. That proves nothing: a rarer bug needs more runs."
    remarks = [textwrap.fill(remark, _WIDTH) for remark in simulation.remarks]
    return "\n\n".join([text, *remarks])


def beside_the_checks(simulation: Simulation) -> str:
    """Say how a finding relates to the results of the checks."""
    text = "A bug of timing shows only in some runs, so a check of the same rule may have passed."
    if simulation.ignored:
        rules = listed([f'"{rule}"' for rule in simulation.ignored])
        text += f" The search has ignored what the checks have seen broken: {rules}."
    return text


def to_repeat(lab: LabResult, simulation: Simulation) -> str:
    """Return the command that gives the same result in the lab's folder, if there is one."""
    if simulation.seed:
        options = [f"--seed {simulation.seed}", f"--faults {simulation.faults}"]
    elif simulation.runs:
        options = [f"--runs {simulation.runs}"]
    else:
        return ""
    options += [f'--ignore "{rule}"' for rule in simulation.ignored]
    return " ".join([f"labs simulate . --lab {label(lab.lab)}", *options])


def where_to_repeat(simulation: Simulation) -> str:
    """Say what that command needs. An older kit lacks its options, or plays another run."""
    return f"in the lab's folder, with the kit of release {simulation.release} (see labs --version)"
