"""Tie each row of the overrides to the submission that it was written for.

The file belongs to the teacher and is never changed, so the record keeps the ties. A row that is
new was written for the submission that the teacher could see: the one that counted before this
run. The column `work` names another. holds.py has what a later submission does to such a row.
"""

import functools
import time
from collections import defaultdict
from collections.abc import Callable, Container, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import product
from pathlib import Path

from labtools.catalog import LabId, label
from labtools.common.words import number
from labtools.datatypes.results import NOT_FOUND, LabResult, Result, Test
from labtools.grading.engine.options import Options
from labtools.grading.marks import NOT_HANDED_IN, Override
from labtools.grading.submissions import tables
from labtools.grading.submissions.submission import Receipt
from labtools.semester.inputs.class_lists import ClassList
from labtools.semester.inputs.exports import MOODLE
from labtools.semester.migrations import recovered_rows, replaced_rows
from labtools.semester.overrides import holds, override_files
from labtools.semester.overrides.naming import Names
from labtools.semester.overrides.override_files import name_of, normalized, quoted, said
from labtools.semester.overrides.rows import OPTIONAL, REQUIRED, apply_row
from labtools.semester.storage.record import NOTHING, Account, Semester, Work
from labtools.semester.storage.saved_settings import from_out
from labtools.semester.storage.undone import Undone


@dataclass
class _Row:
    place: str
    cells: tables.Row  # without submission and lab
    works: list[Work]  # that it can be for: the student's, or those of the group that it names
    back: int | None  # 0 if it names the last of these, 1 for the one before


def tie(
    semester: Semester,
    path: Path | None,
    options: Options,
    seen: Container[Work],
    due: Container[Work],
    copy: Path | None = None,
    class_list: ClassList | None = None,
) -> list[str]:
    """Give each submission a file's overrides; raise Unusable for a row that cannot be applied.

    Return what the teacher must know about rows that have to wait, and about those of other files.

    Args:
        seen: the submissions that the record had before this run.
        due: those that this run grades by its rubric.
        copy: where to read the rows, if the file is gone.
    """
    source = _source(semester, path)
    place = str(path.resolve()) if path and source else ""
    if place:
        _rename(semester, place, source)
    rows = _read(semester, copy or path, options, class_list) if path else {}
    date = (copy or path).stat().st_mtime if path else 0
    undone = Undone(semester)
    notices: list[str] = []
    for account in semester:
        for lab, current in account.current.items():
            read = rows.pop((account.name, lab), [])
            works = account.works_on(lab)
            cells = replaced_rows.counting(account, lab, source, [row.cells for row in read], date)
            own = [replace(row, cells=kept) for row, kept in zip(read, cells, strict=True) if kept]
            if not own and not any(source in work.rows_by_file for work in works):
                continue
            rows_before = current.rows
            of_other_files = _of_other_files(current, source)
            was_tied = functools.partial(undone.was_tied, account)
            tied = _assign(own, works, source, seen, was_tied)
            for work, of_work in zip(works, tied, strict=True):
                override_files.enter(work, source, place, [row.cells for row in of_work])
            is_edited = current.rows != rows_before
            if current in due or is_edited:
                apply(current, options.tests(lab) if current in due else current.tests, tied[-1])
            if is_edited and tied[-1]:
                notices += _joined(account, current, source, of_other_files)
            notices += _overruled(current, tied[-1])
    for (name, lab), waiting in rows.items():
        notices += [
            f"{row.place} ({_in_brief(row.cells)}) changes nothing so far, since {name} has not "
            f"handed in lab {label(lab)}"
            for row in waiting
        ]
    return notices


def combined(out: Path, work: Work) -> Iterator[str]:
    """Yield a line if a mark depends on how two files of overrides are joined."""
    if rows := override_files.combined(work):
        parts = " and ".join(f"{name_of(file)} ({quoted(row)})" for file, row in rows)
        line = (
            f"the mark combines your rows in {parts}. If all are meant, copy them into one of "
            "these files; if not, delete the wrong row. Then grade with that file as --overrides"
        )
        if not all((out / file).exists() for file, _ in rows):
            line += ". To cancel an adjustment whose file is gone, repeat its row with adjust 0"
        yield line


