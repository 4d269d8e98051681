"""Make the gradebook, which takes the marks into the LMS.

An import replaces the marks that are there, so a cell gets only what `_marks` releases, and
own_grades.py decides between our grade and a tutor's.

The marks are filled into the file of --roster. Only that file tells the ids and the scale that an
LMS expects, so without it the gradebook is a table for people, which no LMS accepts.
"""

import functools
import time
from collections.abc import Iterable
from dataclasses import dataclass, field

from labtools.catalog import LabId, label, slug
from labtools.grading.reports.formats import Table, as_csv
from labtools.grading.reports.marks import Mark, are_final, labs_in_order
from labtools.grading.reports.review import Overview, some
from labtools.grading.reports.words import number
from labtools.grading.submissions.exports import CANVAS, MOODLE
from labtools.grading.submissions.tables import escape_formulas
from labtools.grading.term import columns
from labtools.grading.term.assignments import Assignment
from labtools.grading.term.class_lists import ClassList, Line, number_in
from labtools.grading.term.own_grades import OwnGrades
from labtools.grading.term.record import Account, Run, Term

_ROSTERS = {MOODLE: "Moodle's grading worksheet", CANVAS: "Canvas's gradebook export"}
_NOT_OURS = "EX", "N/A"  # Canvas's cells for a student who is excused or was not assigned
_NO = {  # in the language of the teacher's Moodle
    *("no", "nein", "non", "não", "nee", "nie", "ne", "nej", "nei", "ei", "nem", "nu", "hayır"),
    *("нет", "ні", "не", "όχι", "لا", "לא", "否", "いいえ", "아니오"),
}


@dataclass
class Filled:
    """A class list with the marks in it."""

    table: list[list[str]]
    facts: list[str] = field(default_factory=list)  # what was filled in
    doubts: list[str] = field(default_factory=list)  # for the teacher to review
    is_complete: bool = True  # each mark of this run's labs has found its cell
    changed: list[str] = field(default_factory=list)  # whose rows are newer than the worksheet
    kept: list[str] = field(default_factory=list)  # the grades of tutors that differ from ours


def export(term: Term, run: Run, overview: Overview) -> None:
    """Give the overview the text of gradebook.csv, and what the teacher must know about it."""
    if not run.class_list:
        _export_new(term, overview)
        return
    filled = _fill(term, run, run.class_list)
    overview.gradebook = as_csv(iter(filled.table), verbatim=True)
    # Canvas does not recognise "LastName" after a byte order mark, and misreads the columns.
    if run.class_list.lms == CANVAS and filled.table[0][0].strip() != "Student":
        overview.gradebook = overview.gradebook.removeprefix("\ufeff")
    overview.facts += [f"gradebook.csv: {fact}" for fact in filled.facts]
    overview.notices += [f"gradebook.csv: {doubt}" for doubt in filled.doubts]
    overview.is_complete &= filled.is_complete


def _marks(account: Account, labs: Iterable[LabId]) -> list[Mark]:
    """Return a student's marks in some labs; none unless they can be released."""
    marks = [account.mark(lab) for lab in labs if lab in account.current]
    return marks if are_final(marks) else []


def _sum(marks: list[Mark]) -> float:
    return sum(mark.score for mark in marks)


def _moodle_date(seconds: float) -> str:
    """Return a date that Moodle reads in every language."""
    return time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(seconds))


def _export_new(term: Term, overview: Overview) -> None:
    accounts = sorted(term, key=lambda account: account.name)
    overview.gradebook = as_csv(new_table(accounts, labs_with_marks(accounts)))
    for lms, roster in _ROSTERS.items():
        if any(account.lms == lms for account in accounts):
            overview.facts.append(
                f"gradebook.csv is not for import into {lms}: for that, repeat the run with "
                f"{roster} as --roster"
            )


def new_table(accounts: list[Account], labs: list[LabId]) -> Table:
    """Yield a row for each student, with the marks of some labs."""
    titles = [f"Lab {label(lab)}" for lab in labs]
    yield ["Name", "SID", "Email", *titles, "Total"]
    for account in accounts:
        student = account.student
        cells = [_cell(account, [lab]) for lab in labs]
        yield [student.name, student.id, student.email, *cells, _cell(account, account.current)]


def _cell(account: Account, labs: Iterable[LabId]) -> str:
    """Return the sum of a student's marks in some labs, or nothing if it cannot be released."""
    marks = _marks(account, labs)
    return number(_sum(marks)) if marks else ""


