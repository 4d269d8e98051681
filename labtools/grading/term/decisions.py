"""Tie each row of the overrides to the submission that it was written for.

The file belongs to the teacher and is never changed, so the record keeps the ties. A row that is
new was written for the submission that the teacher could see: the one that counted before this
run. The column `work` names another.
"""

import functools
from collections import defaultdict
from collections.abc import Callable, Container, Iterator
from dataclasses import dataclass, replace
from pathlib import Path

from labtools.catalog import LabId, label
from labtools.grading.common.results import NOT_FOUND, LabResult, Result, Test
from labtools.grading.engine.options import Options
from labtools.grading.reports.marks import NOT_HANDED_IN
from labtools.grading.reports.words import number
from labtools.grading.submissions import tables
from labtools.grading.submissions.exports import MOODLE, Receipt
from labtools.grading.submissions.naming import Names
from labtools.grading.submissions.overrides import OPTIONAL, REQUIRED, Override, apply_row
from labtools.grading.term import override_files, recovered_rows
from labtools.grading.term.class_lists import ClassList
from labtools.grading.term.migrations import replaced_rows
from labtools.grading.term.override_files import normalized
from labtools.grading.term.record import NOTHING, Account, Term, Work
from labtools.grading.term.saved_settings import from_out
from labtools.grading.term.undone_ties import UndoneTies


@dataclass
class _Row:
    place: str
    cells: tables.Row  # without submission and lab
    back: int | None  # 0 if it names the last submission, 1 for the one before


def tie(
    term: Term,
    path: Path | None,
    options: Options,
    seen: Container[Work],
    due: Container[Work],
    copy: Path | None = None,
    class_list: ClassList | None = None,
) -> list[str]:
    """Give each submission a file's overrides; raise Unusable for a row that cannot be applied.

    Return what the teacher must know about the rows of other files.

    Args:
        seen: the submissions that the record had before this run.
        due: those that this run grades by its rubric.
        copy: where to read the rows, if the file is gone.
    """
    source = _source(term, path)
    place = str(path.resolve()) if path and source else ""
    if place:
        _rename(term, place, source)
    rows = _read(term, copy or path, options, class_list) if path else {}
    date = (copy or path).stat().st_mtime if path else 0
    undone_ties = UndoneTies(term)
    notices: list[str] = []
    for account in term:
        for lab, current in account.current.items():
            own = rows.get((account.name, lab), [])
            works = account.works_on(lab)
            is_first_run = not any(entry.listed for entry in account.history)
            for work in works:
                recovered_rows.hand_over(work, source, [row.cells for row in own], is_first_run)
            own = _without_replaced(own, account, lab, source, date)
            if not own and not any(source in work.rows_by_file for work in works):
                continue
            rows_before = current.rows
            of_other_files = _of_other_files(current, source)
            was_tied = functools.partial(undone_ties.has, account)
            tied = _assign(own, works, source, seen, was_tied)
            for work, of_work in zip(works, tied, strict=True):
                override_files.enter(work, source, place, [row.cells for row in of_work])
            is_edited = current.rows != rows_before
            if current in due or is_edited:
                _apply(current, tied[-1], options.tests(lab) if current in due else current.tests)
            if is_edited and tied[-1]:
                notices += _joined(account, current, source, of_other_files)
                if last := account.last_mark(lab):
                    last.answered = True
    return notices


def carry_over(old: Work, new: Work) -> None:
    """Move a submission's overrides to the next one, which has the same code."""
    new.rows = old.rows
    new.rows_by_file = old.rows_by_file
    new.rows_file = old.rows_file
    new.override = old.override
    old.rows = []
    old.rows_by_file = {}
    old.rows_file = ""
    old.override = Override()


def _without_replaced(
    rows: list[_Row], account: Account, lab: LabId, source: str, date: float
) -> list[_Row]:
    replaced = replaced_rows.update(account, lab, source, [row.cells for row in rows], date)
    counting = []
    for row in rows:
        if row.cells not in replaced:
            counting.append(row)
        elif "command" in row.cells:  # The recorded result may have come from that command.
            columns = row.cells.keys() - override_files.POINTS
            counting.append(replace(row, cells={key: row.cells[key] for key in sorted(columns)}))
    return counting


def unsettled(out: Path, account: Account, lab: LabId) -> Iterator[str]:
    """Yield a line on each way in which a mark depends on how two files of overrides are joined."""
    if rows := override_files.combined(account.current[lab]):
        parts = " and ".join(f"{_name(file)} ({_quoted(row)})" for file, row in rows)
        line = (
            f"the mark combines your rows in {parts}. If all are meant, copy them into one of "
            "these files; if not, delete the wrong row. Then grade with that file as --overrides"
        )
        if not all((out / file).exists() for file, _ in rows):
            line += ". To cancel an adjustment whose file is gone, repeat its row with adjust 0"
        yield line
    for work in account.works_on(lab):
        for file, replaced in work.replaced_rows.items():
            yield (
                f"your row in {_name(file)} ({'; '.join(map(_quoted, replaced))}) does not count, "
                "since it matches one that another file had replaced before the upgrade. Delete "
                f"it, and grade with {_name(file)} as --overrides. To let it count, move it into "
                "the file that has this student's other rows for the lab"
            )


