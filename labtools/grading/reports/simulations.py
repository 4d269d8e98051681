"""The results of `labs grade --simulate` in words, for one student and for the class."""

import textwrap
from collections import Counter
from dataclasses import dataclass, field

from labtools.catalog import LabId, label
from labtools.common.words import counted, listed
from labtools.datatypes.results import LabResult
from labtools.datatypes.simulations import Simulation
from labtools.grading.reports.marks import Sheet, labs_of
from labtools.grading.reports.words import shorten

TITLE = "Simulation (costs no points)"
_WIDTH = 100  # of a finding's screen
_NOT_ASKED = Simulation(obstacle="graded without --simulate")


@dataclass
class ClassSummary:
    """What the searches of one lab have found in the class."""

    simulated: int = 0  # submissions
    not_simulated: int = 0
    broken_off: int = 0  # of those
    broken: Counter[str] = field(default_factory=Counter)  # the submissions, by rule
    with_ignored_rules: int = 0  # of the simulated submissions

    def add(self, simulation: Simulation) -> None:
        if simulation.obstacle:
            self.not_simulated += 1
            self.broken_off += not simulation.is_final
            return
        self.simulated += 1
        self.with_ignored_rules += bool(simulation.ignored)
        if simulation.rule:
            # What follows a colon, such as the place of an exception, is each program's own.
            rule, _, _ = simulation.rule.partition(":")
            self.broken[rule] += 1

    def describe(self) -> str:
        share = f"{self.broken.total()} of {counted(self.simulated, 'submission')}"
        if self.with_ignored_rules:  # "A bug in 0" would deny the bugs that the checks have seen.
            ignored = "the search has ignored what the checks have seen broken"
            text = f"a further bug in {share} (in {self.with_ignored_rules}, {ignored})"
        else:
            text = f"a bug in {share}"
        if self.not_simulated:
            text += f"; {self.not_simulated} more not simulated"
        if self.broken_off:
            text += f", of which the next run with --simulate tries {self.broken_off} again"
        return text


def of_class(sheets: list[Sheet]) -> dict[LabId, ClassSummary]:
    """Return a summary of each lab in which some submission was searched."""
    summaries = {}
    for lab in labs_of(sheets):
        results = [simulation for sheet in sheets if (simulation := of_student(sheet, lab))]
        if any(simulation is not _NOT_ASKED for simulation in results):
            summaries[lab] = ClassSummary()
            for simulation in results:
                summaries[lab].add(simulation)
    return summaries


def of_student(sheet: Sheet, lab: LabId) -> Simulation | None:
    """Return a student's result for the teacher's column; None if there is no such lab."""
    mark = sheet.marks.get(lab)
    if not mark or not mark.lab.has_run:
        return None
    return mark.lab.simulation or _NOT_ASKED


def cell(sheet: Sheet, lab: LabId) -> str:
    simulation = of_student(sheet, lab)
    return verdict(simulation) if simulation else ""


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
