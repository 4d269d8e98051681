"""Tell the grader's grades in a roster from a person's, and decide which of the two counts.

A person's grade changes only by an override for that student. If our mark changes beside it in any
other way, ours is held.

The grader never learns whether a gradebook was imported. It knows only the grades that it has
exported, and what the roster of each had in its place.
"""

import itertools
import re
from collections.abc import Container
from dataclasses import dataclass
from enum import Enum, auto

from labtools.catalog import LabId
from labtools.grading.marks import Mark, Override
from labtools.semester.inputs.class_lists import ClassList, Line, number_in
from labtools.semester.inputs.exports import MOODLE
from labtools.semester.migrations import exports
from labtools.semester.recorded_marks.sheets import are_final
from labtools.semester.storage.record import Account, Exported
from labtools.semester.storage.undone import Undone

_EMPTY = re.compile(r"\W*")  # such as a dash


@dataclass
class Export:
    """What all cells of one gradebook share."""

    sheet: ClassList
    date: float
    undone: Undone
    imported: Container[float] = ()  # the dates of the gradebooks whose import some cell shows


class Verdict(Enum):
    NO_MARK = auto()
    OURS = auto()  # The cell is empty, or has a grade of the grader.
    OVERRIDDEN = auto()  # An override replaces a person's grade.
    KEPT = auto()  # A person's grade stays beside a mark that is as before, or has a new comment.
    HELD = auto()  # It stays beside a new mark.


def final_marks(account: Account, labs: Container[LabId]) -> list[Mark]:
    """Return a student's marks in some labs; none unless they can be released."""
    marks = [account.mark(lab) for lab in account.current if lab in labs]
    return marks if are_final(marks) else []


