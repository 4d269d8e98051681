"""Make the gradebook, which takes the marks into the LMS.

The marks are filled into the file of --roster. Only that file tells the ids and the scale that an
LMS expects, so without it the gradebook is a table for people, which no LMS accepts.

moodle       fills in Moodle's worksheet
canvas       fills in Canvas's export; columns finds the column of each lab
cells        decides between our grade and the one that a cell has
differences  says how to settle a cell that has another grade
filling      lists the grades that go out, and collects what the teacher must know
"""

from collections.abc import Container

from labtools.catalog import LabId, label, labs_in_order, slug
from labtools.common.words import number, some
from labtools.grading.submissions.tables import escape_formulas
from labtools.semester.gradebook import canvas, columns, moodle
from labtools.semester.gradebook.cells import Place, final_marks
from labtools.semester.gradebook.filling import NOT_OURS, Filling
from labtools.semester.inputs.class_lists import ClassList, Line
from labtools.semester.inputs.exports import CANVAS, MOODLE
from labtools.semester.overrides.advice import Advice
from labtools.semester.reports.review import Overview
from labtools.semester.reports.summaries import Table, as_csv
from labtools.semester.storage.exported import list_cell
from labtools.semester.storage.record import Account, Run, Semester

_ROSTERS = {MOODLE: "Moodle's grading worksheet", CANVAS: "Canvas's gradebook export"}


def export(semester: Semester, run: Run, advice: Advice, overview: Overview) -> None:
    """Give the overview the text of gradebook.csv, and what the teacher must know about it."""
    if not run.class_list:
        _export_new(semester, overview)
        return
    filled = Filling(semester, run, run.class_list, advice)
    _fill(semester, filled)
    filled.exported.save()  # A gradebook must never have a grade that the list lacks.
    overview.gradebook = as_csv(iter(filled.table), verbatim=True)
    # Canvas does not recognise "LastName" after a byte order mark, and misreads the columns.
    if run.class_list.lms == CANVAS and filled.table[0][0].strip() != "Student":
        overview.gradebook = overview.gradebook.removeprefix("\ufeff")
    overview.facts += [f"gradebook.csv: {fact}" for fact in filled.facts]
    overview.notices += [f"gradebook.csv: {doubt}" for doubt in filled.doubts]
    overview.holds += [f"gradebook.csv: {hold}" for hold in filled.holds()]
    overview.is_complete &= filled.is_complete
    overview.withheld = set(semester.accounts) if filled.is_outdated else filled.withheld
    if filled.withheld and run.class_list.lms:
        names = some(sorted(filled.withheld))
        overview.facts.append(f"feedback.zip leaves out {names}, whose cells have other grades")
    for name, differences in filled.differences.items():
        overview.urgent[name] += differences


def _export_new(semester: Semester, overview: Overview) -> None:
    accounts = sorted(semester, key=lambda account: account.name)
    overview.gradebook = as_csv(_new_table(accounts, _labs_with_marks(accounts)))
    for lms, roster in _ROSTERS.items():
        if any(account.lms == lms for account in accounts):
            overview.facts.append(
                f"gradebook.csv is not for import into {lms}: for that, repeat the run with "
                f"{roster} as --roster"
            )


def _new_table(accounts: list[Account], labs: list[LabId]) -> Table:
    """Yield a row for each student, with the marks of some labs."""
    titles = [f"Lab {label(lab)}" for lab in labs]
    yield ["Name", "SID", "Email", *titles, "Total"]
    for account in accounts:
        student = account.student
        cells = [_cell(account, [lab]) for lab in labs]
        yield [student.name, student.id, student.email, *cells, _cell(account, account.current)]


def _cell(account: Account, labs: Container[LabId]) -> str:
    """Return the sum of a student's marks in some labs, or nothing if it cannot be released."""
    marks = final_marks(account, labs)
    return number(sum(mark.score for mark in marks)) if marks else ""


def _labs_with_marks(accounts: list[Account]) -> list[LabId]:
    """Return the labs in which some student has a mark that can be released."""
    labs: list[LabId] = []
    for account in accounts:
        labs += [lab for lab in account.current if final_marks(account, [lab])]
    return labs_in_order(labs)


def _fill(semester: Semester, filled: Filling) -> None:
    """Fill in a roster, in place."""
    sheet = filled.sheet
    if sheet.lms == MOODLE:
        moodle.fill(filled)
    elif sheet.lms == CANVAS:
        canvas.fill(filled, semester.labs)
    else:
        _fill_class_list(filled, semester.labs)
    _guard_against_formulas(sheet, filled)
    _name_unlisted(semester, filled)


def _name_unlisted(semester: Semester, filled: Filling) -> None:
    """Name the students with marks whom the roster lacks.

    They may have left the course. So only a mark of this download that has yet to go out is missed.
    """
    run = filled.run
    listed = {account for _, account in filled.rows}
    latest_dates = filled.exported.latest_dates()
    missed: list[str] = []
    others: list[str] = []
    for account in semester:
        if account in listed or not final_marks(account, run.due):
            continue
        entries = (entry for entry in account.history if entry.lab in run.due)
        changed = max((entry.date for entry in entries if not entry.has_gone_out), default=0)
        is_here = not filled.in_download.isdisjoint(account.works)
        names = {account.name, *(set(account.aliases) - semester.accounts.keys())}  # also earlier
        is_missed = is_here and changed > max(latest_dates.get(name, 0) for name in names)
        (missed if is_missed else others).append(account.name)
    lacks = f"{filled.sheet.path.name} has no row for the marks of"
    if others:
        filled.facts.append(f"{lacks}: {some(others)}")
    if missed:
        filled.doubts.append(
            f"{lacks}: {some(missed)}. Give a roster that has them or, if they have left the "
            "course, take them out of the download"
        )
        filled.is_complete = False


def _guard_against_formulas(sheet: ClassList, filled: Filling) -> None:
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


def _fill_class_list(filled: Filling, labs: list[LabId]) -> None:
    for lab in labs:
        column = columns.of_lab(filled.sheet, lab)
        if column is None:
            column = _append_column(filled.table, f"Lab {label(lab)}")
        for line, account in filled.rows:
            most = {lab: filled.out_of(account, lab)}
            cell = filled.cell(Place(line, account, column, list_cell(lab, account.name), most))
            if cell.text.upper() not in NOT_OURS and filled.decide(cell):
                line.cells[column] = number(cell.grade)
    _put_late_labs(filled.rows, labs, filled.table)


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
