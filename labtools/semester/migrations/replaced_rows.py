"""Keep the rows of overrides out of force that a release up to 1.10.0 had replaced.

There, a file's rows for a student and a lab replaced those of all other files. Today they add up,
so reading the earlier file again would change a recorded mark. Those releases did not store the
replaced rows, but the student's history still has the mark that the rows once gave.
"""

from collections.abc import Iterator

from labtools.catalog import LabId
from labtools.datatypes.editions import release_order
from labtools.grading.marks import Mark, Override
from labtools.grading.submissions.tables import Row
from labtools.semester.migrations import recovered_rows
from labtools.semester.overrides.override_files import (
    POINTS,
    has_points,
    name_of,
    normalized,
    quoted,
)
from labtools.semester.overrides.rows import apply_row
from labtools.semester.storage.basis import OVERRIDE
from labtools.semester.storage.history import Entry
from labtools.semester.storage.record import Account, Work

_FIRST_TO_ADD_UP = release_order("1.11.0")


def counting(account: Account, lab: LabId, file: str, rows: list[Row], date: float) -> list[Row]:
    """Return what counts of each row that a file has for a student's lab; it may be empty.

    Args:
        date: when the file was last written.
    """
    works = account.works_on(lab)
    is_first_run = not any(entry.listed for entry in account.history)
    for work in works:
        recovered_rows.hand_over(work, file, rows, is_first_run)
    noted = [row for work in works for row in work.replaced_rows.pop(file, [])]
    if noted:
        replaced = [row for row in rows if normalized(row) in map(normalized, noted)]
    else:
        replaced = _find(account, lab, file, rows, date)
    if replaced:
        works[-1].replaced_rows[file] = replaced
    return [_only_command(row) if row in replaced else row for row in rows]


def _only_command(row: Row) -> Row:
    """Keep a replaced row's command, from which the recorded result may have come."""
    return {key: row[key] for key in sorted(row.keys() - POINTS)} if "command" in row else {}


def reminders(account: Account, lab: LabId) -> Iterator[str]:
    for work in account.works_on(lab):
        for file, replaced in work.replaced_rows.items():
            name = name_of(file)
            yield (
                f"your row in {name} ({'; '.join(map(quoted, replaced))}) does not count, since "
                "it matches one that another file had replaced before the upgrade. Delete it, and "
                f"grade with {name} as --overrides. To let it count, move it into the file that "
                "has this student's other rows for the lab"
            )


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