def unread_files(term: Term, read: list[Path]) -> Iterator[str]:
    """Yield a line on each kind of file that has overrides, and that this run has not read."""
    sources = {_source(term, path) for path in read}
    works = (work for account in term for work in account.current.values())
    counting = {file for work in works for file, _ in override_files.in_force(work)}
    if recovered_rows.FILE in counting:
        yield (
            "the overrides that an older grader has applied still count, as the students' reports "
            "show them. To change one, repeat its row with other points, or with adjust 0"
        )
    if names := ", ".join(map(_name, sorted(counting - sources - {recovered_rows.FILE}))):
        yield (
            f"the recorded rows of {names} still count; to change them, edit the file and give it "
            "as --overrides"
        )
    in_out = term.out / "overrides.csv"
    if "" not in sources | counting and in_out.exists():
        lines = in_out.read_bytes().strip().splitlines()
        if len(lines) > 1:
            yield f"{in_out} has rows that do not count: only a run without --overrides reads it"


def _source(term: Term, path: Path | None) -> str:
    """Return how the record names a file: from OUT, so that the course's folder can be moved."""
    if not path or path.resolve() == (term.out / "overrides.csv").resolve():
        return ""
    return from_out(path.resolve(), term.out)


def _rename(term: Term, place: str, source: str) -> None:
    """Give a file today's name in the record. It has another in format 9, or if OUT has moved."""
    for account in term:
        for work in account.works:
            files = list(work.rows_by_file)
            old_name = files[-1] if files and work.rows_file == place else place
            work.rows_by_file = {
                source if file == old_name else file: work.rows_by_file[file] for file in files
            }


def _apply(work: Work, read: list[_Row], tests: list[Test]) -> None:
    """Make a submission's override of its rows in force, of which some have just been read."""
    override = Override()
    for file, cells in override_files.in_force(work):
        if recovered_rows.is_in_hidden_sum(cells, work.lab, tests):
            continue
        places = (row.place for row in read if row.cells == cells)
        with tables.located(next(places, f"a recorded row of {_name(file)}")):
            apply_row(cells, override, work.lab, tests)
    if work.like and override.findings - work.override.findings:
        work.is_explained = True
    work.override = override


def _of_other_files(work: Work, source: str) -> list[tuple[str, tables.Row]]:
    """Return the rows in force that can change a mark, and that another file has."""
    rows = override_files.in_force(work)
    return [(file, cells) for file, cells in rows if file != source and _said(cells)]


def _joined(
    account: Account, work: Work, source: str, before: list[tuple[str, tables.Row]]
) -> Iterator[str]:
    """Yield what a new decision has done to those in other files, which it may have overlooked."""
    now = _of_other_files(work, source)
    for file, cells in before:
        start = f"{account.name}: Lab {label(work.lab)}: your row in {_name(file)} ({_said(cells)})"
        if (file, cells) in now:
            yield f"{start} still counts, beside those in {_name(source)}"
        elif normalized(cells) not in map(normalized, work.rows):
            yield f"{start} is overruled by one in {_name(source)}"


def _name(file: str) -> str:
    return file.removeprefix("../") or "OUT/overrides.csv"


def _said(row: tables.Row) -> str:
    """Return the cells of a row that can change a mark."""
    return ", ".join(f"{key} {row[key]}" for key in override_files.DECIDING if key in row)


def _quoted(row: tables.Row) -> str:
    return f'{_said(row)}, "{row["comment"]}"' if "comment" in row else _said(row)


def lapsed(account: Account, lab: LabId) -> list[str]:
    """Return a line for each override of a replaced submission that has nothing under `work`."""
    works = account.works_on(lab)
    *replaced, _current = works
    lines = []
    for count, work in enumerate(replaced, 1):
        for row in work.rows:
            said = _said(row)
            if said and "work" not in row:
                lines.append(
                    f"your override ({said}) was for submission {count} and does not "
                    f"apply to submission {len(works)}: delete its row, or write under `work` the "
                    "number of the submission that it is for"
                )
    return lines


def newly_lapsed(term: Term) -> Iterator[str]:
    """Yield a line for each decision that a submission has ended since the last complete run."""
    for account in term:
        for lab in account.current:
            works = account.works_on(lab)
            marks = [entry for entry in account.history if entry.lab == lab]
            if len(works) < 2 or any(mark.listed and mark.work == len(works) for mark in marks):
                continue
            rows = [_said(row) for work in works[:-1] for row in work.rows if _said(row)]
            if rows:
                yield (
                    f"{account.name}: Lab {label(lab)}: new programs were handed in, so your "
                    f"override for the earlier ones does not count ({'; '.join(rows)})"
                )


