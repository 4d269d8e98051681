"""A model of the overrides for one student's lab, where several files have a row for it.

No command makes 1.10.0 join two files, so this model says which rows today's report must show. Each
row is known by its comment.
"""

from dataclasses import dataclass, field
from typing import NamedTuple

from tests.grading.scripts.memory import Value
from tests.grading.scripts.results import Result


class Row(NamedTuple):
    points: str
    adjust: str
    comment: str

    def overrules(self, other: "Row") -> bool:
        return bool(self.points and other.points) or self == other


@dataclass
class Decided:
    student: str
    lab: int
    last_read: dict[str, Row | None] = field(default_factory=dict)  # by file
    rows: dict[str, Row] = field(default_factory=dict)  # by file, the last edited at the end
    may_lapse: bool = False  # a row does not apply to a later submission
    older_adjusts: set[str] = field(default_factory=set)  # that 1.10.0 has applied
    has_joined: bool = False
    has_replaced: bool = False

    def read(self, file: Value, replaces: bool) -> None:
        """Note that a run has read a file. `replaces` is for a run of 1.10.0."""
        row = self._row_in(file)
        before = self.last_read.get(file.word)
        self.last_read[file.word] = row
        if replaces and row:
            self.has_replaced |= bool(self.rows.keys() - {file.word})
            self.rows = {file.word: row}
            self.older_adjusts.add(row.adjust)
        elif row and file.word not in self.rows and self._looks_replaced(row):
            self.has_replaced = True
        elif row != before:
            had_counted = self.rows.pop(file.word, None)
            if had_counted:  # A withdrawn row does not come back from an earlier file.
                self.rows = {
                    name: own for name, own in self.rows.items() if not before.overrules(own)
                }
            if row:
                self.rows[file.word] = row
            self.has_joined |= len(self.rows) > 1

    def adds_up(self, today: Result) -> bool:
        return self.has_joined and self._is_shown(today)

    def stays_replaced(self, today: Result) -> bool:
        return self.has_replaced and not self.has_joined and self._is_shown(today)

    def files_to_review(self, today: Result) -> list[str]:
        """Return the files whose points the mark combines, if there are several."""
        comments = today.of(self.student, self.lab, "comments")
        shown = {name: row for name, row in self._in_force().items() if row.comment in comments}
        files = [name for name, row in shown.items() if row.points or row.adjust]
        return files if len(files) > 1 else []

    def _looks_replaced(self, row: Row) -> bool:
        """Tell whether 1.10.0 may have replaced this row. Its record keeps no old comment."""
        has_rival = bool(self.rows) and row not in self.rows.values()
        return has_rival and row.adjust in self.older_adjusts - {""}

    def _in_force(self) -> dict[str, Row]:
        counting: dict[str, Row] = {}
        for name, row in reversed(self.rows.items()):
            if not any(later.overrules(row) for later in counting.values()):
                counting[name] = row
        return counting

    def _is_shown(self, today: Result) -> bool:
        comments = today.of(self.student, self.lab, "comments")
        rows = self._in_force().values()
        written = [comment for comment in comments if not comment.startswith("Points ")]
        if self.may_lapse:
            return set(written) <= {row.comment for row in self.rows.values()}
        return sorted(written) == sorted(row.comment for row in rows)

    def _row_in(self, file: Value) -> Row | None:
        for line in file.text.splitlines():
            student, lab, *cells = line.split(",")
            if (student, lab) == (self.student, str(self.lab)):
                return Row(*cells)
        return None
