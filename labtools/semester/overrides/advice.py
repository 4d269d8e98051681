"""Tell the teacher which rows to paste into which file.

No advice deletes a row, or changes one that another student needs.
"""

from dataclasses import dataclass, replace
from itertools import groupby
from pathlib import Path

from labtools.catalog import LabId
from labtools.grading.marks import WHOLE_LAB, Override, rounded, share_of
from labtools.grading.submissions import tables
from labtools.semester.overrides.files import Layout, Row, without_work
from labtools.semester.overrides.matching import Match, Matches
from labtools.semester.overrides.naming import Names
from labtools.semester.overrides.rows import apply_row, as_cell
from labtools.semester.storage.record import Account

# The comments of adjustments that the teacher would not expect.
_FOR_GROUP = "Makes up for the group's row"
_BONUS = "Above the possible points"


@dataclass(frozen=True)
class Edit:
    row: Row
    is_new: bool  # Otherwise it replaces the row in its place.


class Advice:
    """Knows each student's rows. A new row goes into the file that has them, or `default_file`."""

    def __init__(self, matches: Matches, names: Names, default_file: Path = Path()) -> None:
        self.matches = matches
        self._names = names
        self._default_file = default_file
        self._layouts: dict[Path, Layout] = {}
        self._students: dict[Row, set[Account]] = {}
        for (account, _), own in matches.items():
            for found in own:
                self._students.setdefault(found.row, set()).add(account)

    def students_of(self, row: Row) -> set[Account]:
        return self._students[row]

    def new_row(self, account: Account, lab: LabId, cells: tables.Row) -> Edit:
        """Return a row with these cells for a student's latest submission."""
        own = self.matches.get((account, lab))
        file = own[0].row.file if own else self._default_file
        count = len(account.works_on(lab))
        cells = without_work(cells)
        if count > 1:
            cells["work"] = str(count)
        return Edit(Row(file, "", self._names.word_for(account.name, lab), lab, cells), is_new=True)

    def to_give(self, account: Account, lab: LabId, points: float, most: float) -> list[Edit]:
        """Return the rows after which a student's mark is these points. The lab is worth `most`.

        They give it as points for the whole lab, unless it is too high or a group's row does so.
        """
        work = account.current.get(lab)
        if work and self.has_points_of_group(account, lab):
            override = work.mark().override
            difference = points - override.points[WHOLE_LAB] - override.adjust
            cells = {"adjust": as_cell(difference), "comment": _FOR_GROUP}
            return [self.new_row(account, lab, cells)]
        rows = [found for found in self._of_latest(account, lab) if _changes_total(found)]
        shared = [found for found in rows if self.students_of(found.row) != {account}]
        own = [found.row for found in rows if found not in shared]
        # The student's own adjustments become 0, which keeps their comments.
        replaced = [_with_adjust_0(row) for row in own]
        for_lab = [row for row in replaced if "test" not in row.cells]
        with_points = [row for row in for_lab if "points" in row.cells] or for_lab[:1]
        cells = {"points": as_cell(min(points, most))}
        for row in with_points:
            row.cells.update(cells)
        edits = [Edit(row, is_new=False) for row in replaced]
        if not with_points:
            edits.append(self.new_row(account, lab, cells))
        if rest := rounded(max(0, points - most) - _adjustment(shared, most)):
            comment = _FOR_GROUP if shared else _BONUS
            edits.append(self.new_row(account, lab, {"adjust": as_cell(rest), "comment": comment}))
        return edits

    def has_points_of_group(self, account: Account, lab: LabId) -> bool:
        rows = (found.row for found in self._of_latest(account, lab) if _gives_points(found))
        return any(self.students_of(row) != {account} for row in rows)

    def way(self, purpose: str, edits: list[Edit]) -> str:
        """Return the steps that make some edits, in lines that begin with their purpose."""
        steps = []
        for file in dict.fromkeys(edit.row.file for edit in edits):
            layout = self._layout(file)
            if not all(layout.has_room_for(edit.row) for edit in edits if edit.row.file == file):
                steps.append(f"give {file} this heading:\n    {layout.full_heading()}")
        for action, together in groupby(edits, _action):
            lines = (self._layout(edit.row.file).line(edit.row) for edit in together)
            steps.append("\n    ".join([action, *lines]))
        return f"  {purpose}, " + "\n  and ".join(steps)

    def _of_latest(self, account: Account, lab: LabId) -> list[Match]:
        """Return the rows for a student's latest submission, or those that wait for the first."""
        latest = account.current.get(lab)
        return [found for found in self.matches.get((account, lab), []) if found.work is latest]

    def _layout(self, file: Path) -> Layout:
        if file not in self._layouts:
            self._layouts[file] = Layout(file)
        return self._layouts[file]


def _gives_points(found: Match) -> bool:
    """Tell whether a row has points for the whole lab."""
    return "points" in found.cells and "test" not in found.cells


def _changes_total(found: Match) -> bool:
    return _gives_points(found) or "adjust" in found.cells


def _with_adjust_0(row: Row) -> Row:
    cells = {column: "0" if column == "adjust" else cell for column, cell in row.cells.items()}
    return replace(row, cells=cells)


def _adjustment(matches: list[Match], most: float) -> float:
    """Return the points that some rows add to a lab that is worth `most`."""
    override = Override()
    for found in matches:
        apply_row({"adjust": found.cells["adjust"]}, override, found.row.lab, [])
    return override.adjust + share_of(override.adjust_share, most)


def _action(edit: Edit) -> str:
    return f"add to {edit.row.file}:" if edit.is_new else f"replace {edit.row.place} by:"
