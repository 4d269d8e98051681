"""Tell the grader's grades in a roster from a tutor's, and decide which of the two counts.

The grader never learns whether a gradebook was imported. It knows only the grades that it has
exported, and the date of the roster that each was first filled into.
"""

import re
import time
from collections.abc import Callable

from labtools.catalog import LabId
from labtools.grading.term.class_lists import number_in
from labtools.grading.term.migrations import exports
from labtools.grading.term.record import Account, Exported

_FOR_MISSING_WORK = re.compile(r"[\W0]*")  # such as 0.00 or a dash
Scale = Callable[[float, float], float]  # from points and their maximum to a grade


class OwnGrades:
    """The grades that the grader has had for one cell of a roster.

    Args:
        cell_name: tells the cell from the student's others, also in later rosters.
        most: the labs that add up to the grade, with the points that each can bring.
        downloaded: the date of this run's roster.
        is_imported: the roster comes from an LMS, and so gets our grades.
    """

    def __init__(
        self,
        account: Account,
        cell_name: str,
        most: dict[LabId, float],
        scale: Scale,
        downloaded: float,
        is_imported: bool = True,
    ) -> None:
        self._scale = scale
        self._most = sum(most.values())
        self._downloaded = downloaded
        self._exported = account.exported.setdefault(cell_name, [])
        self._is_imported = is_imported
        if not self._exported:
            for date, (points, possible) in exports.unrecorded(account, most).items():
                self._add(points, possible, roster=date, date=date)

    def export(self, points: float, cell: str) -> float:
        """Record today's points for a cell, and return their grade."""
        self._add(points, self._most, self._downloaded, time.time())
        latest = self._exported[-1]
        if latest.roster < self._downloaded and number_in(cell) == latest.grade:
            # It has arrived. If an earlier grade comes back, a person has entered it.
            del self._exported[:-1]
        return latest.grade

    def is_foreign(self, cell: str) -> bool:
        """Tell whether a cell has a grade that a person has entered."""
        return bool(cell) and all(number_in(cell) != exported.grade for exported in self._exported)

    def overrule(self, foreign: str) -> bool:
        """Let our mark replace a person's if it is new since the last roster; tell if it is."""
        latest = self._exported[-1]
        is_first = all(exported.roster >= self._downloaded for exported in self._exported)
        fills_a_gap = is_first and _FOR_MISSING_WORK.fullmatch(foreign)
        # A class list gets no import, so it still has the old grade when the teacher saves it anew.
        is_settled = not self._is_imported and latest.overruled == foreign
        if fills_a_gap or is_settled or latest.share != self._before_this_roster().share:
            latest.overruled = foreign
            return True
        return False

    @property
    def has_overruled(self) -> bool:
        """Whether one of our grades has replaced a person's in this very roster."""
        return any(past.overruled and past.roster >= self._downloaded for past in self._exported)

    def _before_this_roster(self) -> Exported:
        """Return our last grade for an earlier roster, or else our first."""
        before = [exported for exported in self._exported if exported.roster < self._downloaded]
        return before[-1] if before else self._exported[0]

    def has_gone_back(self, cell: str) -> bool:
        """Tell whether a cell has an older grade of ours, though the latest went out before."""
        latest = self._exported[-1]
        return bool(cell) and number_in(cell) != latest.grade and latest.roster < self._downloaded

    def date_for_moodle(self, cell: str) -> float:
        """Return the earliest date with which Moodle is sure to replace our own earlier grade.

        Moodle skips a row if the grade was changed after the row's date, by a tutor or by an
        import. So the date of the download protects a tutor's later entry. It is too early only
        if an earlier grade of ours may have been imported since.
        """
        *earlier, latest = self._exported
        others = [exported for exported in earlier if exported.grade != number_in(cell)]
        went_into_this_roster = any(exported.roster >= self._downloaded for exported in others)
        awaits_import = bool(earlier) and earlier[-1] in others and not self.is_foreign(cell)
        if went_into_this_roster or awaits_import:
            return max(self._downloaded, latest.date)
        return self._downloaded

    def _add(self, points: float, possible: float, roster: float, date: float) -> None:
        grade = self._scale(points, possible)
        if not self._exported or self._exported[-1].grade != grade:
            share = round(points / possible, 6) if possible else points
            self._exported.append(Exported(grade, share, roster, date))
