"""A roster that is being filled in, and what the teacher must know about the result."""

import time
from collections.abc import Iterator

from labtools.catalog import LabId, label, slug
from labtools.common.words import number, some
from labtools.semester.gradebook.cells import Cell, Export, Verdict
from labtools.semester.inputs.class_lists import ClassList, Line, number_in
from labtools.semester.storage.record import Run, Semester, Work
from labtools.semester.storage.undone import Undone


class Filling:
    def __init__(self, semester: Semester, run: Run, sheet: ClassList) -> None:
        self.run = run
        self.sheet = sheet
        self.table = sheet.table
        self.rows = [(line, semester.accounts[line.account]) for line in sheet.lines]
        self.export = Export(sheet, time.time(), Undone(semester))
        self.facts: list[str] = []  # what was filled in
        self.doubts: list[str] = []  # for the teacher to review
        self.is_complete = True  # each mark of this run's labs has found its cell
        self.kept: list[str] = []  # the grades of tutors that differ from ours
        self.held: list[str] = []  # those beside which our mark is new
        self.outdated: list[Line] = []  # whose marks need a new roster
        self.to_clear: list[Line] = []  # whose grades an import cannot take back

    def out_of(self, work: Work) -> float:
        """Return the points of which a grade is a share. For a resit, these are the class's."""
        of_class = 0 if work.has_own_scale else self.run.out_of.get((work.download, work.lab))
        return of_class or work.result.most

    def cells(self, lab: LabId, column: int, maximum: float | None = None) -> Iterator[Cell]:
        """Yield the cells of a column that has one lab."""
        name = f"{self.sheet.lms} {slug(lab)}".strip()
        for line, account in self.rows:
            work = account.current.get(lab)
            most = {lab: self.out_of(work)} if work else {}
            yield Cell(self.export, line, column, account, name, most, maximum)

    def decide(self, cell: Cell, is_due: bool = True) -> str | None:
        """Return the new text of a cell, or None to leave it alone."""
        name = cell.line.student.name
        grade = number(cell.grade)
        labs = named([mark.lab.lab for mark in cell.marks])
        verdict = cell.verdict
        if verdict == Verdict.OVERRIDDEN:
            self.doubts.append(
                f"{name} has {cell.by_hand} in {labs}, which is not from this grader: your "
                f"override makes it {grade}"
            )
        elif verdict == Verdict.OURS:
            if cell.has_earlier_grade and number_in(cell.text) != cell.grade:
                earlier = f"the earlier mark {cell.text} in {labs}"
                self.doubts.append(f"{name} has {earlier}: the import replaces it by {grade}")
        else:
            both = f"{name} has {cell.by_hand} in {labs}, and would get {grade}"
            if verdict == Verdict.HELD:
                self.held.append(both)
            elif verdict == Verdict.KEPT and is_due:
                self.kept.append(both)
            return cell.leave_out()
        cell.export()
        return grade

    def holds(self) -> Iterator[str]:
        """Yield what to do for the marks that the gradebook lacks."""
        file = self.sheet.path.name
        lms = self.sheet.lms
        if self.held:
            yield (
                "these new marks are held, since a person has entered another grade: "
                f"{'; '.join(self.held)}. To take the new mark, empty its cell in {file}; to keep "
                "the grade, write a new comment on that lab in the overrides"
            )
        if self.outdated:
            yield (
                f"the marks of {with_ids(self.outdated)} are held, since {file} does not show what "
                f"{lms} has got since an earlier run: give a new export as --roster"
            )
        if self.to_clear:
            yield (
                f"the grades of {with_ids(self.to_clear)} are held in {lms}, though their run was "
                "taken back: clear them there, since an import cannot"
            )


def with_ids(lines: list[Line]) -> str:
    """Return students' names and ids. With anonymous marking, only the id tells them apart."""
    names = (f"{line.student.name} ({line.student.id})" for line in lines)
    return some(list(dict.fromkeys(names)))


def scaling(most: float, maximum: float) -> str:
    return f", scaled from {number(most)} to {number(maximum)} points" if most != maximum else ""


def named(labs: list[LabId]) -> str:
    return " + ".join(f"lab {label(lab)}" for lab in labs)