def labs_with_marks(accounts: list[Account]) -> list[LabId]:
    """Return the labs in which some student has a mark that can be released."""
    labs: list[LabId] = []
    for account in accounts:
        labs += [lab for lab in account.current if _marks(account, [lab])]
    return labs_in_order(labs)


def _fill(term: Term, run: Run, sheet: ClassList) -> Filled:
    """Fill in a roster, in place."""
    filled = Filled(sheet.table)
    rows = [(line, term.accounts[line.account]) for line in sheet.lines]
    if sheet.lms == MOODLE:
        _moodle(sheet, rows, run, filled)
    elif sheet.lms == CANVAS:
        _canvas(sheet, rows, term.labs, run.due, filled)
    else:
        _plain(sheet, rows, term.labs, run.due, filled)
    if filled.kept:
        filled.doubts.append(
            f"these grades are not from the grader, and stay: {'; '.join(filled.kept)}. To "
            f"replace one, empty its cell in {sheet.path.name}, and repeat the run"
        )
    _guard_against_formulas(sheet, filled)
    listed = {account.name for _, account in rows}
    unlisted = (account for account in term if account.name not in listed)
    absent = [account.name for account in unlisted if _marks(account, run.due)]
    if absent:
        filled.doubts.append(f"{sheet.path.name} has no row for the marks of: {some(absent)}")
        filled.is_complete = False
    return filled


def _guard_against_formulas(sheet: ClassList, filled: Filled) -> None:
    """Escape the formulas in a class list. Only warn of those in the file of an LMS.

    The LMS would import the apostrophes, also into ids, notes and feedback.
    """
    if not sheet.lms:
        filled.table = [escape_formulas(row) for row in filled.table]
        return
    names = [line.student.name for line in sheet.lines if escape_formulas(line.cells) != line.cells]
    if names:
        filled.facts.append(
            f"import it without opening it in a spreadsheet. Like {sheet.path.name}, it has text "
            f"that could run as a formula, in the row of: {some(names)}"
        )


def _moodle(sheet: ClassList, rows: list[tuple[Line, Account]], run: Run, filled: Filled) -> None:
    """Fill in one assignment: the labs that were handed in under the worksheet's ids."""
    assignment = Assignment(rows, run.handed_in)
    allowed = assignment.labs(run.named_labs)
    most = {lab: points for lab, points in assignment.most.items() if lab in allowed}
    labs = labs_in_order(most)
    if not set(labs) & set(run.due):
        filled.doubts.append(f"{sheet.path.name} is the worksheet of another assignment")
        filled.is_complete = False
        return
    _describe_grade(sheet, most, labs_in_order(assignment.most.keys() - most), filled)
    elsewhere = []
    reopened = []
    for line, account in rows:
        if not _marks(account, labs):
            continue
        given = [lab for lab in labs if lab in account.current]
        here = [lab for lab in given if assignment.has(line, account, lab)]
        if not here:
            elsewhere.append(line.student.name)
        elif line.is_reopened:
            reopened.append(_with_id(line))
        elif here == given:
            _put_grade(sheet, line, account, most, filled)
        else:
            filled.doubts.append(
                f"{line.student.name} has handed in only {_named(here)} to this assignment, "
                "so that grade is not filled in"
            )
            filled.is_complete = False
    lists = {
        "left out, with no submission to this assignment": elsewhere,
        "left out, since their marks are for an attempt before it was reopened": reopened,
        "the import overwrites what a tutor has entered since you downloaded "
        f"{sheet.path.name}, if anything, for these students with a corrected mark": filled.changed,
    }
    filled.facts += [f"{heading}: {some(names)}" for heading, names in lists.items() if names]
    _check_language(sheet, filled)


def _describe_grade(
    sheet: ClassList, most: dict[LabId, float], left_out: list[LabId], filled: Filled
) -> None:
    """Say which labs add up to the grade of Moodle's assignment, and how they are scaled."""
    maximum = number_in(sheet.lines[0].cells[sheet.grade + 1]) or 0
    total = sum(most.values())
    fact = f"the grade is {_named(labs_in_order(most))}{_scaling(total, maximum)}"
    if left_out:
        filled.doubts.append(
            f"{fact}, and leaves out {_named(left_out)}. If that belongs to the assignment, grade "
            "the class's download with all its labs in --labs"
        )
    elif len(most) > 1 and total != maximum:
        filled.doubts.append(f"{fact}; if the assignment has fewer labs, name them with --labs")
    else:
        filled.facts.append(fact)


