"""Tell the teacher which rows to paste into which file.

No advice deletes a row, or changes one that another student needs.
"""

from dataclasses import dataclass, replace
from itertools import groupby
from pathlib import Path

from labtools.catalog import LabId
from labtools.grading.marks import WHOLE_LAB, Override, rounded
from labtools.grading.submissions import tables
from labtools.semester.overrides.files import Layout, Row
from labtools.semester.overrides.matching import Match, Matches
from labtools.semester.overrides.naming import Names
from labtools.semester.overrides.rows import apply_row, as_cell
from labtools.semester.storage.record import Account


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
        cells = {column: cell for column, cell in cells.items() if column != "work"}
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
            return [self.new_row(account, lab, {"adjust": as_cell(difference)})]
        given = {"points": as_cell(min(points, most))}
        edits = [
            Edit(replace(found.row, cells=found.cells | given), is_new=False)
            for found in self._with_points(account, lab)
        ]
        cells = {} if edits else dict(given)
        # The rows with `adjust` stay, so this one cancels them.
        earlier = work.mark().override.adjust if work else self._waiting_adjust(account, lab, most)
        if adjust := rounded(max(0, points - most) - earlier):
            cells["adjust"] = as_cell(adjust)
        return [*edits, self.new_row(account, lab, cells)] if cells else edits

    def has_points_of_group(self, account: Account, lab: LabId) -> bool:
        rows = (found.row for found in self._with_points(account, lab))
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

    def _waiting_adjust(self, account: Account, lab: LabId, most: float) -> float:
        """Return what the rows will add to points for a lab that was not handed in."""
        override = Override()
        for found in self.matches.get((account, lab), []):
            apply_row({"adjust": found.cells.get("adjust", "0")}, override, lab, [])
        return override.adjust + round(override.adjust_share * most / 100, 2)

    def _with_points(self, account: Account, lab: LabId) -> list[Match]:
        """Return the rows that give a student's latest submission points for the whole lab."""
        latest = account.current.get(lab)
        own = [found for found in self.matches.get((account, lab), []) if found.work is latest]
        return [found for found in own if "points" in found.cells and "test" not in found.cells]

    def _layout(self, file: Path) -> Layout:
        if file not in self._layouts:
            self._layouts[file] = Layout(file)
        return self._layouts[file]


def _action(edit: Edit) -> str:
    return f"add to {edit.row.file}:" if edit.is_new else f"replace {edit.row.place} by:"
