"""Keep the rows of overrides out of force that a release up to 1.10.0 had replaced.

There, a file's rows for a student and a lab replaced those of all other files. Today they add up,
so reading the earlier file again would change a recorded mark. Those releases did not store the
replaced rows, but the student's history still has the mark that the rows once gave.
"""

from labtools.catalog import LabId
from labtools.grading.common.editions import release_order
from labtools.grading.reports.marks import Entry, Mark
from labtools.grading.submissions.overrides import Override, apply_row
from labtools.grading.submissions.tables import Row
from labtools.grading.term.basis import OVERRIDE
from labtools.grading.term.override_files import has_points, normalized
from labtools.grading.term.record import Account, Work

_FIRST_TO_ADD_UP = release_order("1.11.0")


def update(account: Account, lab: LabId, file: str, rows: list[Row], date: float) -> list[Row]:
    """Note which of a file's rows for a student's lab stay replaced, and return them.

    Args:
        date: when the file was last written.
    """
    works = account.works_on(lab)
    noted = [row for work in works for row in work.replaced_rows.pop(file, [])]
    if noted:
        replaced = [row for row in rows if normalized(row) in map(normalized, noted)]
    else:
        replaced = _find(account, lab, file, rows, date)
    if replaced:
        works[-1].replaced_rows[file] = replaced
    return replaced


def _find(account: Account, lab: LabId, file: str, rows: list[Row], date: float) -> list[Row]:
    works = account.works_on(lab)
    files = {name for work in works for name in work.rows_by_file}
    if not rows or not files or file in files:
        return []
    entries = [entry for entry in account.history if entry.lab == lab and _is_older(entry)]
    if not any(_came_from(rows, date, entry, works[entry.work - 1]) for entry in entries):
        return []
    in_force = [_identity(row) for work in works for row in work.rows]
    return [row for row in rows if has_points(row) and _identity(row) not in in_force]


def _is_older(entry: Entry) -> bool:
    return release_order(entry.release) < _FIRST_TO_ADD_UP


def _came_from(rows: list[Row], date: float, entry: Entry, work: Work) -> bool:
    """Tell whether these rows, and no others, explain a mark in the history."""
    override = Override()
    try:
        for row in rows:
            apply_row(row, override, work.lab, work.tests)
    except ValueError:  # It is reported when the row is applied.
        return False
    recorded = entry.basis.get(OVERRIDE)
    if recorded == work.hash_of(override):
        return True
    # An entry has only the last of several overrides that gave the same mark. But a file that
    # is newer than the mark has a new decision, which gives the same points by chance.
    was_overridden = recorded != work.hash_of(Override())
    return (
        was_overridden and date <= entry.date and entry.points == Mark(work.result, override).score
    )


def _identity(row: Row) -> dict[str, object]:
    """Return what two rows share if they count only once. Adjustments need the same comment."""
    comment = row.get("comment", "") if "adjust" in row else ""
    return normalized(row) | {"comment": comment.casefold()}
