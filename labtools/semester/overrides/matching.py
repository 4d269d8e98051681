"""Find the submissions that each row of the overrides is for. Nothing here changes the record.

A row is for the submission that `work` names, or else for the first. In a row for a group, `work`
counts the group's submissions.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from labtools.catalog import LabId, label
from labtools.common.words import counted
from labtools.grading.submissions import tables
from labtools.semester.overrides.files import Row, decision
from labtools.semester.overrides.naming import Names, group_of
from labtools.semester.storage.record import Account, Semester, Work


@dataclass(frozen=True, eq=False)
class Match:
    """A row, as it applies to one student."""

    row: Row
    cells: tables.Row  # of the row; only its command, if it names a teammate
    # None until the student hands in the lab; a teammate's, if the student has joined since.
    work: Work | None
    number_of_latest: int  # what the row needs under `work` for that; 0 if it cannot reach it


Matches = dict[tuple[Account, LabId], list[Match]]


def match(semester: Semester, rows: Iterable[Row], names: Names) -> Matches:
    """Return the rows of each student's lab; raise Unusable if one fits no submission."""
    matches: Matches = defaultdict(list)
    for row in rows:
        with tables.located(row.place):
            for account, found in _of_row(semester, row, names):
                matches[account, row.lab].append(found)
    return dict(matches)


def number_in(row: Row) -> int:
    """Return the number of the submission that a row is for; raise ValueError if it has none."""
    number = tables.parse_number(row.cells.get("work", "1"), "work")
    if number < 1 or number != int(number):
        raise ValueError(f"'work' takes 1 for the first submission, 2 for the next, not {number}")
    return int(number)


def unsettled(matches: list[Match], latest: Work) -> list[Match]:
    """Return the decisions on earlier submissions that hold the mark of the latest."""
    earlier = [found for found in matches if decision(found.cells) and found.work is not latest]
    has_own_decision = is_decided(matches, latest)
    return [found for found in earlier if not (has_own_decision and "work" in found.cells)]


def is_decided(matches: list[Match], work: Work) -> bool:
    return any(found.work is work and decision(found.cells) for found in matches)


def _of_row(semester: Semester, row: Row, names: Names) -> Iterator[tuple[Account, Match]]:
    number = number_in(row)
    group = names.group(row.word, row.lab)
    candidates = {}
    for folder in names.students(row.word, row.lab):
        account = semester.accounts[folder]
        works = account.works_on(row.lab)
        of_group = [work for work in works if group_of(work.receipt) == group]
        candidates[account] = of_group if group else works
    all_works = max(candidates.values(), key=len)
    count = len(all_works)
    if 0 < count < number:
        raise ValueError(
            f"'work' is {number}, but {row.word} has {counted(count, 'submission')} of lab "
            f"{label(row.lab)}: grade that submission first. If you have taken it back, take this "
            "row out too"
        )
    for account, works in candidates.items():
        if not works:
            yield account, Match(row, row.cells, None, 0)
            continue
        numbered = [*_before_joining(works, all_works), *works]
        if number > len(numbered):
            continue  # This member had left the group by then.
        work = numbered[number - 1]
        reaches_latest = len(numbered) == count and works[-1] is account.current[row.lab]
        yield account, Match(row, row.cells, work, count if reaches_latest else 0)
        if "command" in row.cells and work.receipt.group and not group:
            yield from _for_teammates(semester, row, work)


def _before_joining(own: list[Work], of_group: list[Work]) -> list[Work]:
    """Return the submissions of a group that came before those of one member."""
    missed = len(of_group) - len(own)
    starts = (start for start in range(missed) if of_group[start].programs == own[0].programs)
    return of_group[: next(starts, missed)]


def _for_teammates(semester: Semester, row: Row, work: Work) -> Iterator[tuple[Account, Match]]:
    """A group's submission runs once, so one member's command holds for all."""
    columns = row.cells.keys() & {"program", "command", "work"}
    cells = {column: row.cells[column] for column in columns}
    for account in semester:
        for other in account.works_on(row.lab):
            is_same = other.receipt.group == work.receipt.group and other.digest == work.digest
            if is_same and work not in account.works:
                yield account, Match(row, cells, other, 0)