class Cell:
    """One cell of a roster, and the grades that the grader has had for it.

    Args:
        name: tells the cell from the student's others, also in later rosters.
        most: the labs that add up to the grade, with the points that each counts out of.
        maximum: the grade for all these points, if the roster has a scale.
    """

    def __init__(
        self,
        export: Export,
        line: Line,
        column: int,
        account: Account,
        name: str,
        most: dict[LabId, float],
        maximum: float | None,
    ) -> None:
        sheet = export.sheet
        self.line = line
        self.text = line.cells[column].strip()
        self.marks = final_marks(account, most)
        self.most = sum(most.values())
        self._export = export
        self._account = account
        self._name = name
        self._maximum = maximum
        self._value = number_in(self.text)
        self._modified = line.cells[sheet.modified].strip() if sheet.lms == MOODLE else ""
        self._works = [account.current[mark.lab.lab] for mark in self.marks]
        self.grade, self._share = self._scaled(sum(mark.score for mark in self.marks), self.most)
        self._exported = [*account.exported.get(name, []), *export.undone.exports(account, name)]
        if not self._exported:
            for date, (points, possible) in exports.unrecorded(account, most).items():
                grade, share = self._scaled(points, possible)
                self._exported.append(Exported(grade, share, date, date, is_override=True))
        self.arrival = self._note_arrival()

    def _scaled(self, points: float, possible: float) -> tuple[float, float]:
        """Return the grade for some points, and their share."""
        maximum = self._maximum
        grade = round(points * maximum / possible if possible and maximum else points, 2)
        if maximum and self._export.sheet.lms == MOODLE:  # It skips a higher grade.
            grade = min(maximum, grade)
        return grade, round(points / possible, 6) if possible else points

    def _note_arrival(self) -> float:
        """Forget the grades that an import has replaced; return the date of that gradebook."""
        earlier = list(itertools.filterfalse(self._is_for_this_roster, self._exported))
        if not earlier or earlier[-1].withdrawn:
            return 0
        last = earlier[-1]
        has_arrived = last.grade == self._value
        if has_arrived or (self._export.sheet.lms and exports.is_older(last)):
            last.overruled = ""
        if not has_arrived:
            return 0
        # If one of these comes back, a person has entered it.
        self._exported = self._exported[len(earlier) - 1 :]
        has_changed_cell = last.cell is not None and number_in(last.cell) != self._value
        return last.date if has_changed_cell else 0

    def _is_for_this_roster(self, past: Exported) -> bool:
        return past.roster >= self._export.sheet.date

    @property
    def _latest(self) -> Exported | None:
        return next((past for past in reversed(self._exported) if not past.withdrawn), None)

    @property
    def _last_export_date(self) -> float:
        return self._exported[-1].date if self._exported else 0

    @property
    def _shown(self) -> Exported | None:
        """The grade of ours that the cell has, if any."""
        return next((past for past in reversed(self._exported) if past.grade == self._value), None)

    @property
    def has_earlier_grade(self) -> bool:
        """Whether the cell has an older grade of ours, though the latest went out before."""
        latest = self._latest
        if not latest or not self._shown or self._shown.withdrawn:
            return False
        return latest.grade != self._value and not self._is_for_this_roster(latest)

    @property
    def _is_set_back(self) -> bool:
        """Whether the roster shows that such a grade is not simply left from a missed import."""
        latest = self._latest
        if not latest or not self.has_earlier_grade:
            return False
        was_touched = latest.cell == self.text and latest.modified != self._modified
        return was_touched or (latest.date in self._export.imported and not latest.was_left_out)

    @property
    def by_hand(self) -> str:
        """The grade that a person has entered, also if a mistaken import has replaced it."""
        shown = self._shown
        if shown and not self._is_set_back:
            return shown.overruled if shown.withdrawn else ""
        return "" if _EMPTY.fullmatch(self.text) else self.text

    @property
    def verdict(self) -> Verdict:
        by_hand = self.by_hand
        if not self.marks:
            return Verdict.NO_MARK
        if not by_hand or number_in(by_hand) == self.grade:
            return Verdict.OURS
        if self._override_awaits_import() or self._has_new_override():
            return Verdict.OVERRIDDEN
        counting = (past for past in self._exported if not past.withdrawn)
        shares = [past.share for past in counting if past.overruled != by_hand]
        is_as_before = shares[-1:] == [self._share] and not self._is_set_back
        return Verdict.KEPT if is_as_before or self._has_new_comment() else Verdict.HELD

    def _has_new_comment(self) -> bool:
        """Tell whether the teacher has commented on one of the marks since it last changed."""
        entries = [(work, self._account.last_mark(work.lab)) for work in self._works]
        return any(entry and work.override.findings - {*entry.comments} for work, entry in entries)

    def _override_awaits_import(self) -> bool:
        latest = self._latest
        if not latest or (latest.overruled, latest.grade) != (self.by_hand, self.grade):
            return False
        # In a later export of an LMS, the tutor may have entered that grade again.
        return self._is_for_this_roster(latest) or not self._export.sheet.lms

    def _has_new_override(self) -> bool:
        """Tell whether one replaces a person's grade. A penalty must not raise that."""
        by_hand = number_in(self.by_hand)
        adjustment = sum(override.adjust for override in self._new_overrides("adjust"))
        moves_as_meant = by_hand is not None and (self.grade - by_hand) * adjustment > 0
        return moves_as_meant or bool(self._new_overrides("points"))

    def _new_overrides(self, column: str) -> list[Override]:
        """Return the overrides whose "points" or "adjust" are newer than all our grades."""
        since = self._last_export_date
        overrides = (work.override for work in self._works if work.decided.get(column, 0) > since)
        return [override for override in overrides if getattr(override, column)]

    @property
    def is_newly_decided(self) -> bool:
        return bool(self._new_overrides("points") or self._new_overrides("adjust"))

    @property
    def went_out_before_upgrade(self) -> bool:
        latest = self._latest
        return bool(latest and exports.is_older(latest) and latest.grade == self.grade)

    def export(self) -> None:
        """Record that today's gradebook has our grade."""
        last = self._exported[-1] if self._exported else None
        decided = max((date for work in self._works for date in work.decided.values()), default=0)
        is_override = decided > self._last_export_date
        downloaded = self._export.sheet.date
        if not last or last.withdrawn or last.grade != self.grade or is_override:
            last = Exported(self.grade, self._share, 0, self._export.date, self.by_hand)
            last.is_override = is_override
            self._exported.append(last)
        if not last.roster or self.grade != self._value:
            last.roster = max(last.roster, downloaded)
            last.cell = self.text
            last.modified = self._modified
            last.was_left_out = False
        self._account.exported[self._name] = self._exported

    def leave_out(self) -> str | None:
        """Record that it lacks our grade. Return the cell's text if an import must restore that."""
        latest = self._latest
        if latest and latest.overruled and latest.overruled == self.by_hand:
            latest.withdrawn = self._export.date
        elif latest and self.has_earlier_grade and not self.by_hand:
            latest.was_left_out = True
        if self._exported:
            self._account.exported[self._name] = self._exported
        withdrawn = list(itertools.takewhile(lambda past: past.withdrawn, reversed(self._exported)))
        if any(past.grade == self._value for past in withdrawn):
            return withdrawn[-1].cell or ""
        if any(past.overruled and self._is_for_this_roster(past) for past in withdrawn):
            return self.text
        return None

    def may_have_another(self, grade: float | None) -> bool:
        """Tell whether an import since the download may have put another grade of ours there."""
        recent = filter(self._is_for_this_roster, self._exported)
        return any(past.grade not in (grade, self._value) for past in recent)

    def needs_import(self, grade: float | None) -> bool:
        return grade != self._value or self.may_have_another(grade)

    def date_for_moodle(self) -> float:
        """Return the date for a row that has our grade, or one that is restored.

        Moodle skips a row if the grade was changed after the row's date, by a tutor or by an
        import. So the date of the download protects a tutor's later entry. Only an override gets a
        later date, which it needs if an earlier grade of ours may have been imported since.
        """
        *earlier, last = self._exported
        downloaded = self._export.sheet.date
        if last.withdrawn:
            return max(downloaded, last.withdrawn) if self._is_for_this_roster(last) else downloaded
        awaits_import = bool(earlier) and earlier[-1].grade != self._value and not self.by_hand
        if last.is_override and (self.may_have_another(last.grade) or awaits_import):
            return max(downloaded, last.date)
        return downloaded