def unread_files(semester: Semester, read: list[Path]) -> Iterator[str]:
    """Yield a line on each kind of file that has overrides, and that this run has not read."""
    sources = {_source(semester, path) for path in read}
    works = (work for account in semester for work in account.current.values())
    counting = {file for work in works for file, _ in override_files.in_force(work)}
    yield from recovered_rows.notices(counting)
    if names := ", ".join(map(name_of, sorted(counting - sources - {recovered_rows.FILE}))):
        yield (
            f"the recorded rows of {names} still count; to change them, edit the file and give it "
            "as --overrides"
        )
    in_out = semester.out / "overrides.csv"
    if "" not in sources | counting and in_out.exists():
        lines = in_out.read_bytes().strip().splitlines()
        if len(lines) > 1:
            yield f"{in_out} has rows that do not count: only a run without --overrides reads it"


def _source(semester: Semester, path: Path | None) -> str:
    """Return how the record names a file: from OUT, so that the course's folder can be moved."""
    if not path or path.resolve() == (semester.out / "overrides.csv").resolve():
        return ""
    return from_out(path.resolve(), semester.out)


def _rename(semester: Semester, place: str, source: str) -> None:
    """Give a file today's name in the record. It has another if OUT has moved."""
    for account in semester:
        for work in account.works:
            files = list(work.rows_by_file)
            old_name = files[-1] if files and work.rows_file == place else place
            work.rows_by_file = {
                source if file == old_name else file: work.rows_by_file[file] for file in files
            }


def apply(work: Work, tests: list[Test], read: Sequence[_Row] = ()) -> None:
    """Make a submission's override of its rows in force, of which some have just been read."""
    override = Override(spared=work.override.spared)
    for file, cells in override_files.in_force(work):
        if recovered_rows.is_in_hidden_sum(cells, work.lab, tests):
            continue
        places = (row.place for row in read if row.cells == cells)
        with tables.located(next(places, f"a recorded row of {name_of(file)}")):
            apply_row(cells, override, work.lab, tests)
    if override.points != work.override.points:
        work.decided["points"] = time.time()
    if override.adjust != work.override.adjust:
        work.decided["adjust"] = time.time()
    work.override = override


def _of_other_files(work: Work, source: str) -> list[tuple[str, tables.Row]]:
    """Return the rows in force that can change a mark, and that another file has."""
    rows = override_files.in_force(work)
    return [(file, cells) for file, cells in rows if file != source and said(cells)]


def _joined(
    account: Account, work: Work, source: str, before: list[tuple[str, tables.Row]]
) -> Iterator[str]:
    """Yield what a new decision has done to those in other files, which it may have overlooked."""
    now = _of_other_files(work, source)
    for file, cells in before:
        row = f"your row in {name_of(file)} ({said(cells)})"
        start = f"{account.name}: Lab {label(work.lab)}: {row}"
        if (file, cells) in now:
            yield f"{start} still counts, beside those in {name_of(source)}"
        elif normalized(cells) not in map(normalized, work.rows):
            yield f"{start} is overruled by one in {name_of(source)}"


def _overruled(work: Work, read: list[_Row]) -> Iterator[str]:
    in_force = [said(cells) for cells in work.rows]
    for row in read:
        if said(row.cells) not in ("", *in_force):
            yield f"{row.place} ({said(row.cells)}) is overruled by a row in another file"


def without_effect(semester: Semester, due: list[LabId]) -> Iterator[str]:
    """Yield a line for each row on these labs that neither counts nor holds a mark back."""
    for account, lab in product(semester, due):
        if lab not in account.current:
            continue
        *earlier, current = account.works_on(lab)
        start = f"{account.name}: Lab {label(lab)}: your row"
        if account.mark(lab).state == "absent" and current.override.adjust:
            yield f"{start} with adjust changes nothing, since the lab was not found"
        for count, work in enumerate(earlier, 1):
            for file, row in override_files.in_force(work):
                if "work" not in row and not holds.is_unsettled(row, current):
                    yield (
                        f"{start} in {name_of(file)} ({_in_brief(row)}) was for submission "
                        f"{count}, and does not apply to submission {len(earlier) + 1}: delete "
                        "it, or fill in `work`"
                    )


