"""Tell which rows are in force for a student's lab whose record has a format up to 15.

Those formats applied the rows that the record had, and read only some files again. So the rows in
force are the recorded ones, with the edits that the teacher has made in these files since.
"""

import contextlib
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field, replace
from pathlib import Path

from labtools.catalog import LabId, label
from labtools.datatypes.editions import release_order
from labtools.grading.marks import Mark
from labtools.grading.submissions import Unusable, tables
from labtools.semester.migrations.older_files import OlderFiles
from labtools.semester.migrations.recovered_rows import override_of
from labtools.semester.overrides import matching
from labtools.semester.overrides.files import Row, decision, without_work
from labtools.semester.overrides.matching import Match, Matches
from labtools.semester.overrides.naming import Names, group_of
from labtools.semester.overrides.rows import as_cell
from labtools.semester.storage.record import Account, Semester, Work

_FIRST_TO_ADD_UP = release_order("1.11.0")  # Before it, a file's rows replaced those of all others.
Placed = tuple[Work | None, tables.Row]  # a row, with the submission that it is for


@dataclass
class InForce:
    """What must count of one student's lab."""

    last: Work | None  # the submission that counted before the upgrade
    rows: list[Placed] = field(default_factory=list)
    holding: list[Placed] = field(default_factory=list)  # They have held its mark before too.
    is_edited: bool = False  # so that the mark may change

    def is_lapsed(self, found: Match) -> bool:
        """Tell whether a row is for a submission that was replaced before the upgrade."""
        return bool(found.work and found.work.older_rows) and found.work is not self.last


@dataclass(eq=False)
class _Recorded:
    work: Work
    file: Path | None  # None if only a report shows the row
    cells: tables.Row
    counting: tables.Row  # those of its cells that no other file has overruled
    holds: bool = False


def match_as_before(semester: Semester, rows: Iterable[Row], names: Names) -> Matches:
    """Return the rows of each student's lab as those formats have read them.

    A row without `work` was for the latest submission. A member's whole row went for the teammates
    too if it had a command, or if the results were from formats 1 or 2. They keep such a row if it
    is recorded, but get no more of a new one than today.
    """
    matches: Matches = defaultdict(list)
    for row in rows:
        group = names.group(row.word, row.lab)
        today = matching.match(semester, [row], names)
        by_account = {account: own[0] for (account, _), own in today.items()}
        for found in list(by_account.values()):
            for account, work in _sharing(semester, found.work):
                by_account.setdefault(account, Match(row, {}, work, 0))
        for account, found in by_account.items():
            recorded = [work for work in account.works_on(row.lab) if work.older_rows]
            seen = [work for work in recorded if group in ("", group_of(work.receipt))]
            is_for_latest = bool(seen) and "work" not in row.cells
            meant = replace(found, work=seen[-1]) if is_for_latest else found
            matches[account, row.lab].append(meant)
    return dict(matches)


def _sharing(semester: Semester, work: Work | None) -> Iterator[tuple[Account, Work]]:
    """Yield the members of a group whose results are from formats 1 or 2."""
    if not (work and work.adopted and work.receipt.group):
        return
    for account in semester:
        for own in account.works_on(work.lab):
            if own.adopted and own.receipt.group == work.receipt.group:
                yield account, own


def in_force(account: Account, lab: LabId, matches: list[Match], files: OlderFiles) -> InForce:
    """Return the rows that count; raise Unusable if only the teacher can tell.

    Args:
        matches: what `match_as_before` has found for this student's lab.
    """
    works = [work for work in account.works_on(lab) if work.older_rows]
    fresh = [found for found in matches if found.row.file.resolve() in files.read_again]
    if not works:
        return _waiting(matches, fresh)
    last = works[-1]
    result = InForce(last)
    recorded = [old for work in reversed(works) for old in _recorded(work, last, files)]
    twins = _twins(recorded, fresh)
    for old in recorded:
        twin = twins.get(old)
        counts = old.work is last and bool(old.counting)
        if not twin and _was_read(old, fresh, files):
            result.is_edited |= counts  # The teacher has deleted it.
        elif counts:
            cells = _with_comment_of(twin, old.counting) if twin else old.counting
            result.rows.append((last, cells))
        elif old.holds and not (twin and _has_new_number(twin, old)):
            result.holding.append((old.work, without_work(old.counting)))
    counting = [cells for _, cells in result.rows]
    for found in _new_rows(fresh, twins):
        beside = [said(other.row.cells) for other in fresh if other.row.file == found.row.file]
        elsewhere = [cells for cells in counting if said(cells) not in beside]
        if not result.is_lapsed(found) and _may_join(found, elsewhere, last, account):
            result.rows.append((found.work, found.cells))
            result.is_edited = True
    _keep_mark(result, last)
    return result


def _waiting(matches: list[Match], fresh: list[Match]) -> InForce:
    """Return the rows for a lab that was not handed in before the upgrade."""
    result = InForce(None)
    for found in _without_copies([*fresh, *(found for found in matches if found not in fresh)]):
        # Points in a file that is not read again would give a mark where there is none.
        counts = found in fresh or "points" not in found.cells
        if counts and found.cells and not result.is_lapsed(found):
            result.rows.append((found.work, found.cells))
    return result


def _new_rows(fresh: list[Match], twins: dict[_Recorded, Match]) -> list[Match]:
    counting = [twin for old, twin in twins.items() if old.counting]
    others = [found for found in fresh if found.cells and found not in twins.values()]
    return [found for found in _without_copies(counting + others) if found in others]


