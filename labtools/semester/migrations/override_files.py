"""Give an OUT of a format up to 15 the files of overrides from which its marks follow today.

A file stays as it is if it gives each student just the rows in force. The others are forgotten, and
what counts of them is written into OUT/overrides.csv.
"""

from collections import Counter, defaultdict
from dataclasses import dataclass
from itertools import chain
from pathlib import Path

from labtools.catalog import LabId, label
from labtools.grading.marks import Mark
from labtools.grading.submissions import Unusable, tables
from labtools.semester.migrations.older_rows import InForce, in_force, path_of, said
from labtools.semester.overrides import applying, files, matching
from labtools.semester.overrides.files import Row
from labtools.semester.overrides.matching import Match, Matches
from labtools.semester.overrides.naming import Names
from labtools.semester.storage.copies import as_typed
from labtools.semester.storage.record import Account, Semester, Work
from labtools.semester.storage.saved_settings import OVERRIDES

_Key = tuple[Account, LabId]


@dataclass
class Plan:
    kept: list[Path]  # the files that later runs read, perhaps with OUT/overrides.csv
    forgotten: list[Path]
    rows: list[Row]  # of all files that later runs read
    new_content: str | None  # of OUT/overrides.csv


def plan(semester: Semester, names: Names, remembered: list[Path], given: list[Path]) -> Plan:
    """Return what becomes of the files; raise Unusable if that would change a mark.

    Args:
        remembered: by the settings. given: as --overrides in this run.
    """
    own_file = (semester.out / OVERRIDES).resolve()
    read_again = {path.resolve() for path in given or (own_file, *remembered) if path.exists()}
    known = [own_file, *_recorded_files(semester), *remembered, *given]
    paths = [path for path in dict.fromkeys(map(Path.resolve, known)) if path.exists()]
    by_file = _read(semester, names, paths, read_again)
    matches = matching.match(semester, chain(*by_file.values()), names)
    keys = [(account, lab) for account in semester for lab in account.current]
    wanted = {
        key: in_force(*key, matches.get(key, []), semester.out, read_again)
        for key in dict.fromkeys([*keys, *matches])
    }
    moved = {key for key in wanted if not _is_given_by(wanted[key], matches.get(key, []))}
    if not moved and (own_file in by_file or not own_file.exists()):
        result = Plan(list(by_file), [], list(chain(*by_file.values())), None)
    else:
        forgotten = _spread(moved, {own_file}, matches)
        kept = [path for path in by_file if path not in forgotten]
        new = [row for key in wanted if key in moved for row in _rows(key, wanted[key], names)]
        rows = [*new, *(row for path in kept for row in by_file[path])]
        result = Plan(kept, [], rows, files.as_text(new))
    result.forgotten = [path for path in paths if path not in (*result.kept, own_file)]
    _compare_marks(wanted, matching.match(semester, result.rows, names))
    return result


def _recorded_files(semester: Semester) -> list[Path]:
    recorded = (work.older_rows for account in semester for work in account.works)
    files = {file for rows in filter(None, recorded) for file, _ in rows.in_force}
    return sorted(path_of(file, semester.out) for file in files if file is not None)


def _read(
    semester: Semester, names: Names, paths: list[Path], read_again: set[Path]
) -> dict[Path, list[Row]]:
    """Return the rows of each file. One of an earlier week may no longer fit the class."""
    by_file = {}
    for path in paths:
        try:
            rows = list(files.read(as_typed(path)))
            matching.match(semester, rows, names)
            by_file[path] = rows
        except Unusable:
            if path in read_again:
                raise
    return by_file


def _is_given_by(wanted: InForce, matches: list[Match]) -> bool:
    """Tell whether the files have just the rows in force of a student's lab, by today's rules."""
    if len({found.row.file for found in matches}) > 1:
        return False
    lapsed = []
    if last := wanted.last:
        lapsed = [found for found in matches if _is_before(found.work, last)]
        of_last = [found for found in matches if found.work is last]
        if bool(matching.unsettled(lapsed + of_last, last)) != bool(wanted.holding):
            return False
    counting = [(found.work, found.cells) for found in matches if found not in lapsed]
    return _counted(counting) == _counted(wanted.rows)


def _is_before(work: Work | None, last: Work) -> bool:
    return bool(work and work.older_rows) and work is not last


def _counted(rows: list[tuple[Work | None, tables.Row]]) -> Counter[tuple[Work | None, str]]:
    return Counter((work, repr(sorted(said(cells).items()))) for work, cells in rows)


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
    """Return a student's rows. Those that hold the mark get no `work`, and so hold it still."""
    account, lab = key
    works = account.works_on(lab)
    numbered = [
        cells | {"work": str(works.index(work) + 1)} if work else cells
        for work, cells in wanted.rows
    ]
    word = names.word_for(account.name, lab)
    place = f"a row for lab {label(lab)} of {account.name}"
    return [Row(Path(OVERRIDES), place, word, lab, cells) for cells in (*wanted.holding, *numbered)]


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
