"""Fill the marks into the LMS's own file. A cell for which there is no mark stays as it is."""

import re
from dataclasses import dataclass, field

from labtools.catalog import LabId, label, slug
from labtools.grading.reports.formats import moodle_date
from labtools.grading.reports.marks import Mark, are_final
from labtools.grading.reports.review import some
from labtools.grading.reports.words import counted, number
from labtools.grading.submissions.exports import CANVAS, MOODLE
from labtools.grading.term.class_lists import ClassList, Line, number_in
from labtools.grading.term.record import NOTHING, Account, Term

_NOT_OURS = "EX", "N/A"  # Canvas's cells for a student who is excused or was not assigned


@dataclass
class Filled:
    """A class list with the marks in it."""

    table: list[list[str]]
    facts: list[str] = field(default_factory=list)  # what was filled in
    doubts: list[str] = field(default_factory=list)  # for the teacher to review
    is_complete: bool = True  # each mark of this run's labs has found its cell


def fill(term: Term, class_list: ClassList, due: list[LabId], allowed: list[LabId]) -> Filled:
    """Fill in a class list, in place.

    Args:
        due: the labs of this run's downloads. allowed: those of --labs.
    """
    filled = Filled(class_list.table)
    rows = [(line, term.accounts[line.account]) for line in class_list.lines]
    if class_list.lms == MOODLE:
        _moodle(class_list, rows, due, allowed, filled)
    elif class_list.lms == CANVAS:
        for lab in term.labs:
            _canvas(class_list, rows, lab, lab in due, filled)
    else:
        _plain(rows, term.labs, filled)
    listed = {account.name for _, account in rows}
    absent = [one for one in term if one.name not in listed and _marks(one, due)]
    if absent:
        names = some([one.name for one in absent])
        filled.doubts.append(f"{class_list.path.name} has no row for the marks of: {names}")
        filled.is_complete = False
    return filled


def _marks(account: Account, labs: list[LabId]) -> list[Mark]:
    """Return a student's marks in some labs; none unless they can be released."""
    marks = [account.mark(lab) for lab in labs if lab in account.current]
    return marks if are_final(marks) else []


def _moodle(
    sheet: ClassList,
    rows: list[tuple[Line, Account]],
    due: list[LabId],
    allowed: list[LabId],
    filled: Filled,
) -> None:
    """Fill in one assignment: the labs that were handed in under the worksheet's ids."""
    most = {
        work.lab: account.current[work.lab].result.most
        for line, account in rows
        for work in account.works
        if work.receipt.id == line.student.id and (work.content != NOTHING or work.override.points)
    }
    labs = [lab for lab in allowed if lab in most]
    if not set(labs) & set(due):
        filled.doubts.append(f"{sheet.path.name} is the worksheet of another assignment")
        filled.is_complete = False
        return
    maximum = number_in(rows[0][0].cells[sheet.grade + 1]) or 0
    total = sum(most[lab] for lab in labs)
    fact = f"the grade is {_named(labs)}{_scaling(total, maximum)}"
    if left_out := [lab for lab in most if lab not in labs]:
        filled.doubts.append(f"{fact}; --labs leaves out {_named(left_out)} of this assignment")
    elif len(labs) > 1 and total != maximum:
        filled.doubts.append(f"{fact}; if the assignment has fewer labs, name them with --labs")
    else:
        filled.facts.append(fact)
    for line, account in rows:
        if marks := _marks(account, labs):
            # Moodle skips a grade above the maximum, and one that is older than its own.
            own = most | {mark.lab.lab: mark.lab.most for mark in marks}
            score = sum(mark.score for mark in marks)
            points = min(maximum, _scaled(score, sum(own[lab] for lab in labs), maximum))
            if len(labs) == 1 and _is_foreign(line.cells[sheet.grade], account, labs[0], maximum):
                filled.doubts.append(_replaces(line, sheet.grade, labs[0], points))
            dates = [entry.date for entry in account.history if entry.lab in labs]
            line.cells[sheet.grade] = number(points)
            line.cells[sheet.modified] = moodle_date(max([sheet.path.stat().st_mtime, *dates]))


