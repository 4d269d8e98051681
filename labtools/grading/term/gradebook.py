"""Make the gradebook, which takes the marks into the LMS.

An import replaces the marks that are there, so a cell gets only what `_marks` releases.

With --roster, the marks are filled into that file, and every other cell stays as it is. Without
it, the rows are made from the downloads. Those give no maximum, so nothing is scaled.

Moodle skips a row if the grade in Moodle was changed after the row's date. So a row gets the date
of the download, which protects what a tutor has entered since. Only a grade that we have changed
gets a later date, since it must replace the one that the teacher has imported before.
"""

import time
from collections.abc import Container, Iterable, Iterator
from dataclasses import dataclass, field
from itertools import pairwise

from labtools.catalog import LabId, label, slug
from labtools.grading.reports.formats import Table, as_csv
from labtools.grading.reports.marks import Entry, Mark, are_final, labs_in_order
from labtools.grading.reports.review import Overview, some
from labtools.grading.reports.words import number
from labtools.grading.submissions.exports import CANVAS, MOODLE
from labtools.grading.submissions.tables import escape_formulas
from labtools.grading.term import columns
from labtools.grading.term.assignments import Assignment
from labtools.grading.term.class_lists import ClassList, Line, number_in
from labtools.grading.term.record import Account, Run, Term, Work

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


def export(term: Term, run: Run, overview: Overview) -> dict[LabId, str]:
    """Give the overview the text of gradebook.csv, and what the teacher must know about it.

    Return the text of a file for each lab if one file cannot hold all marks.
    """
    if not run.class_list:
        return _export_new(term, run.due, overview)
    filled = fill(term, run.class_list, run.due, run.labs, run.handed_in)
    overview.gradebook = as_csv(iter(filled.table), verbatim=True)
    # Canvas does not recognise "LastName" after a byte order mark, and misreads the columns.
    if run.class_list.lms == CANVAS and filled.table[0][0].strip() != "Student":
        overview.gradebook = overview.gradebook.removeprefix("\ufeff")
    overview.facts += [f"gradebook.csv: {fact}" for fact in filled.facts]
    overview.notices += [f"gradebook.csv: {doubt}" for doubt in filled.doubts]
    overview.is_complete &= filled.is_complete
    return {}


def _marks(account: Account, labs: Iterable[LabId]) -> list[Mark]:
    """Return a student's marks in some labs; none unless they can be released."""
    marks = [account.mark(lab) for lab in labs if lab in account.current]
    return marks if are_final(marks) else []


def _sum(marks: list[Mark]) -> float:
    return sum(mark.score for mark in marks)


def _moodle_date(seconds: float) -> str:
    """Return a date that Moodle reads in every language."""
    return time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(seconds)) if seconds else ""


def _export_new(term: Term, due: list[LabId], overview: Overview) -> dict[LabId, str]:
    accounts = sorted(term, key=lambda account: account.name)
    systems = {account.lms for account in accounts}
    # Moodle imports into one assignment, so it gets only the labs of this run.
    labs = due if MOODLE in systems else labs_with_marks(accounts)
    overview.gradebook = as_csv(new_table(accounts, labs))
    of_labs = {}
    if MOODLE in systems:
        overview.notices.append(
            "gradebook.csv: give Moodle's grading worksheet with --roster. Without it, the grader "
            "knows neither the maximum nor whether the ids are of students or of groups"
        )
    elif CANVAS in systems:
        partial = with_gaps(accounts)
        if partial:
            of_labs = {lab: as_csv(new_table(accounts, [lab])) for lab in term.labs}
            overview.notices.append(
                f"gradebook.csv leaves out {some(partial)}: they lack a mark in some lab, and an "
                "empty cell erases a mark in Canvas. Import the lab's own file in gradebooks/, or "
                "give Canvas's gradebook export with --roster"
            )
    if systems & {MOODLE, CANVAS}:
        unknown = sorted({account.name for account in accounts if _lacks_id(account, due)})
        if unknown:
            overview.notices.append(f"gradebook.csv leaves out {some(unknown)}: no id is known")
    return of_labs


def _lacks_id(account: Account, labs: list[LabId]) -> bool:
    """Tell whether a student's submission of one of these labs has no id of the LMS."""
    return any(lab in labs and not work.receipt.id for lab, work in account.current.items())


def new_table(accounts: list[Account], labs: list[LabId]) -> Table:
    """Yield the marks of some labs in the form that the class's LMS imports."""
    titles = [f"Lab {label(lab)}" for lab in labs]
    systems = {account.lms for account in accounts} - {""}
    if systems == {MOODLE}:
        yield ["Identifier", "Full name", "Grade", "Last modified (grade)"]
        for account in accounts:
            yield from _new_moodle_rows(account, labs)
    elif systems == {CANVAS}:
        yield ["Student", "ID", "SIS User ID", "SIS Login ID", "Section", *titles]
        for account in accounts:
            student = account.student
            cells = [_cell(account, [lab]) for lab in labs]
            if all(cells) and student.id.isdigit():  # An empty cell would erase a mark.
                yield [student.name, student.id, "", "", "", *cells]
    else:
        yield ["Name", "SID", "Email", *titles, "Total"]
        for account in accounts:
            student = account.student
            cells = [_cell(account, [lab]) for lab in labs]
            yield [student.name, student.id, student.email, *cells, _cell(account, account.current)]


