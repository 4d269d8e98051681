"""Give an OUT of a format up to 15 the files of overrides from which its marks follow today.

A file stays as it is if it gives each student just the rows in force. The others are forgotten, and
what counts of them is written into OUT/overrides.csv.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import chain
from pathlib import Path

from labtools.catalog import LabId, label
from labtools.grading.marks import Mark
from labtools.grading.submissions import Unusable
from labtools.semester.migrations.older_files import OlderFiles
from labtools.semester.migrations.older_rows import InForce, Placed, in_force, match_as_before, said
from labtools.semester.overrides import applying, files, matching
from labtools.semester.overrides.files import Row
from labtools.semester.overrides.matching import Match, Matches
from labtools.semester.overrides.naming import Names
from labtools.semester.storage.record import Account, Semester
from labtools.semester.storage.saved_settings import OVERRIDES

_Key = tuple[Account, LabId]


@dataclass
class Plan:
    kept: list[Path]  # the files that later runs read, perhaps with OUT/overrides.csv
    forgotten: list[Path]
    rows: list[Row]  # of all files that later runs read
    left_out: list[Row]  # They have not counted, and no later run reads them.
    new_content: str | None  # of OUT/overrides.csv


def plan(semester: Semester, names: Names, subs: Path, given: list[Path]) -> Plan:
    """Return what becomes of the files; raise Unusable if that would change a mark.

    Args:
        given: as --overrides in this run, which grades `subs`.
    """
    older = OlderFiles(semester, names, subs, given)
    before = match_as_before(semester, chain(*older.rows.values()), names)
    keys = [(account, lab) for account in semester for lab in account.current]
    wanted = {key: in_force(*key, before.get(key, []), older) for key in (*keys, *before)}

    usable = {path: rows for path, rows in older.rows.items() if path not in older.unusable}
    today = matching.match(semester, chain(*usable.values()), names)
    moved = {key for key in wanted if not _is_given_by(wanted[key], today.get(key, []))}
    must_rewrite = bool(moved) or older.own in older.unusable
    replaced = _spread(moved, {older.own}, today) if must_rewrite else set()
    kept = [path for path in usable if path not in replaced]
    new = [row for key in wanted if key in moved for row in _rows(key, wanted[key], names)]
    rows = [*new, *(row for path in kept for row in usable[path])]
    _compare_marks(wanted, matching.match(semester, rows, names))

    carried = set(_carried(wanted, before))
    dropped = [path for path in older.rows if path not in kept]
    left_out = [row for path in dropped for row in older.rows[path] if row not in carried]
    forgotten = [path for path in dropped if path not in (older.own, older.stand_in)]
    content = files.as_text(new) if must_rewrite else None
    return Plan(kept, forgotten, rows, left_out + older.unfit_rows, content)


def _is_given_by(wanted: InForce, matches: list[Match]) -> bool:
    """Tell whether the files have just the rows in force of a student's lab, by today's rules."""
    if len({found.row.file for found in matches}) > 1:
        return False
    if last := wanted.last:
        recorded = [found for found in matches if found.work is last or wanted.is_lapsed(found)]
        holding = [(found.work, found.cells) for found in matching.unsettled(recorded, last)]
        if _counted(holding) != _counted(wanted.holding):
            return False
    counting = [(found.work, found.cells) for found in matches if not wanted.is_lapsed(found)]
    return _counted(counting) == _counted(wanted.rows)


def _counted(rows: list[Placed]) -> Counter[object]:
    return Counter((work, frozenset(said(cells).items())) for work, cells in rows)


def _carried(wanted: dict[_Key, InForce], matches: Matches) -> Iterator[Row]:
    """Yield the rows that count for some student, at least in part."""
    for key, own in matches.items():
        counting = [cells for _, cells in (*wanted[key].holding, *wanted[key].rows)]
        for found in own:
            if any(said(cells).items() <= said(found.cells).items() for cells in counting):
                yield found.row


def _spread(moved: set[_Key], paths: set[Path], matches: Matches) -> set[Path]:
    """Return all files that must go. Add the students' labs that they have rows for to `moved`."""
    keys_by_file = defaultdict(set)
    for key, own in matches.items():
        for found in own:
            keys_by_file[found.row.file.resolve()].add(key)
    while True:
        moved.update(*(keys_by_file[path] for path in paths))
        further = {path for path, keys in keys_by_file.items() if keys & moved} - paths
        if not further:
            return paths
        paths = paths | further


def _rows(key: _Key, wanted: InForce, names: Names) -> list[Row]:
    """Return a student's rows. The earliest that hold the mark get no `work`, to hold it still."""
    account, lab = key
    works = account.works_on(lab)
    earliest = next((work for work in works if work in dict(wanted.holding)), None)
    word = names.word_for(account.name, lab)
    place = f"a row for lab {label(lab)} of {account.name}"
    rows = []
    for work, cells in *wanted.holding, *wanted.rows:
        number = {"work": str(works.index(work) + 1)} if work and work is not earliest else {}
        rows.append(Row(Path(OVERRIDES), place, word, lab, cells | number))
    return rows


def _compare_marks(wanted: dict[_Key, InForce], matches: Matches) -> None:
    """Raise Unusable unless the rows give each recorded mark that the teacher has not edited."""
    for (account, lab), own in wanted.items():
        last = own.last
        if not last or own.is_edited or not last.mark().is_given:
            continue
        rows = matches.get((account, lab), [])
        rows = [found for found in rows if found.work and found.work.older_rows]
        mark = Mark(last.result, applying.override_of(last, rows, last.tests))
        if matching.unsettled(rows, last) or not mark.is_given or mark.score != last.mark().score:
            raise Unusable(
                f"the upgrade would change the mark of {account.name} in lab {label(lab)}, so "
                f"nothing was changed. Add a row that gives this student {last.mark().score:g} "
                "points for the lab, and repeat the command"
            )
