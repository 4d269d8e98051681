"""A roster that is being filled in, and what the teacher must know about the result."""

import time
from collections import defaultdict
from collections.abc import Iterable, Iterator

from labtools.catalog import LabId
from labtools.common.words import number, some, with_commands
from labtools.semester.gradebook import differences
from labtools.semester.gradebook.cells import Cell, Place, Verdict
from labtools.semester.inputs.class_lists import ClassList, Line
from labtools.semester.overrides.advice import Advice
from labtools.semester.reports.review import Reason
from labtools.semester.storage.exported import Exported, Sent
from labtools.semester.storage.record import Account, Run, Semester, Work

NOT_OURS = "EX", "N/A"  # the cells of a student who is excused or was not assigned
_HOUR = 3600  # s


class Filling:
    def __init__(self, semester: Semester, run: Run, sheet: ClassList, advice: Advice) -> None:
        self.run = run
        self.sheet = sheet
        self.table = sheet.table
        self.rows = [(line, semester.accounts[line.account]) for line in sheet.lines]
        self.in_download = {work for work, _ in run.handed_in}
        self.exported = Exported(semester)
        self.date = time.time()
        self.facts: list[str] = []  # what was filled in
        self.doubts: list[str] = []  # for the teacher to review
        self.is_complete = True  # each mark of this run's labs has found its cell
        self.is_outdated = False
        self.differences: dict[str, list[Reason]] = defaultdict(list)  # by student
        self.withheld: set[str] = set()  # the students whose reports would name another grade
        self._advice = advice
        self._may_resend = False

    def of_class(self, lab: LabId) -> float:
        """Return the points that a lab has in the class's rubric."""
        return self.run.out_of.get(("", lab), 0)

    def out_of(self, account: Account, lab: LabId) -> float:
        """Return the points of which a grade is a share. For a resit, these are the class's."""
        work = account.current.get(lab)
        return work.result.most if work and not self.is_resit(work) else self.of_class(lab)

    def is_resit(self, work: Work) -> bool:
        """Tell whether a submission counts out of the class's points, and not of its own."""
        return bool(self.run.out_of.get((work.download, work.lab))) and not work.has_own_scale

    def cell(self, place: Place) -> Cell:
        return Cell(self.sheet, place, self.exported.of(place.name))

    def check_date(self, cells: Iterable[Cell]) -> None:
        """Note if the LMS's roster is too old to show what has become of its last gradebook."""
        is_old = self.date - self.sheet.date > _HOUR
        self.is_outdated = is_old and any(cell.since_download for cell in cells)
        if self.is_outdated:
            self.table = self.table[:1]

    def decide(self, cell: Cell, is_locked: bool = False) -> bool:
        """Tell whether a cell gets our grade, which then counts as exported."""
        verdict = cell.verdict
        if verdict == Verdict.NO_MARK:
            return False
        is_resent = verdict == Verdict.MISSED and self.run.resend
        replaces_another = verdict == Verdict.OVERRIDDEN or is_resent
        is_wanted = verdict == Verdict.OURS or replaces_another
        if not is_wanted or (is_locked and cell.value != cell.grade):
            self._leave(cell, is_locked)
            return False
        if replaces_another:
            self.differences[cell.place.account.name].append(differences.replaced(cell))
        if not is_locked or not cell.needs_import:
            self._list(cell)
        return not is_locked

    def _leave(self, cell: Cell, is_locked: bool) -> None:
        name = cell.place.account.name
        is_due = not cell.place.most.keys().isdisjoint(self.run.due)
        if is_due:
            self.withheld.add(name)
        if cell.verdict != Verdict.KEPT:
            hold = differences.held(cell, self.sheet, self._advice, is_locked)
            self.differences[name].append(hold)
            self._may_resend |= cell.verdict == Verdict.MISSED and not is_locked
        elif is_due:
            self.differences[name].append(differences.kept(cell, self._advice))

    def _list(self, cell: Cell) -> None:
        student = cell.place.account.name
        if cell.needs_import and cell.since_download[-1:] != [cell.grade]:
            self.exported.add(cell.place.name, Sent(self.date, cell.grade, student))
        elif not cell.needs_import and cell.is_new:
            date = min(self.sheet.date, self.date)
            self.exported.add(cell.place.name, Sent(date, cell.grade, student))

    def holds(self) -> Iterator[str]:
        """Yield the commands that release the marks of many students."""
        command = self.run.command
        if self._may_resend:
            text = "if you have not imported the last gradebook, fill in its held marks again with:"
            yield with_commands(text, [f"{command} --resend"])
        if not self.is_outdated:
            return
        file = self.sheet.path
        text = (
            f"all marks are held, since {file.name} is over an hour old, and grades have gone out "
            f"since then. Download it from {self.sheet.lms} again, save it as"
        )
        if "roster" in self.run.remembered:
            yield with_commands(f"{text} new.csv, and run:", [f"{command} --roster new.csv"])
        else:
            yield with_commands(f"{text} {file}, and run:", [command])


def with_ids(lines: list[Line]) -> str:
    """Return students' names and ids. With anonymous marking, only the id tells them apart."""
    names = (f"{line.student.name} ({line.student.id})" for line in lines)
    return some(list(dict.fromkeys(names)))


def scaling(most: float, maximum: float) -> str:
    return f", scaled from {number(most)} to {number(maximum)} points" if most != maximum else ""
