"""Tell the grader's grades in a roster from a tutor's, and decide which of the two counts.

The grader never learns whether a gradebook was imported. It knows only the grades that it has
exported, and the date of the roster that each was first filled into.
"""

import re
import time
from collections.abc import Callable, Iterator

from labtools.catalog import LabId
from labtools.grading.common.editions import release_order
from labtools.grading.reports.marks import Entry
from labtools.grading.term.class_lists import number_in
from labtools.grading.term.record import Account, Exported

_FIRST_TO_RECORD_EXPORTS = release_order("1.15.0")
_FOR_MISSING_WORK = re.compile(r"[\W0]*")  # such as 0.00 or a dash
Scale = Callable[[float, float], float]  # from points and their maximum to a grade


class OwnGrades:
    """The grades that the grader has had for one cell of a roster.

    Args:
        cell_name: tells the cell from the student's others, also in later rosters.
        most: the labs that add up to the grade, with the points that each can bring.
        downloaded: the date of this run's roster.
    """

    def __init__(
        self,
        account: Account,
        cell_name: str,
        most: dict[LabId, float],
        scale: Scale,
        downloaded: float,
    ) -> None:
        self._scale = scale
        self._most = sum(most.values())
        self._downloaded = downloaded
        self._exported = account.exported.setdefault(cell_name, [])
        self._possible: set[float] = set()
        of_older_releases: dict[float, tuple[float, float]] = {}  # The labs of a run share a date.
        for entry, points, possible in _past_sums(account, most):
            self._possible.add(scale(points, possible))
            if release_order(entry.release) < _FIRST_TO_RECORD_EXPORTS:
                of_older_releases[entry.date] = points, possible
        if not self._exported:
            for date, (points, possible) in of_older_releases.items():
                self._add(points, possible, roster=date, date=date)

    def export(self, points: float) -> float:
        """Record today's points for the cell, and return their grade."""
        self._add(points, self._most, self._downloaded, time.time())
        return self._exported[-1].grade

    def is_foreign(self, cell: str) -> bool:
        """Tell whether a cell has a grade that a person has entered."""
        ours = self._possible | {exported.grade for exported in self._exported}
        return bool(cell) and number_in(cell) not in ours

    def overrules(self, foreign: str) -> bool:
        """Tell whether our mark has changed since the last roster, and so replaces a person's."""
        first = self._exported[0]
        latest = self._exported[-1]
        before = [exported for exported in self._exported if exported.roster < self._downloaded]
        if before:
            return before[-1].share != latest.share
        return first.share != latest.share or bool(_FOR_MISSING_WORK.fullmatch(foreign))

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


def _past_sums(account: Account, most: dict[LabId, float]) -> Iterator[tuple[Entry, float, float]]:
    """Yield each mark of the labs in `most`, and the sum of their points and maxima after it."""
    points = dict.fromkeys(most, 0.0)
    for entry in account.history:
        if entry.lab in most:
            points[entry.lab] = entry.points
            most = most | {entry.lab: entry.most}
            yield entry, sum(points.values()), sum(most.values())