def _canvas(
    sheet: ClassList, rows: list[tuple[Line, Account]], lab: LabId, is_due: bool, filled: Filled
) -> None:
    header = sheet.table[0]
    assignments = [i for i, title in enumerate(header) if re.search(r"\(\d+\)\s*$", title)]
    columns = _columns(header, assignments, lab)
    if len(columns) != 1:
        if is_due:
            filled.doubts.append(
                f"{sheet.path.name} has {counted(len(columns), 'column')} for lab {label(lab)}, so "
                f'none is filled in: call the right one "Lab {label(lab)}", and keep its (number)'
            )
            filled.is_complete = False
        return
    [column], scaling = columns, ""
    possible = number_in(sheet.maxima[column]) if sheet.maxima else None
    if is_due and not possible:
        filled.doubts.append(f'"{header[column]}" has no Points Possible, so nothing is scaled')
    for line, account in rows:
        if not _marks(account, [lab]) or line.cells[column].strip().upper() in _NOT_OURS:
            continue
        mark = account.mark(lab)
        maximum = possible or mark.lab.most
        points = _scaled(mark.score, mark.lab.most, maximum)
        scaling = _scaling(mark.lab.most, maximum)
        if _is_foreign(line.cells[column], account, lab, maximum):
            entry = account.last_mark(lab)
            if not is_due and entry and entry.listed:
                continue  # the teacher has changed an earlier week's mark in Canvas
            filled.doubts.append(_replaces(line, column, lab, points))
        line.cells[column] = number(points)
    filled.facts.append(f'"{header[column]}" is lab {label(lab)}{scaling}')


def _plain(rows: list[tuple[Line, Account]], labs: list[LabId], filled: Filled) -> None:
    header = filled.table[0]

    def append(title: str) -> int:
        for row in filled.table:
            row.append(title if row is header else "")
        return len(header) - 1

    for lab in labs:
        columns = _columns(header, list(range(len(header))), lab)
        column = columns[0] if len(columns) == 1 else append(f"Lab {label(lab)}")
        for line, account in rows:
            for mark in _marks(account, [lab]):
                line.cells[column] = number(mark.score)
    late = [[lab for lab, work in one.current.items() if work.receipt.late] for _, one in rows]
    if any(late):
        column = header.index("Late") if "Late" in header else append("Late")
        for (line, _), own in zip(rows, late, strict=True):
            line.cells[column] = " ".join(slug(lab) for lab in own)


def _columns(header: list[str], candidates: list[int], lab: LabId) -> list[int]:
    """Return the columns whose titles name a lab; those with no other words come first."""
    name = re.escape(label(lab))
    word = r"(?:(?:lab|лаб)\w*(?: work| работа)?[\W_]*0*)"
    pattern = rf"{word}{'' if name[0].isdigit() else '?'}{name}"
    titles = {i: re.sub(r"\(\d+\)\s*$", "", header[i]).strip().lower() for i in candidates}
    exact = [i for i in titles if re.fullmatch(pattern, titles[i], re.I)]
    within = rf"(?<![\w-]){pattern}(?!\w|\.\d)"
    return exact or [i for i in titles if re.search(within, titles[i], re.I)]


def _is_foreign(cell: str, account: Account, lab: LabId, maximum: float) -> bool:
    """Tell whether a cell has a mark that this grader never gave the student."""
    ours = {_scaled(e.points, e.most, maximum) for e in account.history if e.lab == lab}
    return bool(cell.strip()) and number_in(cell) not in ours


def _replaces(line: Line, column: int, lab: LabId, points: float) -> str:
    return (
        f"{line.student.name} has {line.cells[column].strip()} in lab {label(lab)}, which is not "
        f"from this grader: the import replaces it by {number(points)}"
    )


def _scaled(points: float, most: float, maximum: float) -> float:
    return round(points * maximum / most if most else points, 2)


def _scaling(most: float, maximum: float) -> str:
    return f", scaled from {number(most)} to {number(maximum)} points" * (most != maximum)


def _named(labs: list[LabId]) -> str:
    return " + ".join(f"lab {label(lab)}" for lab in labs)