def _put_grade(
    sheet: ClassList, line: Line, account: Account, most: dict[LabId, float], filled: Filled
) -> None:
    """Fill in a row of Moodle's worksheet with the sum of the labs in `most`."""
    labs = labs_in_order(most)
    maximum = number_in(line.cells[sheet.grade + 1]) or 0
    marks = _marks(account, labs)
    own_most = most | {mark.lab.lab: mark.lab.most for mark in marks}
    cell = line.cells[sheet.grade].strip()

    def scale(points: float, possible: float) -> float:
        return min(maximum, _scaled(points, possible, maximum))  # Moodle skips a higher grade.

    if _changeable(sheet, line) in _NO:
        grade = scale(_sum(marks), sum(own_most.values()))
        if number_in(cell) != grade:
            filled.doubts.append(
                f"the grade of {line.student.name} cannot be changed to {number(grade)}: it is "
                "locked or overridden in Moodle's gradebook. Release it, and download the "
                "worksheet again"
            )
            filled.is_complete = False
        return
    grades = OwnGrades(account, f"{MOODLE} {line.student.id}", own_most, scale, sheet.date)
    is_ours = _put(line, sheet.grade, grades, _sum(marks), labs, filled)
    if is_ours or grades.has_overruled:  # Then the row must bring the tutor's grade back.
        date = grades.date_for_moodle(cell)
        line.cells[sheet.modified] = _moodle_date(date)
        if date > sheet.date:
            filled.changed.append(_with_id(line))


def _with_id(line: Line) -> str:
    """Return a student's name and id. With anonymous marking, only the id tells them apart."""
    return f"{line.student.name} ({line.student.id})"


def _changeable(sheet: ClassList, line: Line) -> str:
    """Return Moodle's word for whether a row's grade can be changed."""
    return line.cells[sheet.changeable].strip().lower() if sheet.changeable else ""


def _check_language(sheet: ClassList, filled: Filled) -> None:
    """Warn that some grades are locked, if the worksheet's word for "no" is not known."""
    answers = {_changeable(sheet, line) for line in sheet.lines} - {""}
    if len(answers) > 1 and answers.isdisjoint(_NO):
        title = sheet.table[0][sheet.changeable]
        filled.doubts.append(f'Moodle skips the rows that say no under "{title}"')


def _canvas(
    sheet: ClassList,
    rows: list[tuple[Line, Account]],
    labs: list[LabId],
    due: list[LabId],
    filled: Filled,
) -> None:
    """Fill in Canvas's export, and cut it down to the rows and columns that have news.

    Canvas takes each cell that differs from its own grade, even an empty one. So a cell that is
    only copied from the export would undo what a tutor has entered since.
    """
    lab_columns = set()
    students = set()
    for lab in labs:
        column = _canvas_column(sheet, lab, lab in due, filled)
        if column is None:
            continue
        with_news = _fill_canvas_column(sheet, rows, lab, column, lab in due, filled)
        if with_news or lab in due:
            lab_columns.add(column)
        students |= with_news
    for line in sheet.lines:
        if line.student.id not in students:
            line.cells.clear()
    filled.table = [row for row in sheet.table if row]
    places = [*sheet.identifying, *sorted(lab_columns)]
    for row in filled.table:
        row[:] = [row[place] for place in places]
    if lab_columns and not students:
        filled.facts.append(f"{sheet.path.name} has all marks already, so there is none to import")


def _canvas_column(sheet: ClassList, lab: LabId, is_due: bool, filled: Filled) -> int | None:
    column = columns.of_lab(sheet, lab)
    if column is None:
        remarks = filled.doubts if is_due else filled.facts
        remarks.append(
            f"lab {label(lab)} is not filled in, as its column in {sheet.path.name} is unclear: "
            f"add --column {label(lab)}=NUMBER, with the number after that column's title"
        )
        if is_due:
            filled.is_complete = False
    return column