def _new_moodle_rows(account: Account, labs: list[LabId]) -> Table:
    """Yield a student's row for each assignment that has one of these labs."""
    ids = {lab: work.receipt.id for lab, work in account.current.items()}
    for participant in dict.fromkeys(ids[lab] for lab in labs if ids.get(lab)):
        own = [lab for lab in ids if ids[lab] == participant]
        most = {lab: account.current[lab].result.most for lab in own}
        grades = [(entry, points) for entry, points, _ in _past_sums(account, most)]
        downloaded = max(account.current[lab].receipt.date for lab in own)
        date = _moodle_date(max(downloaded, _last_change(grades))) if grades else ""
        yield [f"Participant {participant}", account.student.name, _cell(account, own), date]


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


def with_gaps(accounts: list[Account]) -> list[str]:
    """Return the students who have a mark in some of the class's labs, but not in all."""
    labs = labs_with_marks(accounts)
    return [account.name for account in accounts if 0 < len(labs_with_marks([account])) < len(labs)]


def fill(
    term: Term,
    class_list: ClassList,
    due: list[LabId],
    allowed: list[LabId],
    handed_in: Container[tuple[Work, str]] = (),
) -> Filled:
    """Fill in a class list, in place.

    Args:
        due: the labs of this run's downloads. allowed: those of --labs.
        handed_in: the submissions in those downloads, each with the id that it has there.
    """
    filled = Filled(class_list.table)
    rows = [(line, term.accounts[line.account]) for line in class_list.lines]
    if class_list.lms == MOODLE:
        _moodle(class_list, rows, Assignment(rows, handed_in), due, allowed, filled)
    elif class_list.lms == CANVAS:
        for lab in term.labs:
            _canvas(class_list, rows, lab, lab in due, filled)
    else:
        _plain(class_list, rows, term.labs, due, filled)
    _guard_against_formulas(class_list, filled)
    listed = {account.name for _, account in rows}
    absent = [account for account in term if account.name not in listed and _marks(account, due)]
    if absent:
        names = some([account.name for account in absent])
        filled.doubts.append(f"{class_list.path.name} has no row for the marks of: {names}")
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


def _moodle(
    sheet: ClassList,
    rows: list[tuple[Line, Account]],
    assignment: Assignment,
    due: list[LabId],
    allowed: list[LabId],
    filled: Filled,
) -> None:
    """Fill in one assignment: the labs that were handed in under the worksheet's ids."""
    most = assignment.most
    labs = [lab for lab in allowed if lab in most]
    if not set(labs) & set(due):
        filled.doubts.append(f"{sheet.path.name} is the worksheet of another assignment")
        filled.is_complete = False
        return
    maximum = number_in(rows[0][0].cells[sheet.grade + 1]) or 0
    total = sum(most[lab] for lab in labs)
    fact = f"the grade is {_named(labs)}{_scaling(total, maximum)}"
    left_out = [lab for lab in most if lab not in labs]
    if left_out:
        filled.doubts.append(f"{fact}; --labs leaves out {_named(left_out)} of this assignment")
    elif len(labs) > 1 and total != maximum:
        filled.doubts.append(f"{fact}; if the assignment has fewer labs, name them with --labs")
    else:
        filled.facts.append(fact)
    elsewhere = []
    for line, account in rows:
        if not _marks(account, labs):
            continue
        given = [lab for lab in labs if lab in account.current]
        here = [lab for lab in given if assignment.has(line, account, lab)]
        if here == given:
            _put_grade(sheet, line, account, {lab: most[lab] for lab in labs}, filled)
        elif here:
            filled.doubts.append(
                f"{line.student.name} has handed in only {_named(here)} to this assignment, "
                "so that grade is not filled in"
            )
            filled.is_complete = False
        else:
            elsewhere.append(line.student.name)
    if elsewhere:
        filled.facts.append(f"left out, with no submission to this assignment: {some(elsewhere)}")
    if filled.changed:
        filled.facts.append(
            "the import overwrites what a tutor has entered in Moodle for these students, since "
            f"their grades have changed after you downloaded {sheet.path.name}: "
            f"{some(filled.changed)}"
        )
    _check_language(sheet, filled)