def _in_brief(row: tables.Row) -> str:
    """Name a row without its comment, which a removed student must not leave in a page."""
    return said(row) or "a comment"


def split_groups(semester: Semester, due: list[LabId]) -> list[str]:
    """Return a line for each group whose members' overrides give them different marks.

    A lab that is not due is left out, unless one of these marks is new.
    """
    groups = defaultdict(list)
    for account in semester:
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
    semester: Semester, path: Path, options: Options, class_list: ClassList | None
) -> dict[tuple[str, LabId], list[_Row]]:
    names = Names(semester.roster(), class_list.groups if class_list else ())
    rows = defaultdict(list)
    works = [work for account in semester for work in account.current.values()]
    works.sort(key=lambda work: work.result.most)  # A resit's rubric may allow fewer points.
    graded = {work.lab: work.tests for work in works}
    for place, cells in tables.read_table(path, REQUIRED, OPTIONAL):
        with tables.located(place):
            word = cells.pop("submission")
            lab = tables.parse_lab(cells.pop("lab"))
            cells = {column: cell for column, cell in cells.items() if column in OPTIONAL}
            works_by_account = _works_of_row(semester, names, word, lab, "command" in cells)
            first = next(iter(works_by_account))
            if lab not in first.current:
                tests = graded.get(lab) or options.tests(lab)
                if tests:
                    apply_row(cells, Override(), lab, tests)
                if tests and lab in graded and "points" in cells:
                    _not_handed_in(first, lab, replace(options, rubric=tests))
                    works_by_account[first] = first.works_on(lab)
            back = _steps_back(cells, len(works_by_account[first]), lab)
        for account, own in works_by_account.items():
            rows[account.name, lab].append(_Row(place, cells, own, back))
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


def _works_of_row(
    semester: Semester, names: Names, word: str, lab: LabId, is_command: bool
) -> dict[Account, list[Work]]:
    """Return the students of a row, each with the submissions that it can be for.

    A group's row also reaches those who have since handed in alone, or with another group.
    """
    folders = names.students(word, lab)
    work = semester.accounts[folders[0]].current.get(lab)
    group = work.receipt.group[:1] if work else ()
    # A group's submission runs once, so one command holds for all its members.
    if work and group and (is_command or recovered_rows.names_group_by_member(work)):
        folders = list(dict.fromkeys(folders + names.group_of(folders[0], lab)))
    works = {
        semester.accounts[folder]: semester.accounts[folder].works_on(lab) for folder in folders
    }
    if names.is_group(word, lab):
        for account in semester:
            if own := [work for work in account.works_on(lab) if work.receipt.group[:1] == group]:
                works[account] = own
    return works


def _steps_back(cells: tables.Row, count: int, lab: LabId) -> int | None:
    if "work" not in cells or not count:  # Without a submission, the row waits for one.
        return None
    named = tables.parse_number(cells["work"], "work")
    if named not in range(1, count + 1):
        raise ValueError(
            f"'work' takes 1 to {count} for lab {label(lab)} here, not {named}: correct it, or "
            "grade that submission first"
        )
    return count - int(named)


def _is_penalty_for_nothing(cells: tables.Row, work: Work) -> bool:
    """Tell whether a row has had no mark to lower, and so waits for the lab to be handed in."""
    has_mark = work.content != NOTHING or work.override.points or work.override.commands
    return "adjust" in cells and work.override.adjust < 0 and not has_mark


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
    for row in rows:
        places = list(map(works.index, row.works or works))  # A later row may have added one.
        visible = max((i for i in places if works[i] in seen), default=places[-1])
        wanted = normalized(row.cells)
        known = [i for i in range(len(works)) if wanted in left[i]]
        is_entered_again = works[-1] not in seen and was_tied(works[-1], row.cells)
        if row.back is not None:
            place = places[max(0, len(places) - 1 - row.back)]
        elif is_entered_again and not any(was_tied(works[i], row.cells) for i in known):
            place = -1
        elif known:
            place = known[-1]
            left[place].remove(wanted)
            if place == visible and _is_penalty_for_nothing(row.cells, works[place]):
                place = -1
        else:
            is_for_late_work = works[visible].content == NOTHING and "points" not in row.cells
            place = -1 if is_for_late_work else visible
        tied[place].append(row)
    return tied
