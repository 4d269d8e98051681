"""Tell which marks belong to the assignment of a Moodle worksheet.

A student has another id in each assignment, so a submission's id names its assignment.
One lab can be in several, as when it has a retake.
"""

from collections.abc import Container

from labtools.catalog import LabId
from labtools.grading.submissions.exports import MOODLE
from labtools.grading.term.class_lists import ClassList, Line
from labtools.grading.term.record import NOTHING, Account, Term, Work


class Assignment:
    """The submissions that were handed in under the ids of a worksheet."""

    def __init__(
        self, rows: list[tuple[Line, Account]], handed_in: Container[tuple[Work, str]]
    ) -> None:
        self._handed_in = handed_in
        self.most: dict[LabId, float] = {}  # the points that each of its labs can bring
        for line, account in rows:
            for work in account.works:
                if self._came_in(work, line) and (work.content != NOTHING or work.override.points):
                    self.most[work.lab] = account.current[work.lab].result.most
        self._retaken: set[LabId] = set()
        for line, account in rows:
            for lab in account.current:
                ids = _ids(account, lab)
                if ids and ids[0] != line.student.id:
                    self._retaken.add(lab)

    def has(self, line: Line, account: Account, lab: LabId) -> bool:
        """Tell whether a student's mark in a lab belongs here.

        A submission without an id, such as an appeal's folder, belongs with the one before it.
        Points for a student who has handed in nothing belong to the lab's first assignment.
        """
        work = account.current[lab]
        if self._came_in(work, line):
            return True
        if ids := _ids(account, lab):
            return ids[-1] == line.student.id
        return work.content == NOTHING and lab not in self._retaken

    def _came_in(self, work: Work, line: Line) -> bool:
        # A submission that is handed in again unchanged keeps its first receipt.
        return work.receipt.id == line.student.id or (work, line.student.id) in self._handed_in


def labs_of_others(term: Term, sheet: ClassList | None) -> set[LabId]:
    """Return the labs that came through other assignments, if this one is known to have its own."""
    if not sheet or sheet.lms != MOODLE:
        return set()
    rows = [(line, term.accounts[line.account]) for line in sheet.lines]
    own = set(Assignment(rows, ()).most)
    assigned: set[LabId] = set()
    for _, account in rows:
        assigned.update(lab for lab in account.current if _ids(account, lab))
    return assigned - own if own else set()


def _ids(account: Account, lab: LabId) -> list[str]:
    return [work.receipt.id for work in account.works_on(lab) if work.receipt.id]