def _put_grade(
    sheet: ClassList, line: Line, account: Account, most: dict[LabId, float], filled: Filled
) -> None:
    """Fill in a row of Moodle's worksheet with the sum of the labs in `most`."""
    labs = list(most)
    maximum = number_in(line.cells[sheet.grade + 1]) or 0
    marks = _marks(account, labs)
    own = most | {mark.lab.lab: mark.lab.most for mark in marks}
    # Moodle skips a grade above the maximum.
    points = min(maximum, _scaled(_sum(marks), sum(own.values()), maximum))
    if _changeable(sheet, line) not in _NO:
        grades = [
            (entry, min(maximum, _scaled(given, possible, maximum)))
            for entry, given, possible in _past_sums(account, own)
        ]
        ours = {grade for _, grade in grades}
        _put(line, sheet.grade, points, ours, _named(labs), filled)
        downloaded = sheet.path.stat().st_mtime
        changed = _last_change(grades)
        line.cells[sheet.modified] = _moodle_date(max(downloaded, changed))
        if changed > downloaded:
            # With anonymous marking, only the id tells the students apart.
            filled.changed.append(f"{line.student.name} ({line.student.id})")
    elif number_in(line.cells[sheet.grade]) != points:
        filled.doubts.append(
            f"the grade of {line.student.name} cannot be changed to {number(points)}: it is locked "
            "or overridden in Moodle's gradebook. Release it, and download the worksheet again"
        )
        filled.is_complete = False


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
    sheet: ClassList, rows: list[tuple[Line, Account]], lab: LabId, is_due: bool, filled: Filled
) -> None:
    column = columns.of_lab(sheet, lab)
    if column is None:
        remarks = filled.doubts if is_due else filled.facts
        remarks.append(
            f"lab {label(lab)} is not filled in, as its column in {sheet.path.name} is unclear: "
            f"add --column {label(lab)}=NUMBER, with the number after that column's title"
        )
        if is_due:
            filled.is_complete = False
        return
    header = sheet.table[0]
    scaling = ""
    possible = number_in(sheet.maxima[column]) if sheet.maxima else None
    if is_due and not possible:
        filled.doubts.append(f'"{header[column]}" has no Points Possible, so nothing is scaled')
    for line, account in rows:
        if _marks(account, [lab]) and line.cells[column].strip().upper() not in _NOT_OURS:
            most = account.mark(lab).lab.most
            scaling = _scaling(most, possible or most)
            _put_lab(line, column, account, lab, possible, is_due, filled)
    filled.facts.append(f'"{header[column]}" is lab {label(lab)}{scaling}')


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
                _put_lab(line, column, account, lab, None, lab in due, filled)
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
    line: Line,
    column: int,
    account: Account,
    lab: LabId,
    maximum: float | None,
    is_due: bool,
    filled: Filled,
) -> None:
    """Fill in the cell of one lab, scaled to the column's maximum if it has one."""
    mark = account.mark(lab)
    cell = line.cells[column].strip()
    points = _scaled(mark.score, mark.lab.most, maximum or mark.lab.most)
    entries = [entry for entry in account.history if entry.lab == lab]
    ours = {_scaled(entry.points, entry.most, maximum or entry.most) for entry in entries}
    if cell and not is_due and entries and entries[-1].listed:
        if number_in(cell) not in ours:
            return  # the teacher has changed an earlier week's mark
        # The teacher may have gone back to an earlier mark of ours, or not imported the last.
        if number_in(cell) != points:
            filled.doubts.append(
                f"{line.student.name} has the earlier mark {cell} in {_named([lab])}: "
                f"the import replaces it by {number(points)}"
            )
    _put(line, column, points, ours, _named([lab]), filled)


def _put(
    line: Line, column: int, points: float, ours: set[float], lab_names: str, filled: Filled
) -> None:
    """Fill in a cell, and warn if that replaces a mark that this grader has never given."""
    cell = line.cells[column].strip()
    if cell and number_in(cell) not in {points, *ours}:
        filled.doubts.append(
            f"{line.student.name} has {cell} in {lab_names}, which is not from this grader: "
            f"the import replaces it by {number(points)}"
        )
    line.cells[column] = number(points)


def _past_sums(account: Account, most: dict[LabId, float]) -> Iterator[tuple[Entry, float, float]]:
    """Yield each mark of the labs in `most`, and the sum of their points and maxima after it."""
    points = dict.fromkeys(most, 0.0)
    for entry in account.history:
        if entry.lab in most:
            points[entry.lab] = entry.points
            most = most | {entry.lab: entry.most}
            yield entry, sum(points.values()), sum(most.values())


def _last_change(grades: list[tuple[Entry, float]]) -> float:
    """Return when a student's grade in an assignment last changed; 0 if it is still the first.

    Args:
        grades: each mark of the assignment's labs, with the grade that it has led to.
    """
    date = 0.0
    for (earlier, earlier_grade), (entry, grade) in pairwise(grades):
        is_first_of_lab = entry.before is None
        adds_a_lab_later = is_first_of_lab and entry.date != earlier.date
        is_corrected = not is_first_of_lab and grade != earlier_grade
        if adds_a_lab_later or is_corrected:
            date = entry.date
    return date


def _scaled(points: float, most: float, maximum: float) -> float:
    return round(points * maximum / most if most else points, 2)


def _scaling(most: float, maximum: float) -> str:
    return f", scaled from {number(most)} to {number(maximum)} points" if most != maximum else ""


def _named(labs: list[LabId]) -> str:
    return " + ".join(f"lab {label(lab)}" for lab in labs)
