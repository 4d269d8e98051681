"""Decide whether a cell of a roster gets our grade.

The grader never learns whether a gradebook was imported. It knows only the grades that it has
exported or found right. A cell's *last grade* is the last of them before the roster's download.
"""

import re
from collections.abc import Container
from dataclasses import dataclass
from enum import Enum, auto

from labtools.catalog import LabId
from labtools.grading.marks import WHOLE_LAB, Mark
from labtools.semester.inputs.class_lists import ClassList, Line, number_in
from labtools.semester.inputs.exports import MOODLE
from labtools.semester.recorded_marks.sheets import are_final
from labtools.semester.storage.exported import Sent
from labtools.semester.storage.record import Account

_EMPTY = re.compile(r"\W*")  # such as a dash


class Verdict(Enum):
    NO_MARK = auto()
    OURS = auto()  # The cell is empty, or shows its last grade or today's.
    OVERRIDDEN = auto()  # The teacher's points for the whole lab replace another grade.
    KEPT = auto()  # A person has changed the grade, and our mark is as before.
    # The others are held.
    MISSED = auto()  # An import was missed, or a person has changed the grade back.
    IN_THE_WAY = auto()  # of a new mark is a person's grade
    TAKEN_BACK = auto()  # It shows its last grade, but there is no mark any more.


def final_marks(account: Account, labs: Container[LabId]) -> list[Mark]:
    """Return a student's marks in some labs; none unless they can be released."""
    marks = [account.mark(lab) for lab in account.current if lab in labs]
    return marks if are_final(marks) else []


@dataclass
class Place:
    """Where a student's grade is in a roster, and what adds up to it."""

    line: Line
    account: Account
    column: int
    name: str  # under which its grades are listed
    most: dict[LabId, float]  # its labs, with the points that each counts out of
    maximum: float | None = None  # the grade for all these points, if the roster has a scale


class Cell:
    """One cell of a roster, with the grades that are listed for it."""

    def __init__(self, sheet: ClassList, place: Place, listed: list[Sent]) -> None:
        self.place = place
        self._is_cut_to_maximum = sheet.lms == MOODLE  # It skips a higher grade.
        self.text = place.line.cells[place.column].strip()
        self.is_empty = bool(_EMPTY.fullmatch(self.text))
        value = number_in(self.text)
        self.value = value and round(value, 2)
        self.marks = final_marks(place.account, place.most)
        self.most = sum(place.most.values())
        self.grade = self._scaled(sum(mark.score for mark in self.marks), self.most)
        listed = sorted([*self._unlisted(), *listed], key=lambda sent: sent.date)
        self._ours = [sent.grade for sent in listed]
        self._last = [sent.grade for sent in listed if sent.date <= sheet.date][-1:]
        self.since_download = [sent.grade for sent in listed if sent.date > sheet.date]

    @property
    def is_new(self) -> bool:
        """Whether our grade is not the last grade."""
        return self.grade not in self._last

    def is_last_on(self, maximum: float) -> bool:
        """Tell whether our mark would be the last grade on another scale."""
        points = sum(mark.score for mark in self.marks)
        return bool(self.most) and round(points * maximum / self.most, 2) in self._last

    @property
    def shows_a_grade_of_ours(self) -> bool:
        return self.value in (self.grade, *self._ours)

    @property
    def may_have_another(self) -> bool:
        """Whether an import since the download may have put another grade of ours there."""
        return any(grade != self.grade for grade in self.since_download)

    @property
    def needs_import(self) -> bool:
        return self.value != self.grade or self.may_have_another

    @property
    def verdict(self) -> Verdict:
        if not self.marks:
            is_taken_back = self.value in self._last and not self._has_held_mark()
            return Verdict.TAKEN_BACK if is_taken_back else Verdict.NO_MARK
        if self.is_empty or self.value in (self.grade, *self._last):
            return Verdict.OURS
        has_points = all(mark.override.points.get(WHOLE_LAB) == mark.score for mark in self.marks)
        if has_points and self.is_new:
            return Verdict.OVERRIDDEN
        if has_points or self.value in self._ours:
            return Verdict.MISSED
        return Verdict.IN_THE_WAY if self.is_new else Verdict.KEPT

    def points_for_value(self) -> dict[LabId, float]:
        """Return points for its labs that give the grade that it shows; none if no points do."""
        if self.value is None or self.value < 0 or not self.most:
            return {}
        share = self.value / (self.place.maximum or self.most)
        return {lab: round(share * most, 4) for lab, most in self.place.most.items()}

    def _scaled(self, points: float, possible: float) -> float:
        maximum = self.place.maximum
        grade = round(points * maximum / possible if possible and maximum else points, 2)
        return min(maximum, grade) if maximum and self._is_cut_to_maximum else grade

    def _has_held_mark(self) -> bool:
        works = self.place.account.current.values()
        return any(work.lab in self.place.most and work.mark().is_held for work in works)

    def _unlisted(self) -> list[Sent]:
        """Return the grades that only the history shows. Their scale needs a roster."""
        account = self.place.account
        points = dict.fromkeys(self.place.most, 0.0)
        most = dict(self.place.most)
        grades = {}  # by date
        for entry in account.history:
            if entry.lab not in most:
                continue
            points[entry.lab] = entry.points
            most[entry.lab] = entry.most
            if entry.has_gone_out or entry.date in grades:  # Labs of one date add up.
                grades[entry.date] = self._scaled(sum(points.values()), sum(most.values()))
        return [Sent(date, grade, account.name) for date, grade in grades.items()]
