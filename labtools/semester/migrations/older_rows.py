"""Tell which rows are in force for a student's lab whose record has a format up to 15.

Those formats applied the rows that the record had, and read only some files again. So the rows in
force are the recorded ones, with the edits that the teacher has made in these files since.
"""

import contextlib
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from labtools.catalog import LabId, label
from labtools.datatypes.editions import release_order
from labtools.grading.marks import Mark, Override
from labtools.grading.submissions import Unusable, tables
from labtools.semester.overrides.files import decision
from labtools.semester.overrides.matching import Match
from labtools.semester.overrides.rows import apply_row, as_cell
from labtools.semester.storage.record import Account, OlderRows, Work

_FIRST_TO_ADD_UP = release_order("1.11.0")  # Before it, a file's rows replaced those of all others.


@dataclass
class InForce:
    """What must count of one student's lab. The cells have no `work`."""

    last: Work | None  # the submission that counted before the upgrade
    rows: list[tuple[Work | None, tables.Row]] = field(default_factory=list)
    holding: list[tables.Row] = field(default_factory=list)  # They have held its mark before too.
    is_edited: bool = False  # so that the mark may change


def in_force(
    account: Account, lab: LabId, matches: list[Match], out: Path, read_again: set[Path]
) -> InForce:
    """Return the rows that count; raise Unusable if only the teacher can tell.

    Args:
        matches: what all files have for this student's lab today.
        read_again: those files that the older grader would have read in this run.
    """
    recorded = {work: work.older_rows for work in account.works_on(lab) if work.older_rows}
    fresh = [found for found in matches if found.row.file.resolve() in read_again]
    if not recorded:
        waiting = [found for found in matches if found in fresh or "points" not in found.cells]
        rows = [(found.work, _without_work(found.cells)) for found in _without_copies(waiting)]
        return InForce(None, rows)
    return _Edits(account, recorded, fresh, out, read_again).applied()


class _Edits:
    """Compares the recorded rows of a student's lab with those in the files that are read again."""

    def __init__(
        self,
        account: Account,
        recorded: dict[Work, OlderRows],
        fresh: list[Match],
        out: Path,
        read_again: set[Path],
    ) -> None:
        *_, self._last = recorded
        self._account = account
        self._recorded = recorded
        self._out = out
        self._read_again = read_again
        self._has_decision = any(decision(found.cells) for found in fresh)
        self._new = _without_copies(fresh)  # Each recorded row takes its twin out of these.
        self._has_decision_elsewhere = False
        self._result = InForce(self._last)

    def applied(self) -> InForce:
        for file, cells in self._recorded[self._last].in_force:
            self._keep(file, cells)
        for work, rows in self._recorded.items():
            for file, cells in rows.in_force if work is not self._last else []:
                self._leave_out(file, cells)
            for cells in rows.overruled:
                self._leave_out(None, cells)
        for found in self._new:
            self._add(found)
        _keep_mark(self._result, self._last)
        return self._result

    def _keep(self, file: str | None, cells: tables.Row) -> None:
        """Keep a row in force, unless the teacher has deleted it."""
        last = self._last
        cells = _without_work(cells)
        if twin := self._take_twin(cells, lambda found: self._work_of(found) is last):
            comment = {"comment": twin.cells["comment"]} if "comment" in twin.cells else {}
            self._result.rows.append((last, cells | comment))
        elif self._was_read(file):
            self._result.is_edited = True
        else:
            self._result.rows.append((last, cells))
            self._has_decision_elsewhere |= bool(decision(cells))

    def _leave_out(self, file: str | None, cells: tables.Row) -> None:
        """Let a row stay out of force, unless the teacher has changed its `work`."""
        twin = self._take_twin(cells, lambda found: found.cells.get("work") == cells.get("work"))
        if cells in self._recorded[self._last].holding and (twin or not self._was_read(file)):
            self._result.holding.append(_without_work(cells))

    def _add(self, found: Match) -> None:
        work = self._work_of(found)
        if work.older_rows and work is not self._last:
            return
        if work is self._last and decision(found.cells) and self._has_decision_elsewhere:
            if _was_replaced(found, self._account):
                return
            raise Unusable(
                f"{found.row.place} is new, but another file has rows for lab {label(work.lab)} of "
                f"{self._account.name}. Grade once without it, which upgrades {self._out}. Then "
                "add it to the file that has those rows"
            )
        self._result.rows.append((work, _without_work(found.cells)))
        self._result.is_edited = True

    def _work_of(self, found: Match) -> Work:
        """In those formats, a row without `work` is for the submission that the teacher can see."""
        return found.work if found.work and "work" in found.cells else self._last

    def _was_read(self, file: str | None) -> bool:
        # A row that only a report shows may have come from any file.
        return self._has_decision if file is None else path_of(file, self._out) in self._read_again

    def _take_twin(self, cells: tables.Row, may_be: Callable[[Match], bool]) -> Match | None:
        twin = _twin(cells, list(filter(may_be, self._new)))
        if twin:
            self._new.remove(twin)
        return twin


def path_of(file: str, out: Path) -> Path:
    """Return the file that a record names."""
    return (out / (file or "overrides.csv")).resolve()


def said(cells: tables.Row) -> dict[str, object]:
    """Return a row in a form that stays equal if Excel reformats a number."""
    values: dict[str, object] = dict(_without_work(cells))
    for column in cells.keys() & {"points", "adjust"}:
        with contextlib.suppress(ValueError):  # It is reported when the row is applied.
            values[column] = tables.parse_number(cells[column], column)
    return values


def _without_work(cells: tables.Row) -> tables.Row:
    return {column: cell for column, cell in cells.items() if column != "work"}


def _without_copies(matches: list[Match]) -> list[Match]:
    """Leave out the rows that an earlier file has too. Within one file, each row counts."""
    kept: dict[tuple[str, int], Match] = {}
    counts: Counter[tuple[Path, str]] = Counter()
    for found in matches:
        key = repr(sorted(said(found.cells).items()))
        counts[found.row.file, key] += 1
        kept.setdefault((key, counts[found.row.file, key]), found)
    return list(kept.values())


def _twin(cells: tables.Row, matches: list[Match]) -> Match | None:
    """Return a recorded row as a file has it today. The comment beside a decision may differ."""
    wanted = said(cells)
    if decision(cells):
        wanted.pop("comment", None)
    alike = [found for found in matches if wanted.items() <= said(found.cells).items()]
    same_check = [found for found in alike if found.cells.get("test") == cells.get("test")]
    return min(same_check, key=lambda found: said(found.cells) != said(cells), default=None)


def _was_replaced(found: Match, account: Account) -> bool:
    """Tell whether a file is older than a mark of a release that kept no replaced rows."""
    entry = account.last_mark(found.row.lab)
    if not entry or release_order(entry.release) >= _FIRST_TO_ADD_UP:
        return False
    return found.row.file.stat().st_mtime <= entry.date


def _keep_mark(result: InForce, last: Work) -> None:
    """Add the row that a mark needs today, if it has gone out although something was missing."""
    override = Override()
    for work, cells in result.rows:
        if work is last:
            with contextlib.suppress(ValueError):  # It is reported when the row is applied.
                apply_row(cells, override, last.lab, last.tests)
    override.commands = last.override.commands
    if last.override.accepts and not override.accepts:
        result.rows.append((last, {"adjust": "0"}))
        override.accepts = True
    recorded = last.mark()
    if recorded.is_given and not result.is_edited and not Mark(last.result, override).is_given:
        result.rows.append((last, {"points": as_cell(max(0, recorded.score))}))
