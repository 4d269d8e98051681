"""The results of `labs grade --simulate` in words, for the class."""

from collections import Counter
from dataclasses import dataclass, field

from labtools.catalog import LabId
from labtools.common.words import counted
from labtools.datatypes.simulations import Simulation
from labtools.grading.marks import Sheet
from labtools.grading.reports.simulations import verdict
from labtools.semester.recorded_marks.sheets import labs_of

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