def _fill_canvas_column(
    sheet: ClassList,
    rows: list[tuple[Line, Account]],
    lab: LabId,
    column: int,
    is_due: bool,
    filled: Filled,
) -> set[str]:
    """Fill in one lab; return the ids of the students whose rows the teacher needs for it."""
    title = sheet.table[0][column]
    scaling = ""
    possible = number_in(sheet.maxima[column]) if sheet.maxima else None
    if is_due and not possible:
        filled.doubts.append(f'"{title}" has no Points Possible, so nothing is scaled')
    students = set()
    for line, account in rows:
        before = line.cells[column].strip()
        if not _marks(account, [lab]) or before.upper() in _NOT_OURS:
            continue
        most = account.mark(lab).lab.most
        scaling = _scaling(most, possible or most)
        is_ours = _put_lab(sheet, line, column, account, lab, possible, is_due, filled)
        has_changed = number_in(line.cells[column]) != number_in(before)
        # In this run's lab, a tutor's grade keeps its row: it may have to undo an import of ours.
        if has_changed or (is_due and not is_ours):
            students.add(line.student.id)
    if is_due or students:
        filled.facts.append(f'"{title}" is lab {label(lab)}{scaling}')
    return students


def _plain(
    sheet: ClassList,
    rows: list[tuple[Line, Account]],
    labs: list[LabId],
    due: list[LabId],
    filled: Filled,
) -> None:
    for lab in labs:
        column = columns.of_lab(sheet, lab)
        if column is None:
            column = _append_column(filled.table, f"Lab {label(lab)}")
        for line, account in rows:
            if _marks(account, [lab]):
                _put_lab(sheet, line, column, account, lab, None, lab in due, filled)
    _put_late_labs(rows, labs, filled.table)


def _put_late_labs(
    rows: list[tuple[Line, Account]], labs: list[LabId], table: list[list[str]]
) -> None:
    """Fill in a column with the labs that each student has handed in late, if there are any."""
    late = []
    for _, account in rows:
        late.append([lab for lab, work in account.current.items() if work.receipt.late])
    if not any(late):
        return
    header = table[0]
    column = header.index("Late") if "Late" in header else _append_column(table, "Late")
    words = {word for line, _ in rows for word in line.cells[column].split()}
    if words - {slug(lab) for lab in labs}:
        column = _append_column(table, "Late labs")  # the other has the teacher's own notes
    for (line, _), own in zip(rows, late, strict=True):
        line.cells[column] = " ".join(map(slug, own))


def _append_column(table: list[list[str]], title: str) -> int:
    """Add an empty column to a table, and return its place."""
    header = table[0]
    for row in table:
        row.append(title if row is header else "")
    return len(header) - 1


def _put_lab(
    sheet: ClassList,
    line: Line,
    column: int,
    account: Account,
    lab: LabId,
    maximum: float | None,
    is_due: bool,
    filled: Filled,
) -> bool:
    """Do as `_put` for one lab, scaled to the column's maximum if it has one."""
    mark = account.mark(lab)
    scale = functools.partial(_scaled, maximum=maximum)
    cell_name = f"{sheet.lms} {slug(lab)}".strip()
    grades = OwnGrades(account, cell_name, {lab: mark.lab.most}, scale, sheet.date, bool(sheet.lms))
    return _put(line, column, grades, mark.score, [lab], filled, is_due)


def _put(
    line: Line,
    column: int,
    grades: OwnGrades,
    points: float,
    labs: list[LabId],
    filled: Filled,
    is_due: bool = True,
) -> bool:
    """Fill in a cell, unless a person's grade is to stay there; tell whether it was filled in."""
    cell = line.cells[column].strip()
    grade = number(grades.export(points, cell))
    name = line.student.name
    if not grades.is_foreign(cell):
        # The teacher may have gone back to an earlier mark of ours, or not imported the last.
        if grades.has_gone_back(cell):
            filled.doubts.append(
                f"{name} has the earlier mark {cell} in {_named(labs)}: "
                f"the import replaces it by {grade}"
            )
    elif grades.overrule(cell):
        filled.doubts.append(
            f"{name} has {cell} in {_named(labs)}, which is not from this grader: "
            f"the import replaces it by the new mark {grade}"
        )
    else:
        if is_due:
            filled.kept.append(f"{name} has {cell} in {_named(labs)}, and would get {grade}")
        return False
    line.cells[column] = grade
    return True


def _scaled(points: float, most: float, maximum: float | None) -> float:
    return round(points * maximum / most if most and maximum else points, 2)


def _scaling(most: float, maximum: float) -> str:
    return f", scaled from {number(most)} to {number(maximum)} points" if most != maximum else ""


def _named(labs: list[LabId]) -> str:
    return " + ".join(f"lab {label(lab)}" for lab in labs)