def _may_join(new: Match, elsewhere: list[tables.Row], last: Work, account: Account) -> bool:
    """Tell whether a row counts beside those of other files; raise Unusable if that is unclear."""
    if new.work is not last or not elsewhere:
        return True
    if _was_replaced(new, account):
        return False
    if decision(new.cells) and any(map(decision, elsewhere)):
        raise Unusable(
            f"{new.row.place} is new, but another file has rows for lab {label(last.lab)} of "
            f"{account.name}. Grade once without that row, which upgrades OUT. Then add it to the "
            "file that has those rows"
        )
    return True


def said(cells: tables.Row) -> dict[str, object]:
    """Return a row without `work`, in a form that stays equal if Excel reformats a number."""
    values: dict[str, object] = dict(without_work(cells))
    for column in cells.keys() & {"points", "adjust"}:
        with contextlib.suppress(ValueError):  # It is reported when the row is applied.
            values[column] = tables.parse_number(cells[column], column)
    return values


def _recorded(work: Work, last: Work, files: OlderFiles) -> Iterator[_Recorded]:
    """Yield a submission's rows, first those that count at least in part."""
    assert work.older_rows and last.older_rows
    overruled = []
    for stored in work.older_rows.overruled:
        cells = dict(stored)
        overruled.append(_Recorded(work, files.path_of(cells.pop("file")), cells, {}))
    for name, counting in work.older_rows.in_force:
        file = None if name is None else files.path_of(name)
        of_file = (old for old in overruled if old.file == file)
        whole = next((old for old in of_file if counting.items() < old.cells.items()), None)
        if whole:
            overruled.remove(whole)
        holds = work is not last and counting in last.older_rows.holding
        yield _Recorded(work, file, whole.cells if whole else counting, counting, holds)
    yield from overruled


def _twins(recorded: list[_Recorded], fresh: list[Match]) -> dict[_Recorded, Match]:
    """Return each recorded row as a file has it today. The surest pairs are made first."""
    twins: dict[_Recorded, Match] = {}
    fresh = sorted(fresh, key=lambda found: found.cells != found.row.cells)  # A teammate's go last.
    for is_twin in _is_unchanged, _has_new_comment, _is_copy:
        for old in recorded:
            left = [found for found in fresh if found not in twins.values() and is_twin(old, found)]
            if left:
                twins.setdefault(old, left[0])
    return twins


def _is_unchanged(old: _Recorded, found: Match) -> bool:
    return _is_in_place(old, found) and said(old.cells) == said(found.row.cells)


def _has_new_comment(old: _Recorded, found: Match) -> bool:
    return _is_in_place(old, found) and _decide_alike(old.cells, found.row.cells)


def _is_copy(old: _Recorded, found: Match) -> bool:
    """Tell whether a row has moved to another file. Two adjustments differ by their comments."""
    has_same_number = old.cells.get("work") == found.row.cells.get("work")
    is_for_it = found.work is old.work if "work" in found.row.cells else old.holds
    if not (old.counting and (has_same_number or is_for_it)):
        return False
    may_differ = "adjust" not in old.cells or old.file is None
    is_alike = may_differ and _decide_alike(old.cells, found.row.cells)
    return is_alike or said(found.row.cells) in (said(old.cells), said(old.counting))


def _is_in_place(old: _Recorded, found: Match) -> bool:
    has_same_number = old.cells.get("work") == found.row.cells.get("work")
    return has_same_number and old.file == found.row.file.resolve()


def _decide_alike(cells: tables.Row, others: tables.Row) -> bool:
    no_comment = {"comment": ""}
    return bool(decision(cells)) and said(cells | no_comment) == said(others | no_comment)


def _has_new_number(twin: Match, old: _Recorded) -> bool:
    """Tell whether the teacher has settled a hold by naming the row's submission."""
    return "work" in twin.row.cells and "work" not in old.cells


def _with_comment_of(twin: Match, cells: tables.Row) -> tables.Row:
    result = {column: cell for column, cell in cells.items() if column != "comment"}
    if comment := twin.row.cells.get("comment"):
        result["comment"] = comment
    return result


def _was_read(old: _Recorded, fresh: list[Match], files: OlderFiles) -> bool:
    if old.file is None:  # It may have come from any file.
        return any(decision(found.cells) for found in fresh)
    return old.file in files.read_again


def _without_copies(matches: list[Match]) -> list[Match]:
    """Leave out the rows that an earlier file has too. Within one file, each row counts."""
    kept: dict[tuple[object, int], Match] = {}
    counts: Counter[tuple[Path, object]] = Counter()
    for found in matches:
        key = found.work, frozenset(said(found.cells).items())
        counts[found.row.file, key] += 1
        kept.setdefault((key, counts[found.row.file, key]), found)
    return list(kept.values())


def _was_replaced(found: Match, account: Account) -> bool:
    """Tell whether a file is older than a mark of a release that kept no replaced rows."""
    entry = account.last_mark(found.row.lab)
    if not entry or release_order(entry.release) >= _FIRST_TO_ADD_UP:
        return False
    return found.row.file.stat().st_mtime <= entry.date


def _keep_mark(result: InForce, last: Work) -> None:
    """Add the row that a mark needs today, if it has gone out although something was missing."""
    override = override_of(last, [cells for work, cells in result.rows if work is last])
    override.commands = last.override.commands
    if last.override.accepts and not override.accepts:
        result.rows.append((last, {"adjust": "0"}))
        override.accepts = True
    recorded = last.mark()
    if recorded.is_given and not result.is_edited and not Mark(last.result, override).is_given:
        result.rows.append((last, {"points": as_cell(recorded.score)}))