def split_groups(term: Term, due: list[LabId]) -> list[str]:
    """Return a line for each group whose members' overrides give them different marks.

    A lab that is not due is left out, unless one of these marks is new.
    """
    groups = defaultdict(list)
    for account in term:
        for lab, work in account.current.items():
            mark = account.last_mark(lab)
            if work.receipt.group and mark:
                groups[lab, work.receipt.group[0], work.digest].append((account, mark))
    lines = []
    for (lab, group, _), members in groups.items():
        is_news = lab in due or not all(mark.listed for _, mark in members)
        has_rows = any(account.current[lab].rows for account, _ in members)
        if is_news and has_rows and len({mark.points for _, mark in members}) > 1:
            marks = ", ".join(f"{account.name} {number(mark.points)}" for account, mark in members)
            lines.append(
                f"Lab {label(lab)}: an override that names a member of a group moves only that "
                f"member ({marks}): write {group} for all"
            )
    return lines


def _read(
    term: Term, path: Path, options: Options, class_list: ClassList | None
) -> dict[tuple[str, LabId], list[_Row]]:
    names = Names(term.roster(), class_list.groups if class_list else ())
    rows = defaultdict(list)
    graded = {work.lab: work.tests for account in term for work in account.works}
    for place, cells in tables.read_table(path, REQUIRED, OPTIONAL):
        with tables.located(place):
            word = cells.pop("submission")
            lab = tables.parse_lab(cells.pop("lab"))
            cells = {column: cell for column, cell in cells.items() if column in OPTIONAL}
            accounts = _accounts_of_row(term, names, word, lab, "command" in cells)
            if lab not in accounts[0].current:
                tests = graded.get(lab) or options.tests(lab)
                if tests:
                    apply_row(cells, Override(), lab, tests)
                if lab not in graded or "points" not in cells:
                    continue  # The row applies once the lab is handed in.
                _not_handed_in(accounts[0], lab, replace(options, rubric=tests))
            back = _steps_back(cells, accounts[0], lab)
        for account in accounts:
            rows[account.name, lab].append(_Row(place, cells, back))
    return rows


def absent(lab: LabId, options: Options, why: str) -> LabResult:
    """Return the result of a lab that a student has not handed in."""
    missing = [Result(test, 0, "missing") for test in options.tests(lab)]
    return LabResult(lab, f"{NOT_FOUND}: {why}", NOT_HANDED_IN, missing)


def _not_handed_in(account: Account, lab: LabId, options: Options) -> None:
    """Add an empty submission, to which the teacher can give points."""
    result = absent(lab, options, "it was not handed in")
    id_ = account.student.id if account.lms != MOODLE else ""
    receipt = Receipt(account.lms, id=id_)
    account.works.append(Work(receipt, result, upload="nothing"))


def _accounts_of_row(
    term: Term, names: Names, word: str, lab: LabId, is_command: bool
) -> list[Account]:
    """Return the students of a row: one, or all members of a group."""
    folders = names.students(word, lab)
    work = term.accounts[folders[0]].current.get(lab)
    # A group's submission runs once. In earlier releases, a member's name stood for the group.
    if work and work.receipt.group and (is_command or work.adopted):
        folders = list(dict.fromkeys(folders + names.group_of(folders[0], lab)))
    return [term.accounts[folder] for folder in folders]


def _steps_back(cells: tables.Row, account: Account, lab: LabId) -> int | None:
    if "work" not in cells:
        return None
    named = tables.parse_number(cells["work"], "work")
    count = len(account.works_on(lab))
    if named not in range(1, count + 1):
        raise ValueError(f"'work' takes 1 to {count} for lab {label(lab)} here, not {named}")
    return count - int(named)


def _assign(
    rows: list[_Row],
    works: list[Work],
    source: str,
    seen: Container[Work],
    was_tied: Callable[[Work, tables.Row], bool],
) -> list[list[_Row]]:
    """Return the rows of each submission. `was_tied` tells the ties before an --undo."""
    tied: list[list[_Row]] = [[] for _ in works]
    left = []  # for each submission, its recorded rows that no row of the file has matched yet
    for work in works:
        # The file may have begun as a copy of another.
        recorded = work.rows_by_file.get(source) or work.rows
        left.append([normalized(cells) for cells in recorded if "work" not in cells])
    visible = max((i for i, work in enumerate(works) if work in seen), default=-1)
    for row in rows:
        wanted = normalized(row.cells)
        known = [i for i in range(len(works)) if wanted in left[i]]
        is_entered_again = works[-1] not in seen and was_tied(works[-1], row.cells)
        if row.back is not None:
            place = max(0, len(works) - 1 - row.back)
        elif is_entered_again and not any(was_tied(works[i], row.cells) for i in known):
            place = -1
        elif known:
            place = known[-1]
            left[place].remove(wanted)
        else:
            is_for_late_work = works[visible].content == NOTHING and "points" not in row.cells
            place = -1 if is_for_late_work else visible
        tied[place].append(row)
    return tied
